// SPDX-License-Identifier: Apache-2.0
//
// Declares the reader of the cache of forwarded zones, and the size of its shared memory.
// src/serving/table/cache-entries.ts explains how it is read while the transfer thread writes it.
// Its invariants C1 to C3 hold here too.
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

// Tries the cache for a name whose zone has no data. If it returns false, the request in `k.slot`
// is unchanged. It is not inlined, so that the path of other queries stays short.
[[gnu::noinline]] bool answer_cached(Kernel& k, Question& q) noexcept;

}  // namespace azimuth
