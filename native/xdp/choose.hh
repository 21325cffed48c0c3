// SPDX-License-Identifier: Apache-2.0
//
// Selects the endpoints of an answer among the members of the groups that serve the client, in the
// XDP program. Start at `choose`. The members of a small group are compared (pick.hh). A large
// group has a table of "slots", which its members own in proportion to their weights, and a "draw"
// selects a slot by a hash. If the draws find too few members, all are compared, up to a limit. A
// member is an endpoint with its weight, as a word offset in plan memory. A group's first word is:
// number of members | slot bits << 16. An `entry` of a plan has the group's row in its low bits,
// and in its top bits the `part` of the group's weight that counts. `lane->kind` is the queried
// family: 0 for A, 1 for AAAA, 2 for CNAME. Steps (AZIMUTH_STEP), their null checks and `below<>`
// are for the verifier (bpf.hh). Twin of src/serving/answer/choose.ts and draw.ts.
#pragma once
#include "xdp/pick.hh"

namespace azimuth::xdp {

// Makes the choice of a group independent of the choice of its first member, whose seed it may use.
constexpr uint32_t group_salt = 0x67726f75;

// A rendezvous compares up to so many members (src/serving/answer/members.ts).
constexpr uint32_t compared_max = 8 * group_scan_max;

// The log2 of the number of a group's slots for draws. It is 0 for a small group, whose members are
// compared.
AZIMUTH_INLINE uint32_t slot_bits_of(uint32_t entry) {
  return plan_word((entry & row_mask) * row_words) >> 16;
}

// 1 if one of the groups that serve the client has slots for draws.
AZIMUTH_INLINE uint32_t has_large(Lane* lane) {
  if (lane == nullptr) return 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < plan_entries_max; i += 1) {
    if (i >= lane->group_count) break;
    if (slot_bits_of(lane->groups[i]) != 0) return 1;
  }
  return 0;
}

AZIMUTH_STEP count_members(Lane* lane) {
  if (lane == nullptr) return 0;
  uint32_t members = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < plan_entries_max; i += 1) {
    if (i >= lane->group_count) break;
    members += plan_word((lane->groups[i] & row_mask) * row_words) & 0xffff;
  }
  return members;
}

// Stores a group's rendezvous cost and weight in the lane. The weight of an empty group is 0.
AZIMUTH_STEP weigh_group(Lane* lane, uint32_t group_index, uint32_t key) {
  if (lane == nullptr) return 0;
  const uint32_t entry = lane->groups[below<plan_entries_max>(group_index)];
  const uint32_t group = (entry & row_mask) * row_words;
  // Three words, one for each family, have the sum of the working members' weights in their low 24
  // bits.
  const uint32_t sums = group + offsetof(Group, weight_v4) / 4;
  const uint32_t sum = plan_word(sums + lane->kind) & 0xffffff;
  const bool is_empty = (plan_word(group) & 0xffff) == 0;
  lane->weight[below<choices_max>(group_index)] = is_empty ? 0 : part_of(sum, entry >> part_shift);

  // The top octets of the three sums are the group's own seed, if it has one.
  const uint32_t own_seed =
      plan_word(sums) >> 24 | plan_word(sums + 1) >> 24 << 8 | plan_word(sums + 2) >> 24 << 16;
  const uint32_t first_seed =
      plan_word(group + (sizeof(Group) + offsetof(GroupMember, hash_seed)) / 4);
  const uint32_t seed = own_seed != 0 ? own_seed : first_seed;
  lane->cost[below<choices_max>(group_index)] =
      negative_log2(mix_hash(key ^ group_salt ^ seed * golden));
  return 0;
}

// Keeps one of the groups, by a rendezvous hash weighted by the working members of each.
AZIMUTH_STEP pick_group(Lane* lane, uint32_t key) {
  if (lane == nullptr) return 0;
  const uint32_t count = lane->group_count;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < plan_entries_max; i += 1) {
    if (i < count) weigh_group(lane, i, key);
  }
  const uint32_t best = find_best(lane, count);
  lane->groups[0] = lane->groups[below<plan_entries_max>(best >= count ? 0 : best)];
  lane->group_count = 1;
  return 0;
}

