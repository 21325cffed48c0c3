// SPDX-License-Identifier: Apache-2.0
//
// The stream pump: the native loop that serves DNS over TCP, TLS and HTTPS. It accepts connections,
// reads queries, has them answered, and writes the responses. stream_pump.cc handles the life cycle
// of connections, and stream_serve.cc their data.
//
// The pump keeps only ordinary connections that need no buffer of their own. It hands a connection
// over to JavaScript, permanently, in these cases: a slow request (one that the kernel cannot
// answer itself, such as a transfer), a client that does not read, a malformed frame or the
// beginning of a long one, an incomplete or invalid PROXY header, HTTP/1.1, an HTTP/2 request that
// is no query, and a close while answers are in flight. workers/stream takes those, and is also the
// twin of this code.
//
// An UPDATE over plain TCP is the exception: it has one reply, so its connection stays. It is handed
// over only if anything else happens to it before that reply.
//
// Invariants
//   S1  Only sessions allocate, and no call blocks on one client.
//   S2  A handover loses and repeats no octet. It carries all unsent and all unanswered octets.
//   S3  The Admission counts every connection of the thread whose client is known, including those
//       outside the pump. The current owner of a connection calls `leave` when it ends.
//   S4  The thread holds no table (is offline, publish.hh) while the pump waits, and in every hook
//       but `answer`.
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

// The most octets kept of an incomplete frame. Nearly every query is shorter, even with padding.
constexpr uint32_t partial_max = 188;
// The most octets read from one connection before the others are served.
constexpr uint32_t chunk_max = 16 * 1024;
// Answers are written when this many octets have gathered, and at the end of a chunk.
constexpr uint32_t gathered_max = 16 * 1024;

// The protocol of a listener and its connections. The last three become the first three after a
// PROXY header. Twin: STREAM_ROLES of src/runtime/dataplane/stream/native-pump.ts.
enum class Role : uint8_t { Tcp, Tls, Https, Proxy, ProxyTls, ProxyHttps };

constexpr bool awaits_header(Role role) noexcept { return role >= Role::Proxy; }
constexpr Role after_header(Role role) noexcept {
  return static_cast<Role>(static_cast<uint8_t>(role) % static_cast<uint8_t>(Role::Proxy));
}

struct StreamSettings {
  // This thread's index in the control block.
  uint32_t reader = 0;
  uint32_t connections_max = 0;  // For all threads together.
  // The most octets of answers that may wait for one client.
  uint32_t queued_octets_max = 0;
  AdmissionLimits admission = {};
  // The connection counts by client and network, shared by all threads.
  std::span<Admission::Entry> admitted = {};
  // The networks that may send PROXY headers.
  std::span<const AllowRow> balancers = {};
  // A counter that changes with the node's settings, of which the kernel has a copy.
  int32_t* settings_sequence = nullptr;
  // Overload memory, which receives samples of queries.
  std::span<uint32_t> overload = {};
};

// The state of a connection that passes from the pump to JavaScript.
struct Handover {
  int fd;
  Role role;
  Session* session;  // Null without TLS.
  Address client;
  uint64_t age_ns;
  uint64_t idle_ns;
  Bytes unsent;  // Ready for the socket, so already encrypted.
  Bytes unread;  // Plain text.
  bool is_slow;  // The slot has a request for the slow path, which came before `unread`.
  // The id of a slow request that was passed on and has no reply yet; 0 for none.
  uint32_t awaited;
};

// The callbacks from the pump to its thread. A hook may call any method of the pump except `run`.
class StreamHooks {
 public:
  // Refreshes the kernel's settings, because the node's settings or the idle timeout may have
  // changed.
  virtual void follow() noexcept = 0;
  // Answers the request in the pump's slot.
  virtual void answer(uint32_t root) noexcept = 0;
  // Whether a client over its limits is a secondary server that may have another connection.
  // `of_network` is the number of connections from its network.
  virtual bool is_secondary(const Address& client, uint32_t of_network) noexcept = 0;
  // Closes a connection, because the server has one too many.
  virtual void make_room() noexcept = 0;
  // A new session for Tls or Https, which the pump deletes; null if there is none.
  virtual Session* open_session(Role role) noexcept = 0;
  // Passes on the slow request in the slot, if connection `number` can wait for its reply in the
  // pump. Returns the id of the request, or 0 for a handover.
  virtual uint32_t pass_slow(uint32_t number) noexcept = 0;
  // Passes ownership of the descriptor and the session to the thread.
  virtual void hand_over(const Handover& handover) noexcept = 0;

 protected:
  ~StreamHooks() = default;
};

class StreamPump {
 public:
  // Returns the size of `memory` for this many connections. Its pages are touched only when needed.
  static size_t memory_for(uint32_t connections_max) noexcept;

