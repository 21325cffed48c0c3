// SPDX-License-Identifier: Apache-2.0
//
// TLS for the stream pump, using the OpenSSL inside Node.js (host_library.hh). It implements
// Session (session.hh). Twin: workers/stream/tls.ts, with the options of
// src/runtime/net/tls-files.ts.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/stream/http2.hh"
#include "src/stream/session.hh"

namespace azimuth {

struct TlsOptions {
  Bytes chain;          // PEM: the certificate, then its intermediates.
  Bytes key;            // PEM.
  std::string suites;   // Cipher suites for TLS 1.3.
  std::string ciphers;  // Cipher suites for TLS 1.2.
  std::string https_path;
  Bytes ticket_keys;  // 80 octets: a name, and the keys of HMAC and AES.
  Bytes client_ca;    // PEM. If not empty, clients of DNS over TLS are asked for a certificate.
};

// One certificate with its key and its ticket keys. Open sessions keep the old one after a reload.
struct TlsServer;

// Returns null if there is no OpenSSL 3, or if it rejects the options.
std::shared_ptr<TlsServer> load_tls(const TlsOptions& options);

class TlsSession final : public Session {
 public:
  TlsSession(std::shared_ptr<TlsServer> server, bool is_https);
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;
  ~TlsSession() override;

  uint32_t open(Bytes wire, std::span<uint8_t> plain) noexcept override;
  Bytes seal(Bytes plain) noexcept override;
  Bytes shut_down() noexcept override;
  Protocol protocol() const noexcept override { return protocol_; }
  bool has_ended() const noexcept override;
  bool has_request() noexcept override { return http2_ && http2_->first() != nullptr; }
  Bytes take_query() noexcept override { return http2_ ? http2_->take_query() : Bytes(); }
  void respond(Bytes answer) noexcept override { http2_->respond_with(answer); }
  size_t held() const noexcept override { return http2_ ? http2_->held() : 0; }

  bool is_tls13() const noexcept;
  // The client's certificate in DER. Empty unless it was verified against `client_ca`.
  std::vector<uint8_t> client_certificate() const;
  // Null unless the protocol is HTTP/2.
  Http2* http2() noexcept { return http2_ ? &*http2_ : nullptr; }

 private:
  friend struct TlsCallbacks;

  void begin_protocol() noexcept;
  void end_unless_starved(int result) noexcept;
  void encrypt() noexcept;
  void write_unsealed() noexcept;
  Bytes take_output() noexcept;

  std::shared_ptr<TlsServer> server_;
  struct Ssl* ssl_ = nullptr;
  std::optional<Http2> http2_;
  Bytes input_;
  // Plain text to encrypt. It stays here only during a renegotiation.
  std::vector<uint8_t> unsealed_;
  std::vector<uint8_t> output_;
  uint32_t handshakes_ = 0;
  Protocol protocol_ = Protocol::Handshake;
  bool is_https_;
  // OpenSSL has asked for more input than was available.
  bool is_starved_ = false;
  bool is_closed_ = false;
  bool has_failed_ = false;
};

}  // namespace azimuth
