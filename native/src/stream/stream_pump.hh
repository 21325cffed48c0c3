// SPDX-License-Identifier: Apache-2.0
//
// Serves connections: accepts, reads, has each message answered, and writes. stream_pump.cc has the
// life of a connection, stream_serve.cc the way of its octets.
//
// It keeps a connection only while that is ordinary and needs no buffer of its own. These make it
// hand the connection over to JavaScript, for good: a slow request, a client that does not read, a
// malformed frame or the beginning of a long one, a PROXY header that is not whole and valid,
// HTTP/1.1, a request of HTTP/2 that is no query, and an end while answers are on their way.
// workers/stream is also the twin of all that is done here.
//
// Invariants
//   S1  Only sessions allocate, and no call waits for one client.
//   S2  A handover loses and repeats no octet: it has those that were not sent and not answered.
//   S3  The admission counts all connections of the thread whose client is known, also those outside
//       of the pump. The owner of a connection makes it leave when it ends.
//   S4  The reader is offline while the pump waits, and in every hook but `answer`.
#pragma once
#include <array>
#include <cstdint>
#include <span>

#include "src/stream/admission.hh"
#include "src/udp/batch.hh"
#include "src/kernel/kernel.hh"
#include "src/udp/publish.hh"
#include "src/udp/pump.hh"
#include "src/udp/sampler.hh"
#include "src/stream/session.hh"

namespace azimuth {

// Of a frame that is not whole. Nearly every query is shorter, also with padding.
constexpr uint32_t partial_max = 188;
// Read from one connection before the others have their turn.
constexpr uint32_t chunk_max = 16 * 1024;
// Answers are written when so many octets wait, and at the end of a chunk.
constexpr uint32_t gathered_max = 16 * 1024;

// Of a listener and its connections. The last three become the first three after a PROXY header.
// Twin: STREAM_ROLES of src/runtime/dataplane/stream/native-pump.ts.
enum class Role : uint8_t { Tcp, Tls, Https, Proxy, ProxyTls, ProxyHttps };

constexpr bool awaits_header(Role role) noexcept { return role >= Role::Proxy; }
constexpr Role after_header(Role role) noexcept {
  return static_cast<Role>(static_cast<uint8_t>(role) % static_cast<uint8_t>(Role::Proxy));
}

struct StreamSettings {
  uint32_t reader = 0;
  uint32_t connections_max = 0;  // Of all threads.
  uint32_t queued_octets_max = 0;
  AdmissionLimits admission = {};
  std::span<Admission::Entry> admitted = {};
  // The networks that may send PROXY headers.
  std::span<const AllowRow> balancers = {};
  // Changes with the settings of the node, of which the kernel has a copy.
  int32_t* settings_sequence = nullptr;
  // For samples of queries.
  std::span<uint32_t> overload = {};
};

struct Handover {
  int fd;
  Role role;
  Session* session;  // Null without TLS.
  Address client;
  uint64_t age_ns;
  uint64_t idle_ns;
  Bytes unsent;  // As for the socket.
  Bytes unread;  // Plain text.
  bool is_slow;  // The slot has a request for the slow path, which came before `unread`.
};

// What the pump asks of its thread. A hook may call the pump, but not `run`.
class StreamHooks {
 public:
  // Renews the settings of the kernel: those of the node or the idle time may have changed.
  virtual void follow() noexcept = 0;
  // Answers the slot.
  virtual void answer(uint32_t root) noexcept = 0;
  // Whether a client beyond its limits may have another connection.
  virtual bool is_secondary(const Address& client, uint32_t of_network) noexcept = 0;
  // The server has one connection too many.
  virtual void make_room() noexcept = 0;
  // A new session for Tls or Https, which the pump deletes; null if there is none.
  virtual Session* open_session(Role role) noexcept = 0;
  // Descriptor and session are the thread's from now on.
  virtual void hand_over(const Handover& handover) noexcept = 0;

 protected:
  ~StreamHooks() = default;
};

class StreamPump {
 public:
  // Octets of `memory` for so many connections. Pages are touched as they are needed.
  static size_t memory_for(uint32_t connections_max) noexcept;

  // All are the caller's, and outlive the pump. `slab` has one slot with room for tcp_size_max.
  // `memory` is zero, and aligned to 8. Of `kernel` only the settings, limits and counters are used.
  StreamPump(Kernel& kernel, StreamHooks& hooks, std::span<uint8_t> slab, std::span<uint8_t> memory,
             ControlWords control, const StreamSettings& settings) noexcept;
  StreamPump(const StreamPump&) = delete;
  StreamPump& operator=(const StreamPump&) = delete;
  ~StreamPump() { close(); }

