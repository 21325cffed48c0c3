// SPDX-License-Identifier: Apache-2.0
//
// Decides which requests a late pump answers first: those of regular networks, and those with a valid
// cookie. Also takes the samples from which the control thread learns these networks.
//
// An address can be forged, and any host can fetch a cookie, so priority has quotas. They hold for one
// round of the pump, in which it empties its sockets. A request over a quota waits with all others.
//
// Invariants
//   T1  One network cannot use up the priority of the others, and clients with cookies cannot use up
//       that of the regular networks.
//   T2  A request is only read. It is counted and answered by the kernel, like any other.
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

// Quotas of a round. A thread answers the first one in about 20 ms.
constexpr uint32_t first_max = 4096;
constexpr uint32_t first_by_cookie_max = first_max / 4;
constexpr uint32_t first_by_network_max = first_max / 8;

// Both outlive the triage. If they are empty, no request has priority and none is sampled.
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
  uint32_t key_ = 0;
  uint32_t first_ = 0;
  uint32_t first_by_cookie_ = 0;
  // By hash: few networks are at their quota at once, so others rarely share their place.
  std::array<uint16_t, 1024> first_by_network_ = {};

  Settings settings_ = {};
  NameScratch name_ = {};
  Question question_ = {};
};

}  // namespace azimuth
