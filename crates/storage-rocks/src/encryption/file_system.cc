// A file system for RocksDB that gives each file a header, and encrypts the rest. `file_system.rs` has the keys and
// the cipher; the C interface of RocksDB cannot define a file system.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "rocksdb/c.h"
#include "rocksdb/env_encryption.h"

using namespace rocksdb;

// `Callbacks` in `file_system.rs`.
struct Callbacks {
  const void* keyring;
  size_t header_bytes;
  void* (*create)(const void* keyring, char* header);
  void* (*open)(const void* keyring, const char* header);
  void (*apply)(const void* cipher, uint64_t offset, char* data, size_t size);
  void (*drop_cipher)(void* cipher);
  void (*drop_keyring)(const void* keyring);
};

// As in RocksDB's `db/c.cc`, which keeps it private.
struct rocksdb_env_t {
  Env* rep;
  bool is_default;
};

namespace {

// The cipher of one file. It takes whole buffers, so the methods for single blocks are never called.
class Cipher final : public BlockAccessCipherStream {
 public:
  Cipher(const Callbacks& rust, void* cipher) : rust_(rust), cipher_(cipher, rust.drop_cipher) {}

  Status Encrypt(uint64_t offset, char* data, size_t size) override {
    if (size > 0) rust_.apply(cipher_.get(), offset, data, size);
    return Status::OK();
  }
  Status Decrypt(uint64_t offset, char* data, size_t size) override { return Encrypt(offset, data, size); }
  size_t BlockSize() override { return 1; }

 private:
  void AllocateScratch(std::string&) override {}
  Status EncryptBlock(uint64_t, char*, char*) override { return Status::NotSupported(); }
  Status DecryptBlock(uint64_t, char*, char*) override { return Status::NotSupported(); }

  const Callbacks rust_;
  const std::unique_ptr<void, void (*)(void*)> cipher_;
};

// These files have names and options, and nothing of the data. Some are never written again, so they would keep a key.
bool IsPlain(std::string_view path) {
  const std::string_view name = path.substr(path.rfind('/') + 1);
  return name == "CURRENT" || name == "IDENTITY" || name.starts_with("OPTIONS-") || name.ends_with(".dbtmp");
}

class Files final : public FileSystemWrapper {
 public:
  Files(const Callbacks& rust, const std::shared_ptr<FileSystem>& plain) : FileSystemWrapper(plain), rust_(rust) {}
  ~Files() override { rust_.drop_keyring(rust_.keyring); }

  const char* Name() const override { return "HoldfastEncryptedFiles"; }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<FSWritableFile>* result, IODebugContext* debug) override {
    if (IsPlain(path)) return target()->NewWritableFile(path, options, result, debug);
    std::unique_ptr<FSWritableFile> file;
    std::string header(rust_.header_bytes, 0);
    auto cipher = std::make_unique<Cipher>(rust_, rust_.create(rust_.keyring, header.data()));
    IOStatus status = target()->NewWritableFile(path, options, &file, debug);
    if (status.ok()) status = file->Append(header, options.io_options, debug);
    // E5. Other files are synced as a whole before anything names them.
    if (status.ok() && path.ends_with(".log")) status = file->Sync(options.io_options, debug);
    if (!status.ok()) return status;
    *result = std::make_unique<EncryptedWritableFile>(std::move(file), std::move(cipher), header.size());
    return status;
  }

  IOStatus NewSequentialFile(const std::string& path, const FileOptions& options,
                             std::unique_ptr<FSSequentialFile>* result, IODebugContext* debug) override {
    if (IsPlain(path)) return target()->NewSequentialFile(path, options, result, debug);
    std::unique_ptr<FSSequentialFile> file;
    std::string buffer(rust_.header_bytes, 0);
    Slice header;
    IOStatus status = target()->NewSequentialFile(path, options, &file, debug);
    if (status.ok()) status = file->Read(buffer.size(), options.io_options, &header, buffer.data(), debug);
    if (!status.ok()) return status;
    if (header.size() < buffer.size()) {
      // Its creation was interrupted. It is at its end now, and reads as an empty file.
      *result = std::move(file);
      return status;
    }
    return Decrypting<EncryptedSequentialFile>(path, header, std::move(file), result);
  }

  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<FSRandomAccessFile>* result, IODebugContext* debug) override {
    if (IsPlain(path)) return target()->NewRandomAccessFile(path, options, result, debug);
    if (options.use_mmap_reads) return IOStatus::NotSupported("a mapped file cannot be decrypted", path);
    std::unique_ptr<FSRandomAccessFile> file;
    std::string buffer(rust_.header_bytes, 0);
    Slice header;
    IOStatus status = target()->NewRandomAccessFile(path, options, &file, debug);
    if (status.ok()) status = file->Read(0, buffer.size(), options.io_options, &header, buffer.data(), debug);
    return status.ok() ? Decrypting<EncryptedRandomAccessFile>(path, header, std::move(file), result) : status;
  }

  IOStatus GetFileSize(const std::string& path, const IOOptions& options, uint64_t* size,
                       IODebugContext* debug) override {
    IOStatus status = target()->GetFileSize(path, options, size, debug);
    if (status.ok() && !IsPlain(path)) *size -= std::min<uint64_t>(*size, rust_.header_bytes);
    return status;
  }

  // E3. With our options, RocksDB asks only to trim the preallocated space of an old log, and can do without that.
  IOStatus ReopenWritableFile(const std::string& path, const FileOptions&, std::unique_ptr<FSWritableFile>*,
                              IODebugContext*) override {
    return WrittenOnce(path);
  }
  IOStatus ReuseWritableFile(const std::string& path, const std::string&, const FileOptions&,
                             std::unique_ptr<FSWritableFile>*, IODebugContext*) override {
    return WrittenOnce(path);
  }
  IOStatus NewRandomRWFile(const std::string& path, const FileOptions&, std::unique_ptr<FSRandomRWFile>*,
                           IODebugContext*) override {
    return WrittenOnce(path);
  }

 private:
  static IOStatus WrittenOnce(const std::string& path) {
    return IOStatus::NotSupported("an encrypted file is written only once", path);
  }

  template <class Encrypted, class File>
  IOStatus Decrypting(const std::string& path, Slice header, std::unique_ptr<File> file,
                      std::unique_ptr<File>* result) {
    void* cipher = header.size() == rust_.header_bytes ? rust_.open(rust_.keyring, header.data()) : nullptr;
    if (!cipher) return IOStatus::Corruption("the header is damaged, or KEYS lacks its key", path);
    *result = std::make_unique<Encrypted>(std::move(file), std::make_unique<Cipher>(rust_, cipher), header.size());
    return IOStatus::OK();
  }

  const Callbacks rust_;
};

}  // namespace

// Takes over the keyring and `plain`. The library allocates the result, because it frees it too.
extern "C" rocksdb_env_t* holdfast_encrypted_env(const Callbacks* rust, rocksdb_env_t* plain) noexcept {
  rocksdb_env_t* env = rocksdb_create_default_env();
  env->rep = NewCompositeEnv(std::make_shared<Files>(*rust, plain->rep->GetFileSystem())).release();
  rocksdb_env_destroy(plain);
  env->is_default = false;
  return env;
}
