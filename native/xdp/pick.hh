// SPDX-License-Identifier: Apache-2.0
//
// The pickers for small groups, in the XDP program. `gather` lists the working members (endpoints)
// of the client's groups as the lane's "choices": `lane->choices` counts them, and `lane->member`,
// `weight` and `cost` describe each. Each picker then "takes" some of them into the answer: by
// rendezvous hash, by weighted share, independently, or all. In a rendezvous, each choice has a
// cost from a hash of client and member, and the lowest cost / weight wins. Twin of
// src/serving/answer/members.ts and choose.ts.
//
// Loops avoid branches, because the verifier would walk both ways in each iteration. Instead,
// `at_most(a, b)` is 1 if a <= b, else 0, and `^ 1` negates that. `0 - bit` is a mask of all ones
// or all zeros, with which `(a & mask) | (b & ~mask)` selects a or b.
#pragma once
#include "src/codes.hh"
#include "src/mix.hh"
#include "xdp/bpf.hh"

namespace azimuth::xdp {

constexpr uint32_t row_words = (sizeof(Plan) + plan_entries_max * sizeof(PlanEntry)) / 4;
constexpr uint32_t row_mask = (1u << plan_row_bits) - 1;
// Bit fields of plans and groups, as in src/kernel/members.hh. A plan's entry has the group's row
// in its low bits, and at part_shift the part of the group's weight that counts. A member's `share`
// has its weight, a bit for each family that it answers now, and one for each that it has.
constexpr uint32_t part_shift = 25;
constexpr uint32_t weight_mask = 0x1fffff;
constexpr uint32_t answers_shift = 21;
constexpr uint32_t own_shift = 24;
constexpr uint32_t member_words = sizeof(GroupMember) / 4;

// Returns −log2(h / 2^32) × 2^24, which is small for a high hash. An `h` of 0 counts as 1.
AZIMUTH_INLINE uint32_t negative_log2(uint32_t h) {
  uint64_t x = h;
  x |= at_most(x, 0);
  // Shift x left until bit 31 is set: by 16, 8, 4, 2 and 1 bits, each time only if so many top bits
  // are zero. `zeros` is the total.
  uint64_t zeros = 0;
  AZIMUTH_UNROLLED
  for (uint32_t step = 16; step != 0; step >>= 1) {
    const uint64_t shift = at_most(x, (uint64_t{1} << (32 - step)) - 1) * step;
    x <<= shift & 31;
    zeros += shift;
  }

  const auto mantissa = static_cast<uint32_t>(x);
  // The constants begin with a table of logarithms. The 10 bits after the leading 1 select an
  // entry, and the next 16 interpolate to the following one.
  const auto* steps = reinterpret_cast<const int32_t*>(value_of<MapNumber::constants>());
  const uint64_t step = below<1024>(mantissa >> 21 & 0x3ff);
  const auto low = static_cast<uint32_t>(steps[step]);
  const auto high = static_cast<uint32_t>(steps[step + 1]);
  const uint32_t interpolated = (high - low) * (mantissa >> 5 & 0xffff) >> 16;
  // h / 2^32 is 1.fraction × 2^−(zeros + 1), and low + interpolated is the logarithm of 1.fraction.
  return (static_cast<uint32_t>(zeros) + 1) * 0x1000000 - low - interpolated;
}

// The hash that keeps a client on the same endpoints: its address cut to `bits`, mixed with the
// policy's seed.
AZIMUTH_INLINE uint32_t client_key(Lane* lane, uint32_t bits, uint32_t seed) {
  const uint64_t client = uint64_t{lane->client_high} << 32 | lane->client_low;
  const uint64_t cut = bits >= 64  ? client
                       : bits == 0 ? 0
                                   : client & ~uint64_t{0} << ((64 - bits) & 63);
  const uint32_t first = mix_hash(static_cast<uint32_t>(cut >> 32) ^ seed);
  if (lane->client_family == 4) return first;
  // The constant is "v6" in ASCII, a salt for the second word.
  return mix_hash(first ^ static_cast<uint32_t>(cut) ^ 0x76360000);
}

// weight × part / plan_part_all, rounded up. The compiler would emit a division, which is slow. The
// reciprocal is exact for a weight of 24 bits and a part of 7.
AZIMUTH_INLINE uint32_t part_of(uint32_t weight, uint32_t part) {
  static_assert(plan_part_all < 1u << 7);
  constexpr uint64_t reciprocal = (uint64_t{1} << 38) / plan_part_all + 1;
  return static_cast<uint32_t>((uint64_t{weight} * part + plan_part_all - 1) * reciprocal >> 38);
}

AZIMUTH_INLINE uint32_t share_of(uint32_t member) {
  return plan_word(member + offsetof(GroupMember, share) / 4);
}

// The rendezvous cost of a member for a client's key, in units of 2^-24.
AZIMUTH_INLINE uint32_t cost_of(uint32_t member, uint32_t key) {
  const uint32_t seed = plan_word(member + offsetof(GroupMember, hash_seed) / 4);
  return negative_log2(mix_hash(key ^ seed * golden));
}

// Adds a group's working members to the choices. `dead` is 0, or 1 for the fallback when none
// works: then all members that have the queried family (`lane->kind`) are added, with equal
// weights. To avoid a branch, each member is written after the last choice, and counted only if it
// qualifies.
AZIMUTH_INLINE Reason gather_group_inline(Lane* lane, uint32_t entry, uint32_t dead) {
  // The bit of a member's `share` that is 1 if it qualifies.
  const uint32_t bit = ((dead != 0 ? own_shift : answers_shift) + lane->kind) & 31;
  const uint32_t part = entry >> part_shift;
  const uint32_t group = (entry & row_mask) * row_words;
  const uint32_t size = plan_word(group);
  // `size` is: number of members | slot bits << 16. Only a large group has slot bits, so this one
  // test refuses both a large group and too many members.
  if (size > group_scan_max) return passed_steering;

  // `(share & kept) | dead` below is the member's weight if `dead` is 0, and 1 if `dead` is 1.
  const uint32_t kept = dead != 0 ? 0 : weight_mask;
  uint32_t member = group + sizeof(Group) / 4;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < group_scan_max; i += 1, member += member_words) {
    if (i >= size) break;
    const uint32_t share = share_of(member);
    const uint64_t count = below<2 * choices_max>(lane->choices);
    lane->member[count] = member;
    lane->weight[count] = part_of((share & kept) | dead, part);
    lane->choices = count + (share >> bit & 1);
  }
  return lane->choices > choices_max ? passed_steering : go_on;
}