// 1 if the member is already picked. An endpoint that is in two groups of a plan is two members,
// and competes twice, as in the other kernels.
AZIMUTH_INLINE uint32_t is_taken(Lane* lane, uint32_t member) {
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answers_max; i += 1) {
    if (i >= lane->picked_count) break;
    if (lane->picked_members[i] == member) return 1;
  }
  return 0;
}

// One draw: picks the member whose slot contains `point`, if it works, accepts the draw, and is not
// yet picked.
AZIMUTH_STEP draw_at(Lane* lane, uint32_t point) {
  if (lane == nullptr) return 0;
  const uint32_t group = (lane->groups[0] & row_mask) * row_words;
  const uint32_t size = plan_word(group);
  const uint32_t bits = size >> 16;
  const uint32_t first = group + sizeof(Group) / 4;
  const uint32_t members = size & 0xffff;
  // The top `bits` bits of `point` are the slot. The slots follow the members.
  const uint32_t slot = static_cast<uint32_t>(uint64_t{point} >> ((32 - bits) & 63));
  const uint32_t slots = first + members * member_words;
  // Two slots share a word. Each holds the number of a member, from 1, or 0 if it is empty.
  const uint32_t member_number = plan_word(slots + (slot >> 1)) >> ((slot & 1) * 16) & 0xffff;
  if (member_number == 0 || member_number > members) return 0;

  const uint32_t member = first + (member_number - 1) * member_words;
  const uint32_t share = share_of(member);
  // `share` has one bit for each family that the member answers now.
  if ((share >> ((answers_shift + lane->kind) & 31) & 1) == 0) return 0;

  // The next 15 bits of `point` decide whether the member accepts this draw. It accepts so many of
  // 32768 draws as the low half of `accept` gives.
  const uint32_t place = point << (bits & 31) >> 17;
  if (place >= (plan_word(member + offsetof(GroupMember, accept) / 4) & 0xffff)) return 0;
  if (is_taken(lane, member) == 0) take_member(lane, member);
  return 0;
}

// Draws until `answers` members are picked, at most group_draws_max times. Round robin multiplies
// the cursor by `golden`, which spreads successive steps evenly over the slots. The other pickers
// hash the key with the number of the draw.
AZIMUTH_STEP draw_members(Lane* lane, uint32_t is_round_robin, uint32_t answers, uint32_t key) {
  if (lane == nullptr) return 0;
  uint32_t step = is_round_robin != 0 ? first_step(lane) : 0;
  AZIMUTH_ROLLED
  for (uint32_t n = 0; n < group_draws_max; n += 1) {
    draw_at(lane, is_round_robin != 0 ? step * golden : mix_hash(key ^ (n + 1) * golden));
    if (lane->picked_count >= answers) break;
    if (is_round_robin != 0) step = next_step(lane);
  }
  return 0;
}

// Keeps a member as the best candidate, in `lane->member[0]`, if it works, is not yet picked, and
// beats the previous one.
AZIMUTH_STEP compare_member(Lane* lane, uint32_t member, uint32_t part, uint32_t key) {
  if (lane == nullptr) return 0;
  const uint32_t share = share_of(member);
  // Skip a member that does not answer the queried family now.
  if ((share >> ((answers_shift + lane->kind) & 31) & 1) == 0) return 0;
  // Count the candidates only once: in the pass for the first endpoint.
  if (lane->picked_count == 0) lane->choices += 1;

  const uint64_t weight = part_of(share & weight_mask, part);
  const uint64_t cost = cost_of(member, key);
  // The lowest cost per weight wins, compared by cross-multiplying. `weight[0]` is 0 until there is
  // a candidate.
  if (lane->weight[0] != 0 && cost * lane->weight[0] >= lane->cost[0] * weight) return 0;
  if (is_taken(lane, member) != 0) return 0;

  lane->member[0] = member;
  lane->weight[0] = static_cast<uint32_t>(weight);
  lane->cost[0] = static_cast<uint32_t>(cost);
  return 0;
}

