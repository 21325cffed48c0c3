// SPDX-License-Identifier: Apache-2.0
//
// TLS of one connection, and HTTP/2 in it, as the pump for streams sees them. A session only converts
// octets and never touches the socket. So it goes on in JavaScript after a handover.
//
// tls.cc implements it. That allocates, which the pump itself does not.
#pragma once
#include <cstdint>
#include <span>

namespace azimuth {

using Bytes = std::span<const uint8_t>;

// Plain text of one record (RFC 8446 §5.1).
constexpr uint32_t tls_record_max = 16 * 1024;

// What is spoken in a session. Twin: PROTOCOLS of src/runtime/dataplane/stream/native-sessions.ts.
enum class Protocol : uint8_t { Handshake, Frames, Http1, Http2 };

class Session {
 public:
  virtual ~Session() = default;

  // Takes octets from the socket, and gives the size of their plain text; 0 with HTTP/2, which has
  // requests instead. `plain` has room for tls_record_max octets more than `wire`.
  virtual uint32_t open(Bytes wire, std::span<uint8_t> plain) noexcept = 0;
  // Gives all that is to be sent, with `plain` at its end. Valid until any session seals again.
  virtual Bytes seal(Bytes plain) noexcept = 0;
  // Gives the last octets to be sent, as `seal` does.
  virtual Bytes shut_down() noexcept = 0;

  virtual Protocol protocol() const noexcept = 0;
  // The client has closed it, or has broken the protocol.
  virtual bool has_ended() const noexcept = 0;

  // Whether a request of HTTP/2 waits.
  virtual bool has_request() noexcept = 0;
  // Takes it if it is an ordinary query, and gives the message. Any other one stays, and gives nothing.
  virtual Bytes take_query() noexcept = 0;
  // Responds to the query that was taken last. Without an answer the status is 400.
  virtual void respond(Bytes answer) noexcept = 0;
  // Octets of responses that wait for `seal`, or for the client's window.
  virtual size_t held() const noexcept = 0;
};

}  // namespace azimuth
