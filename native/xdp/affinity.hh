// SPDX-License-Identifier: Apache-2.0
//
// The picker `name` in the XDP program: it answers each name with the same few machines (members)
// of a group, so that their caches hold its content. A name has `machines` numbered "places", and a
// hash of the client selects one. The "home" of a place is the member that wins by a hash of name
// and place, whatever its health. A home that is down or has a reduced weight gets a "substitute"
// among the working members. A query for a group that is too large to compare its members is passed
// to the sockets. Twin of src/serving/answer/affinity.ts.
#pragma once
#include "xdp/choose.hh"

namespace azimuth::xdp {

constexpr uint32_t machines_shift = 4;

// `lane->homes` has the home of each place, followed by the substitute of each. 0 means none.
// `below` masks the index, so that the verifier sees its bound.
AZIMUTH_INLINE uint32_t& home_at(Lane* lane, uint32_t place) {
  return lane->homes[below<2 * answers_max>(place)];
}

// The weight of a member in the configuration.
AZIMUTH_INLINE uint32_t full_weight_of(Lane* lane, uint32_t member) {
  const uint32_t index = plan_word(member + offsetof(GroupMember, endpoint) / 4);
  const uint32_t weight =
      table_at<Endpoint>(lane->lists.endpoints + index * uint32_t{sizeof(Endpoint)}).weight;
  return weight == 0 ? 1 : weight;
}

// The member's current fraction of its full weight, in steps of 1/ramp_steps. 0 if it does not
// answer for the queried family, or if `member` is 0.
AZIMUTH_STEP ramp_of(Lane* lane, uint32_t member) {
  if (lane == nullptr || member == 0) return 0;
  const uint32_t share = share_of(member);
  // `share` has a bit for each family that the member answers now. `lane->kind` is the queried one.
  if ((share >> ((answers_shift + lane->kind) & 31) & 1) == 0) return 0;
  const uint32_t full = full_weight_of(lane, member);
  // The current weight is stored in 16ths (ramp_steps), so this quotient, rounded up, is the step.
  const uint32_t steps = ((share & weight_mask) + full - 1) / full;
  return steps == 0 || steps > ramp_steps ? ramp_steps : steps;
}

// Makes a member the home of `place`, if it beats the current one and has no earlier place. The
// lowest cost per weight wins; `lane->cost[0]` and `lane->weight[0]` are those of the current one.
// The null checks in this file are for the verifier, and a step that has no result returns 0.
AZIMUTH_STEP compare_home(Lane* lane, uint32_t member, uint32_t key, uint32_t place,
                          uint32_t shift) {
  if (lane == nullptr) return 0;
  const uint32_t share = share_of(member);
  // At own_shift, `share` has a bit for each family that the member has; at answers_shift, for each
  // that it answers now.
  if ((share >> ((shift + lane->kind) & 31) & 1) == 0) return 0;

  const uint64_t weight = shift == own_shift ? full_weight_of(lane, member) : share & weight_mask;
  const uint64_t cost = cost_of(member, key);
  // cost / weight is compared by cross-multiplying, which needs no division.
  if (home_at(lane, place) != 0 && cost * lane->weight[0] >= lane->cost[0] * weight) return 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 2 * answers_max; i += 1) {
    if (i >= place) break;
    if (lane->homes[i] == member) return 0;
  }

  home_at(lane, place) = member;
  lane->weight[0] = static_cast<uint32_t>(weight);
  lane->cost[0] = cost;
  return 0;
}

// Finds the machine of a place. If `shift` is own_shift, all members compete with their full
// weights. If it is answers_shift, only the working members compete.
AZIMUTH_STEP find_home(Lane* lane, uint32_t key, uint32_t place, uint32_t shift) {
  if (lane == nullptr) return 0;
  // The word offset of the group in plan memory. The low half of its first word counts its members.
  const uint32_t group = (lane->groups[0] & row_mask) * row_words;
  const uint32_t members = plan_word(group) & 0xffff;
  const uint32_t first = group + sizeof(Group) / 4;
  home_at(lane, place) = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < compared_max; i += 1) {
    if (i >= members) break;
    compare_home(lane, first + i * member_words, key, place, shift);
  }
  return 0;
}

// The rendezvous key of one place of a name. `name` is the name's hash.
AZIMUTH_INLINE uint32_t place_key(uint32_t name, uint32_t place) {
  return mix_hash(name ^ (place + 1) * golden);
}

