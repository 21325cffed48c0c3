// SPDX-License-Identifier: Apache-2.0
//
// The interface through which the stream pump uses the TLS of one connection, and the HTTP/2 inside
// it. To "open" octets is to decrypt them, and to "seal" them is to encrypt them. A session only
// converts octets and never touches the socket, so JavaScript can keep using it after a handover.
//
// tls.cc implements it. A session allocates memory, whereas the pump does not.
#pragma once
#include <cstdint>
#include <span>

namespace azimuth {

using Bytes = std::span<const uint8_t>;

// The most plain text in one TLS record (RFC 8446 §5.1).
constexpr uint32_t tls_record_max = 16 * 1024;

// The protocol inside a session. `Frames` is DNS with length prefixes. Twin: PROTOCOLS of
// src/runtime/dataplane/stream/native-sessions.ts.
enum class Protocol : uint8_t { Handshake, Frames, Http1, Http2 };

class Session {
 public:
  virtual ~Session() = default;

  // Decrypts octets from the socket into `plain`, and returns their size. With HTTP/2 it queues
  // requests instead, and returns 0. `plain` must be tls_record_max octets larger than `wire`.
  virtual uint32_t open(Bytes wire, std::span<uint8_t> plain) noexcept = 0;
  // Encrypts `plain`, and returns all pending output. The result is valid until any session seals
  // again.
  virtual Bytes seal(Bytes plain) noexcept = 0;
  // Ends the session, and returns its last output as `seal` does.
  virtual Bytes shut_down() noexcept = 0;

  virtual Protocol protocol() const noexcept = 0;
  // Whether the client has closed the session or violated the protocol.
  virtual bool has_ended() const noexcept = 0;

  // Whether an HTTP/2 request is waiting.
  virtual bool has_request() noexcept = 0;
  // Takes that request if it is an ordinary query, and returns its DNS message. Any other request
  // stays queued, and the result is empty.
  virtual Bytes take_query() noexcept = 0;
  // Responds to the query that was taken last. With an empty answer the status is 400.
  virtual void respond(Bytes answer) noexcept = 0;
  // Octets of responses that wait for `seal`, or for the client's window.
  virtual size_t held() const noexcept = 0;
};

}  // namespace azimuth
