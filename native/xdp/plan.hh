// SPDX-License-Identifier: Apache-2.0
//
// Finds the groups of endpoints that serve a client, in the XDP program. The policy's map gives the
// client's region, and the region selects a plan row. Start at `find_plan`, at the end. Three
// things can divert a client, usually by a hash of its subnet:
//
// - A staged change gives a share of the clients a new policy.
// - A row with shares lists "branches" instead of groups: other policies, of which one is followed.
// - A "trial" gives one group a small part of the clients, those of one hash bucket.
//
// If all endpoints are down and the rule is SERVFAIL, the query is passed to the sockets. Twin of
// src/serving/answer/pick.ts, whose invariants D1 to D8 are cited here.
#pragma once
#include "xdp/limit.hh"
#include "xdp/locate.hh"
#include "xdp/pick.hh"

namespace azimuth::xdp {

// Salts and bit fields, as in src/kernel/pick.cc.
constexpr uint32_t stage_salt = 0x57a6ed00;
constexpr uint32_t branch_salt = 0x6272616e;
constexpr uint32_t trial_salt = 0x74726961;
constexpr uint32_t bucket_shift = plan_row_bits + plan_families;
constexpr uint32_t branch_families_shift = 13;
constexpr uint32_t branch_policy_shift = 16;
constexpr uint32_t branch_weight_max = (1u << branch_families_shift) - 1;

AZIMUTH_INLINE uint32_t policy_ref(Lane* lane, uint32_t policy_index) {
  return lane->lists.policies + policy_index * uint32_t{sizeof(Policy)};
}

// Finds the row of a policy or a branch for `lane->region`, and reads its head.
AZIMUTH_INLINE void enter_row(Lane* lane, uint32_t policy_index) {
  const uint32_t row = table_word(lane->lists.plan_rows, policy_index) + lane->region;
  lane->branch = policy_index;
  // A value below plan_index_base is the row itself. A higher one, less that base, is the offset of
  // a word in plan memory that holds the row.
  lane->row = row < plan_index_base ? row : plan_word(row - plan_index_base);

  PlanWords head = plan_words(lane->row * row_words);
  lane->ttl = head[offsetof(Plan, ttl) / 4];
  lane->settings = head[offsetof(Plan, settings) / 4];
  lane->state = head[offsetof(Plan, state) / 4];
  lane->row_tally = head[offsetof(Plan, tally) / 4];
}

// The word at octet `offset` of the current row.
AZIMUTH_INLINE uint32_t row_word(Lane* lane, uint32_t offset) {
  return plan_word(lane->row * row_words + offset / 4);
}

AZIMUTH_INLINE uint32_t sticky_key(Lane* lane) {
  return client_key(lane, lane->sticky_bits, lane->policy_seed);
}

// The ECS scope that an answer needs if it depends on the client's hash. It is 0 if the resolver's
// address was hashed, not a client subnet.
AZIMUTH_INLINE uint32_t keyed_scope(Lane* lane) {
  return lane->is_tailored != 0 ? lane->sticky_bits + lane->scope_base : 0;
}

// Lengthens the ECS scope to `bits`, so that the answer holds for fewer clients.
AZIMUTH_INLINE void narrow_scope(Lane* lane, uint32_t bits) {
  if (bits > lane->scope) lane->scope = bits;
}

// Whether the resolver's address decides, although the client subnet has a leaf of `layer` Network
// or higher. A private subnet counts only in a network of the operator, and only from a private or
// listed resolver (D3).
AZIMUTH_STEP ignores_subnet(Lane* lane, uint32_t layer) {
  if (lane == nullptr || layer == static_cast<uint32_t>(LeafLayer::Private)) return 1;
  if (layer != static_cast<uint32_t>(LeafLayer::Network)) return 0;
  if (!is_private_address(lane->client_family, lane->client_high)) return 0;

  if (is_private_address(lane->family, asker_word(lane, 0))) return 0;
  if (is_loopback(lane->family, lane->asker_high, lane->asker_low)) return 0;
  return is_listed(lane, limit_allow_max, settings_now().resolver_count) ^ 1;
}

// Returns the client's region, and sets the scope. `is_tailored` is set if the client subnet
// decided.
AZIMUTH_INLINE uint32_t find_region(Lane* lane, const Policy& policy) {
  const uint32_t flags = policy.flags;
  enter_map(lane, policy.map);
  lane->scope = 0;
  lane->is_tailored = 1;
  if (lane->ecs_family != 0 && lane->ecs_source != 0 && !has(flags, PolicyFlag::IgnoreEcs)) {
    const uint32_t leaf = locate_subnet(lane);
    // A leaf of the map is: region | prefix length << 16 | layer << 24. For a private subnet the
    // scope stays, but the resolver's address decides (D3).
    lane->scope = (leaf >> 16 & 0xff) + lane->scope_base;
    const bool may_be_private = leaf >> 24 >= static_cast<uint32_t>(LeafLayer::Network);
    if (!may_be_private || ignores_subnet(lane, leaf >> 24) == 0) return leaf & 0xffff;
  }

  lane->is_tailored = 0;
  const uint32_t leaf = locate_resolver(lane);
  // With the flag Site, a resolver is put in the policy's last region, that of this server. The
  // exceptions are those that the operator has placed, by network, AS number or list of resolvers
  // (D4).
  const uint32_t layer = leaf >> 24;
  const bool is_placed_by_operator = layer > static_cast<uint32_t>(LeafLayer::City) &&
                                     layer != static_cast<uint32_t>(LeafLayer::Private);
  if (!has(flags, PolicyFlag::Site) || is_placed_by_operator) return leaf & 0xffff;
  return (policy.region_count - 1) & 0xffff;
}

// Finds region and row of the client for a policy. The hints of one answer usually have the same
// policy, for which the client is located once.
AZIMUTH_INLINE void enter_policy(Lane* lane, uint32_t policy_index) {
  lane->policy = policy_ref(lane, policy_index);
  if (lane->located != lane->policy) {
    lane->located = lane->policy;
    const auto& policy = table_at<Policy>(lane->policy);
    lane->policy_flags = policy.flags;
    lane->policy_seed = policy.hash_seed;
    lane->region = find_region(lane, policy);
    lane->sticky_bits = lane->client_family == 4 ? policy.sticky_v4_bits : policy.sticky_v6_bits;
    lane->located_scope = lane->scope;
  }
  lane->scope = lane->located_scope;
  enter_row(lane, policy_index);
}

// Switches to the new policy if the staged change selects this client (D5). `stage` holds the share
// of clients, in 256ths, in its low octet, and the new policy above it.
AZIMUTH_STEP take_stage(Lane* lane, uint32_t stage) {
  if (lane == nullptr) return 0;
  const uint32_t hashed_scope = keyed_scope(lane);
  // The top octet of the hash puts the client into one of 256 parts.
  if (mix_hash(sticky_key(lane) ^ stage_salt) >> 24 < (stage & 0xff))
    enter_policy(lane, stage >> 8);
  narrow_scope(lane, hashed_scope);
  return 0;
}

// Keeps a branch entry as the best one, in `lane->member[0]`, if it beats the previous one. If no
// branch has the queried family, the first that serves any family is kept, which then gives NODATA.
AZIMUTH_STEP compare_branch(Lane* lane, uint32_t entry, uint32_t key) {
  if (lane == nullptr) return 0;
  if (entry >> branch_policy_shift >= segment_at<Steering>(lane->lists.steering).policy_count)
    return 0;

  // An entry is: weight | a bit for each family that it serves | policy. The lowest cost per weight
  // wins; `lane->choices` counts the entries with the queried family.
  const bool serves_any =
      (lane->member[0] >> branch_families_shift & ((1u << plan_families) - 1)) != 0;
  if (!serves_any && entry != 0) lane->member[0] = entry;
  if ((entry >> ((branch_families_shift + lane->kind) & 31) & 1) == 0) return 0;

  const uint32_t seed = table_at<Policy>(policy_ref(lane, entry >> branch_policy_shift)).hash_seed;
  const uint64_t cost = negative_log2(mix_hash(key ^ branch_salt ^ seed * golden));
  const uint64_t scaled_cost = cost * (lane->member[0] & branch_weight_max);
  lane->choices += 1;
  // The first entry with the family always wins. A later one needs a lower cost / weight, compared
  // by cross-multiplying.
  if (lane->choices > 1 && scaled_cost >= lane->cost[0] * (entry & branch_weight_max)) return 0;
  lane->member[0] = entry;
  lane->cost[0] = cost;
  return 0;
}

// Selects a branch of a policy with shares, and moves to its row (D6).
AZIMUTH_STEP take_branch(Lane* lane) {
  if (lane == nullptr) return passed_steering;
  // The low octet of the settings is the picker, and the top octet the number of entries. The
  // picker `Shares` keeps a client on one branch; the other picker of branches is random.
  const uint32_t is_sticky = (lane->settings & 0xff) == static_cast<uint32_t>(Picker::Shares);
  const uint32_t key = is_sticky != 0 ? sticky_key(lane) : lane->random;
  const uint32_t hashed_scope = is_sticky * keyed_scope(lane);

  lane->member[0] = 0;
  lane->choices = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < plan_entries_max; i += 1) {
    if (i >= lane->settings >> 24) break;
    compare_branch(lane, row_word(lane, sizeof(Plan) + i * 4), key);
  }

