// SPDX-License-Identifier: Apache-2.0
//
// Twin of src/serving/answer/members.ts: the endpoints of the groups that serve a client.
//
// Two bounds are checked here that need none there, where a read beside an array is no crash: a group
// must lie in plan memory, and a member must be one of the endpoints. No plan that was shaped by
// src/serving/table comes near them.
#include "src/kernel/members.hh"

#include <algorithm>
#include <bit>

#include "gen/log2.hh"
#include "src/hash.hh"

namespace azimuth {

void take(Kernel& k, Ref endpoints, uint32_t member) noexcept {
  const uint32_t index = k.plans.word(member + offsetof(GroupMember, endpoint) / 4);
  k.picked.endpoints[k.picked.count] = endpoints + index * static_cast<uint32_t>(sizeof(Endpoint));
  k.picked.count += 1;
  k.picked.member = member;
}

// Puts all members that answer, or with `dead` all that have the family, into `k.members`.
uint32_t gather(Kernel& k, bool dead) noexcept {
  const uint32_t bit = (dead ? own_shift : answers_shift) + k.picked.kind;
  uint32_t count = 0;
  for (uint32_t g = 0; g < k.picked.groups; g += 1) {
    const uint32_t part = k.groups[g] >> part_shift;
    const GroupView group = group_at(k, k.groups[g]);
    for (uint32_t member = group.first; member < group.slots; member += member_words) {
      const uint32_t share = k.plans.word(member + offsetof(GroupMember, share) / 4);
      if ((share >> bit & 1) == 0 || count == k.members.size()) continue;
      if (!is_endpoint(k, member)) continue;
      const uint32_t own = dead ? 1 : share & weight_mask;
      k.members[count] = member;
      k.weight[count] = part == plan_part_all ? own : part_of(own, part);
      count += 1;
    }
  }
  return count;
}

// Puts the members that answer and share a bundle with `picked.member` into `k.members`; with `itself`
// that one first. Gives their number.
uint32_t gather_bundle(Kernel& k, bool itself) noexcept {
  const uint32_t start = k.picked.member;
  keep_group(k);
  const GroupView group = group_at(k, k.groups[0]);
  uint32_t count = 0;
  uint32_t member = start;
  for (uint32_t n = 0; n < answers_max; n += 1) {
    const uint32_t share = k.plans.word(member + offsetof(GroupMember, share) / 4);
    const bool answers = (share >> (answers_shift + k.picked.kind) & 1) != 0;
    if (answers && (n != 0 || itself) && is_endpoint(k, member)) {
      k.members[count] = member;
      k.weight[count] = share & weight_mask;
      count += 1;
    }
    const uint32_t next = k.plans.word(member + offsetof(GroupMember, accept) / 4) >> next_shift;
    member = group.first + next * member_words;
    if (member == start || member >= group.slots) break;
  }
  return count;
}

// −log2(U) of a member for a client's key, in 2^24ths.
uint64_t cost_at(const Kernel& k, uint32_t member, uint32_t key) noexcept {
  return cost_of(k.plans.word(member + offsetof(GroupMember, hash_seed) / 4), key);
}

// The same of anything that has a seed.
uint64_t cost_of(uint32_t seed, uint32_t key) noexcept {
  return negative_log2(mix_hash(key ^ seed * golden));
}

// Makes the group of `picked.member` the only one that serves.
void keep_group(Kernel& k) noexcept {
  for (uint32_t g = 0; g < k.picked.groups; g += 1) {
    const GroupView group = group_at(k, k.groups[g]);
    if (k.picked.member < group.first || k.picked.member >= group.slots) continue;
    k.groups[0] = k.groups[g];
    break;
  }
  k.picked.groups = 1;
}

// −log2((h or 1) / 2^32) × 2^24, in 0..2^29.
uint32_t negative_log2(uint32_t h) noexcept {
  const uint32_t x = h == 0 ? 1 : h;
  const auto zeros = static_cast<uint32_t>(std::countl_zero(x));
  const uint32_t m = x << zeros;
  const uint32_t step = m >> 21 & 0x3ff;
  const auto low = static_cast<uint32_t>(log2_steps[step]);
  const auto high = static_cast<uint32_t>(log2_steps[step + 1]);
  const uint32_t between = (high - low) * (m >> 5 & 0xffff) >> 16;
  return (zeros + 1) * 0x1000000 - low - between;
}

// The cursor of the row, one further than before; but all hints of one answer share a step.
uint32_t next_step(Kernel& k) noexcept {
  Hints& hints = k.hints;
  const uint32_t row = k.picked.row;
  if (hints.active) {
    const auto end = hints.rows.begin() + hints.row_count;
    if (std::find(hints.rows.begin(), end, row) != end) return k.cursors[row];
    // There are no more picks than room (hints_max).
    hints.rows[hints.row_count] = row;
    hints.row_count += 1;
  }
  return k.cursors[row] += 1;
}

}  // namespace azimuth
