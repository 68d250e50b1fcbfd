// What RocksDB's C interface lacks: an Env of our own, one option, the code of a status, and the verification of one table.
// The cipher itself is in env.rs.

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <system_error>

#include "rocksdb/env_encryption.h"
#include "rocksdb/file_system.h"
#include "rocksdb/sst_file_reader.h"
#include "rocksdb/table.h"

using rocksdb::IOStatus;
using rocksdb::Status;

// As db/c.cc defines them, of the RocksDB version that Cargo.toml pins.
struct rocksdb_env_t {
  rocksdb::Env* rep;
  bool is_default;
};
struct rocksdb_options_t {
  rocksdb::Options rep;
};
struct rocksdb_status_ptr_t {
  Status* rep;
};

// The same as `Cipher` in env.rs.
struct Cipher {
  const void* keyring;
  size_t header_bytes;
  void (*release_keyring)(const void* keyring);
  void (*new_header)(const void* keyring, char* header);
  void* (*open_keystream)(const void* keyring, const char* header, size_t length);
  void (*apply)(const void* keystream, uint64_t offset, char* bytes, size_t length);
  void (*release_keystream)(void* keystream);
};

// As pread, but answers a failure as the negative errno.
using WaitingRead = ssize_t (*)(int file, char* bytes, size_t length, uint64_t offset);

namespace {

IOStatus Failure(const std::string& file, int error) {
  std::string reason = std::generic_category().message(error);
  return error == ENOENT ? IOStatus::PathNotFound(file, reason) : IOStatus::IOError(file, reason);
}

// Takes what the page cache has without waiting, and leaves the rest to a `WaitingRead`.
class TableFile final : public rocksdb::FSRandomAccessFile {
 public:
  TableFile(std::string name, int file, WaitingRead read) : name_(std::move(name)), file_(file), read_(read) {}
  ~TableFile() override { close(file_); }

  IOStatus Read(uint64_t offset, size_t length, const rocksdb::IOOptions&, rocksdb::Slice* result, char* bytes,
                rocksdb::IODebugContext*) const override {
    *result = rocksdb::Slice(bytes, 0);
    size_t done = ReadCached(bytes, length, offset);
    // RocksDB reads ahead beyond the end of a file, which is no reason to wait.
    while (done < length && !(done > 0 && EndsAt(offset + done))) {
      ssize_t count = read_(file_, bytes + done, length - done, offset + done);
      if (count == 0) break;
      if (count == -EINTR) continue;
      if (count < 0) return Failure(name_, -count);
      done += count;
    }
    *result = rocksdb::Slice(bytes, done);
    return IOStatus::OK();
  }

  IOStatus GetFileSize(uint64_t* size) override {
    struct stat status;
    if (fstat(file_, &status) != 0) return Failure(name_, errno);
    *size = status.st_size;
    return IOStatus::OK();
  }

#ifdef POSIX_FADV_RANDOM
  void Hint(AccessPattern pattern) override {
    posix_fadvise(file_, 0, 0, pattern == kRandom ? POSIX_FADV_RANDOM : POSIX_FADV_NORMAL);
  }
#endif

 private:
  bool EndsAt(uint64_t offset) const {
    struct stat status;
    return fstat(file_, &status) == 0 && static_cast<uint64_t>(status.st_size) == offset;
  }

  // Any failure counts as a miss: not every file system knows the flag, and a real failure shows in the next read.
  size_t ReadCached(char* bytes, size_t length, [[maybe_unused]] uint64_t offset) const {
    [[maybe_unused]] iovec part{bytes, length};
#ifdef RWF_NOWAIT
    if (ssize_t count = preadv2(file_, &part, 1, offset, RWF_NOWAIT); count > 0) return count;
#endif
    return 0;
  }

  std::string name_;
  int file_;
  WaitingRead read_;
};

class Files final : public rocksdb::FileSystemWrapper {
 public:
  explicit Files(WaitingRead read) : FileSystemWrapper(rocksdb::FileSystem::Default()), read_(read) {}

  const char* Name() const override { return "ShardDB"; }

  // The kernel's readahead call may block too, so RocksDB is to read ahead into its own buffers.
  void SupportedOps(int64_t& operations) override { operations = 0; }

