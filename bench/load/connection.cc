// SPDX-License-Identifier: Apache-2.0
#include "connection.hh"

#include <netinet/tcp.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "question_file.hh"

namespace azimuth::bench {

namespace {

bool set_option(int fd, int level, int name, int value) noexcept {
  return setsockopt(fd, level, name, &value, sizeof value) == 0;
}

bool is_loopback_v4(const Address& address) noexcept {
  return address.name.any.sa_family == AF_INET &&
         ntohl(address.name.v4.sin_addr.s_addr) >> 24 == 127;
}

// 127.1.0.1 to 127.1.249.199. Successive connections come from different networks.
bool bind_source(int fd, uint64_t number) noexcept {
  sockaddr_in source = {};
  source.sin_family = AF_INET;
  const auto host = static_cast<uint32_t>(number % 250 << 8 | (1 + number % 199));
  source.sin_addr.s_addr = htonl(0x7f01'0000 | host);
  return set_option(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, 1) &&
         bind(fd, reinterpret_cast<const sockaddr*>(&source), sizeof source) == 0;
}

}  // namespace

bool Connection::open(const Address& server, uint64_t number) noexcept {
  fd_ = socket(server.name.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  // With a negative TCP_LINGER2 the socket is gone as soon as its FIN is acknowledged.
  const bool connects = fd_ >= 0 && set_option(fd_, IPPROTO_TCP, TCP_LINGER2, -1) &&
                        (!is_loopback_v4(server) || bind_source(fd_, number)) &&
                        (connect(fd_, &server.name.any, server.size) == 0 || errno == EINPROGRESS);
  if (!connects) close();
  return connects;
}

bool Connection::send(std::span<const uint8_t> query) noexcept {
  std::array<uint8_t, length_size + question_size_max> frame;
  frame[0] = static_cast<uint8_t>(query.size() >> 8);
  frame[1] = static_cast<uint8_t>(query.size());
  std::memcpy(&frame[length_size], query.data(), query.size());
  filled_ = 0;
  // Nothing else waits in the socket, so a query leaves whole or not at all.
  if (::send(fd_, frame.data(), length_size + query.size(), MSG_NOSIGNAL) > 0) return true;
  if (errno != EAGAIN) close();
  return false;
}

bool Connection::receive() noexcept {
  const ssize_t size = recv(fd_, &in_[filled_], in_.size() - filled_, 0);
  if (size <= 0) {
    if (size == 0 || errno != EAGAIN) close();
    return false;
  }
  filled_ += static_cast<size_t>(size);
  return filled_ >= length_size && filled_ >= length_size + answer_size();
}

void Connection::close() noexcept {
  const int error = errno;
  if (fd_ >= 0) ::close(fd_);
  fd_ = -1;
  errno = error;
}

}  // namespace azimuth::bench