// A home that cannot take all its clients gets a substitute.
AZIMUTH_STEP find_substitute(Lane* lane, uint32_t name, uint32_t place, uint32_t machines) {
  if (lane == nullptr) return 0;
  const uint32_t ramp = ramp_of(lane, home_at(lane, place));
  home_at(lane, machines + place) = 0;
  if (ramp == ramp_steps) return 0;
  // A home with a part of its weight splits its clients with the substitute. So the client's hash
  // decides, and the ECS scope must cover it.
  if (ramp != 0) lane->is_keyed = 1;
  return find_home(lane, place_key(name, place), machines + place, answers_shift);
}

// Picks the home of a place or its substitute, and returns that member. Returns 0 if it has
// neither.
AZIMUTH_STEP take_place(Lane* lane, uint32_t place, uint32_t machines, uint32_t client_hash) {
  if (lane == nullptr) return 0;
  const uint32_t home = home_at(lane, place);
  const uint32_t substitute = home_at(lane, machines + place);
  // The home keeps the fraction ramp(home) / ramp(substitute) of its clients: half of them at 4
  // steps against 8, none if it is down, and all if it works and has no substitute.
  const bool stays_at_home =
      (client_hash & 0xffff) * ramp_of(lane, substitute) < ramp_of(lane, home) << 16;
  const uint32_t member = stays_at_home ? home : substitute;
  if (member != 0) take_member(lane, member);
  return member;
}

// Picks the machines of the client's place and of the following places. Picks nothing if the
// client's place has no machine.
AZIMUTH_STEP take_places(Lane* lane, uint32_t machines, uint32_t answers, uint32_t key,
                         uint32_t name) {
  if (lane == nullptr || machines == 0) return 0;
  AZIMUTH_ROLLED
  for (uint32_t place = 0; place < answers_max; place += 1) {
    if (place >= machines) break;
    find_home(lane, place_key(name, place), place, own_shift);
  }

  // The caller lengthens the ECS scope if there were more choices than endpoints in the answer.
  lane->choices = machines;
  AZIMUTH_ROLLED
  for (uint32_t place = 0; place < answers_max; place += 1) {
    if (place >= machines) break;
    find_substitute(lane, name, place, machines);
  }

  // The high 16 bits of this hash, scaled to [0, machines), are the client's place. The low 16 bits
  // select home or substitute.
  const uint32_t client_hash = mix_hash(key ^ name);
  const uint32_t first = (client_hash >> 16) * machines >> 16;
  if (take_place(lane, first, machines, client_hash) == 0) return 0;
  AZIMUTH_ROLLED
  for (uint32_t n = 1; n < answers_max; n += 1) {
    if (n >= machines || lane->picked_count >= answers) break;
    take_place(lane, (first + n) % machines, machines, client_hash);
  }
  return 0;
}

// Picks endpoints, like `choose`. `key` is the hash of the client, and `hash` that of the name.
// With `bundled`, only some sets of endpoints are signed, so the answer gets a single endpoint.
AZIMUTH_INLINE Reason choose_by_name(Lane* lane, uint32_t key, uint32_t hash, bool bundled) {
  constexpr auto by_client = static_cast<uint32_t>(Picker::Rendezvous);
  // The second octet of the plan's settings is: answers | machines << machines_shift.
  const uint32_t setting = lane->settings >> 8 & 0xff;
  const uint32_t machines =
      setting >> machines_shift < answers_max ? setting >> machines_shift : answers_max;
  const uint32_t answers_limit = bundled || machines == 0 ? 1 : machines;
  const uint32_t wanted = setting & ((1u << machines_shift) - 1);
  const uint32_t answers = wanted < answers_limit ? wanted : answers_limit;

  const bool has_groups = lane->group_count > 1;
  if (has_groups) {
    // Pick one endpoint among all groups, only to keep its group as `lane->groups[0]`.
    if (choose(lane, by_client, 1, key) != go_on) return passed_steering;
    keep_group(lane);
  }

  lane->picked_count = 0;
  // The low 16 bits of a group's first word are the number of its members.
  const uint32_t members = plan_word((lane->groups[0] & row_mask) * row_words) & 0xffff;
  if (members > compared_max) return passed_steering;
  if (members > machines) take_places(lane, machines, answers, key, mix_hash(hash));

  // The group is small, or the client's place has no machine: choose among all working members.
  if (lane->picked_count == 0 && choose(lane, by_client, answers, key) != go_on)
    return passed_steering;
  // The client's hash has chosen the group, so the ECS scope must cover it.
  if (has_groups) lane->is_keyed = 1;
  return go_on;
}

}  // namespace azimuth::xdp
