// SPDX-License-Identifier: Apache-2.0
//
// Serves plain TCP connections: accepts, reads, has each message answered, and writes.
//
// It keeps a connection only while that needs no buffer of its own. A slow request, a client that
// does not read, a malformed frame or the beginning of a long one make it hand the connection over,
// for good, to workers/stream/dns.ts. That is also the twin of all that is done here.
//
// Invariants
//   S1  Nothing is allocated, and no call waits for one client.
//   S2  A handover loses and repeats no octet: it has those that were not sent and not answered.
//   S3  The admission counts all connections of the thread, also those of TLS and those that were
//       handed over. Who has a connection when it ends makes it leave.
//   S4  The reader is offline whenever a turn has ended, and in every hook but `answer`.
#pragma once
#include <array>
#include <cstdint>
#include <span>

#include "src/admission.hh"
#include "src/batch.hh"
#include "src/kernel.hh"
#include "src/publish.hh"
#include "src/pump.hh"

namespace azimuth {

// Of a frame that is not whole. Nearly every query is shorter, also with padding.
constexpr uint32_t partial_max = 204;
// Read from one connection before the others have their turn.
constexpr uint32_t chunk_max = 16 * 1024;
// Answers are written when so many octets wait, and at the end of a chunk.
constexpr uint32_t gathered_max = 16 * 1024;
// After this the event loop has its turn, for TLS and the connections that were handed over.
constexpr uint64_t stream_turn_ns = 2'000'000;

struct StreamSettings {
  uint32_t reader = 0;
  uint32_t connections_max = 0;
  AdmissionLimits admission = {};
};

struct Handover {
  int fd;
  Address client;
  uint64_t age_ns;
  std::span<const uint8_t> unsent;
  std::span<const uint8_t> unread;
  bool is_slow;  // The slot has a request for the slow path, which came before `unread`.
};

// What the pump asks of its thread. A hook may call the pump, but not `run`.
class StreamHooks {
 public:
  // Answers the slot.
  virtual void answer(uint32_t root) noexcept = 0;
  // Whether a client beyond its limits may have another connection.
  virtual bool is_secondary(const Address& client, uint32_t of_network) noexcept = 0;
  // The thread has one connection too many, and has to close one.
  virtual void make_room() noexcept = 0;
  // The descriptor is the thread's from now on.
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

  // Readable when `run` has something to do; -1 if the system has refused it.
  int fd() const noexcept { return poll_fd_; }
  // Accepts from a copy of a listening socket. Gives the copy, or a negative errno.
  int listen(int fd) noexcept;
  void unlisten(int fd) noexcept;

  // Serves until nothing comes, or for stream_turn_ns. `others`: connections outside of the pump.
  void run(uint32_t others) noexcept;

  uint32_t size() const noexcept { return size_; }
  bool enter(const Address& client) noexcept;
  void leave(const Address& client) noexcept { admission_.leave(client); }
  // Since the last answer on the connection that is idle the longest; 0 if there is none.
  uint64_t idle_ns() const noexcept;
  void close_idlest() noexcept;
  // Closes those that are older, and gives their number. To be called now and then.
  uint32_t sweep(uint64_t age_ns_max) noexcept;
  // Closes listeners and connections.
  void close() noexcept;

 private:
  // Numbered from 1. Number 0 is the head of the ring in the order of use, idlest first.
  struct Connection {
    uint64_t used_ns;
    uint64_t born_ns;
    uint32_t before;
    uint32_t behind;  // Of one that is free: the next free one.
    int fd;
    Address client;
    uint16_t partial_size;
    bool is_open;
    uint8_t partial[partial_max];
  };
  // How far the messages of a chunk were served.
  struct Served {
    uint32_t taken = 0;
    uint32_t answers = 0;
    std::span<const uint8_t> unsent = {};
    bool is_slow = false;
    bool is_broken = false;
  };

  bool accept(int listener) noexcept;
  void serve(uint32_t number) noexcept;
  Served answer_all(const Connection& connection, uint32_t size, uint64_t now) noexcept;
  PacketSlot& answer(const Address& client, std::span<const uint8_t> message, uint32_t root,
                     uint64_t now) noexcept;
  bool flush(int fd, uint32_t size, Served& served) noexcept;
  void hand_over(uint32_t number, const Served& served, uint32_t size) noexcept;
  bool may(const Address& client, uint64_t now) noexcept;
  void charge(const Address& client, uint64_t since, uint64_t now) noexcept;
  void poll_listeners(uint32_t events) noexcept;
  void unlink(uint32_t number) noexcept;
  void link_last(uint32_t number) noexcept;
  void release(uint32_t number) noexcept;
  void end(uint32_t number) noexcept;

  Kernel& kernel_;
  StreamHooks& hooks_;
  std::span<uint8_t> slab_;
  ControlWords control_;
  StreamSettings settings_;
  std::span<Connection> connections_;
  Admission admission_;
  Chance chance_;
  int poll_fd_;

  std::array<int, 4 * sockets_max> listeners_ = {};
  uint32_t listener_count_ = 0;
  bool is_paused_ = false;
  uint32_t size_ = 0;
  uint32_t others_ = 0;
  uint32_t highest_ = 0;
  uint32_t free_ = 0;
  std::array<uint8_t, partial_max + chunk_max> in_;
  std::array<uint8_t, gathered_max + 2 + tcp_size_max> out_;
};

}  // namespace azimuth