  // Accepts from a copy of a listening socket. Gives the copy, or a negative errno.
  int listen(int fd, Role role) noexcept;
  void unlisten(int fd) noexcept;
  // A turn ends when this descriptor is readable. False if the system refuses it.
  bool yield_to(int fd) noexcept;

  // One turn: serves what is there, and what comes within `wait_ms`. It ends earlier if the thread
  // has other work. `others`: connections outside of the pump.
  void run(uint32_t others, uint32_t wait_ms) noexcept;
  // For hooks: the thread has other work.
  void end_turn() noexcept { is_turn_over_ = true; }

  uint32_t size() const noexcept { return size_; }
  uint32_t elsewhere() const noexcept { return admission_.elsewhere(); }
  bool enter(const Address& client) noexcept;
  void leave(const Address& client) noexcept { admission_.leave(client); }
  // Since the last answer on the connection that is idle the longest; 0 if there is none.
  uint64_t idle_ns() const noexcept;
  void close_idlest() noexcept;
  // Closes it, or hands it over if its client has not received everything. Whether it is closed.
  bool expire_idlest() noexcept;
  // Closes those that are older, and gives their number. Those in use are handed over instead. To be
  // called now and then.
  uint32_t sweep(uint64_t age_ns_max) noexcept;
  // Closes listeners and connections.
  void close() noexcept;

 private:
  // A place in a ring of connections, which is sorted by `since_ns`. Number 0 is its head.
  struct Link {
    uint64_t since_ns;
    uint32_t before;
    uint32_t behind;
  };
  // Numbered from 1.
  struct Connection {
    Link used;
    Link born;  // Of one that is free, `behind` is the next free one.
    Session* session;
    int fd;
    Address client;
    uint16_t partial_size;
    Role role;
    bool is_open;
    uint8_t partial[partial_max];
  };
  using Ring = Link Connection::*;
  struct Listener {
    int fd;
    Role role;
  };
  // How far a chunk was served.
  struct Served {
    Bytes unread = {};
    Bytes unsent = {};
    uint32_t answers = 0;
    bool is_slow = false;
    bool is_broken = false;
  };

  void accept_waiting(const Listener& listener) noexcept;
  bool accept(const Listener& listener) noexcept;
  bool admit(const Address& client, Role role, uint64_t now) noexcept;
  bool count_client(const Address& client) noexcept;
  uint32_t add(int fd, const Address& client, Role role, uint64_t now) noexcept;
  void poll_listeners(uint32_t events) noexcept;
  void follow() noexcept;

  void serve(uint32_t number) noexcept;
  bool read_header(uint32_t number, Served& served, uint64_t now) noexcept;
  Bytes decrypt(Connection& connection, Bytes wire) noexcept;
  void answer_frames(const Connection& connection, Served& served, uint64_t now) noexcept;
  void answer_requests(const Connection& connection, Served& served, uint64_t now) noexcept;
  Bytes answer(const Connection& connection, Bytes message, uint32_t root, uint64_t now,
               Served& served) noexcept;
  bool flush(const Connection& connection, uint32_t size, Served& served) noexcept;
  void conclude(uint32_t number, const Served& served) noexcept;
  void hand_over(uint32_t number, const Served& served) noexcept;
  bool end_or_hand_over(uint32_t number, bool is_in_use) noexcept;
  bool may(const Address& client, uint64_t now) noexcept;
  void charge(const Address& client, uint64_t since, uint64_t now) noexcept;

  void unlink(Ring ring, uint32_t number) noexcept;
  void link_last(Ring ring, uint32_t number, uint64_t now) noexcept;
  uint32_t first_of(Ring ring) const noexcept { return (connections_[0].*ring).behind; }
  void unwatch(int fd) noexcept;
  void release(uint32_t number) noexcept;
  void end(uint32_t number, bool is_client_there = true) noexcept;
  static void reset_at_close(int fd) noexcept;

  Kernel& kernel_;
  StreamHooks& hooks_;
  std::span<uint8_t> slab_;
  ControlWords control_;
  StreamSettings settings_;
  std::span<Connection> connections_;
  Admission admission_;
  Chance chance_;
  Sampler sampler_;
  int poll_fd_;

  // For each role the addresses that are served, and those that were.
  std::array<Listener, 16 * sockets_max> listeners_ = {};
  uint32_t listener_count_ = 0;
  bool is_paused_ = false;
  bool is_turn_over_ = false;
  uint32_t size_ = 0;
  uint32_t others_ = 0;
  uint32_t highest_ = 0;
  uint32_t free_ = 0;
  // What the settings of the kernel were renewed for.
  int32_t followed_sequence_ = 0;
  uint32_t followed_load_ = 0;
  std::array<uint8_t, chunk_max> wire_;
  std::array<uint8_t, partial_max + chunk_max + tls_record_max> in_;
  std::array<uint8_t, gathered_max + 2 + tcp_size_max> out_;
};

}  // namespace azimuth
