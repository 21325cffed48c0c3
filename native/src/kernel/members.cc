// SPDX-License-Identifier: Apache-2.0
//
// Lists the working members of the groups that serve a client, computes their rendezvous costs, and
// adds a picked endpoint to `k.picked`. A group is the endpoints of a pool at one POP. A member is
// one of them with its current weight, addressed by its word offset in plan memory. `picked.kind`
// is the queried family: 0 for A, 1 for AAAA, 2 for other types. members.hh describes the bit
// fields. Twin of src/serving/answer/members.ts.
//
// Two bounds are checked only here, because a read outside an array is harmless in TypeScript: a
// group must be within plan memory, and a member must be one of the endpoints. No plan written by
// src/serving/table violates them.
#include "src/kernel/members.hh"

#include <algorithm>
#include <bit>

#include "gen/log2.hh"
#include "src/hash.hh"

namespace azimuth {

// Adds the member's endpoint to `k.picked`. `endpoints` is the table offset of the endpoint array.
void take_member(Kernel& k, Ref endpoints, uint32_t member) noexcept {
  const uint32_t index = k.plans.word(member + offsetof(GroupMember, endpoint) / 4);
  k.picked.endpoints[k.picked.count] = endpoints + index * static_cast<uint32_t>(sizeof(Endpoint));
  k.picked.count += 1;
  k.picked.member = member;
}

// Puts the working members into `k.members` and their weights into `k.weight`, and returns their
// number. With `dead`, members that are down are included, all with the same weight.
uint32_t gather(Kernel& k, bool dead) noexcept {
  const uint32_t bit = (dead ? own_shift : answers_shift) + k.picked.kind;
  uint32_t count = 0;
  for (uint32_t g = 0; g < k.picked.groups; g += 1) {
    // The fraction of the group's weight that counts in this plan, out of plan_part_all.
    const uint32_t part = k.groups[g] >> part_shift;
    const GroupView group = group_at(k, k.groups[g]);
    for (uint32_t member = group.first; member < group.slots; member += member_words) {
      const uint32_t share = k.plans.word(member + offsetof(GroupMember, share) / 4);
      if ((share >> bit & 1) == 0 || count == k.members.size()) continue;
      if (!is_endpoint(k, member)) continue;

      const uint32_t member_weight = dead ? 1 : share & weight_mask;
      k.members[count] = member;
      k.weight[count] = part == plan_part_all ? member_weight : part_of(member_weight, part);
      count += 1;
    }
  }
  return count;
}

// Puts the working members of the bundle of `picked.member` into `k.members`, and returns their
// number. With `itself`, `picked.member` is included, as the first. A bundle is a few members of
// one group whose combinations are signed in advance. They are linked in a ring.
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

// The rendezvous cost of a member for a client's key: −log2(U) in units of 2^-24, where U is a hash
// of both between 0 and 1. The lowest cost per weight wins.
uint64_t cost_at(const Kernel& k, uint32_t member, uint32_t key) noexcept {
  return cost_of(k.plans.word(member + offsetof(GroupMember, hash_seed) / 4), key);
}

// The rendezvous cost of anything that has a seed: a member, a group, or a branch of a policy.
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

// Returns −log2(h / 2^32) × 2^24, in 0..2^29. An `h` of 0 counts as 1. The leading zeros give the
// whole part of the logarithm. The 10 bits after the leading 1 select an entry of log2_steps, and
// the next 16 bits interpolate between it and the following one.
uint32_t negative_log2(uint32_t h) noexcept {
  const uint32_t x = h == 0 ? 1 : h;
  const auto zeros = static_cast<uint32_t>(std::countl_zero(x));
  const uint32_t mantissa = x << zeros;
  const uint32_t step = mantissa >> 21 & 0x3ff;
  const auto low = static_cast<uint32_t>(log2_steps[step]);
  const auto high = static_cast<uint32_t>(log2_steps[step + 1]);
  const uint32_t interpolated = (high - low) * (mantissa >> 5 & 0xffff) >> 16;
  return (zeros + 1) * 0x1000000 - low - interpolated;
}

// Advances the round-robin cursor of the plan row and returns it. While the address hints of an
// SVCB answer are filled in, each row advances only once, so that all hints name the same endpoint.
uint32_t next_step(Kernel& k) noexcept {
  Hints& hints = k.hints;
  const uint32_t row = k.picked.row;
  if (hints.active) {
    const auto end = hints.rows.begin() + hints.row_count;
    if (std::find(hints.rows.begin(), end, row) != end) return k.cursors[row];
    // `rows` has room, because an answer has at most hints_max picks.
    hints.rows[hints.row_count] = row;
    hints.row_count += 1;
  }
  return k.cursors[row] += 1;
}

}  // namespace azimuth
