// SPDX-License-Identifier: Apache-2.0
//
// One UDP socket on one address, with the socket options that an authoritative server needs.
#pragma once
#include <cstdint>
#include <span>

namespace azimuth {

// Where to listen. `octets` are as on the wire, the first 4 if `family` is 4; port in host order.
struct Address {
  uint8_t octets[16] = {};
  uint16_t port = 0;
  uint8_t family = 4;
};

struct SocketOptions {
  int buffer_octets = 0;        // For each direction; 0 keeps the system's default.
  int incoming_cpu = -1;        // Prefers packets that this CPU received; -1 has no preference.
  uint32_t spread_workers = 0;  // Sockets that get packets by processor; 0 spreads by hash.
  int busy_poll_us = 0;         // Microseconds to poll the device before sleeping; 0 off.
  int wait_ms = 0;              // A blocking read gives up after this long; 0 never.
};

// The result of opening a socket. `error` is an errno, or 0 on success. `what` names the call or
// option that failed.
struct OpenFailure {
  int error = 0;
  const char* what = "";
};

// The memory of about two full batches of requests. Less than that is not a backlog.
constexpr uint32_t behind_octets_min = 128 * 1024;

// Opens a non-blocking socket that is connected to `to`. Returns its descriptor, or -1.
int open_connected(const Address& to) noexcept;

// Owns a descriptor. Open once; closed with the object.
class Socket {
 public:
  Socket() noexcept = default;
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  ~Socket() { close(); }

  OpenFailure open(const Address& address, const SocketOptions& options) noexcept;
  // Takes over a socket that another process has bound. This object owns the descriptor from then
  // on, even if the call fails.
  OpenFailure adopt(int fd, const SocketOptions& options) noexcept;
  void close() noexcept;

  // Sends one datagram without blocking. Returns 0 or an errno.
  int send(const Address& to, std::span<const uint8_t> octets) const noexcept;

  int fd() const noexcept { return fd_; }
  uint8_t family() const noexcept { return family_; }
  // Whether there is a backlog: more than an eighth of the receive buffer, and more than
  // behind_octets_min, is in use.
  bool is_behind() const noexcept;
  // The port that was bound, in host order.
  uint16_t port() const noexcept { return port_; }

 private:
  // Sets the options that must precede `bind`.
  OpenFailure prepare(bool wildcard) noexcept;
  // Sets the options that may change at any time.
  OpenFailure tune(const SocketOptions& options) noexcept;
  OpenFailure finish(OpenFailure failure, const SocketOptions& options) noexcept;
  OpenFailure bind(const Address& address) noexcept;
  OpenFailure read_name() noexcept;

  int fd_ = -1;
  uint8_t family_ = 4;
  uint16_t port_ = 0;
};

}  // namespace azimuth