  if (lane->member[0] == 0) return passed_steering;
  if (lane->choices > 1) narrow_scope(lane, hashed_scope);
  enter_row(lane, lane->member[0] >> branch_policy_shift);
  return go_on;
}

// Replaces the groups by a trial group if the client is in its bucket (D7).
AZIMUTH_STEP take_trial(Lane* lane) {
  if (lane == nullptr) return 0;
  // The trials follow the regular entries, whose number is the top octet of the settings. The first
  // entry that does not serve the queried family ends them.
  const uint32_t used = lane->settings >> 24;
  const uint32_t first = used < plan_families ? plan_families : used;
  for (uint32_t i = 0; i < trials_max; i += 1) {
    if (first + i >= plan_entries_max) break;
    const uint32_t entry = row_word(lane, sizeof(Plan) + (first + i) * 4);
    if ((entry >> ((plan_row_bits + lane->kind) & 31) & 1) == 0) break;

    narrow_scope(lane, keyed_scope(lane));
    // Clients are hashed into buckets, numbered from 1. The top bits of a trial's entry hold its
    // bucket.
    if (1 + (client_key(lane, lane->sticky_bits, trial_salt) >> 8) % trial_buckets !=
        entry >> bucket_shift)
      continue;
    // In a regular entry the same bits are the part of the group's weight that counts: here all of
    // it.
    lane->groups[0] = entry | plan_part_all << bucket_shift;
    lane->group_count = 1;
  }
  return 0;
}

