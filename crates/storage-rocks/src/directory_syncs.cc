// A file system for RocksDB that syncs the names of flushed files just before the manifest refers to them.
// `directory_syncs.rs` says why.

#include <atomic>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "rocksdb/c.h"
#include "rocksdb/file_system.h"

using namespace rocksdb;

// As in RocksDB's `db/c.cc`, which keeps it private.
struct rocksdb_env_t {
  Env* rep;
  bool is_default;
};

namespace {

// The state of one directory.
struct Postponed {
  // Without a manifest that would make up for it, no sync is postponed.
  std::atomic<int> open_manifests = 0;
  std::atomic<bool> is_due = false;
};

// RocksDB lets one thread at a time write to a manifest.
class Manifest final : public FSWritableFileOwnerWrapper {
 public:
  Manifest(std::unique_ptr<FSWritableFile> file, std::unique_ptr<FSDirectory> directory,
           std::shared_ptr<Postponed> postponed)
      : FSWritableFileOwnerWrapper(std::move(file)), directory_(std::move(directory)), postponed_(std::move(postponed)) {
    ++postponed_->open_manifests;
  }

  ~Manifest() override {
    --postponed_->open_manifests;
    directory_->Close(IOOptions(), nullptr).PermitUncheckedError();
  }

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    const IOStatus status = SyncDirectory(options, debug);
    return status.ok() ? target()->Append(data, options, debug) : status;
  }

  IOStatus Append(const Slice& data, const IOOptions& options, const DataVerificationInfo& checksum,
                  IODebugContext* debug) override {
    const IOStatus status = SyncDirectory(options, debug);
    return status.ok() ? target()->Append(data, options, checksum, debug) : status;
  }

 private:
  IOStatus SyncDirectory(const IOOptions& options, IODebugContext* debug) {
    if (!postponed_->is_due.exchange(false)) return IOStatus::OK();
    const DirFsyncOptions why(DirFsyncOptions::kNewFileSynced);
    const IOStatus status = directory_->FsyncWithDirOptions(options, debug, why);
    if (!status.ok()) postponed_->is_due = true;
    return status;
  }

  const std::unique_ptr<FSDirectory> directory_;
  const std::shared_ptr<Postponed> postponed_;
};

class Directory final : public FSDirectoryWrapper {
 public:
  Directory(std::unique_ptr<FSDirectory> directory, std::shared_ptr<Postponed> postponed)
      : FSDirectoryWrapper(std::move(directory)), postponed_(std::move(postponed)) {}

  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* debug, const DirFsyncOptions& why) override {
    const bool ends_flush = options.io_activity == Env::IOActivity::kFlush && why.reason == DirFsyncOptions::kNewFileSynced;
    if (!ends_flush || postponed_->open_manifests == 0) return FSDirectoryWrapper::FsyncWithDirOptions(options, debug, why);
    postponed_->is_due = true;
    return IOStatus::OK();
  }

 private:
  const std::shared_ptr<Postponed> postponed_;
};

class Files final : public FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;

  const char* Name() const override { return "HoldfastPostponingFiles"; }

  IOStatus NewWritableFile(const std::string& name, const FileOptions& options, std::unique_ptr<FSWritableFile>* result,
                           IODebugContext* debug) override {
    const std::filesystem::path path(name);
    if (!path.filename().native().starts_with("MANIFEST-")) {
      return target()->NewWritableFile(name, options, result, debug);
    }
    std::unique_ptr<FSDirectory> directory;
    IOStatus status = target()->NewDirectory(path.parent_path(), options.io_options, &directory, debug);
    if (status.ok()) status = target()->NewWritableFile(name, options, result, debug);
    if (!status.ok()) return status;
    *result = std::make_unique<Manifest>(std::move(*result), std::move(directory), PostponedIn(path.parent_path()));
    return status;
  }

  IOStatus NewDirectory(const std::string& path, const IOOptions& options, std::unique_ptr<FSDirectory>* result,
                        IODebugContext* debug) override {
    IOStatus status = target()->NewDirectory(path, options, result, debug);
    if (status.ok()) *result = std::make_unique<Directory>(std::move(*result), PostponedIn(path));
    return status;
  }

 private:
  // A checkpoint has a directory and a manifest of its own.
  std::shared_ptr<Postponed> PostponedIn(const std::string& directory) {
    const std::lock_guard lock(mutex_);
    std::erase_if(directories_, [](const auto& entry) { return entry.second.use_count() == 1; });
    return directories_.try_emplace(directory, std::make_shared<Postponed>()).first->second;
  }

  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Postponed>> directories_;
};

}  // namespace

// Takes over `inner`. The library allocates the result, because it frees it too.
extern "C" rocksdb_env_t* holdfast_postponing_env(rocksdb_env_t* inner) noexcept {
  rocksdb_env_t* env = rocksdb_create_default_env();
  env->rep = NewCompositeEnv(std::make_shared<Files>(inner->rep->GetFileSystem())).release();
  rocksdb_env_destroy(inner);
  env->is_default = false;
  return env;
}
