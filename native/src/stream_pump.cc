// SPDX-License-Identifier: Apache-2.0
#include "src/stream_pump.hh"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace azimuth {

namespace {

constexpr int events_max = 64;
// While the event loop has no connection, the next event is awaited here: the way through the loop
// and JavaScript costs more than a query.
constexpr int wait_ms = 1;
// Connections taken from one listener before the open ones have their turn.
constexpr uint32_t accepts_max = 16;
// Marks the event of a listener, beside its descriptor. That of a connection has its number.
constexpr uint64_t listener_mark = uint64_t{1} << 32;
// The head of the ring, and a new connection that has not replaced another one yet.
constexpr uint32_t spare_connections = 2;

Address address_of(const Peer& peer) noexcept {
  Address address;
  address.port = ntohs(peer.v4.sin_port);
  address.family = peer.any.sa_family == AF_INET ? 4 : 6;
  if (address.family == 4) {
    std::memcpy(address.octets, &peer.v4.sin_addr, 4);
  } else {
    std::memcpy(address.octets, &peer.v6.sin6_addr, 16);
  }
  return address;
}

bool watch(int poll_fd, int operation, int fd, uint32_t events, uint64_t what) noexcept {
  epoll_event event = {events, {.u64 = what}};
  return epoll_ctl(poll_fd, operation, fd, &event) == 0;
}

void reset(int fd) noexcept {
  const linger at_once = {1, 0};
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
  ::close(fd);
}

uint32_t frame_size(const uint8_t* frame) noexcept { return uint32_t{frame[0]} << 8 | frame[1]; }

uint32_t ms_of(uint64_t ns) noexcept { return static_cast<uint32_t>(ns / 1'000'000); }

}  // namespace

size_t StreamPump::memory_for(uint32_t connections_max) noexcept {
  return size_t{connections_max + spare_connections} * sizeof(Connection) +
         size_t{Admission::entries_for(connections_max)} * sizeof(Admission::Entry);
}

StreamPump::StreamPump(Kernel& kernel, StreamHooks& hooks, std::span<uint8_t> slab,
                       std::span<uint8_t> memory, ControlWords control,
                       const StreamSettings& settings) noexcept
    : kernel_(kernel),
      hooks_(hooks),
      slab_(slab),
      control_(control),
      settings_(settings),
      connections_(reinterpret_cast<Connection*>(memory.data()),
                   settings.connections_max + spare_connections),
      admission_({reinterpret_cast<Admission::Entry*>(memory.data() + connections_.size_bytes()),
                  Admission::entries_for(settings.connections_max)},
                 settings.admission),
      chance_(static_cast<uint32_t>(monotonic_ns())),
      poll_fd_(epoll_create1(EPOLL_CLOEXEC)) {}

