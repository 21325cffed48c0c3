// SPDX-License-Identifier: Apache-2.0
//
// Picks endpoints from a group that is too large to compare its members one by one. A member is an
// endpoint with its weight, given as a word offset in plan memory. A group's members lie from
// `first` up to `slots`, where its 2^slot_bits slots begin. Each member fills slots in proportion
// to its weight. A draw selects a slot by a hash, and is repeated if the slot is empty, or its
// member is down or refuses. `picked.kind` is the queried family: 0 for A, 1 for AAAA, 2 for other
// types. Twin of src/serving/answer/draw.ts, whose invariants V1 to V3 hold here too.
#include <algorithm>

#include "src/hash.hh"
#include "src/kernel/members.hh"

namespace azimuth {

namespace {

// Makes the choice of a group independent of the choice of its first member, whose seed it may use.
constexpr uint32_t group_salt = 0x67726f75;
// A sum of weights has 24 bits. The top octet of its word holds a part of the group's seed.
constexpr uint32_t sum_mask = 0xffffff;

// Returns the group's own seed, which it has if its members change often, or else that of its first
// member.
uint32_t seed_of(const Kernel& k, const GroupView& group) noexcept {
  // The seed is spread over the top octets of the three sums of weights in the group's header.
  const size_t at = group.first - first_member + offsetof(Group, weight_v4) / 4;
  const uint32_t own_seed =
      k.plans.word(at) >> 24 | k.plans.word(at + 1) >> 24 << 8 | k.plans.word(at + 2) >> 24 << 16;
  return own_seed != 0 ? own_seed
                       : k.plans.word(group.first + offsetof(GroupMember, hash_seed) / 4);
}

// Whether the member's endpoint is already among the picked ones.
bool is_taken(Kernel& k, Ref endpoints, uint32_t member) noexcept {
  // Take the member tentatively, to get its endpoint just after the picked ones.
  const uint32_t count = k.picked.count;
  take_member(k, endpoints, member);
  k.picked.count = count;
  const auto end = k.picked.endpoints.begin() + count;
  return std::find(k.picked.endpoints.begin(), end, *end) != end;
}

// Takes the best eligible member that is not yet taken, when the draws have found too few.
// `eligible_bit` is the bit that its `share` word must have. Returns false if there is none.
bool compare_all(Kernel& k, const GroupView& group, uint32_t eligible_bit, Ref endpoints,
                 uint32_t key) noexcept {
  uint32_t best = 0;
  uint64_t best_cost = 0;
  uint64_t best_weight = 0;
  for (uint32_t member = group.first; member < group.slots; member += member_words) {
    const uint32_t share = k.plans.word(member + offsetof(GroupMember, share) / 4);
    if ((share >> eligible_bit & 1) == 0 || !is_endpoint(k, member)) continue;
    if (is_taken(k, endpoints, member)) continue;
    // If members that are down count too (`dead`), all have the same weight.
    const uint64_t weight = eligible_bit < own_shift ? share & weight_mask : 1;
    const uint64_t cost = cost_at(k, member, key);
    // The lowest cost per weight wins. The fractions are compared without a division.
    if (best != 0 && cost * best_weight >= best_cost * weight) continue;
    best = member;
    best_cost = cost;
    best_weight = weight;
  }

  if (best == 0) return false;
  take_member(k, endpoints, best);
  return true;
}

}  // namespace

// Whether the groups in `k.groups` are so large that endpoints are drawn rather than compared.
bool is_drawn(const Kernel& k, Picker picker) noexcept {
  bool has_slots = false;
  uint32_t members = 0;
  for (uint32_t g = 0; g < k.picked.groups; g += 1) {
    const GroupView group = group_at(k, k.groups[g]);
    has_slots = has_slots || group.slot_bits != 0;
    members += (group.slots - group.first) / member_words;
  }
  // Rendezvous goes on comparing up to a higher limit, because the switch moves most clients.
  return has_slots && (picker != Picker::Rendezvous || members > compared_max);
}

// Reduces `k.groups` to one group, by a rendezvous hash weighted by each group's working members.
void pick_group(Kernel& k, uint32_t key) noexcept {
  uint32_t best = 0;
  uint64_t best_cost = 0;
  uint64_t best_weight = 0;
  for (uint32_t g = 0; g < k.picked.groups; g += 1) {
    const GroupView group = group_at(k, k.groups[g]);
    if (group.first == group.slots) continue;
    // `sum` is the offset of the group's sum of weights for the queried family. The top bits of the
    // plan's entry are the fraction of that sum that counts.
    const size_t sum = group.first - first_member + offsetof(Group, weight_v4) / 4 + k.picked.kind;
    const uint64_t weight = part_of(k.plans.word(sum) & sum_mask, k.groups[g] >> part_shift);
    if (weight == 0) continue;
    const uint64_t cost = cost_of(seed_of(k, group), key ^ group_salt);
    if (best_weight != 0 && cost * best_weight >= best_cost * weight) continue;
    best = g;
    best_cost = cost;
    best_weight = weight;
  }

  k.groups[0] = k.groups[best];
  k.picked.groups = 1;
}

// Draws `answers` endpoints from `k.groups[0]`. With `dead`, members that are down count as
// working.
void draw(Kernel& k, Picker picker, uint32_t answers, Ref endpoints, uint32_t key,
          bool dead) noexcept {
  Picked& picked = k.picked;
  const GroupView group = group_at(k, k.groups[0]);
  const uint32_t bits = group.slot_bits;
  const uint32_t members = (group.slots - group.first) / member_words;
  // The bit of a member's `share` word for the queried family: with `dead` "has it", otherwise
  // "answers it now".
  const uint32_t eligible_bit = (dead ? own_shift : answers_shift) + picked.kind;
  const bool is_round_robin = picker == Picker::Wrr;
  uint32_t step = is_round_robin ? next_step(k) : 0;

  for (uint32_t n = 0; n < group_draws_max && picked.count < answers; n += 1) {
    const uint32_t point = is_round_robin ? step * golden : mix_hash(key ^ (n + 1) * golden);
    const uint32_t slot = point >> (32 - bits);
    // Two slots share a word. Each holds the number of a member, from 1, or 0 if it is empty.
    const uint32_t member_number =
        k.plans.word(group.slots + (slot >> 1)) >> ((slot & 1) * 16) & 0xffff;
    const uint32_t member = group.first + (member_number - 1) * member_words;
    if (member_number != 0 && member_number <= members &&
        (k.plans.word(member + offsetof(GroupMember, share) / 4) >> eligible_bit & 1) != 0) {
      // A member accepts only a fraction of its draws, which corrects the rounding of its slots and
      // spares it while it recovers. The 15 bits of `point` after those of the slot decide.
      const uint32_t accept = k.plans.word(member + offsetof(GroupMember, accept) / 4);
      const bool accepted = dead || point << bits >> 17 < (accept & accept_mask);
      if (accepted && is_endpoint(k, member) &&
          (picked.count == 0 || !is_taken(k, endpoints, member))) {
        take_member(k, endpoints, member);
      }
    }

    // Round robin uses up one step for each draw. The cursor is stored, so that a further pick for
    // this answer (an SVCB address hint) starts at the step that succeeded.
    if (is_round_robin && picked.count < answers) step = k.cursors[picked.row] += 1;
  }

  while (picked.count < answers && compare_all(k, group, eligible_bit, endpoints, key)) {
    // Each call takes one more endpoint.
  }
}

}  // namespace azimuth