AZIMUTH_STEP gather_group(Lane* lane, uint32_t entry, uint32_t dead) {
  return lane == nullptr ? passed_steering : gather_group_inline(lane, entry, dead);
}

// Fills the choices from the groups that serve. The usual single group is handled inline, because
// the call of a step is slow.
AZIMUTH_INLINE Reason gather(Lane* lane, uint32_t dead) {
  lane->choices = 0;
  if (dead == 0 && lane->group_count == 1) return gather_group_inline(lane, lane->groups[0], 0);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < plan_entries_max; i += 1) {
    if (i >= lane->group_count) break;
    const Reason more = gather_group(lane, lane->groups[i], dead);
    if (more != go_on) return more;
  }
  return go_on;
}

// Puts the endpoint of a member into the answer.
AZIMUTH_INLINE void take_member(Lane* lane, uint32_t member) {
  const uint32_t index = plan_word(member + offsetof(GroupMember, endpoint) / 4);
  const uint32_t count = lane->picked_count;
  lane->picked[below<16>(count)] = lane->lists.endpoints + index * uint32_t{sizeof(Endpoint)};
  lane->picked_members[below<16>(count)] = member;
  lane->picked_count = count + 1;
  lane->last_member = member;
}

AZIMUTH_INLINE void take(Lane* lane, uint32_t choice) {
  take_member(lane, lane->member[below<choices_max>(choice)]);
}

// The choice of least cost / weight among the first `count`; choices_max if none has any weight.
AZIMUTH_STEP find_best(Lane* lane, uint32_t count) {
  if (lane == nullptr) return choices_max;
  uint64_t best = choices_max;
  uint64_t best_cost = 0;
  uint64_t best_weight = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < choices_max; i += 1) {
    if (i >= count) break;
    const uint64_t cost = lane->cost[i];
    const uint64_t weight = lane->weight[i];
    // Choice i becomes the best in two cases. `first`: there is no best yet, and its weight is not
    // 0. `less`: cost / weight < best_cost / best_weight, compared by cross-multiplying.
    const uint64_t first = at_most(best_weight, 0) & (at_most(weight, 0) ^ 1);
    const uint64_t less = at_most(best_cost * weight, cost * best_weight) ^ 1;
    const uint64_t mask = 0 - (first | less);
    best = (i & mask) | (best & ~mask);
    best_cost = (cost & mask) | (best_cost & ~mask);
    best_weight = (weight & mask) | (best_weight & ~mask);
  }
  return static_cast<uint32_t>(best);
}

