// SPDX-License-Identifier: Apache-2.0
//
// The memory of the cache of forwarded zones. src/serving/table/cache-entries.ts says how it is read while the
// transfer thread writes it; its invariants C1 to C3 hold here too.
#pragma once
#include "src/kernel/kernel.hh"

namespace azimuth {

constexpr size_t forward_entries_at =
    sizeof(ForwardRing) + size_t{forward_sets} * forward_ways * sizeof(ForwardWay);
constexpr size_t forward_memory_size = forward_entries_at + forward_octets +
                                       (sizeof(ForwardEntry) + name_size_max + 0xffff + 3) / 4 * 4;

// As in a ForwardEntry.
struct EntryKey {
  std::span<const uint8_t> name;
  uint32_t question;
  uint32_t variant;
};

uint32_t hash_of(std::span<const uint8_t> cache, const EntryKey& key) noexcept;

// Answers a name whose zone has no data, in k.slot. False leaves the request as it came. Not inlined,
// so that the path of other queries stays short.
[[gnu::noinline]] bool answer_cached(Kernel& k, Question& q) noexcept;

}  // namespace azimuth
