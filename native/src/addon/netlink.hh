// SPDX-License-Identifier: Apache-2.0
//
// Netlink sockets (netlink(7)), which Node.js cannot open. src/runtime/dataplane/xdp/netlink.ts
// builds and parses the messages.
#pragma once
#include <linux/rtnetlink.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstdint>
#include <span>
#include <vector>

#include "src/addon/bpf.hh"

namespace azimuth {

// The socket does not block: Linux produces each part of a reply during the call that reads it.
inline int open_netlink(int protocol) noexcept {
  return socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol);
}

// Sends a request and collects all parts of the reply. 0 or an errno; E2BIG beyond `size_max` bytes.
inline int ask_netlink(int protocol, std::span<const uint8_t> request, size_t size_max,
                       std::vector<uint8_t>& reply) {
  // Without NETLINK_GET_STRICT_CHK the kernel ignores the filters of a request. Old headers lack both.
  constexpr int level_netlink = 270;
  constexpr int option_strict = 12;
  constexpr size_t part_size_max = 64 * 1024;
  const int on = 1;

  const Descriptor netlink(open_netlink(protocol));
  if (netlink.get() < 0) return errno;
  if (setsockopt(netlink.get(), level_netlink, option_strict, &on, sizeof on) != 0) return errno;
  if (send(netlink.get(), request.data(), request.size(), 0) < 0) return errno;

  std::vector<uint8_t> part(part_size_max);
  while (reply.size() <= size_max) {
    const ssize_t size = recv(netlink.get(), part.data(), part.size(), 0);
    if (size < 0) return errno == EAGAIN ? 0 : errno;
    reply.insert(reply.end(), part.begin(), part.begin() + size);
  }
  return E2BIG;
}

// Notices changes of interfaces, neighbours, routes and rules.
class NetworkWatch {
 public:
  // Whether anything has changed since the last call. Also true on the first call and after an
  // error.
  bool has_changed() noexcept {
    char notice;
    if (netlink_.get() >= 0 && recv(netlink_.get(), &notice, 1, 0) < 0 && errno == EAGAIN)
      return false;
    // A new socket drops any number of waiting notices at once.
    subscribe();
    return true;
  }

 private:
  void subscribe() noexcept {
    sockaddr_nl address = {};
    address.nl_family = AF_NETLINK;
    address.nl_groups = RTMGRP_LINK | RTMGRP_NEIGH | RTMGRP_IPV4_ROUTE | RTMGRP_IPV6_ROUTE |
                        RTMGRP_IPV4_RULE | 1u << (RTNLGRP_IPV6_RULE - 1);
    netlink_ = Descriptor(open_netlink(NETLINK_ROUTE));
    if (bind(netlink_.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0)
      netlink_.reset();
  }

  Descriptor netlink_;
};

}  // namespace azimuth
