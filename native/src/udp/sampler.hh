// SPDX-License-Identifier: Apache-2.0
//
// Samples the queries of one thread. From the samples, the control thread learns which client
// networks are regular, and estimates the busiest names. Each time step (about 2 ms) with queries
// gets one sample.
//
// Invariant
//   Q1  Every query of a step is equally likely to be its sample, and the sample records how many
//       there were. So a client that sends bursts counts as much as one that sends evenly.
//
// Twins: createSampler of src/runtime/dataplane/overload.ts; at XDP native/xdp/triage.hh.
#pragma once
#include <algorithm>
#include <atomic>
#include <cstdint>
#include <cstring>
#include <span>

#include "src/kernel/kernel.hh"
#include "src/overload.hh"

namespace azimuth {

inline Network sender_of(const PacketSlot& slot) noexcept {
  return network_of(slot.family, uint64_t{read_u32(slot.client)} << 32 | read_u32(slot.client + 4));
}

class Sampler {
 public:
  // `overload` has overload_size octets, and outlives the sampler. If it is empty, nothing is sampled.
  Sampler(std::span<uint32_t> overload, uint32_t reader) noexcept
      : ring_(overload.empty() ? overload : overload.subspan(ring_at(reader) / 4, ring_size / 4)) {}

  // Records `count` queries at time `ns`. If one becomes the sample, `choose(index)` returns its
  // slot.
  template <typename Choose>
  void note(uint64_t ns, uint32_t count, uint32_t random, Choose choose) noexcept {
    if (ring_.empty()) return;

    auto& head = *reinterpret_cast<SampleRing*>(ring_.data());
    const uint32_t step = sample_step(ns);
    const bool is_new = step != head.taken_at || head.count == 0;
    const uint32_t place = is_new ? head.count : head.count - 1;
    auto& sample = *reinterpret_cast<QuerySample*>(&ring_[sample_at(place) / 4]);
    sample.queries = is_new ? count : sample.queries + count;

    // Reservoir sampling: `index` is below `count` with probability count / queries.
    const auto index = static_cast<uint32_t>(uint64_t{mix_hash(random)} * sample.queries >> 32);
    if (index >= count) return;

    fill(sample, choose(index));
    head.taken_at = step;
    std::atomic_ref(head.count).store(place + 1, std::memory_order_release);
  }

 private:
  static void fill(QuerySample& sample, const PacketSlot& slot) noexcept {
    const auto* message = reinterpret_cast<const uint8_t*>(&slot + 1);
    const Network network = sender_of(slot);
    sample.high = network.high;
    sample.low = network.low;
    sample.is_noerror = slot.size_out != 0 && is_noerror(message[2], message[3]) ? 1 : 0;

    // An invalid label length, so that a request without a question does not keep an earlier name.
    sample.name[0] = 0xff;
    if (slot.size_in <= header_size) return;
    // The response has overwritten the request, but its question is at the same offset.
    std::memcpy(sample.name, message + header_size,
                std::min<size_t>(slot.size_in - header_size, sizeof sample.name));
  }

  std::span<uint32_t> ring_;
};

}  // namespace azimuth