  // The caller owns all arguments, and they outlive the pump. `slab` has one slot with room for
  // tcp_size_max. `memory` is zeroed and aligned to 8. Only the settings, limits and counters of
  // `kernel` are used.
  StreamPump(Kernel& kernel, StreamHooks& hooks, std::span<uint8_t> slab, std::span<uint8_t> memory,
             ControlWords control, const StreamSettings& settings) noexcept;
  StreamPump(const StreamPump&) = delete;
  StreamPump& operator=(const StreamPump&) = delete;
  ~StreamPump() { close(); }

  // Starts accepting from a duplicate of a listening socket. Returns the duplicate, or a negative
  // errno.
  int listen(int fd, Role role) noexcept;
  void unlisten(int fd) noexcept;
  // Makes `run` return whenever this descriptor is readable. False if epoll refuses it.
  bool yield_to(int fd) noexcept;

  // Runs one turn: serves connections for up to `wait_ms`, or until the thread has other work.
  // `others` is the number of the thread's connections outside the pump.
  void run(uint32_t others, uint32_t wait_ms) noexcept;
  // Lets a hook end the turn, because the thread has other work.
  void end_turn() noexcept { is_turn_over_ = true; }

  // Sends the reply to a request of `pass_slow`, unless its connection has ended. It may be empty.
  void reply(uint32_t number, uint32_t id, Bytes message) noexcept;
  // Closes the connection of such a request, because no reply will come.
  void give_up(uint32_t number, uint32_t id) noexcept;

  // Connections in this pump.
  uint32_t size() const noexcept { return size_; }
  // Connections of the other threads.
  uint32_t elsewhere() const noexcept { return admission_.elsewhere(); }
  // Counts a connection of this client if its limits allow another.
  bool enter(const Address& client) noexcept;
  void leave(const Address& client) noexcept { admission_.leave(client); }
  // How long the idlest connection has gone without an answer; 0 if there is none.
  uint64_t idle_ns() const noexcept;
  void close_idlest() noexcept;
  // Closes the idlest connection and returns true, or hands it over if it has unsent data.
  bool expire_idlest() noexcept;
  // Closes the connections older than `age_ns_max`, and returns their number. Those in use are
  // handed over instead. Call it periodically.
  uint32_t sweep(uint64_t age_ns_max) noexcept;
  // Closes listeners and connections.
  void close() noexcept;

 private:
  // A link of a ring: a circular list of connections, sorted by `since_ns`. Connection 0 is its
  // head. `before` and `behind` are the numbers of the previous and the next connection.
  struct Link {
    uint64_t since_ns;
    uint32_t before;
    uint32_t behind;
  };
  // Numbered from 1.
  struct Connection {
    // In the ring by time of the last answer.
    Link used;
    Link born;  // In the ring by age. In a free connection, `behind` is the next free one.
    Session* session;
    int fd;
    // As in Handover.
    uint32_t awaited;
    Address client;
    uint16_t partial_size;
    // The role changes after a PROXY header.
    Role role;
    bool is_open;
    // The beginning of an incomplete frame, `partial_size` octets of plain text.
    uint8_t partial[partial_max];
  };
  // Selects one of the two rings: `&Connection::used` or `&Connection::born`.
  using Ring = Link Connection::*;
  struct Listener {
    int fd;
    Role role;
  };
  // The progress and outcome of serving one chunk.
  struct Served {
    // Input that is not answered yet.
    Bytes unread = {};
    // Output that the socket did not take.
    Bytes unsent = {};
    uint32_t answers = 0;
    // The last request must go to JavaScript.
    bool is_slow = false;
    // A write has failed, so the connection must end.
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
  uint32_t gather(uint32_t gathered, Bytes message) noexcept;
  bool flush(const Connection& connection, uint32_t size, Served& served) noexcept;
  void touch(uint32_t number, uint64_t now) noexcept;
  void conclude(uint32_t number, const Served& served) noexcept;
  void hand_over(uint32_t number, const Served& served) noexcept;
  bool end_or_hand_over(uint32_t number, bool is_in_use) noexcept;
  // These two check and charge the client's limit of processing time.
  bool has_time_left(const Address& client, uint64_t now) noexcept;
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

  // For each role, the current listen addresses and the former ones.
  std::array<Listener, 16 * sockets_max> listeners_ = {};
  uint32_t listener_count_ = 0;
  // Accepting is paused for lack of descriptors or memory, until the next sweep.
  bool is_paused_ = false;
  bool is_turn_over_ = false;
  uint32_t size_ = 0;
  // The thread's connections outside the pump.
  uint32_t others_ = 0;
  // The highest connection number so far, and the first of the free list (0 if it is empty).
  uint32_t highest_ = 0;
  uint32_t free_ = 0;
  // The settings sequence and the load at the last refresh of the kernel's settings.
  int32_t followed_sequence_ = 0;
  uint32_t followed_load_ = 0;
  // Shared by all connections: encrypted input, plain input, and gathered answers.
  std::array<uint8_t, chunk_max> wire_;
  std::array<uint8_t, partial_max + chunk_max + tls_record_max> in_;
  std::array<uint8_t, gathered_max + 2 + tcp_size_max> out_;
};

}  // namespace azimuth
