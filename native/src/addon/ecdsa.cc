// SPDX-License-Identifier: Apache-2.0
#include "src/addon/ecdsa.hh"

#include <array>
#include <cstdint>
#include <cstring>
#include <memory>
#include <span>

#include "src/host_library.hh"

namespace azimuth {

namespace {

// These types are opaque, and all of the following is the same in every OpenSSL 3.
struct Digest;
struct KeyInfo;
struct PrivateKey;
struct SignContext;

// OSSL_PARAM. A parameter without a name ends a list.
struct Parameter {
  const char* name = nullptr;
  unsigned type = 0;
  const void* data = nullptr;
  size_t size = 0;
  size_t returned_size = SIZE_MAX;
};
// OSSL_PARAM_UNSIGNED_INTEGER and OSSL_PARAM_UTF8_STRING.
constexpr unsigned type_unsigned = 2;
constexpr unsigned type_text = 4;
// The value of "nonce-type" for RFC 6979.
constexpr unsigned nonce_deterministic = 1;
constexpr size_t digest_size_max = 64;

// The OpenSSL functions, looked up in the running Node.js binary.
struct Crypto : HostLibrary {
  unsigned (*version_major)() = find("OPENSSL_version_major");
  void (*clear_errors)() = find("ERR_clear_error");

  KeyInfo* (*read_info)(void*, const uint8_t**, long) = find("d2i_PKCS8_PRIV_KEY_INFO");
  void (*info_free)(KeyInfo*) = find("PKCS8_PRIV_KEY_INFO_free");
  PrivateKey* (*key_of)(const KeyInfo*) = find("EVP_PKCS82PKEY");
  void (*key_free)(PrivateKey*) = find("EVP_PKEY_free");

  Digest* (*digest_fetch)(void*, const char*, const char*) = find("EVP_MD_fetch");
  int (*hash)(const void*, size_t, uint8_t*, unsigned*, const Digest*, void*) = find("EVP_Digest");
  void (*digest_free)(Digest*) = find("EVP_MD_free");

  SignContext* (*context_new)(PrivateKey*, void*) = find("EVP_PKEY_CTX_new");
  int (*sign_init)(SignContext*, const Parameter*) = find("EVP_PKEY_sign_init_ex");
  int (*sign)(SignContext*, uint8_t*, size_t*, const uint8_t*, size_t) = find("EVP_PKEY_sign");
  void (*context_free)(SignContext*) = find("EVP_PKEY_CTX_free");
};

template <typename T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

// The arguments of signEcdsa; see ecdsa.hh.
struct Batch {
  std::span<const uint8_t> pkcs8;
  const char* hash;
  // All messages, back to back. Message i runs from ends[i] to ends[i + 1].
  std::span<const uint8_t> octets;
  std::span<const uint32_t> ends;
  // Divided into equal parts, one for each signature.
  std::span<uint8_t> out;
};

bool sign_batch(const Crypto& crypto, const Batch& batch) noexcept {
  const uint8_t* der = batch.pkcs8.data();
  const long der_size = static_cast<long>(batch.pkcs8.size());
  const Owned<KeyInfo> info(crypto.read_info(nullptr, &der, der_size), crypto.info_free);
  const Owned<PrivateKey> key(info ? crypto.key_of(info.get()) : nullptr, crypto.key_free);
  if (!key) return false;

  const Owned<SignContext> context(crypto.context_new(key.get(), nullptr), crypto.context_free);
  const Owned<Digest> digest(crypto.digest_fetch(nullptr, batch.hash, nullptr), crypto.digest_free);
  const std::array<Parameter, 3> parameters = {{
      {"digest", type_text, batch.hash, std::strlen(batch.hash)},
      {"nonce-type", type_unsigned, &nonce_deterministic, sizeof nonce_deterministic},
      {},
  }};
  if (!context || !digest || crypto.sign_init(context.get(), parameters.data()) != 1) return false;

  const size_t count = batch.ends.size() - 1;
  for (size_t i = 0; i < count; i += 1) {
    const uint32_t from = batch.ends[i];
    const uint32_t to = batch.ends[i + 1];
    if (from > to || to > batch.octets.size()) return false;

    std::array<uint8_t, digest_size_max> hash;
    unsigned hash_size = 0;
    const uint8_t* const message = batch.octets.data() + from;
    if (crypto.hash(message, to - from, hash.data(), &hash_size, digest.get(), nullptr) != 1)
      return false;

    size_t room = batch.out.size() / count;
    uint8_t* const signature = batch.out.data() + i * room;
    if (crypto.sign(context.get(), signature, &room, hash.data(), hash_size) != 1) return false;
  }
  return true;
}

// Returns the elements of a typed array, or an empty span if Node-API fails.
template <typename T>
std::span<T> span_of(Napi::Value array) noexcept {
  size_t length = 0;
  void* data = nullptr;
  const napi_status status =
      napi_get_typedarray_info(array.Env(), array, nullptr, &length, &data, nullptr, nullptr);
  return status == napi_ok ? std::span<T>(static_cast<T*>(data), length) : std::span<T>();
}

}  // namespace

// Nothing outlives the call, so a thread that is terminated leaves nothing behind.
Napi::Value sign_ecdsa(const Napi::CallbackInfo& info) {
  static const Crypto crypto;
  const Batch batch = {
      .pkcs8 = span_of<const uint8_t>(info[0]),
      .hash = info[1].As<Napi::Number>().Uint32Value() == 384 ? "SHA384" : "SHA256",
      .octets = span_of<const uint8_t>(info[2]),
      .ends = span_of<const uint32_t>(info[3]),
      .out = span_of<uint8_t>(info[4]),
  };
  // `is_whole` means that every OpenSSL function was found. With an empty output buffer, OpenSSL
  // would only report the size of a signature, and succeed.
  if (!crypto.is_whole || crypto.version_major() != 3 || batch.ends.empty() || batch.out.empty()) {
    return Napi::Boolean::New(info.Env(), false);
  }

  const bool is_signed = sign_batch(crypto, batch);
  // node:crypto would mistake leftover OpenSSL errors for its own.
  crypto.clear_errors();
  return Napi::Boolean::New(info.Env(), is_signed);
}

}  // namespace azimuth
