// What RocksDB's C interface lacks: an encrypted Env, and the verification of one table. The cipher itself is in env.rs.

#include <cstring>
#include <memory>

#include "rocksdb/env_encryption.h"
#include "rocksdb/sst_file_reader.h"

using rocksdb::Status;

// As db/c.cc defines them, of the RocksDB version that Cargo.toml pins.
struct rocksdb_env_t {
  rocksdb::Env* rep;
  bool is_default;
};
struct rocksdb_options_t {
  rocksdb::Options rep;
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

namespace {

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

extern "C" rocksdb_env_t* sharddb_encrypted_env(Cipher cipher) noexcept {
  return new rocksdb_env_t{rocksdb::NewEncryptedEnv(rocksdb::Env::Default(), std::make_shared<Provider>(cipher)), false};
}

// Null if the table is sound; otherwise the reason, which the caller frees.
extern "C" char* sharddb_verify_table(const rocksdb_options_t* options, const char* file, bool* is_io_error) noexcept {
  rocksdb::SstFileReader reader(options->rep);
  Status status = reader.Open(file);
  if (status.ok()) status = reader.VerifyChecksum();
  *is_io_error = status.IsIOError() && !status.IsPathNotFound();
  return status.ok() ? nullptr : strdup(status.ToString().c_str());
}