int StreamPump::listen(int fd) noexcept {
  if (listener_count_ == listeners_.size()) return -ENOBUFS;
  const int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  if (copy < 0) return -errno;
  // Accepted connections inherit it.
  const int on = 1;
  setsockopt(copy, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (!watch(poll_fd_, EPOLL_CTL_ADD, copy, EPOLLIN, listener_mark | static_cast<uint32_t>(copy))) {
    const int error = errno;
    ::close(copy);
    return -error;
  }
  listeners_[listener_count_++] = copy;
  return copy;
}

void StreamPump::unlisten(int fd) noexcept {
  for (uint32_t i = 0; i < listener_count_; i += 1) {
    if (listeners_[i] != fd) continue;
    listeners_[i] = listeners_[--listener_count_];
    // Closing alone would not end the watch while a new process has the socket too.
    watch(poll_fd_, EPOLL_CTL_DEL, fd, 0, 0);
    ::close(fd);
    return;
  }
}

void StreamPump::poll_listeners(uint32_t events) noexcept {
  is_paused_ = events == 0;
  for (uint32_t i = 0; i < listener_count_; i += 1) {
    const int fd = listeners_[i];
    watch(poll_fd_, EPOLL_CTL_MOD, fd, events, listener_mark | static_cast<uint32_t>(fd));
  }
}

void StreamPump::run(uint32_t others) noexcept {
  others_ = others;
  observe_settings(kernel_);
  const uint64_t until = monotonic_ns() + stream_turn_ns;
  std::array<epoll_event, events_max> events;
  do {
    const int count = epoll_wait(poll_fd_, events.data(), events_max, others_ == 0 ? wait_ms : 0);
    if (count <= 0) return;
    for (const epoll_event& event : std::span(events.data(), static_cast<size_t>(count))) {
      const auto number = static_cast<uint32_t>(event.data.u64);
      if ((event.data.u64 & listener_mark) != 0) {
        for (uint32_t i = 0; i < accepts_max && accept(static_cast<int>(number));) i += 1;
      } else if (connections_[number].is_open) {
        // It may be a later connection with this number. Then it is read once in vain.
        serve(number);
      }
    }
  } while (monotonic_ns() < until);
}

// False if none was waiting.
bool StreamPump::accept(int listener) noexcept {
  const uint64_t since = monotonic_ns();
  Peer peer = {};
  socklen_t size = sizeof peer;
  const int fd = accept4(listener, &peer.any, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0) {
    // The listener stays readable, and the thread would spin. The next sweep tries again.
    if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) poll_listeners(0);
    return false;
  }
  const Address client = address_of(peer);
  const bool has_time = may(client, since);
  if (!has_time || (free_ == 0 && highest_ + 1 == connections_.size()) || !enter(client)) {
    kernel_.count(has_time ? offsetof(Counters, tcp_refused) : offsetof(Counters, tcp_limited));
    reset(fd);
    if (has_time) charge(client, since, monotonic_ns());
    return true;
  }
  kernel_.count(offsetof(Counters, tcp_accepted));
  const uint32_t number = free_ != 0 ? free_ : ++highest_;
  Connection& connection = connections_[number];
  if (number == free_) free_ = connection.behind;
  connection.used_ns = connection.born_ns = since;
  connection.fd = fd;
  connection.client = client;
  connection.partial_size = 0;
  connection.is_open = true;
  link_last(number);
  size_ += 1;
  if (!watch(poll_fd_, EPOLL_CTL_ADD, fd, EPOLLIN, number)) end(number);
  if (size_ + others_ > settings_.connections_max) hooks_.make_room();
  charge(client, since, monotonic_ns());
  return true;
}

bool StreamPump::enter(const Address& client) noexcept {
  return (admission_.has_room(client) ||
          hooks_.is_secondary(client, admission_.of_network(client))) &&
         admission_.enter(client);
}