// Notes the groups of the row; there are none if it has nothing for this client.
AZIMUTH_INLINE Reason read_groups(Lane* lane) {
  lane->group_count = 0;
  lane->all_down = 0;
  const uint32_t kind = lane->kind;
  // The first plan_families entries are the first group of each kind, or 0. The further ones have a
  // bit for each kind that they serve.
  PlanWords entries = plan_words(lane->row * row_words) + sizeof(Plan) / 4;
  const uint32_t first = entries[below<4>(kind)];
  const bool is_all_down = (lane->state & 0xff) == static_cast<uint32_t>(PlanState::AllDown);
  // The policy's rule for the case that all endpoints are down.
  const auto rule = static_cast<AllDown>(lane->settings >> 16 & 0xf);
  if (is_all_down && rule == AllDown::Servfail) return passed_steering;
  if (first == 0) return go_on;

  if (is_all_down) {
    lane->all_down = 1;
    if (rule == AllDown::None) return go_on;
  }

  lane->groups[0] = first;
  lane->group_count = 1;
  // Most plans have no further entry, and no trial behind the last.
  if (lane->settings >> 24 <= plan_families && entries[plan_families] == 0) return go_on;

  AZIMUTH_ROLLED
  for (uint32_t i = plan_families; i < plan_entries_max; i += 1) {
    if (i >= lane->settings >> 24) break;
    const uint32_t entry = entries[i];
    const uint32_t count = lane->group_count;
    lane->groups[below<plan_entries_max>(count)] = entry;
    // The entry is always written, but counted only if it serves this kind.
    lane->group_count = count + (entry >> ((plan_row_bits + kind) & 31) & 1);
  }

  take_trial(lane);
  return go_on;
}

// Reads a policy's plan for this client and `lane->kind`: its row, settings, TTL and groups.
AZIMUTH_INLINE Reason find_plan(Lane* lane, uint32_t policy_index) {
  enter_policy(lane, policy_index);
  // The low octet of the word is the plan's state. The rest is 0 unless a change is staged.
  const uint32_t stage = lane->state >> 8;
  if (stage != 0) take_stage(lane, stage);

  // `settings` is: picker | answers << 8 | all-down rule << 16 | withheld kinds << 20 | number of
  // regular entries << 24. A kind (family) is withheld if this client may be denied it while others
  // get it. Such a denial keeps its ECS scope (D8). During a staged change, all kinds count as
  // withheld.
  lane->withheld = stage != 0 ? ~0u : lane->settings >> plan_withheld_shift;
  // Follow branches until a row has groups. The pickers from `Shares` on are those of branches.
  AZIMUTH_ROLLED
  for (uint32_t depth = 0; (lane->settings & 0xff) >= static_cast<uint32_t>(Picker::Shares);
       depth += 1) {
    if (depth == shares_depth_max || take_branch(lane) != go_on) return passed_steering;
  }

  return read_groups(lane);
}

}  // namespace azimuth::xdp
