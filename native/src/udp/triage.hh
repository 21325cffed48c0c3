// SPDX-License-Identifier: Apache-2.0
//
// Decides which requests an overloaded ("late") UDP pump answers first: those from regular
// networks, which the control thread learns from samples of queries, and those with a valid DNS
// cookie. It also takes these samples.
//
// An address can be forged, and any host can fetch a cookie, so priority has quotas. They apply per
// round of the pump, in which it empties its sockets. A request over a quota waits with all the
// others.
//
// Invariants
//   T1  One network cannot use up the priority of the others, and clients with cookies cannot use up
//       that of the regular networks.
//   T2  Triage only reads a request. The kernel counts and answers it like any other.
//
// Twin at XDP: native/xdp/triage.hh.
#pragma once
#include <array>
#include <cstdint>
#include <span>

#include "src/udp/batch.hh"
#include "src/kernel/kernel.hh"
#include "src/udp/sampler.hh"

namespace azimuth {

// Requests with priority per round: in total, by cookie, and for each network. A thread answers the
// total in about 20 ms.
constexpr uint32_t first_max = 4096;
constexpr uint32_t first_by_cookie_max = first_max / 4;
constexpr uint32_t first_by_network_max = first_max / 8;

// Both buffers outlive the Triage. If they are empty, no request has priority and none is sampled.
struct TriageMemory {
  std::span<uint32_t> overload;  // overload_size octets.
  std::span<int32_t> settings;   // The words of a Settings.
};

class Triage {
 public:
  Triage(const TriageMemory& memory, CounterWords counters, uint32_t reader) noexcept
      : memory_(memory), counters_(counters), sampler_(memory.overload, reader) {}

  // Renews the quotas and the settings.
  void begin_round() noexcept;

  // Whether the request in a slot is answered at once. It is then counted, and charged to the quotas.
  bool admit(const PacketSlot& slot) noexcept;

  // Passes the batch to the sampler.
  void sample(const Batch& batch) noexcept;

 private:
  uint32_t load(size_t at) const noexcept;
  bool has_valid_cookie(const PacketSlot& slot) noexcept;

  TriageMemory memory_;
  CounterWords counters_;
  Sampler sampler_;

  bool has_priority_ = false;
  // The key of the networks' hash.
  uint32_t key_ = 0;
  // Requests with priority in this round: in total, and by cookie.
  uint32_t first_ = 0;
  uint32_t first_by_cookie_ = 0;
  // The same by hash of the network. Few networks are at their quota at once, so collisions rarely
  // matter.
  std::array<uint16_t, 1024> first_by_network_ = {};

  Settings settings_ = {};
  NameScratch name_ = {};
  Question question_ = {};
};

}  // namespace azimuth