void StreamPump::serve(uint32_t number) noexcept {
  Connection& connection = connections_[number];
  const uint32_t kept = connection.partial_size;
  const ssize_t received = recv(connection.fd, in_.data() + kept, chunk_max, 0);
  if (received < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (received <= 0) return end(number);
  const uint64_t since = monotonic_ns();
  if (!may(connection.client, since)) {
    kernel_.count(offsetof(Counters, tcp_limited));
    return end(number);
  }
  std::memcpy(in_.data(), connection.partial, kept);
  const uint32_t size = kept + static_cast<uint32_t>(received);
  const Served served = answer_all(connection, size, since);
  const uint64_t now = monotonic_ns();
  charge(connection.client, since, now);
  if (served.is_broken) return end(number);
  if (served.answers != 0) {
    add_durations(kernel_.counters, offsetof(Counters, answer_time), now - since, served.answers);
    connection.used_ns = now;
    unlink(number);
    link_last(number);
  }
  const uint32_t left = size - served.taken;
  const bool is_malformed = left >= 2 && frame_size(&in_[served.taken]) < header_size;
  if (served.is_slow || !served.unsent.empty() || is_malformed || left > partial_max) {
    return hand_over(number, served, size);
  }
  std::memcpy(connection.partial, in_.data() + served.taken, left);
  connection.partial_size = static_cast<uint16_t>(left);
}

// Stops at a frame that is not whole or malformed, after a slow request, and when the socket is full.
StreamPump::Served StreamPump::answer_all(const Connection& connection, uint32_t size,
                                          uint64_t now) noexcept {
  Served served;
  uint32_t gathered = 0;
  const uint32_t root = observe_root(control_, settings_.reader);
  while (size - served.taken >= 2 && !served.is_slow) {
    const uint32_t length = frame_size(&in_[served.taken]);
    if (length < header_size || length > size - served.taken - 2) break;
    const PacketSlot& slot = answer(connection.client, {&in_[served.taken + 2], length}, root, now);
    served.taken += 2 + length;
    served.is_slow = slot.verdict == static_cast<uint8_t>(Verdict::Slow);
    if (served.is_slow || slot.size_out == 0 || slot.size_out > tcp_size_max) continue;
    out_[gathered] = static_cast<uint8_t>(slot.size_out >> 8);
    out_[gathered + 1] = static_cast<uint8_t>(slot.size_out);
    std::memcpy(&out_[gathered + 2], &slab_[sizeof(PacketSlot)], slot.size_out);
    gathered += 2 + slot.size_out;
    served.answers += 1;
    if (gathered < gathered_max) continue;
    const bool is_sent = flush(connection.fd, gathered, served);
    gathered = 0;
    if (!is_sent) break;
  }
  go_offline(control_, settings_.reader);
  if (gathered != 0) flush(connection.fd, gathered, served);
  return served;
}

PacketSlot& StreamPump::answer(const Address& client, std::span<const uint8_t> message,
                               uint32_t root, uint64_t now) noexcept {
  auto& slot = *reinterpret_cast<PacketSlot*>(slab_.data());
  slot = {};
  std::memcpy(slot.client, client.octets, sizeof slot.client);
  slot.port = client.port;
  slot.family = client.family;
  slot.transport = static_cast<uint8_t>(Transport::Tcp);
  slot.random = chance_.next();
  slot.size_in = static_cast<uint32_t>(message.size());
  slot.room = tcp_size_max;
  slot.unix_secs = unix_secs();
  slot.now_ms = ms_of(now);
  std::memcpy(&slab_[sizeof(PacketSlot)], message.data(), message.size());
  hooks_.answer(root);
  return slot;
}

// Whether the system has taken all of it.
bool StreamPump::flush(int fd, uint32_t size, Served& served) noexcept {
  const ssize_t sent = send(fd, out_.data(), size, MSG_NOSIGNAL);
  served.is_broken = sent < 0 && errno != EAGAIN && errno != EINTR;
  served.unsent = std::span(out_.data(), size).subspan(sent < 0 ? 0 : static_cast<size_t>(sent));
  return served.unsent.empty();
}

void StreamPump::hand_over(uint32_t number, const Served& served, uint32_t size) noexcept {
  const Connection& connection = connections_[number];
  const Handover handover = {
      .fd = connection.fd,
      .client = connection.client,
      .age_ns = monotonic_ns() - connection.born_ns,
      .unsent = served.unsent,
      .unread = std::span(in_.data(), size).subspan(served.taken),
      .is_slow = served.is_slow,
  };
  watch(poll_fd_, EPOLL_CTL_DEL, connection.fd, 0, 0);
  release(number);
  others_ += 1;
  hooks_.hand_over(handover);
}

bool StreamPump::may(const Address& client, uint64_t now) noexcept {
  return limit_time(kernel_, client.octets, client.family, ms_of(now)) == Limit::pass;
}

void StreamPump::charge(const Address& client, uint64_t since, uint64_t now) noexcept {
  const auto micros = static_cast<uint32_t>((now - since + 999) / 1000);
  if (!charge_time(kernel_, client.octets, client.family, ms_of(now), micros)) return;
  add_count(kernel_.counters, offsetof(Counters, stream_micros), micros);
}

uint64_t StreamPump::idle_ns() const noexcept {
  return size_ == 0 ? 0 : monotonic_ns() - connections_[connections_[0].behind].used_ns;
}

void StreamPump::close_idlest() noexcept {
  if (size_ != 0) end(connections_[0].behind);
}

uint32_t StreamPump::sweep(uint64_t age_ns_max) noexcept {
  if (is_paused_) poll_listeners(EPOLLIN);
  const uint64_t now = monotonic_ns();
  const uint32_t before = size_;
  for (uint32_t number = 1; number <= highest_ && size_ != 0; number += 1) {
    const Connection& connection = connections_[number];
    if (connection.is_open && now - connection.born_ns >= age_ns_max) end(number);
  }
  return before - size_;
}

void StreamPump::close() noexcept {
  while (listener_count_ != 0) unlisten(listeners_[0]);
  while (size_ != 0) close_idlest();
  if (poll_fd_ >= 0) ::close(poll_fd_);
  poll_fd_ = -1;
}

void StreamPump::unlink(uint32_t number) noexcept {
  const Connection& connection = connections_[number];
  connections_[connection.before].behind = connection.behind;
  connections_[connection.behind].before = connection.before;
}

void StreamPump::link_last(uint32_t number) noexcept {
  connections_[number].before = connections_[0].before;
  connections_[number].behind = 0;
  connections_[connections_[0].before].behind = number;
  connections_[0].before = number;
}

void StreamPump::release(uint32_t number) noexcept {
  unlink(number);
  connections_[number].is_open = false;
  connections_[number].behind = free_;
  free_ = number;
  size_ -= 1;
}

void StreamPump::end(uint32_t number) noexcept {
  ::close(connections_[number].fd);
  admission_.leave(connections_[number].client);
  release(number);
}

}  // namespace azimuth
