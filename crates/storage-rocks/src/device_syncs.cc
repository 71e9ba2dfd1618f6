// A file system for RocksDB that tells `device_syncs.rs` of each sync that has succeeded.

#include <memory>
#include <string>
#include <utility>

#include "rocksdb/c.h"
#include "rocksdb/file_system.h"

using namespace rocksdb;

// `add` and `release` in `device_syncs.rs`.
using CountFunction = void (*)(const void* count);

// As in RocksDB's `db/c.cc`, which keeps it private.
struct rocksdb_env_t {
  Env* rep;
  bool is_default;
};

namespace {

struct Counter {
  IOStatus Counted(IOStatus status) const {
    if (status.ok()) add(count.get());
    return status;
  }

  std::shared_ptr<const void> count;
  CountFunction add;
};

class CountedFile final : public FSWritableFileOwnerWrapper {
 public:
  CountedFile(std::unique_ptr<FSWritableFile> file, const Counter& counter)
      : FSWritableFileOwnerWrapper(std::move(file)), counter_(counter) {}

  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return counter_.Counted(target()->Sync(options, debug));
  }

  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return counter_.Counted(target()->Fsync(options, debug));
  }

 private:
  const Counter counter_;
};

class CountedDirectory final : public FSDirectoryWrapper {
 public:
  CountedDirectory(std::unique_ptr<FSDirectory> directory, const Counter& counter)
      : FSDirectoryWrapper(std::move(directory)), counter_(counter) {}

  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return counter_.Counted(FSDirectoryWrapper::Fsync(options, debug));
  }

  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* debug, const DirFsyncOptions& why) override {
    return counter_.Counted(FSDirectoryWrapper::FsyncWithDirOptions(options, debug, why));
  }

 private:
  const Counter counter_;
};

class CountedFiles final : public FileSystemWrapper {
 public:
  CountedFiles(const std::shared_ptr<FileSystem>& inner, const Counter& counter)
      : FileSystemWrapper(inner), counter_(counter) {}

  const char* Name() const override { return "HoldfastCountedFiles"; }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<FSWritableFile>* result, IODebugContext* debug) override {
    IOStatus status = target()->NewWritableFile(path, options, result, debug);
    if (status.ok()) *result = std::make_unique<CountedFile>(std::move(*result), counter_);
    return status;
  }

  IOStatus NewDirectory(const std::string& path, const IOOptions& options, std::unique_ptr<FSDirectory>* result,
                        IODebugContext* debug) override {
    IOStatus status = target()->NewDirectory(path, options, result, debug);
    if (status.ok()) *result = std::make_unique<CountedDirectory>(std::move(*result), counter_);
    return status;
  }

 private:
  const Counter counter_;
};

}  // namespace

// Takes over `inner` and `count`. The library allocates the result, because it frees it too.
extern "C" rocksdb_env_t* holdfast_counting_env(rocksdb_env_t* inner, const void* count, CountFunction add,
                                                CountFunction release) noexcept {
  const Counter counter{std::shared_ptr<const void>(count, release), add};
  rocksdb_env_t* env = rocksdb_create_default_env();
  env->rep = NewCompositeEnv(std::make_shared<CountedFiles>(inner->rep->GetFileSystem(), counter)).release();
  rocksdb_env_destroy(inner);
  env->is_default = false;
  return env;
}
