// SPDX-License-Identifier: Apache-2.0
#include "src/udp/socket.hh"

#include <arpa/inet.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>

#include "src/udp/cpus.hh"

namespace azimuth {

namespace {

bool set_option(int fd, int level, int name, int value) noexcept {
  return setsockopt(fd, level, name, &value, sizeof value) == 0;
}

OpenFailure failed(const char* what) noexcept { return {errno, what}; }

// An Address in the system's format.
struct SocketAddress {
  union {
    sockaddr any;
    sockaddr_in v4;
    sockaddr_in6 v6 = {};
  };
  socklen_t size;

  explicit SocketAddress(const Address& address) noexcept {
    if (address.family == 4) {
      v4.sin_family = AF_INET;
      v4.sin_port = htons(address.port);
      std::memcpy(&v4.sin_addr, address.octets, 4);
      size = sizeof v4;
    } else {
      v6.sin6_family = AF_INET6;
      v6.sin6_port = htons(address.port);
      std::memcpy(&v6.sin6_addr, address.octets, 16);
      size = sizeof v6;
    }
  }
};

// Tries the forced option first, which lets CAP_NET_ADMIN exceed net.core.*mem_max.
bool set_buffer(int fd, int forced, int plain, int octets) noexcept {
  return set_option(fd, SOL_SOCKET, forced, octets) || set_option(fd, SOL_SOCKET, plain, octets);
}

bool is_wildcard(const Address& address) noexcept {
  const int size = address.family == 4 ? 4 : 16;
  return std::all_of(address.octets, address.octets + size,
                     [](uint8_t octet) { return octet == 0; });
}

}  // namespace

int open_connected(const Address& to) noexcept {
  const SocketAddress address(to);
  const int fd = socket(address.any.sa_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0 || connect(fd, &address.any, address.size) == 0) return fd;
  ::close(fd);
  return -1;
}

OpenFailure Socket::open(const Address& address, const SocketOptions& options) noexcept {
  family_ = address.family;
  // The socket is blocking. A read that must not block passes MSG_DONTWAIT.
  fd_ = ::socket(family_ == 4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd_ < 0) return failed("socket");

  OpenFailure failure = prepare(is_wildcard(address));
  if (failure.error == 0) failure = tune(options);
  if (failure.error == 0) failure = bind(address);
  return finish(failure, options);
}

OpenFailure Socket::adopt(int fd, const SocketOptions& options) noexcept {
  fd_ = fd;
  OpenFailure failure = read_name();
  if (failure.error == 0) failure = tune(options);
  return finish(failure, options);
}

// The last step of `open` and `adopt`. If asked, it has the system spread packets over the threads'
// sockets by processor (cpus.hh). It closes the socket after any failure.
OpenFailure Socket::finish(OpenFailure failure, const SocketOptions& options) noexcept {
  if (failure.error == 0 && options.spread_workers > 0) {
    failure = {attach_spread(fd_, options.spread_workers), "SO_ATTACH_REUSEPORT_CBPF"};
  }
  if (failure.error != 0) close();
  return failure;
}

// Whether there is a backlog: the queued datagrams (RMEM_ALLOC) take more than an eighth of the
// receive buffer, and more than a minimum.
bool Socket::is_behind() const noexcept {
  uint32_t memory[SK_MEMINFO_VARS] = {};
  socklen_t size = sizeof memory;
  if (getsockopt(fd_, SOL_SOCKET, SO_MEMINFO, memory, &size) != 0) return false;
  const uint32_t threshold = std::max(memory[SK_MEMINFO_RCVBUF] / 8, behind_octets_min);
  return memory[SK_MEMINFO_RMEM_ALLOC] > threshold;
}

void Socket::close() noexcept {
  if (fd_ >= 0) ::close(fd_);
  fd_ = -1;
}

OpenFailure Socket::prepare(bool wildcard) noexcept {
  const bool v4 = family_ == 4;
  // One socket per thread and address: the system spreads clients over them.
  if (!set_option(fd_, SOL_SOCKET, SO_REUSEPORT, 1)) return failed("SO_REUSEPORT");
  if (!v4 && !set_option(fd_, IPPROTO_IPV6, IPV6_V6ONLY, 1)) return failed("IPV6_V6ONLY");

  // Only a wildcard socket must be given the address that was queried (RFC 2181 §4).
  if (wildcard && !(v4 ? set_option(fd_, IPPROTO_IP, IP_PKTINFO, 1)
                       : set_option(fd_, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1))) {
    return failed(v4 ? "IP_PKTINFO" : "IPV6_RECVPKTINFO");
  }

  // Ignore the path MTU, so that a forged "fragmentation needed" cannot make us fragment (RFC 9715
  // §3.1). OMIT fragments only at the interface's MTU, which responses of 1232 octets never reach.
  // If the system refuses OMIT, DONT is tried. It is a failure only if both are refused.
  if (v4 ? !set_option(fd_, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_OMIT) &&
               !set_option(fd_, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_DONT)
         : !set_option(fd_, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_OMIT) &&
               !set_option(fd_, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_DONT)) {
    return failed(v4 ? "IP_MTU_DISCOVER" : "IPV6_MTU_DISCOVER");
  }
  return {};
}

OpenFailure Socket::tune(const SocketOptions& options) noexcept {
  const int octets = options.buffer_octets;
  if (octets > 0 && !set_buffer(fd_, SO_RCVBUFFORCE, SO_RCVBUF, octets)) return failed("SO_RCVBUF");
  if (octets > 0 && !set_buffer(fd_, SO_SNDBUFFORCE, SO_SNDBUF, octets)) return failed("SO_SNDBUF");

  if (options.wait_ms > 0) {
    const timeval wait = {options.wait_ms / 1000, options.wait_ms % 1000 * 1000};
    if (setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait) != 0) {
      return failed("SO_RCVTIMEO");
    }
  }

  // The operator asked for these options explicitly, so a refusal is reported.
  if (options.incoming_cpu >= 0 &&
      !set_option(fd_, SOL_SOCKET, SO_INCOMING_CPU, options.incoming_cpu)) {
    return failed("SO_INCOMING_CPU");
  }
  if (options.busy_poll_us > 0 &&
      !set_option(fd_, SOL_SOCKET, SO_BUSY_POLL, options.busy_poll_us)) {
    return failed("SO_BUSY_POLL");
  }
  return {};
}

OpenFailure Socket::bind(const Address& address) noexcept {
  const SocketAddress name(address);
  if (::bind(fd_, &name.any, name.size) != 0) return failed("bind");
  return read_name();
}

// Reads the family and the port that the socket is bound to.
OpenFailure Socket::read_name() noexcept {
  SocketAddress name{Address{}};
  socklen_t size = sizeof name.v6;
  if (getsockname(fd_, &name.any, &size) != 0) return failed("getsockname");
  family_ = name.any.sa_family == AF_INET ? 4 : 6;
  port_ = ntohs(family_ == 4 ? name.v4.sin_port : name.v6.sin6_port);
  return {};
}

int Socket::send(const Address& to, std::span<const uint8_t> octets) const noexcept {
  const SocketAddress name(to);
  const ssize_t sent =
      sendto(fd_, octets.data(), octets.size(), MSG_DONTWAIT, &name.any, name.size);
  return sent < 0 ? errno : 0;
}

}  // namespace azimuth