AZIMUTH_STEP compare_group(Lane* lane, uint32_t entry, uint32_t key) {
  if (lane == nullptr) return 0;
  const uint32_t group = (entry & row_mask) * row_words;
  const uint32_t members = plan_word(group) & 0xffff;
  const uint32_t first = group + sizeof(Group) / 4;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < compared_max; i += 1) {
    if (i >= members) break;
    compare_member(lane, first + i * member_words, entry >> part_shift, key);
  }
  return 0;
}

// Takes the best member that is not taken; 0 if there is none.
AZIMUTH_STEP take_winner(Lane* lane, uint32_t key) {
  if (lane == nullptr) return 0;
  lane->weight[0] = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < plan_entries_max; i += 1) {
    if (i >= lane->group_count) break;
    compare_group(lane, lane->groups[i], key);
  }

  if (lane->weight[0] == 0) return 0;
  take_member(lane, lane->member[0]);
  return 1;
}

// A rendezvous among more members than the lane holds: one pass over them for each answer.
AZIMUTH_INLINE Reason compare_members(Lane* lane, uint32_t answers, uint32_t key) {
  AZIMUTH_ROLLED
  for (uint32_t n = 0; n < answers_max; n += 1) {
    if (lane->picked_count >= answers || take_winner(lane, key) == 0) break;
  }
  return lane->picked_count == 0 ? passed_steering : go_on;
}

// Applies the picker to the members that `gather` has listed. The result means nothing: the picks
// are in `lane->picked`.
AZIMUTH_INLINE uint32_t choose_small(Lane* lane, uint32_t picker_number, uint32_t wanted,
                                     uint32_t key) {
  if (lane == nullptr) return 0;
  const auto picker = static_cast<Picker>(picker_number);
  const uint32_t count = lane->choices;
  if (count == 1) {
    take(lane, 0);
    return 0;
  }

  if (picker == Picker::Rendezvous) return rendezvous(lane, wanted, key);
  if (picker == Picker::Wrr) return by_share(lane, wanted, first_step(lane) * golden);
  if (picker == Picker::All && count <= answers_max) return take_all(lane);
  if (picker == Picker::Independent) return independent(lane, key);
  // `random`, and `all` with more choices than an answer holds.
  return by_share(lane, wanted, key);
}

// Whether the picker ignores the configured number of answers.
AZIMUTH_INLINE bool takes_all(Picker picker) {
  return picker == Picker::All || picker == Picker::Independent;
}

// Picks endpoints, and sets `lane->choices` to the number of candidates. If there are very many, it
// sets `is_keyed`: the answer depends on the client's hash.
AZIMUTH_STEP choose_any(Lane* lane, uint32_t picker_number, uint32_t answers, uint32_t key) {
  if (lane == nullptr) return passed_answer;
  const auto picker = static_cast<Picker>(picker_number);
  const uint32_t wanted = takes_all(picker) || answers > answers_max ? answers_max : answers;
  lane->picked_count = 0;

  // If some group is large, there are three cases.
  // - The picker is a rendezvous, and all groups together have at most compared_max members: all
  //   are compared.
  // - Otherwise one group is kept. If it is large, its members are drawn, unless a rendezvous can
  //   now compare them.
  // - If the kept group is small, it is gathered further below, as if no group were large.
  const uint32_t is_large = has_large(lane);
  if (is_large != 0) {
    const bool is_rendezvous = picker == Picker::Rendezvous;
    const bool is_compared = is_rendezvous && count_members(lane) <= compared_max;
    if (!is_compared) lane->is_keyed = 1;
    if (!is_compared && lane->group_count > 1) pick_group(lane, key);
    if (is_compared || slot_bits_of(lane->groups[0]) != 0) {
      // Count again, because pick_group may have left fewer members.
      if (is_rendezvous && count_members(lane) <= compared_max) {
        // compare_member counts the candidates.
        lane->choices = 0;
      } else {
        // Any number above one: the members of a large group are not counted.
        lane->choices = 2;
        draw_members(lane, picker == Picker::Wrr ? 1 : 0, wanted, key);
        if (lane->picked_count < wanted && count_members(lane) > compared_max)
          return passed_steering;
        // If the draws found too few, the rest is found by comparing all members, each with its
        // whole weight (V3 of src/serving/answer/draw.ts).
        lane->groups[0] |= plan_part_all << part_shift;
      }
      return compare_members(lane, wanted, key);
    }
  }

  // The second argument is `dead`: with 1, members that are down are listed too.
  const Reason working_reason = gather(lane, 0);
  if (working_reason != go_on) return working_reason;
  if (lane->choices == 0) {
    // A group is updated before its plan, so its last member may just have been forced down.
    const Reason fallback_reason = gather(lane, 1);
    if (fallback_reason != go_on) return fallback_reason;
    if (lane->choices == 0) return passed_steering;
  }

  choose_small(lane, picker_number, wanted, key);
  return go_on;
}