  IOStatus NewRandomAccessFile(const std::string& name, const rocksdb::FileOptions&,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result, rocksdb::IODebugContext*) override {
    int file;
    do file = open(name.c_str(), O_RDONLY | O_CLOEXEC);
    while (file < 0 && errno == EINTR);
    if (file < 0) return Failure(name, errno);
    *result = std::make_unique<TableFile>(name, file, read_);
    return IOStatus::OK();
  }

 private:
  WaitingRead read_;
};

class Stream final : public rocksdb::BlockAccessCipherStream {
 public:
  Stream(const Cipher& cipher, void* keystream) : apply_(cipher.apply), keystream_(keystream, cipher.release_keystream) {}

  Status Encrypt(uint64_t offset, char* bytes, size_t length) override {
    if (length > 0) apply_(keystream_.get(), offset, bytes, length);
    return Status::OK();
  }
  Status Decrypt(uint64_t offset, char* bytes, size_t length) override { return Encrypt(offset, bytes, length); }
  size_t BlockSize() override { return 1; }

 protected:
  void AllocateScratch(std::string&) override {}
  Status EncryptBlock(uint64_t offset, char* byte, char*) override { return Encrypt(offset, byte, 1); }
  Status DecryptBlock(uint64_t offset, char* byte, char*) override { return Encrypt(offset, byte, 1); }

 private:
  decltype(Cipher::apply) apply_;
  std::unique_ptr<void, decltype(Cipher::release_keystream)> keystream_;
};

class Provider final : public rocksdb::EncryptionProvider {
 public:
  explicit Provider(const Cipher& cipher) : cipher_(cipher) {}
  ~Provider() override { cipher_.release_keyring(cipher_.keyring); }

  const char* Name() const override { return "ShardDB"; }
  size_t GetPrefixLength() const override { return cipher_.header_bytes; }

  Status CreateNewPrefix(const std::string&, char* header, size_t) const override {
    cipher_.new_header(cipher_.keyring, header);
    return Status::OK();
  }

  Status AddCipher(const std::string&, const char*, size_t, bool) override {
    return Status::NotSupported("keys come from the keyring");
  }

  Status CreateCipherStream(const std::string& file, const rocksdb::EnvOptions&, rocksdb::Slice& header,
                            std::unique_ptr<rocksdb::BlockAccessCipherStream>* stream) override {
    void* keystream = cipher_.open_keystream(cipher_.keyring, header.data(), header.size());
    if (keystream == nullptr) return Status::Corruption("the encryption header is damaged", file);
    *stream = std::make_unique<Stream>(cipher_, keystream);
    return Status::OK();
  }

 private:
  Cipher cipher_;
};

}  // namespace

// Without a cipher, files are stored as they are.
extern "C" rocksdb_env_t* sharddb_env(WaitingRead read, const Cipher* cipher) noexcept {
  std::shared_ptr<rocksdb::FileSystem> files = std::make_shared<Files>(read);
  if (cipher != nullptr) files = rocksdb::NewEncryptedFS(files, std::make_shared<Provider>(*cipher));
  return new rocksdb_env_t{rocksdb::NewCompositeEnv(files).release(), false};
}

extern "C" void sharddb_set_first_readahead(rocksdb_options_t* options, size_t bytes) noexcept {
  options->rep.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>()->initial_auto_readahead_size = bytes;
}

extern "C" bool sharddb_is_corruption(const rocksdb_status_ptr_t* status) noexcept { return status->rep->IsCorruption(); }

extern "C" bool sharddb_is_no_space(const rocksdb_status_ptr_t* status) noexcept { return status->rep->IsNoSpace(); }

// Null if the table is sound; otherwise the reason, which the caller frees.
extern "C" char* sharddb_verify_table(const rocksdb_options_t* options, const char* file, bool* is_io_error) noexcept {
  rocksdb::SstFileReader reader(options->rep);
  Status status = reader.Open(file);
  if (status.ok()) status = reader.VerifyChecksum();
  *is_io_error = status.IsIOError() && !status.IsPathNotFound();
  return status.ok() ? nullptr : strdup(status.ToString().c_str());
}
