// SPDX-License-Identifier: Apache-2.0
//
// The picker `name`: it answers each name with the same few machines, so that their caches hold its
// content. A group is the endpoints of a pool at one POP. A member, or machine, is one of them,
// given as a word offset in plan memory. In a group, a name has `machines` places, and a hash of
// the client selects one. Each place has a home, the member that wins by a hash of name and place,
// whatever its health. A home that is down or below its full weight gets a substitute among the
// working members. Twin: src/serving/answer/affinity.ts, whose invariants N1 to N5 hold here too.
#include <algorithm>

#include "src/hash.hh"
#include "src/kernel/members.hh"

namespace azimuth {

namespace {

// The `setting` of `choose_by_name` is: answers | machines << machines_shift.
constexpr uint32_t machines_shift = 4;

// The member's `share` word: its current weight, a bit from answers_shift on for each family that
// it answers now, and a bit from own_shift on for each that it has. `picked.kind` selects the bit.
uint32_t share_of(const Kernel& k, uint32_t member) noexcept {
  return k.plans.word(member + offsetof(GroupMember, share) / 4);
}

uint32_t place_key(uint32_t name, uint32_t place) noexcept {
  return mix_hash(name ^ (place + 1) * golden);
}

// The member's weight in the configuration. The caller has checked that it is a valid endpoint.
uint32_t full_weight_of(const Kernel& k, Ref endpoints, uint32_t member) noexcept {
  const uint32_t index = k.plans.word(member + offsetof(GroupMember, endpoint) / 4);
  const Ref at = endpoints + index * static_cast<uint32_t>(sizeof(Endpoint));
  return std::max<uint32_t>(1, k.table.at<Endpoint>(at).weight);
}

// The member's current weight in steps, for any family: ramp_steps is its full weight, and a
// recovering member has fewer. A member without weight counts as full.
uint32_t steps_of(const Kernel& k, Ref endpoints, uint32_t member) noexcept {
  const uint32_t full = full_weight_of(k, endpoints, member);
  const uint32_t steps = ((share_of(k, member) & weight_mask) + full - 1) / full;
  return steps == 0 || steps > ramp_steps ? ramp_steps : steps;
}

// Like `steps_of`, but 0 if the member does not answer for the queried family, or if `member` is 0
// (none).
uint32_t ramp_of(const Kernel& k, Ref endpoints, uint32_t member) noexcept {
  if (member == 0 || (share_of(k, member) >> (answers_shift + k.picked.kind) & 1) == 0) return 0;
  return steps_of(k, endpoints, member);
}

// Whether the member has the flag at `shift` for the queried family, and is not yet taken.
bool is_free(const Kernel& k, uint32_t member, uint32_t taken, uint32_t shift) noexcept {
  if ((share_of(k, member) >> (shift + k.picked.kind) & 1) == 0) return false;
  const auto end = k.members.begin() + taken;
  return is_endpoint(k, member) && std::find(k.members.begin(), end, member) == end;
}

// Returns the member that wins for `key` and is not among the first `taken` of `k.members`, or 0.
// If `shift` is own_shift, all members compete with their full weights. If it is answers_shift,
// only the working members compete.
uint32_t find_member(const Kernel& k, Ref endpoints, uint32_t key, uint32_t taken,
                     uint32_t shift) noexcept {
  const GroupView group = group_at(k, k.groups[0]);
  // A group's members lie between the word offsets `first` and `slots`. A large group then has
  // 2^bits slots, each of which names a member. Drawing a slot by a hash is cheaper than comparing
  // all members, so it is tried first (draw.cc). `bits` is 0 for a small group.
  const uint32_t members = (group.slots - group.first) / member_words;
  const uint32_t bits = members > compared_max ? group.slot_bits : 0;

  for (uint32_t n = 0; bits != 0 && n < group_draws_max; n += 1) {
    const uint32_t point = mix_hash(key ^ (n + 1) * golden);
    const uint32_t slot = point >> (32 - bits);
    // Two slots share a word. Each holds the number of a member, from 1, or 0 if it is empty.
    const uint32_t member_number =
        k.plans.word(group.slots + (slot >> 1)) >> ((slot & 1) * 16) & 0xffff;
    const uint32_t member = group.first + (member_number - 1) * member_words;
    if (member_number == 0 || member_number > members || !is_free(k, member, taken, shift))
      continue;
    // `accept` is the fraction of draws that the member takes, and is lowered while it recovers. A
    // home must not depend on health, so the test below scales it back up by ramp_steps / steps.
    const uint32_t steps = shift == own_shift ? steps_of(k, endpoints, member) : ramp_steps;
    const uint32_t accept = k.plans.word(member + offsetof(GroupMember, accept) / 4) & accept_mask;
    // The 15 bits of `point` after those of the slot decide whether the member accepts the draw.
    if ((point << bits >> 17) * steps < accept * ramp_steps) return member;
  }

  // Compare all members by rendezvous hashing: the cost is a hash of member and key, and the lowest
  // cost per weight wins.
  uint32_t best = 0;
  uint64_t best_cost = 0;
  uint64_t best_weight = 0;
  for (uint32_t member = group.first; member < group.slots; member += member_words) {
    if (!is_free(k, member, taken, shift)) continue;
    const uint64_t weight = shift == own_shift ? full_weight_of(k, endpoints, member)
                                               : share_of(k, member) & weight_mask;
    const uint64_t cost = cost_at(k, member, key);
    if (best != 0 && cost * best_weight >= best_cost * weight) continue;
    best = member;
    best_cost = cost;
    best_weight = weight;
  }
  return best;
}

// Picks the machines of the client's place and of the following places. Picks nothing if the
// client's place has no machine.
void take_places(Kernel& k, uint32_t machines, uint32_t answers, Ref endpoints, uint32_t key,
                 uint32_t name) noexcept {
  // `members` gets the home of each place, followed by the substitute of each. 0 means none.
  auto& members = k.members;
  Picked& picked = k.picked;
  for (uint32_t place = 0; place < machines; place += 1) {
    members[place] = find_member(k, endpoints, place_key(name, place), place, own_shift);
  }

  picked.choices = machines;
  // A home at its full weight needs no substitute. One with a part of it splits its clients with
  // the substitute, so a place then has more than one possible answer.
  for (uint32_t place = 0; place < machines; place += 1) {
    const uint32_t ramp = ramp_of(k, endpoints, members[place]);
    const uint32_t taken = machines + place;
    members[taken] = 0;
    if (ramp == ramp_steps) continue;
    members[taken] = find_member(k, endpoints, place_key(name, place), taken, answers_shift);
    if (ramp != 0) picked.choices = choices_many;
  }

  // The high 16 bits of this hash select the place, and the low 16 bits home or substitute.
  const uint32_t client_hash = mix_hash(key ^ name);
  const uint32_t first = (client_hash >> 16) * machines >> 16;
  for (uint32_t n = 0; n < machines && picked.count < answers; n += 1) {
    const uint32_t place = (first + n) % machines;
    const uint32_t home = members[place];
    const uint32_t substitute = members[machines + place];
    // The home keeps the fraction ramp(home) / ramp(substitute) of its clients (N3): half of them
    // at 4 steps against 8, none if it is down, and all if it works and has no substitute.
    const bool stays_at_home = (client_hash & 0xffff) * ramp_of(k, endpoints, substitute) <
                               ramp_of(k, endpoints, home) << 16;
    const uint32_t member = stays_at_home ? home : substitute;
    if (member != 0) take_member(k, endpoints, member);
    else if (n == 0) return;
  }
}

}  // namespace

// Picks endpoints into `k.picked`, like `choose`. `setting` packs the number of answers and the
// number of machines. `endpoints` is the table offset of the endpoint array. `key` is the hash of
// the client, and `hash` that of the name. With `bundled`, only some combinations of endpoints are
// signed, so the answer has a single one.
void choose_by_name(Kernel& k, uint32_t setting, Ref endpoints, uint32_t key, uint32_t hash,
                    bool bundled) noexcept {
  constexpr auto by_client = static_cast<uint32_t>(Picker::Rendezvous);
  Picked& picked = k.picked;
  const uint32_t machines = std::min(setting >> machines_shift, answers_max);
  const uint32_t answers_limit = bundled ? 1 : std::max(1u, machines);
  const uint32_t answers = std::min(setting & ((1u << machines_shift) - 1), answers_limit);

  const bool has_groups = picked.groups > 1;
  if (has_groups) {
    // Pick one endpoint among all groups, only to keep its group as `k.groups[0]`.
    choose(k, by_client, 1, endpoints, key);
    if (picked.count == 0) return;
    keep_group(k);
  }

  picked.count = 0;
  const GroupView group = group_at(k, k.groups[0]);
  bool depends_on_client = has_groups;
  if ((group.slots - group.first) / member_words > machines) {
    take_places(k, machines, answers, endpoints, key, mix_hash(hash));
    depends_on_client |= picked.choices == choices_many;
  }

  // The group is small, or the client's place has no machine: choose among all working members.
  if (picked.count == 0) choose(k, by_client, answers, endpoints, key);
  // More choices than endpoints used make pick.cc lengthen the ECS scope.
  if (depends_on_client) picked.choices = choices_many;
}

}  // namespace azimuth
