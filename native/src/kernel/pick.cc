// SPDX-License-Identifier: Apache-2.0
//
// Twin of src/serving/answer/pick.ts: client → region → plan → groups → pick. Its invariants D1 to D8 hold
// here too. That the row lies in plan memory is checked here, where a read beside it is a crash.
#include <algorithm>

#include "src/kernel/members.hh"

namespace azimuth {

namespace {

// `Picked::kind` of all types but A and AAAA.
constexpr uint32_t kind_other = 2;

// Twin of STAGE_SALT.
constexpr uint32_t stage_salt = 0x57a6ed00;

// Twins of BRANCH_SALT, and of the parts of an entry in src/base/layout/plan.ts.
constexpr uint32_t branch_salt = 0x6272616e;
constexpr uint32_t branch_families_shift = 13;
constexpr uint32_t branch_policy_shift = 16;
constexpr uint32_t branch_weight_max = (1u << branch_families_shift) - 1;

// The region of a resolver in `leaf`, or that of this server if the policy prefers it (D4).
uint32_t region_of_asker(const Policy& policy, uint32_t leaf) noexcept {
  const uint32_t layer = leaf >> 24;
  const bool is_placed = layer > static_cast<uint32_t>(LeafLayer::City) &&
                         layer != static_cast<uint32_t>(LeafLayer::Private);
  if (!has(policy.flags, PolicyFlag::Site) || is_placed) return leaf & 0xffff;
  return policy.region_count - 1;
}

// Region and scope of the client; true if its subnet decided. RFC 7871 §7.2.1 and D3.
bool find_region(Kernel& k, const Policy& policy) noexcept {
  const Table& table = k.table;
  const Question& q = *k.question;
  const auto& directory = table.segment<Directory>(k.root);
  const Ref map = table.word(k.root + directory.maps, policy.map);
  k.last_map = policy.map;
  const std::span<const uint8_t, 16> address(k.slot->client);
  const uint32_t family = k.slot->family;
  const uint32_t bits = family == 4 ? 32 : 128;
  Picked& picked = k.picked;
  picked.scope = 0;
  if (q.ecs_family != 0 && q.ecs_source != 0 && !has(policy.flags, PolicyFlag::IgnoreEcs)) {
    set_client(k.client, q.ecs_address, q.ecs_family == 1 ? 4 : 6, q.ecs_source);
    picked.leaf = locate(table, map, k.client);
    picked.scope = (picked.leaf >> 16 & 0xff) + k.client.scope_base;
    picked.region = picked.leaf & 0xffff;
    if (picked.leaf >> 24 != static_cast<uint32_t>(LeafLayer::Private)) return true;
    set_client(k.client, address, family, bits);
    picked.region = region_of_asker(policy, locate(table, map, k.client));
    return false;
  }
  set_client(k.client, address, family, bits);
  picked.leaf = locate(table, map, k.client);
  picked.region = region_of_asker(policy, picked.leaf);
  return false;
}

const Policy& policy_at(const Table& table, Ref steering, uint32_t number) noexcept {
  const Ref policies = steering + table.segment<Steering>(steering).policies;
  return table.at<Policy>(policies + number * static_cast<uint32_t>(sizeof(Policy)));
}

uint32_t sticky_bits(const Policy& policy, uint32_t family) noexcept {
  return family == 4 ? policy.sticky_v4_bits : policy.sticky_v6_bits;
}

struct Way {
  // The row lies in plan memory.
  bool is_row = false;
  // The client's subnet decided.
  bool tailored = false;
};

// Finds the row of a policy or a branch for `picked.region`; false if it is outside of plan memory.
bool enter_row(Kernel& k, uint32_t number) noexcept {
  Picked& picked = k.picked;
  const Ref rows = k.root + k.table.segment<Directory>(k.root).plan_rows;
  picked.branch = number;
  picked.row = k.table.word(rows, number) + picked.region;
  if (picked.row - plan_index_base < k.plans.size())
    picked.row = k.plans.word(picked.row - plan_index_base);
  picked.plan_at = size_t{picked.row} * Plans::row_words;
  return picked.row < k.plans.rows() && picked.row < k.cursors.size();
}

// Finds region and row of the client for `picked.policy`.
Way find_plan(Kernel& k, Ref steering) noexcept {
  Picked& picked = k.picked;
  const bool tailored = find_region(k, policy_at(k.table, steering, picked.policy));
  return {enter_row(k, picked.policy), tailored};
}

uint32_t state_of(const Kernel& k) noexcept {
  return k.plans.word(k.picked.plan_at + offsetof(Plan, state) / 4);
}

// pick.ts D5: `stage` is the share and the policy of the row that was found.
Way take_stage(Kernel& k, Ref steering, uint32_t stage, Way way) noexcept {
  Picked& picked = k.picked;
  const Policy& policy = policy_at(k.table, steering, picked.policy);
  const uint32_t bits = sticky_bits(policy, k.client.family);
  const uint32_t keyed = way.tailored ? bits + k.client.scope_base : 0;
  const uint32_t key = client_key(k.client, bits, policy.hash_seed);
  if (mix_hash(key ^ stage_salt) >> 24 < (stage & 0xff)) {
    picked.policy = stage >> 8;
    way = find_plan(k, steering);
  }
  picked.scope = std::max(picked.scope, keyed);
  return way;
}

uint32_t settings_of(const Kernel& k) noexcept {
  return k.plans.word(k.picked.plan_at + offsetof(Plan, settings) / 4);
}

bool serves_any(uint32_t entry) noexcept {
  return (entry >> branch_families_shift & ((1u << plan_families) - 1)) != 0;
}

// pick.ts D6: goes on to the row of a branch; false if there is none. If no branch has the family, the
// first one that serves any answers that it has nothing.
bool take_branch(Kernel& k, Ref steering, uint32_t settings, bool tailored) noexcept {
  Picked& picked = k.picked;
  const Policy& policy = policy_at(k.table, steering, picked.policy);
  const uint32_t policies = k.table.segment<Steering>(steering).policy_count;
  const uint32_t bits = sticky_bits(policy, k.client.family);
  const bool sticks = (settings & 0xff) == static_cast<uint32_t>(Picker::Shares);
  const uint32_t key = sticks ? client_key(k.client, bits, policy.hash_seed) : k.slot->random;
  uint32_t best = 0;
  uint64_t best_cost = 0;
  uint32_t choices = 0;
  for (uint32_t i = 0; i < std::min(settings >> 24, plan_entries_max); i += 1) {
    const uint32_t entry = k.plans.word(picked.plan_at + sizeof(Plan) / 4 + i);
    if (entry >> branch_policy_shift >= policies) continue;
    if (!serves_any(best) && entry != 0) best = entry;
    if ((entry >> (branch_families_shift + picked.kind) & 1) == 0) continue;
    const Policy& branch = policy_at(k.table, steering, entry >> branch_policy_shift);
    const uint64_t cost = cost_of(branch.hash_seed, key ^ branch_salt);
    choices += 1;
    const bool is_worse =
        cost * (best & branch_weight_max) >= best_cost * (entry & branch_weight_max);
    if (choices > 1 && is_worse) continue;
    best = entry;
    best_cost = cost;
  }
  if (best == 0) return false;
  if (tailored && sticks && choices > 1) {
    picked.scope = std::max(picked.scope, bits + k.client.scope_base);
  }
  return enter_row(k, best >> branch_policy_shift);
}

// Whether the plan has no group for any type.
bool is_empty(const Kernel& k) noexcept {
  const size_t entries = k.picked.plan_at + sizeof(Plan) / 4;
  uint32_t all = 0;
  for (uint32_t kind = 0; kind < plan_families; kind += 1) all |= k.plans.word(entries + kind);
  return all == 0;
}

// Puts the groups that serve `picked.kind` into `k.groups`, entries as they stand; their number.
uint32_t find_groups(Kernel& k, uint32_t count) noexcept {
  Picked& picked = k.picked;
  const size_t entries = picked.plan_at + sizeof(Plan) / 4;
  const uint32_t first = k.plans.word(entries + picked.kind);
  picked.groups = 0;
  if (first == 0) return 0;
  k.groups[0] = first;
  picked.groups = 1;
  for (uint32_t i = plan_families; i < std::min(count, plan_entries_max); i += 1) {
    const uint32_t entry = k.plans.word(entries + i);
    if ((entry >> (plan_row_bits + picked.kind) & 1) == 0) continue;
    k.groups[picked.groups] = entry;
    picked.groups += 1;
  }
  return picked.groups;
}

constexpr uint32_t trial_salt = 0x74726961;
constexpr uint32_t bucket_shift = plan_row_bits + plan_families;

// pick.ts D7: `first` is the entry behind those in use.
void take_trial(Kernel& k, uint32_t first, uint32_t bits, bool tailored) noexcept {
  Picked& picked = k.picked;
  for (uint32_t i = first; i < std::min(first + trials_max, plan_entries_max); i += 1) {
    const uint32_t entry = k.plans.word(picked.plan_at + sizeof(Plan) / 4 + i);
    if ((entry >> (plan_row_bits + picked.kind) & 1) == 0) return;

    if (tailored) picked.scope = std::max(picked.scope, bits + k.client.scope_base);
    if (1 + (client_key(k.client, bits, trial_salt) >> 8) % trial_buckets != entry >> bucket_shift)
      continue;
    k.groups[0] = entry | plan_part_all << bucket_shift;
    picked.groups = 1;
  }
}

// Leaves those of the picked endpoints that have the type, which is not an address; false if none has.
bool keep_answering(Kernel& k, Ref steering, uint32_t type) noexcept {
  Picked& picked = k.picked;
  uint32_t count = 0;
  for (uint32_t i = 0; i < picked.count; i += 1) {
    const Ref at = picked.endpoints[i];
    const auto& endpoint = k.table.at<Endpoint>(at);
    const bool has_type = type == type_cname ? endpoint.target_size != 0
                                             : find_records(k.table, steering, endpoint, type) != 0;
    if (!has_type) continue;
    picked.endpoints[count] = at;
    count += 1;
  }
  picked.count = count;
  return count != 0;
}

// The hash of the name whose machines answer (affinity.ts N4).
uint32_t name_of(const Kernel& k, Ref steering, uint32_t number) noexcept {
  const Policy& policy = policy_at(k.table, steering, number);
  if (has(policy.flags, PolicyFlag::TargetHash)) {
    return k.table.at<uint32_t>(steering + policy.name - 4);
  }
  return k.hints.active ? k.hints.name : k.name->hash[0];
}

// Only where variants are signed. A CNAME, and a hint in such a zone, has one endpoint in any case.
bool is_bundled(const Kernel& k, const Policy& policy, uint32_t type) noexcept {
  const uint32_t bundled = static_cast<uint32_t>(PolicyFlag::BundledV4) << k.picked.kind;
  if ((policy.flags & bundled) == 0 || type == type_cname) return false;
  const uint32_t flags = k.table.at<RRsetRef>(k.found.rrset).flags;
  return has(flags, RRsetFlag::Steered) && has(flags, RRsetFlag::Variants);
}

}  // namespace

// Counts the answer for its policy and the POP of its first endpoint.
void count_pop(Kernel& k) noexcept {
  const uint32_t tally = k.plans.word(k.picked.plan_at + offsetof(Plan, tally) / 4);
  const uint32_t word = tally & ((1u << tally_word_bits) - 1);
  const size_t own = word + size_t{tally >> tally_word_bits} * k.picked.branch;
  const size_t at = own + k.table.at<Endpoint>(k.picked.endpoints[0]).pop;
  // In a saved table it may be from a process with fewer counters.
  if (word >= policy_tallies_at && at < k.counters.size()) k.counters[at] += 1;
}

// Fills `k.picked` for the steered RRset with zone-local policy number `local`. `is_single`: the answer
// will have only one of the endpoints.
Pick pick(Kernel& k, uint32_t local, uint32_t type, bool is_single) noexcept {
  const Table& table = k.table;
  Picked& picked = k.picked;
  const auto& directory = table.segment<Directory>(k.root);
  const Ref steering = directory.steering;
  const auto& head = table.segment<Steering>(steering);
  const uint32_t asked =
      table.word(k.found.zone + table.segment<Zone>(k.found.zone).policies, local);
  picked.policy = asked;
  Way way = find_plan(k, steering);
  const uint32_t stage = way.is_row ? state_of(k) >> 8 : 0;
  if (stage != 0) way = take_stage(k, steering, stage, way);
  picked.all_down = 0;
  if (!way.is_row) return Pick::servfail;
  picked.kind = type == type_a ? 0 : type == type_aaaa ? 1 : kind_other;
  uint32_t settings = settings_of(k);
  picked.is_withheld = stage != 0 || (settings >> (plan_withheld_shift + picked.kind) & 1) != 0;
  for (uint32_t depth = 0; (settings & 0xff) >= static_cast<uint32_t>(Picker::Shares); depth += 1) {
    if (depth == shares_depth_max) return Pick::servfail;
    if (!take_branch(k, steering, settings, way.tailored)) return Pick::servfail;
    settings = settings_of(k);
  }
  const Policy& policy = policy_at(table, steering, picked.policy);
  picked.ttl = k.plans.word(picked.plan_at + offsetof(Plan, ttl) / 4);
  picked.endpoint_count = head.endpoint_count;
  const bool is_all_down = (state_of(k) & 0xff) == static_cast<uint32_t>(PlanState::AllDown);
  const auto rule = static_cast<AllDown>(settings >> 16 & 0xf);
  if (find_groups(k, settings >> 24) == 0) {
    // Without any endpoint for any type all are forced down: then the rule speaks, too.
    if (!is_all_down || rule != AllDown::Servfail || !is_empty(k)) return Pick::none;
    picked.all_down = 1;
    return Pick::servfail;
  }
  if (is_all_down) {
    picked.all_down = 1;
    if (rule != AllDown::All) return rule == AllDown::Servfail ? Pick::servfail : Pick::none;
  }
  const uint32_t picker = settings & 0xff;
  const bool by_name = picker == static_cast<uint32_t>(Picker::Name);
  const bool sticks = by_name || picker == static_cast<uint32_t>(Picker::Rendezvous);
  const uint32_t sticky = sticky_bits(policy, k.client.family);
  // Most plans have no trial, and one word tells that.
  const uint32_t first_trial = std::max(settings >> 24, plan_families);
  if (first_trial < plan_entries_max &&
      k.plans.word(picked.plan_at + sizeof(Plan) / 4 + first_trial) != 0) {
    take_trial(k, first_trial, sticky, way.tailored);
  }
  const uint32_t key = sticks ? client_key(k.client, sticky, policy.hash_seed) : k.slot->random;
  const uint32_t answers = settings >> 8 & 0xff;
  const Ref endpoints = steering + head.endpoints;
  const bool bundled = is_bundled(k, policy, type);
  if (by_name) choose_by_name(k, answers, endpoints, key, name_of(k, steering, asked), bundled);
  else if (bundled) choose_bundled(k, picker, answers, endpoints, key);
  else choose(k, picker, answers, endpoints, key);
  const uint32_t used = is_single || picked.kind == kind_other ? 1 : picked.count;
  if (way.tailored && sticks && picked.choices > used) {
    // Never wider than the key that decided, nor than the leaf (pick.ts D2).
    picked.scope = std::max(picked.scope, sticky + k.client.scope_base);
  }
  return picked.kind < kind_other || keep_answering(k, steering, type) ? Pick::ok : Pick::none;
}

}  // namespace azimuth