// The same, with a shortcut for the usual plan.
AZIMUTH_INLINE Reason choose(Lane* lane, uint32_t picker, uint32_t answers, uint32_t key) {
  const bool is_usual =
      picker == static_cast<uint32_t>(Picker::Rendezvous) && answers == 1 && lane->group_count == 1;
  return is_usual && take_highest(lane, key) != 0 ? go_on : choose_any(lane, picker, answers, key);
}

// Makes the group of the member that was picked last the only one that serves.
AZIMUTH_STEP keep_group(Lane* lane) {
  if (lane == nullptr) return 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < plan_entries_max; i += 1) {
    if (i >= lane->group_count) break;
    const uint32_t group = (lane->groups[i] & row_mask) * row_words;
    const uint32_t first = group + sizeof(Group) / 4;
    // Skip the group unless the member lies in it. A member before `first` wraps around to a huge
    // difference, so one comparison covers both ends.
    if (lane->last_member - first >= (plan_word(group) & 0xffff) * member_words) continue;
    lane->groups[0] = lane->groups[i];
    break;
  }
  lane->group_count = 1;
  return 0;
}

// Adds a member to the choices, with its whole weight, if it answers.
AZIMUTH_STEP gather_member(Lane* lane, uint32_t member) {
  if (lane == nullptr) return 0;
  const uint32_t share = share_of(member);
  const uint64_t count = below<choices_max>(lane->choices);
  lane->member[count] = member;
  lane->weight[count] = share & weight_mask;
  // The member is always written, but counted only if it answers the queried family.
  lane->choices += share >> ((answers_shift + lane->kind) & 31) & 1;
  return 0;
}

// Adds the others of a member's bundle to the choices. A bundle is a few members whose combinations
// are signed in advance. They form a ring: the high half of `accept` is the index of the next.
AZIMUTH_STEP gather_bundle(Lane* lane, uint32_t start) {
  if (lane == nullptr) return 0;
  keep_group(lane);
  const uint32_t first = (lane->groups[0] & row_mask) * row_words + sizeof(Group) / 4;
  uint32_t member = start;
  AZIMUTH_ROLLED
  for (uint32_t n = 1; n < answers_max; n += 1) {
    member = first + (plan_word(member + offsetof(GroupMember, accept) / 4) >> 16) * member_words;
    if (member == start) break;
    gather_member(lane, member);
  }
  return 0;
}

// Picks the rest of an answer from the bundle of its first endpoint (R5 of src/serving/answer/choose.ts).
AZIMUTH_STEP choose_in_bundle(Lane* lane, uint32_t picker_number, uint32_t answers, uint32_t key) {
  if (lane == nullptr) return 0;
  const auto picker = static_cast<Picker>(picker_number);
  // Keep the number of candidates among all bundles, by which the caller sets the ECS scope.
  const uint32_t choices = lane->choices;
  lane->choices = 0;
  if (takes_all(picker)) gather_member(lane, lane->last_member);
  gather_bundle(lane, lane->last_member);

  if (lane->choices != 0) {
    // `all` and `independent` have no first endpoint. The caller's pick has only selected the
    // bundle.
    if (takes_all(picker)) lane->picked_count = 0;
    if (picker == Picker::All) take_all(lane);
    else if (picker == Picker::Independent) independent(lane, key);
    else if (picker != Picker::Rendezvous) by_share(lane, answers - 1, mix_hash(key ^ golden));
    else if (answers > 1) rendezvous(lane, answers - 1, key);
  }
  lane->choices = choices;
  return 0;
}

}  // namespace azimuth::xdp
