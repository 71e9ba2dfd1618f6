// A file system for RocksDB whose table files are read by `disk_reads.rs`.

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdint>
#include <memory>
#include <string>
#include <system_error>

#include "rocksdb/c.h"
#include "rocksdb/file_system.h"

using namespace rocksdb;

// `Read` in `disk_reads.rs`.
using ReadFunction = ssize_t (*)(int fd, uint64_t offset, char* buffer, size_t size);

// As in RocksDB's `db/c.cc`, which keeps it private.
struct rocksdb_env_t {
  Env* rep;
  bool is_default;
};

namespace {

class TableFile final : public FSRandomAccessFile {
 public:
  TableFile(const std::string& path, int fd, ReadFunction reader) : path_(path), fd_(fd), reader_(reader) {}
  ~TableFile() override { ::close(fd_); }

  IOStatus Read(uint64_t offset, size_t size, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) const override {
    const ssize_t count = reader_(fd_, offset, scratch, size);
    *result = Slice(scratch, count < 0 ? 0 : static_cast<size_t>(count));
    if (count >= 0) return IOStatus::OK();
    return IOStatus::IOError("While reading " + path_, std::generic_category().message(static_cast<int>(-count)));
  }

  IOStatus GetFileSize(uint64_t* size) override {
    struct stat status;
    if (::fstat(fd_, &status) != 0) return IOStatus::IOError("While reading the size of " + path_);
    *size = static_cast<uint64_t>(status.st_size);
    return IOStatus::OK();
  }

#ifdef __linux__
  IOStatus Prefetch(uint64_t offset, size_t size, const IOOptions&, IODebugContext*) override {
    if (size > 0) ::posix_fadvise(fd_, static_cast<off_t>(offset), static_cast<off_t>(size), POSIX_FADV_WILLNEED);
    return IOStatus::OK();
  }

  void Hint(AccessPattern pattern) override {
    ::posix_fadvise(fd_, 0, 0, pattern == kRandom ? POSIX_FADV_RANDOM : POSIX_FADV_NORMAL);
  }
#endif

 private:
  const std::string path_;
  const int fd_;
  const ReadFunction reader_;
};

class TableFiles final : public FileSystemWrapper {
 public:
  explicit TableFiles(ReadFunction reader) : FileSystemWrapper(FileSystem::Default()), reader_(reader) {}

  const char* Name() const override { return "HoldfastTableFiles"; }

  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<FSRandomAccessFile>* result, IODebugContext* debug) override {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    // RocksDB classifies the error.
    if (fd < 0) return target()->NewRandomAccessFile(path, options, result, debug);
    *result = std::make_unique<TableFile>(path, fd, reader_);
    return IOStatus::OK();
  }

 private:
  const ReadFunction reader_;
};

}  // namespace

// The library allocates the result, because it frees it too.
extern "C" rocksdb_env_t* holdfast_reading_env(ReadFunction reader) noexcept {
  rocksdb_env_t* env = rocksdb_create_default_env();
  env->rep = NewCompositeEnv(std::make_shared<TableFiles>(reader)).release();
  env->is_default = false;
  return env;
}