// Picks the best choice and sets its weight to 0. Returns 0 if none is left.
AZIMUTH_STEP take_best(Lane* lane) {
  if (lane == nullptr) return 0;
  const uint32_t best = find_best(lane, lane->choices);
  if (best >= choices_max) return 0;
  take(lane, best);
  lane->weight[below<choices_max>(best)] = 0;
  return 1;
}

// A rendezvous for one answer from one small group. Among equal weights the highest hash has the
// least cost, so it needs no logarithms and no list of choices. It picks nothing and returns 0 if
// weights differ, two hashes are too close, or no member works.
AZIMUTH_STEP take_highest(Lane* lane, uint32_t key) {
  if (lane == nullptr) return 0;
  const uint32_t group = (lane->groups[0] & row_mask) * row_words;
  PlanWords member = plan_words(group);
  const uint32_t size = *member;
  if (size > group_scan_max || lane->groups[0] >> part_shift == 0) return 0;
  member += sizeof(Group) / 4;
  const uint32_t bit = (answers_shift + lane->kind) & 31;

  // `best` is the highest hash so far, with the index of its member in the low octet. A member that
  // is down has the hash 0, so it loses to `nobody` by more than the gap.
  constexpr uint64_t gap = uint64_t{hash_gap + 1} << 8;
  constexpr uint64_t nobody = 2 * gap;
  uint64_t best = nobody;
  // Negative once a hash is within the gap of the best.
  uint64_t doubt = 0;
  // Of the working members: their number, the sum of their weights, and all bits of these.
  uint32_t choices = 0;
  uint32_t weight_sum = 0;
  uint32_t weight_bits = 0;
  AZIMUTH_ROLLED
  for (uint64_t i = 0; i < group_scan_max; i += 1, member += member_words) {
    if (opaque(i) >= size) break;
    const uint32_t share = member[offsetof(GroupMember, share) / 4];
    const uint32_t works = opaque(share >> bit & 1);
    const uint32_t weight = (share & weight_mask) * works;
    choices += works;
    weight_sum += weight;
    weight_bits |= weight;

    const uint32_t hash = mix_hash(key ^ member[offsetof(GroupMember, hash_seed) / 4] * golden);
    const uint64_t lead = (uint64_t{hash * works} << 8 | i) - best;
    const uint64_t is_behind = sign_mask(lead);
    // The XOR makes a negative lead positive.
    doubt |= (lead ^ is_behind) - gap;
    best += lead & ~is_behind;
  }

  // No weight exceeds `weight_bits`, so the sum reaches that product only if all are equal.
  const bool are_equal = weight_sum != 0 && weight_sum == weight_bits * choices;
  if (!are_equal || doubt >> 63 != 0 || best == nobody) return 0;
  lane->choices = choices;
  lane->picked_count = 0;
  take_member(lane, group + sizeof(Group) / 4 + (best & 0xff) * member_words);
  return 1;
}
static_assert(group_scan_max <= 256);

// Picks the `answers` choices with the lowest cost per weight, best first.
AZIMUTH_STEP rendezvous(Lane* lane, uint32_t answers, uint32_t key) {
  if (lane == nullptr) return 0;
  const uint32_t count = lane->choices;
  const uint32_t before = lane->picked_count;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < choices_max; i += 1) {
    if (i >= count) break;
    lane->cost[i] = cost_of(lane->member[i], key);
  }

  AZIMUTH_ROLLED
  for (uint32_t n = 0; n < answers_max; n += 1) {
    if (n >= answers || take_best(lane) == 0) break;
  }

  // If no choice has any weight, pick the first.
  if (lane->picked_count == before) take(lane, 0);
  return 0;
}

