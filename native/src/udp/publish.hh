// SPDX-License-Identifier: Apache-2.0
//
// The reader's side of publishing a new table without locks. Before each batch, a reader (an
// answering thread) announces the epoch (table version) that it uses. Before it sleeps, it
// announces that it uses none ("offline"). From this the writer knows when old table memory may be
// reused.
//
// The twin src/serving/table/publish.ts has the invariants P1 to P4 and their proof. All three
// words are accessed with seq_cst, like JavaScript's Atomics. With weaker ordering, the store of
// `observed` could become visible after the load of `root`, which would break P2.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>

#include "gen/layout.hh"
#include "gen/limits.hh"

namespace azimuth {

// The words of the control block, which is an Int32Array in JavaScript.
using ControlWords = std::span<uint32_t>;

constexpr size_t control_words = (sizeof(ControlBlock) + workers_max * sizeof(Reader)) / 4;
static_assert(std::atomic_ref<uint32_t>::is_always_lock_free);
static_assert(std::atomic_ref<uint32_t>::required_alignment == 4);

constexpr size_t observed_word(uint32_t reader) noexcept {
  return (sizeof(ControlBlock) + reader * sizeof(Reader) + offsetof(Reader, observed)) / 4;
}

// Announces the current epoch, and returns the root of the table for one batch (publish.ts P2).
// Only reader `reader` may call it, between batches.
inline uint32_t observe_root(ControlWords control, uint32_t reader) noexcept {
  const uint32_t epoch = std::atomic_ref(control[offsetof(ControlBlock, epoch) / 4]).load();
  std::atomic_ref(control[observed_word(reader)]).store(epoch);
  return std::atomic_ref(control[offsetof(ControlBlock, root) / 4]).load();
}

// Announces that the reader holds no table. Call it before sleeping (publish.ts P4).
inline void go_offline(ControlWords control, uint32_t reader) noexcept {
  std::atomic_ref(control[observed_word(reader)]).store(epoch_max);
}

}  // namespace azimuth
