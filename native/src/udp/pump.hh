// SPDX-License-Identifier: Apache-2.0
//
// The UDP pump: the native loop that receives a batch of queries into the slab (its buffer of
// slots), has them answered in place, and sends the responses. One call of `run` is a "turn".
// Between turns, the thread runs its JavaScript event loop. A slow request is one that the kernel
// cannot answer itself.
//
//   next ──► observe the root ──► answer ──► send ──┐      a turn, without leaving native code
//    ▲  └─ offline while it sleeps                  │
//    └──────────────────────────────────────────────┘
//
// The pump waits in one of two ways:
//   warm   There is traffic. With one socket, a single call sleeps until a datagram arrives and takes
//          all that are queued (MSG_WAITFORONE). That saves a poll, or an empty read, per batch.
//          Several sockets need poll, whose cost grows with each descriptor, so the event loop is
//          left out.
//   cold   Nothing has arrived for a while, or slow replies are expected. It polls all sockets
//          and the event loop. So an idle thread sees a message at once, and a busy one after a turn.
//
// The pump is "late" when batch after batch is full and an eighth of a socket's buffer is in use. It
// then works in rounds. A round empties the sockets, so that the system drops nothing at random.
// Requests with priority (triage.hh) are answered at once, and the others are put aside. Of those,
// the newest batch of each socket is answered: its clients are still waiting, and a flood to one
// address does not starve the others. Answering the oldest first would delay every response by the
// whole queue. Older batches are answered in rounds that find nothing new. Only the late_max newest
// batches are kept; the rest is dropped and counted.
//
// Invariants
//   U1  A turn ends when nothing arrives, to hand over slow requests, when a periodic check finds
//       work for the event loop, and at the latest after turn_ns_max or turn_batches_max batches.
//       The event loop is not run without such a check, because one run costs as much as a dozen
//       answers, which shows in the 99th percentile of latency.
//   U2  The reader is offline (publish.hh) between turns and whenever the thread may sleep. The
//       root is observed after the datagrams have arrived and before they are answered (P2, P4 in
//       src/serving/table/publish.ts).
//   U3  Nothing is allocated after the last `add`.
//   U4  The pump never interprets a request. Only the kernel and the triage do.
//   U5  Slow requests are copied out of their batch. When its answers have left, they go into the
//       pipe to the transfer thread. The others end the turn, and are answered through `send`. A
//       turn ends before they exceed slow_max, so all fit if `take_slow` follows each turn.
//
// Twin: workers/udp/dgram.ts, which does the same job with a quite different design.
#pragma once
#include <poll.h>

#include <array>
#include <cstdint>
#include <span>

#include "src/udp/batch.hh"
#include "src/udp/publish.hh"
#include "src/udp/slow_pipe.hh"
#include "src/udp/socket.hh"
#include "src/udp/triage.hh"

namespace azimuth {

// Batches that can wait to be answered, newest first, when the pump is late.
constexpr uint32_t late_max = 64;
// The most slow requests that one turn keeps for a later answer.
constexpr uint32_t slow_max = 4 * batch_max;
// The offset in the slab of the slots for slow requests, after all batches.
constexpr size_t slow_at = (1 + late_max) * batch_size;
constexpr size_t slab_size = slow_at + slow_max * slot_stride;
// The most addresses of one pump. A machine with more can listen on a wildcard.
constexpr uint32_t sockets_max = 64;
// The longest turn. Timers have no descriptor to poll, so they may be delayed by this much.
constexpr uint64_t turn_ns_max = 250'000'000;
// How often a busy pump checks whether the event loop has work.
constexpr uint64_t look_ns = 4'000'000;
// Bounds a turn even if the clock stops.
constexpr uint32_t turn_batches_max = 65536;
// How long a turn with traffic waits for more before it ends, and the pump becomes cold.
constexpr int warm_wait_ms = 20;
// Up to few_slow slow requests and replies are handed over at once. With more, the pump waits
// gather_ms, so that they are handed over together.
constexpr uint32_t few_slow = 8;
constexpr uint32_t gather_ms = 1;
// After this many full batches in a row, the pump checks the length of the socket's queue.
constexpr uint32_t full_max = 8;
// The most batches that one round takes from one socket.
constexpr uint32_t drain_max = 4 * late_max;

// Called with the current time after each batch is sent (for pacer.hh).
struct Observer {
  void (*sent)(void* context, uint64_t now) noexcept = nullptr;
  void* context = nullptr;
};

struct PumpSettings {
  uint32_t reader = 0;   // This thread's index in the control block.
  uint32_t seed = 0;     // Seeds the random number of each packet.
  uint32_t spin_us = 0;  // How long to busy-poll before sleeping; 0 sleeps at once.
  int loop_fd = -1;      // Readable when the thread's event loop has something to do; -1 for none.
  SocketOptions socket = {};
  TriageMemory triage = {};
  Observer observer = {};
};

// Answers `count` slots of the slab, starting at slot `first`, from the table at `root`. It returns
// false after a breach (an internal error), which ends the turn.
struct Answerer {
  bool (*answer)(void* context, uint32_t root, uint32_t first, uint32_t count) noexcept = nullptr;
  void* context = nullptr;
};

// The result of a turn: the number of requests, and whether the answerer failed.
struct Turn {
  uint32_t received = 0;
  bool breach = false;
};

class Pump {
 public:
  // The caller owns the buffers, and they outlive the pump. `slab` has slab_size octets and is
  // aligned to 4. `counters` are the words of a Counters.
  Pump(std::span<uint8_t> slab, ControlWords control, CounterWords counters,
       const PumpSettings& settings) noexcept;
  Pump(const Pump&) = delete;
  Pump& operator=(const Pump&) = delete;