// Divides [0, 2^32) among the choices by weight, picks the one that contains `point`, and sets its
// weight to 0.
AZIMUTH_STEP take_share(Lane* lane, uint32_t point) {
  if (lane == nullptr) return 0;
  const uint32_t count = lane->choices;
  uint64_t sum = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < choices_max; i += 1) {
    if (i >= count) break;
    sum += lane->weight[i];
  }

  // The top 23 bits of `point` are a fraction of 1, so this is in [0, sum). Each choice then uses
  // up its weight, until the remainder is less than the next weight.
  uint64_t remainder = (point >> 9) * sum >> 23;
  uint32_t chosen = 0;
  AZIMUTH_ROLLED
  for (; chosen < choices_max - 1; chosen += 1) {
    const uint64_t weight = lane->weight[chosen];
    if (chosen + 1 >= count || remainder < weight) break;
    remainder -= weight;
  }

  take(lane, chosen);
  lane->weight[below<choices_max>(chosen)] = 0;
  return 0;
}

// Picks `answers` choices in proportion to their weights, without replacement.
AZIMUTH_STEP by_share(Lane* lane, uint32_t answers, uint32_t point) {
  if (lane == nullptr) return 0;
  uint32_t next = point;
  AZIMUTH_ROLLED
  for (uint32_t n = 0; n < answers_max; n += 1) {
    if (n >= answers || n >= lane->choices) break;
    take_share(lane, next);
    next = mix_hash(next ^ golden);
  }
  return 0;
}

// Picks choice `number` with probability weight / greatest weight. `number` wraps around after the
// last choice.
AZIMUTH_STEP take_by_chance(Lane* lane, uint32_t number, uint32_t key, uint32_t heaviest) {
  if (lane == nullptr) return 0;
  const uint32_t choice = number < lane->choices ? number : number - lane->choices;
  const uint64_t chance = mix_hash(key ^ (choice + 1) * golden) >> 16;
  const uint64_t weight = lane->weight[below<choices_max>(choice)];
  // `chance` has 16 bits, so this is chance / 2^16 < weight / heaviest.
  if (chance * heaviest < weight << 16) take(lane, choice);
  return 0;
}

// Picks each choice independently. The heaviest is always picked.
AZIMUTH_STEP independent(Lane* lane, uint32_t key) {
  if (lane == nullptr) return 0;
  const uint32_t count = lane->choices;
  uint64_t heaviest = 1;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < choices_max; i += 1) {
    if (i >= count) break;
    const uint64_t weight = lane->weight[i];
    // heaviest = max(heaviest, weight).
    const uint64_t mask = 0 - (at_most(weight, heaviest) ^ 1);
    heaviest = (weight & mask) | (heaviest & ~mask);
  }

  // If there are more choices than an answer holds, start at a random one.
  const uint32_t first = count <= answers_max ? 0 : (mix_hash(key) >> 8) % count;
  AZIMUTH_ROLLED
  for (uint32_t n = 0; n < choices_max; n += 1) {
    if (n >= count || lane->picked_count >= answers_max) break;
    take_by_chance(lane, first + n, key, static_cast<uint32_t>(heaviest));
  }
  return 0;
}

AZIMUTH_STEP take_all(Lane* lane) {
  if (lane == nullptr) return 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answers_max; i += 1) {
    if (i < lane->choices) take(lane, i);
  }
  return 0;
}

// Advances the round-robin cursor of the plan row, and returns it.
AZIMUTH_INLINE uint32_t next_step(Lane* lane) {
  // Count the steps, so that step_back can undo them.
  lane->stepped += 1;
  lane->stepped_row = lane->row;
  lane->step = __sync_fetch_and_add(&cursor_of(lane->row), 1) + 1;
  return lane->step;
}

// Advances the cursor only if this answer has not yet done so. Then all address hints of an SVCB or
// HTTPS answer name the same endpoint (H3 of src/serving/answer/hints.ts).
AZIMUTH_INLINE uint32_t first_step(Lane* lane) {
  return lane->stepped != 0 ? lane->step : next_step(lane);
}

// Undoes the round-robin steps of an answer that is not sent.
AZIMUTH_INLINE void step_back(Lane* lane) {
  if (lane->stepped != 0) __sync_fetch_and_add(&cursor_of(lane->stepped_row), 0 - lane->stepped);
  lane->stepped = 0;
}

}  // namespace azimuth::xdp
