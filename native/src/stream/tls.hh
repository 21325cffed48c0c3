// SPDX-License-Identifier: Apache-2.0
//
// TLS for the pump, by the OpenSSL of Node.js (host_library.hh). Twin: workers/stream/tls.ts, with
// the options of src/runtime/net/tls-files.ts.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/stream/http2.hh"
#include "src/stream/session.hh"

namespace azimuth {

struct TlsOptions {
  Bytes chain;          // PEM: the certificate, then those between it and the root.
  Bytes key;            // PEM.
  std::string suites;   // Of TLS 1.3.
  std::string ciphers;  // Of TLS 1.2.
  std::string https_path;
  Bytes ticket_keys;  // 80 octets: a name, and the keys of HMAC and AES.
  Bytes client_ca;    // PEM. If not empty, clients of DNS over TLS are asked for a certificate.
};

// One certificate with its key, and the key of its tickets. Its sessions keep it after a reload.
struct TlsServer;

// Null if there is no OpenSSL 3, or if that refuses the options.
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
  // DER. Empty unless the client has shown a certificate that `client_ca` vouches for.
  std::vector<uint8_t> client_certificate() const;
  // Null with another protocol.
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
  // Plain text waits only during a renegotiation.
  std::vector<uint8_t> unsealed_;
  std::vector<uint8_t> output_;
  uint32_t handshakes_ = 0;
  Protocol protocol_ = Protocol::Handshake;
  bool is_https_;
  // OpenSSL has asked for more than there was.
  bool is_starved_ = false;
  bool is_closed_ = false;
  bool has_failed_ = false;
};

}  // namespace azimuth