  // Binds one more address; `bound` is its port. ENOBUFS if there are sockets_max of them.
  OpenFailure add(const Address& address, uint16_t& bound) noexcept;

  // The same with a socket that another process has bound, and may still read from.
  OpenFailure adopt(int fd, uint16_t& bound) noexcept;

  // The descriptor of a socket, for a process that takes over; -1 if there is none.
  int descriptor(uint32_t socket) const noexcept;

  // A socket that `descriptor` knows. Other threads may send from it until `close`.
  const Socket& socket(uint32_t index) const noexcept { return sockets_[index]; }

  // Sets the key by which other threads know a socket.
  void set_key(uint32_t index, uint32_t key) noexcept { keys_[index] = key; }
  SlowPipe& pipe() noexcept { return pipe_; }

  // Serves for one turn (U1). Waits at most `wait_ms` for the first datagram, and warm_wait_ms for
  // each further one; 0 takes what has arrived and does not wait.
  Turn run(const Answerer& answerer, uint32_t wait_ms) noexcept;

  // For the answerer: copies out the slots whose verdict is Slow (U5), and sets their verdict to
  // Drop.
  void keep_slow(uint32_t first, uint32_t count) noexcept;

  // Call between turns. Returns the number of slow requests at slow_at, and writes the index of
  // each one's socket to `sockets`. The slots are valid until the next turn.
  uint32_t take_slow(std::span<uint8_t> sockets) noexcept;

  // Sends one datagram from a socket; 0 or an errno. From a wildcard the system chooses the source.
  int send(uint32_t socket, const Address& to, std::span<const uint8_t> octets) noexcept;

  // Sets how many slow requests another thread is working on. Its replies arrive through the event
  // loop, so the pump polls that too, even while warm. Many replies are gathered for a moment,
  // because a turn for each would cost more.
  void expect(uint32_t replies) noexcept { due_ = replies; }

  // Stops receiving. Further turns only answer the requests that were already read.
  void finish() noexcept { is_finishing_ = true; }
  // When the last batch was sent, by monotonic_ns.
  uint64_t sent_ns() const noexcept { return sent_ns_; }

  // Closes all sockets. Unanswered requests are lost.
  void close() noexcept;

 private:
  void pass_slow(uint32_t first) noexcept;
  bool is_wanted() noexcept;
  bool has_backlog() const noexcept;
  bool is_gathering() const noexcept { return due_ + slow_count_ > few_slow; }
  void added(uint16_t& bound) noexcept;
  Batch* next(uint32_t wait_ms) noexcept;
  Batch* receive(uint32_t index, int flags) noexcept;
  Batch* receive_ready() noexcept;
  Batch* receive_one() noexcept;
  Batch* spin() noexcept;
  Batch* sleep(uint32_t wait_ms) noexcept;
  Batch* next_late() noexcept;
  void note_full(uint32_t index) noexcept;
  void begin_late() noexcept;
  void begin_round() noexcept;
  void begin_draining(uint32_t index) noexcept;
  Batch* drain() noexcept;
  Batch* take_newest() noexcept;
  void put_aside(const Batch& batch, uint32_t index) noexcept;
  uint8_t socket_of(const Batch& batch) const noexcept;
  // The batch at `place` of the ring, where 0 is the oldest.
  Batch& late(uint32_t place) noexcept { return batches_[1 + (late_first_ + place) % late_max]; }

  std::span<uint8_t> slab_;
  ControlWords control_;
  CounterWords counters_;
  PumpSettings settings_;
  Chance chance_;
  Triage triage_;
  SlowPipe pipe_;

  std::array<Socket, sockets_max> sockets_;
  std::array<uint32_t, sockets_max> keys_ = {};
  // One for each socket, then the event loop's.
  std::array<pollfd, sockets_max + 1> polled_;
  // Whether the last batch of a socket came full, so that there may be more.
  std::array<bool, sockets_max> ready_ = {};
  // Full batches in a row, for each socket.
  std::array<uint32_t, sockets_max> full_count_ = {};
  uint32_t socket_count_ = 0;
  // The socket that was served last.
  uint32_t current_ = 0;
  bool warm_ = false;
  // Replies that are expected from another thread; see `expect`.
  uint32_t due_ = 0;

  // The first batch is for normal operation. The others form a ring, oldest first, of the requests
  // put aside while late.
  std::array<Batch, 1 + late_max> batches_;
  // The position of the oldest batch in the ring, and the number of batches in it.
  uint32_t late_first_ = 0;
  uint32_t late_count_ = 0;
  // The socket being drained, how many more batches may be read from it, and whether any of its
  // requests was put aside.
  uint32_t draining_ = 0;
  uint32_t drains_left_ = 0;
  bool has_put_aside_ = false;
  // Whether this round has answered the newest batch of any socket.
  bool has_taken_newest_ = false;
  // Free slots in the newest late batch. It takes only requests of the same socket and round.
  uint32_t late_room_ = 0;
  // The socket of each slow request that this turn has kept.
  std::array<uint8_t, slow_max> slow_sockets_ = {};
  uint32_t slow_count_ = 0;
  uint64_t sent_ns_ = 0;
  bool is_late_ = false;
  bool is_finishing_ = false;
  // Whether the batches of the ring are initialised.
  bool late_bound_ = false;
};

}  // namespace azimuth
