// SPDX-License-Identifier: Apache-2.0
//
// One batch of UDP datagrams. A single recvmmsg reads the requests into slots (a PacketSlot header
// followed by the message). The responses overwrite them in place, and a single sendmmsg sends
// them.
//
// Invariants
//   B1  Requests from port 0 are dropped and counted, and leave no gap: slots [0, count) are
//       requests.
//   B2  A response is sent from the address that was queried. A socket is bound to one address, or
//       is a wildcard and sends the request's packet information back (RFC 2181 §4).
//   B3  A response that the system refuses is counted, and never delays those after it.
//   B4  All requests of a batch share one time of arrival, and all responses one time of departure.
//       So the clock is read per batch, not per response.
#pragma once
#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <ctime>
#include <iterator>
#include <span>

#include "gen/counters.hh"
#include "gen/layout.hh"
#include "gen/limits.hh"

namespace azimuth {

// Octets from one UDP slot to the next: UDP_SLOT_STRIDE of src/serving/answer/kernel.ts.
constexpr uint32_t slot_stride = (sizeof(PacketSlot) + udp_size_max + 63) / 64 * 64;
constexpr size_t batch_size = size_t{batch_max} * slot_stride;

// The words of a Counters struct, each a double.
using CounterWords = std::span<double>;

// Adds to the counter at `offset` in Counters.
inline void add_count(CounterWords counters, size_t offset, double by) noexcept {
  counters[offset / sizeof(double)] += by;
}

// Puts `count` equal durations into the histogram whose first word is at `offset` in Counters. Twin:
// src/runtime/dataplane/durations.ts.
inline void add_durations(CounterWords counters, size_t offset, uint64_t ns,
                          uint32_t count) noexcept {
  double* words = &counters[offset / sizeof(double)];
  uint32_t bucket = 0;
  // Finds the first bucket whose bound is not exceeded. One more bucket takes the rest, and the
  // word after that sums the microseconds.
  while (bucket < std::size(duration_bounds_us) && ns > uint64_t{duration_bounds_us[bucket]} * 1000)
    bucket += 1;
  words[bucket] += count;
  words[std::size(duration_bounds_us) + 1] += static_cast<double>(ns) / 1000 * count;
}

inline uint64_t monotonic_ns() noexcept {
  timespec now = {};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return static_cast<uint64_t>(now.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(now.tv_nsec);
}

// The coarse clock costs only a memory load, and is accurate to 4 ms.
inline uint32_t unix_secs() noexcept {
  timespec wall = {};
  clock_gettime(CLOCK_REALTIME_COARSE, &wall);
  return static_cast<uint32_t>(wall.tv_sec);
}

// A fast random number for each packet: a Weyl sequence, followed by a mixing step.
class Chance {
 public:
  explicit Chance(uint32_t seed) noexcept : state_(seed) {}
  uint32_t next() noexcept {
    state_ += 0x9e3779b9u;
    return (state_ ^ (state_ >> 15)) * 0x85ebca6bu;
  }

 private:
  uint32_t state_;
};

// The address of a client, in the system's format.
union Peer {
  sockaddr any;
  sockaddr_in v4;
  sockaddr_in6 v6;
};

// Uninitialised until `bind`, because a pump has many batches that it may never need.
class Batch {
 public:
  // `slots` has batch_size octets and outlives the batch.
  void bind(std::span<uint8_t> slots) noexcept;

  // Receives up to batch_max datagrams, with the `flags` of recvmmsg. Returns their number, or -1.
  // Afterwards `count` is the number of requests kept in the slots.
  int receive(int fd, int flags, Chance& chance, CounterWords counters) noexcept;

  // Sends the responses through the socket of their requests, and records their latency (B4).
  // Returns the monotonic_ns after sending.
  uint64_t send(CounterWords counters) noexcept;

  // Becomes an empty batch with the socket and arrival time of `other`, ready for `append`.
  void begin_like(const Batch& other) noexcept;
  // Appends a copy of request `index` of another batch. There must be room.
  void append(const Batch& other, uint32_t index) noexcept;

  // Keeps the requests for which `stays(index)` is true, in their order.
  template <typename Stays>
  void filter(Stays stays) noexcept {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count_; i += 1) {
      if (!stays(i)) continue;
      if (i != kept) copy_slot(*this, i, kept);
      kept += 1;
    }
    count_ = kept;
  }

  PacketSlot& slot(uint32_t index) const noexcept {
    return *reinterpret_cast<PacketSlot*>(slots_.data() + size_t{index} * slot_stride);
  }
  uint32_t count() const noexcept { return count_; }
  // The arrival time, by monotonic_ns.
  uint64_t received_ns() const noexcept { return received_ns_; }
  // The socket that the batch was read from.
  int fd() const noexcept { return fd_; }

 private:
  struct alignas(cmsghdr) PacketInfo {
    uint8_t octets[CMSG_SPACE(sizeof(in6_pktinfo))];
  };

  void rearm() noexcept;
  void admit(uint32_t received, Chance& chance, CounterWords counters) noexcept;
  void copy_slot(const Batch& other, uint32_t from, uint32_t to) noexcept;
  bool prepare(uint32_t index) noexcept;
  uint32_t send_run(uint32_t first, uint32_t end, CounterWords counters) noexcept;

  std::span<uint8_t> slots_;
  int fd_;
  uint32_t count_;
  // The number of message headers that the last receive changed.
  uint32_t used_;
  uint64_t received_ns_;
  // The arguments of recvmmsg and sendmmsg. For each slot: the message header, its buffer, the
  // client's address, and the address that was queried.
  std::array<mmsghdr, batch_max> messages_;
  std::array<iovec, batch_max> octets_;
  std::array<Peer, batch_max> peers_;
  std::array<PacketInfo, batch_max> infos_;
};

}  // namespace azimuth
