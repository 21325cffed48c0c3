// SPDX-License-Identifier: Apache-2.0
//
// Declarations that the pickers share: the bit fields of plans and groups in plan memory, and the
// functions that list and pick the members of a group.
//
// A plan has an entry for each group that serves a region. A group is the endpoints of a pool at
// one POP, and a member is one of them, given as a word offset in plan memory. A picker compares
// all members of a small group. A large group also has a table of slots, which its members fill in
// proportion to their weights, and a draw selects one slot by a hash. A bundle is a few members
// whose combinations are signed in advance.
#pragma once
#include <algorithm>

#include "src/kernel/kernel.hh"
#include "src/mix.hh"

namespace azimuth {

// The low bits of a plan entry: the row of plan memory at which its group begins.
constexpr uint32_t row_mask = (1u << plan_row_bits) - 1;
// Bit position, in a plan entry, of the fraction of the group's weight that counts.
constexpr uint32_t part_shift = 25;
// A member's `share` word is: weight | the families that it answers now << answers_shift | the
// families that it has << own_shift. There is one bit each for A, AAAA and all other types.
constexpr uint32_t weight_mask = 0x1fffff;
constexpr uint32_t answers_shift = 21;
constexpr uint32_t own_shift = 24;
// Fields of its `accept` word: the fraction of draws that it accepts, and the next member of its
// bundle.
constexpr uint32_t accept_mask = 0xffff;
constexpr uint32_t next_shift = 16;
// The sizes of a group's header and of a member, in words.
constexpr uint32_t first_member = sizeof(Group) / 4;
constexpr uint32_t member_words = sizeof(GroupMember) / 4;

// The word offsets of a group in plan memory. Empty if the group is out of bounds.
struct GroupView {
  uint32_t first = 0;  // The first member.
  uint32_t slots = 0;  // The end of the members, where the slots for draws begin.
  // The group has 2^slot_bits slots. 0 means none.
  uint32_t slot_bits = 0;
};

// Locates the group that a plan entry names.
[[gnu::always_inline]] inline GroupView group_at(const Kernel& k, uint32_t entry) noexcept {
  const size_t at = size_t{entry & row_mask} * Plans::row_words;
  if (at >= k.plans.size()) return {};

  // The first word of a group is: number of members | slot bits << 16.
  const uint32_t size = k.plans.word(at);
  const size_t first = at + first_member;
  const size_t slots = first + size_t{size & 0xffff} * member_words;
  const uint32_t slot_bits = std::min(size >> 16, group_slot_bits_max);
  // A slot has 16 bits, so two share a word.
  const size_t end = slots + (slot_bits == 0 ? 0 : (size_t{1} << slot_bits) / 2);
  if (end > k.plans.size()) return {};
  return {static_cast<uint32_t>(first), static_cast<uint32_t>(slots), slot_bits};
}

// Lists the working members of `k.groups` in `k.members`, and returns their number. With `dead`,
// members that are down are included.
uint32_t gather(Kernel& k, bool dead) noexcept;
// Lists the working members of the bundle of the member taken last. `itself` includes that member.
uint32_t gather_bundle(Kernel& k, bool itself) noexcept;
// Adds the member's endpoint to `k.picked`. `endpoints` is the table offset of the endpoint array.
void take_member(Kernel& k, Ref endpoints, uint32_t member) noexcept;
// The rendezvous cost of a member: a hash of its seed and `key`. The lowest cost per weight wins.
uint64_t cost_at(const Kernel& k, uint32_t member, uint32_t key) noexcept;
// The same for any seed, such as that of a group.
uint64_t cost_of(uint32_t seed, uint32_t key) noexcept;
// Reduces `k.groups` to the group of the member taken last.
void keep_group(Kernel& k) noexcept;
// Advances the round-robin cursor of the plan, and returns it.
uint32_t next_step(Kernel& k) noexcept;

// Whether the member's endpoint number is within the table's array of endpoints.
inline bool is_endpoint(const Kernel& k, uint32_t member) noexcept {
  return k.plans.word(member + offsetof(GroupMember, endpoint) / 4) < k.remembered.endpoint_count;
}

// The weight that counts in a plan: weight × part / plan_part_all, rounded up.
inline uint32_t part_of(uint32_t weight, uint32_t part) noexcept {
  return static_cast<uint32_t>((uint64_t{weight} * part + plan_part_all - 1) / plan_part_all);
}

// Pickers that keep a client on its endpoints compare all members of a group up to this size, and
// draw above it. The limit is high because most clients move when a group crosses it, and half of
// them move whenever the table of slots doubles.
constexpr uint32_t compared_max = 8 * group_scan_max;
static_assert(compared_max <= plan_entries_max * group_scan_max, "they fit into Kernel::members");

// draw.cc: whether the groups are large enough for draws, their reduction to one, and the draws.
bool is_drawn(const Kernel& k, Picker picker) noexcept;
void pick_group(Kernel& k, uint32_t key) noexcept;
void draw(Kernel& k, Picker picker, uint32_t answers, Ref endpoints, uint32_t key,
          bool dead) noexcept;

}  // namespace azimuth
