// SPDX-License-Identifier: Apache-2.0
//
// Declarations that the pickers share: the bit fields of plans and groups in plan memory, and the
// functions that list and pick the members (endpoints) of a group.
#pragma once
#include <algorithm>

#include "src/kernel/kernel.hh"
#include "src/mix.hh"

namespace azimuth {

constexpr uint32_t row_mask = (1u << plan_row_bits) - 1;
// Bit position, in a plan entry, of the fraction of the group's weight that counts.
constexpr uint32_t part_shift = 25;
// Fields of a member's `share` word: its weight, the families that it answers now, and the families
// that it has.
constexpr uint32_t weight_mask = 0x1fffff;
constexpr uint32_t answers_shift = 21;
constexpr uint32_t own_shift = 24;
// Fields of its `accept` word: the fraction of draws that it accepts, and the next member of its
// bundle.
constexpr uint32_t accept_mask = 0xffff;
constexpr uint32_t next_shift = 16;
constexpr uint32_t first_member = sizeof(Group) / 4;
constexpr uint32_t member_words = sizeof(GroupMember) / 4;

// The word offsets of a group in plan memory. Empty if the group is out of bounds.
struct GroupView {
  uint32_t first = 0;  // The first member.
  uint32_t slots = 0;  // The end of the members, where the slots for draws begin.
  uint32_t slot_bits = 0;
};

[[gnu::always_inline]] inline GroupView group_at(const Kernel& k, uint32_t entry) noexcept {
  const size_t at = size_t{entry & row_mask} * Plans::row_words;
  if (at >= k.plans.size()) return {};

  const uint32_t size = k.plans.word(at);
  const size_t first = at + first_member;
  const size_t slots = first + size_t{size & 0xffff} * member_words;
  const uint32_t slot_bits = std::min(size >> 16, group_slot_bits_max);
  const size_t end = slots + (slot_bits == 0 ? 0 : (size_t{1} << slot_bits) / 2);
  if (end > k.plans.size()) return {};
  return {static_cast<uint32_t>(first), static_cast<uint32_t>(slots), slot_bits};
}

uint32_t gather(Kernel& k, bool dead) noexcept;
uint32_t gather_bundle(Kernel& k, bool itself) noexcept;
void take_member(Kernel& k, Ref endpoints, uint32_t member) noexcept;
uint64_t cost_at(const Kernel& k, uint32_t member, uint32_t key) noexcept;
uint64_t cost_of(uint32_t seed, uint32_t key) noexcept;
void keep_group(Kernel& k) noexcept;
uint32_t next_step(Kernel& k) noexcept;

inline bool is_endpoint(const Kernel& k, uint32_t member) noexcept {
  return k.plans.word(member + offsetof(GroupMember, endpoint) / 4) < k.picked.endpoint_count;
}

// weight × part / plan_part_all, rounded up.
inline uint32_t part_of(uint32_t weight, uint32_t part) noexcept {
  return static_cast<uint32_t>((uint64_t{weight} * part + plan_part_all - 1) / plan_part_all);
}

// Sticky pickers compare all members of a group up to this size, and draw above it (draw.ts). The
// limit is high because most clients move when a group crosses it, and half of them move whenever
// the table of slots doubles.
constexpr uint32_t compared_max = 8 * group_scan_max;
static_assert(compared_max <= plan_entries_max * group_scan_max, "they fit into Kernel::members");

// draw.cc
bool is_drawn(const Kernel& k, Picker picker) noexcept;
void pick_group(Kernel& k, uint32_t key) noexcept;
void draw(Kernel& k, Picker picker, uint32_t answers, Ref endpoints, uint32_t key,
          bool dead) noexcept;

}  // namespace azimuth
