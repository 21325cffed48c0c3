// SPDX-License-Identifier: Apache-2.0
//
// The life cycle of connections in the stream pump (stream_pump.hh): accepting them, waiting for
// them with epoll, and closing them. stream_serve.cc reads and answers their queries.
#include "src/stream/stream_pump.hh"

#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "src/stream/proxy_header.hh"

namespace azimuth {

namespace {

constexpr int events_max = 64;
// The most connections accepted from one listener before the open ones are served again.
constexpr uint32_t accepts_max = 16;
// The upper half of an epoll event's data holds one of these marks and, for a listener, its role.
// The lower half holds the descriptor of a listener, or the number of a connection.
constexpr uint64_t listener_mark = uint64_t{1} << 32;
// Marks the descriptor of the thread's event loop. Its event ends the turn.
constexpr uint64_t yield_mark = uint64_t{2} << 32;
constexpr uint32_t role_shift = 40;
// One entry for the head of the rings, and one for a new connection that has not yet displaced
// another.
constexpr uint32_t spare_connections = 2;
// A connection counts as in use for this long after an answer, because another query may be in
// flight.
constexpr uint64_t in_use_ns = 1'000'000'000;

Address address_of(const Peer& peer) noexcept {
  Address address;
  // The port has the same offset in both families.
  address.port = ntohs(peer.v4.sin_port);
  address.family = peer.any.sa_family == AF_INET ? 4 : 6;
  if (address.family == 4) {
    std::memcpy(address.octets, &peer.v4.sin_addr, 4);
  } else {
    std::memcpy(address.octets, &peer.v6.sin6_addr, 16);
  }
  return address;
}

bool watch(int poll_fd, int operation, int fd, uint32_t events, uint64_t event_data) noexcept {
  epoll_event event = {events, {.u64 = event_data}};
  return epoll_ctl(poll_fd, operation, fd, &event) == 0;
}

uint64_t listener_event(int fd, Role role) noexcept {
  return listener_mark | uint64_t{static_cast<uint8_t>(role)} << role_shift |
         static_cast<uint32_t>(fd);
}

}  // namespace

size_t StreamPump::memory_for(uint32_t connections_max) noexcept {
  return size_t{connections_max + spare_connections} * sizeof(Connection);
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
      admission_(settings.admitted, settings.admission),
      chance_(static_cast<uint32_t>(monotonic_ns())),
      sampler_(settings.overload, settings.reader),
      poll_fd_(epoll_create1(EPOLL_CLOEXEC)) {}

int StreamPump::listen(int fd, Role role) noexcept {
  if (listener_count_ == listeners_.size()) return -ENOBUFS;
  const int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
  if (copy < 0) return -errno;

  // Accepted connections inherit both options. Without the second, the system would buffer
  // megabytes for a client that does not read.
  const int on = 1;
  setsockopt(copy, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(copy, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &settings_.queued_octets_max, sizeof(uint32_t));

  if (!watch(poll_fd_, EPOLL_CTL_ADD, copy, EPOLLIN, listener_event(copy, role))) {
    const int error = errno;
    ::close(copy);
    return -error;
  }

  listeners_[listener_count_++] = {copy, role};
  return copy;
}

void StreamPump::unlisten(int fd) noexcept {
  for (uint32_t i = 0; i < listener_count_; i += 1) {
    if (listeners_[i].fd != fd) continue;
    listeners_[i] = listeners_[--listener_count_];
    // Closing alone would not remove it from epoll while a successor process shares the socket.
    unwatch(fd);
    ::close(fd);
    return;
  }
}

bool StreamPump::yield_to(int fd) noexcept {
  return watch(poll_fd_, EPOLL_CTL_ADD, fd, EPOLLIN, yield_mark);
}

void StreamPump::unwatch(int fd) noexcept { watch(poll_fd_, EPOLL_CTL_DEL, fd, 0, 0); }

// Sets the epoll events of all listeners. With 0, accepting is paused.
void StreamPump::poll_listeners(uint32_t events) noexcept {
  is_paused_ = events == 0;
  for (const auto& [fd, role] : std::span(listeners_.data(), listener_count_)) {
    watch(poll_fd_, EPOLL_CTL_MOD, fd, events, listener_event(fd, role));
  }
}

void StreamPump::run(uint32_t others, uint32_t wait_ms) noexcept {
  others_ = others;
  is_turn_over_ = false;
  // Forces `follow` to refresh the settings, because JavaScript may have shortened the idle
  // timeout.
  followed_load_ = 0;

  uint64_t now = monotonic_ns();
  const uint64_t until = now + uint64_t{wait_ms} * 1'000'000;
  std::array<epoll_event, events_max> events;
  do {
    const auto left_ms = static_cast<int>((until - now + 999'999) / 1'000'000);
    const int count = epoll_wait(poll_fd_, events.data(), events_max, left_ms);
    if (count <= 0) return;

    for (const epoll_event& event : std::span(events.data(), static_cast<size_t>(count))) {
      const uint64_t event_data = event.data.u64;
      const auto number = static_cast<uint32_t>(event_data);
      if (event_data == yield_mark) {
        end_turn();
      } else if ((event_data & listener_mark) != 0) {
        accept_waiting({static_cast<int>(number), static_cast<Role>(event_data >> role_shift)});
      } else if (connections_[number].is_open) {
        // The number may have been reused by a newer connection. That costs only one empty read.
        serve(number);
      }
    }

    now = monotonic_ns();
  } while (!is_turn_over_ && now < until);
}

// Refreshes the kernel's settings if the node's settings or the idle timeout may have changed. The
// timeout depends on the number of connections only above half of connections_max, so `load` is
// constant below that.
void StreamPump::follow() noexcept {
  const int32_t sequence = std::atomic_ref(*settings_.settings_sequence).load();
  const uint32_t load = std::max(2 * (size_ + others_ + elsewhere()), settings_.connections_max);
  if (sequence == followed_sequence_ && load == followed_load_) return;
  followed_sequence_ = sequence;
  followed_load_ = load;
  hooks_.follow();
  observe_settings(kernel_);
}

// Accepts the waiting connections. It first reads the length of the queue, because an accept that
// finds nothing is expensive: it creates a socket in vain.
void StreamPump::accept_waiting(const Listener& listener) noexcept {
  tcp_info info = {};
  socklen_t size = sizeof info;
  getsockopt(listener.fd, IPPROTO_TCP, TCP_INFO, &info, &size);
  // For a listening socket, tcpi_unacked is the number of connections that wait for accept.
  uint32_t left = std::clamp(info.tcpi_unacked, 1u, accepts_max);
  while (left != 0 && accept(listener)) left -= 1;
}

// Accepts and serves one connection. Returns false if none could be accepted.
bool StreamPump::accept(const Listener& listener) noexcept {
  const uint64_t since = monotonic_ns();
  Peer peer = {};
  socklen_t size = sizeof peer;
  const int fd = accept4(listener.fd, &peer.any, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd < 0) {
    // Pause accepting, or the readable listener would make the thread spin. The next sweep resumes
    // it.
    if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)
      poll_listeners(0);
    return false;
  }

  const Address client = address_of(peer);
  if (!admit(client, listener.role, since)) {
    reset_at_close(fd);
    ::close(fd);
    return true;
  }

  const uint32_t number = add(fd, client, listener.role, since);
  // The sum is that of the whole server: this pump, this thread's JavaScript, and the other
  // threads. Making room may close the new connection itself.
  if (size_ + others_ + elsewhere() > settings_.connections_max) hooks_.make_room();
  // The first query has usually arrived already, so it is answered before the next wait.
  if (connections_[number].is_open) serve(number);
  if (connections_[number].is_open && !watch(poll_fd_, EPOLL_CTL_ADD, fd, EPOLLIN, number)) {
    end(number);
  }
  return true;
}

// Whether a new connection may stay. A balancer's client is counted later, after the PROXY header.
bool StreamPump::admit(const Address& client, Role role, uint64_t now) noexcept {
  // This happens only if the thread is terminating and has not made room.
  if (size_ > settings_.connections_max) return false;

  if (awaits_header(role)) {
    const bool is_balancer = is_in_networks(settings_.balancers, client);
    if (!is_balancer) kernel_.count(offsetof(Counters, proxy_refused));
    return is_balancer;
  }

  // A client has a limit of processing time, to which this work is charged too.
  if (!has_time_left(client, now)) return false;
  const bool is_counted = count_client(client);
  charge(client, now, monotonic_ns());
  return is_counted;
}

bool StreamPump::count_client(const Address& client) noexcept {
  const bool has_entered = enter(client);
  kernel_.count(has_entered ? offsetof(Counters, tcp_accepted) : offsetof(Counters, tcp_refused));
  return has_entered;
}

// Counts a connection if the client is within its limits, or is a secondary server that may exceed
// them.
bool StreamPump::enter(const Address& client) noexcept {
  return (admission_.has_room(client) ||
          hooks_.is_secondary(client, admission_.of_network(client))) &&
         admission_.enter(client);
}

uint32_t StreamPump::add(int fd, const Address& client, Role role, uint64_t now) noexcept {
  // Reuses a free number if there is one. The free list is linked through `born.behind`.
  const uint32_t number = free_ != 0 ? free_ : ++highest_;
  Connection& connection = connections_[number];
  if (number == free_) free_ = connection.born.behind;

  connection.session = nullptr;
  connection.fd = fd;
  connection.awaited = 0;
  connection.client = client;
  connection.partial_size = 0;
  connection.role = role;
  connection.is_open = true;

  link_last(&Connection::used, number, now);
  link_last(&Connection::born, number, now);
  size_ += 1;
  return number;
}

uint64_t StreamPump::idle_ns() const noexcept {
  return size_ == 0 ? 0 : monotonic_ns() - connections_[first_of(&Connection::used)].used.since_ns;
}

void StreamPump::close_idlest() noexcept {
  if (size_ != 0) end(first_of(&Connection::used));
}

bool StreamPump::expire_idlest() noexcept {
  return size_ != 0 && end_or_hand_over(first_of(&Connection::used), false);
}

// Closes a connection and returns true, or hands it over to JavaScript for a graceful close if it
// is in use or has unsent data. The system would reset a closed socket when more data arrives, and
// drop the undelivered answers.
bool StreamPump::end_or_hand_over(uint32_t number, bool is_in_use) noexcept {
  const Connection& connection = connections_[number];
  const Session* session = connection.session;
  int unsent = 0;
  ioctl(connection.fd, SIOCOUTQNSD, &unsent);

  // A connection that still awaits its PROXY header or its first TLS octets has no answers to lose.
  const bool is_served = session != nullptr || connection.role == Role::Tcp;
  // Answers may wait in the socket (`unsent`), or in the HTTP/2 session (`held`).
  const bool has_answers = unsent > 0 || (session != nullptr && session->held() != 0);
  if (is_served && (is_in_use || has_answers || connection.awaited != 0)) {
    hand_over(number, {.unread = {connection.partial, connection.partial_size}});
    return false;
  }
  end(number);
  return true;
}

uint32_t StreamPump::sweep(uint64_t age_ns_max) noexcept {
  if (is_paused_) poll_listeners(EPOLLIN);

  const uint64_t now = monotonic_ns();
  uint32_t closed = 0;
  while (size_ != 0) {
    const uint32_t oldest = first_of(&Connection::born);
    const uint64_t born_ns = connections_[oldest].born.since_ns;
    const uint64_t used_ns = connections_[oldest].used.since_ns;
    if (now - born_ns < age_ns_max) break;
    // The two times are equal if the connection has never had an answer. Either outcome removes it
    // from the pump, so the loop advances.
    closed += end_or_hand_over(oldest, used_ns != born_ns && now - used_ns < in_use_ns);
  }
  return closed;
}

void StreamPump::close() noexcept {
  while (listener_count_ != 0) unlisten(listeners_[0].fd);
  while (size_ != 0) close_idlest();
  if (poll_fd_ >= 0) ::close(poll_fd_);
  poll_fd_ = -1;
}

// A ring is a circular list of connections whose head is connection 0. `before` is the previous
// connection, and `behind` the next.
void StreamPump::unlink(Ring ring, uint32_t number) noexcept {
  const Link& link = connections_[number].*ring;
  (connections_[link.before].*ring).behind = link.behind;
  (connections_[link.behind].*ring).before = link.before;
}

void StreamPump::link_last(Ring ring, uint32_t number, uint64_t now) noexcept {
  Link& head = connections_[0].*ring;
  connections_[number].*ring = {now, head.before, 0};
  (connections_[head.before].*ring).behind = number;
  head.before = number;
}

// Removes a connection from the pump, and frees its number. Its descriptor and session are left to
// the caller.
void StreamPump::release(uint32_t number) noexcept {
  unlink(&Connection::used, number);
  unlink(&Connection::born, number);
  connections_[number].is_open = false;
  connections_[number].awaited = 0;
  connections_[number].born.behind = free_;
  free_ = number;
  size_ -= 1;
}

// Closes a connection. If `is_client_there`, it first sends the session's closing octets.
void StreamPump::end(uint32_t number, bool is_client_there) noexcept {
  const Connection& connection = connections_[number];
  Session* session = connection.session;
  const bool is_secure = connection.role == Role::Tls || connection.role == Role::Https;
  if (is_secure && (session == nullptr || session->protocol() == Protocol::Handshake)) {
    kernel_.count(offsetof(Counters, tls_failed));
  }

  const Bytes last = session != nullptr && is_client_there ? session->shut_down() : Bytes();
  // MSG_MORE puts these octets into one segment with the FIN.
  if (!last.empty()) send(connection.fd, last.data(), last.size(), MSG_NOSIGNAL | MSG_MORE);

  delete session;
  ::close(connection.fd);
  if (!awaits_header(connection.role)) admission_.leave(connection.client);
  release(number);
}

// Makes the next close send a RST.
void StreamPump::reset_at_close(int fd) noexcept {
  const linger at_once = {1, 0};
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

}  // namespace azimuth
