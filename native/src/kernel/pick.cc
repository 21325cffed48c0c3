// SPDX-License-Identifier: Apache-2.0
//
// Chooses the endpoints of a steered answer. A map gives the client's region, and the policy has a
// plan (a row in plan memory) for each region. The plan's entries name groups of endpoints, and a
// picker selects among their members. Start at `pick`, at the end.
//
//   leaf      the client's entry in the map: region | prefix length << 16 | layer << 24
//   kind      the queried data: 0 for A, 1 for AAAA, 2 for other types; "family" in constants
//   tailored  the client subnet (ECS) decided the region, not the resolver's address
//   sticky    decided by a hash of the client's prefix, so that a client keeps its result
//   stage     a change of policy that so far applies only to a share of the clients
//   branch    a policy to which another policy gives a share of its clients
//   trial     a group at another POP that gets one small bucket of the clients
//
// A row is a `Plan` followed by entries of one word each (src/base/layout/plan.ts). The fields of
// these words are, from the lowest bit on and with their widths in bits:
//
//   settings      picker 8, answers 8, all-down rule 4, withheld kinds 4, regular entries 8
//   state         PlanState 8, staged share 8, staged policy 16
//   group entry   the group's row 22, kinds served 3, the part of its weight that counts 7
//   trial entry   a group entry with a bucket in place of the part; it follows the regular entries
//   branch entry  weight 13, kinds served 3, policy 16; a row with branches has no other entries
//
// `picked.policy` is the policy of the name, or its staged version. It gives the map, the flags and
// the client's hash, also after a branch. `picked.branch` is the policy that owns the current row,
// which gives the TTL, the picker and the groups. The two are equal until a branch is taken.
//
// Whenever a hash of the client subnet decides something, the ECS scope is lengthened to the hashed
// bits. `client.scope_base` is added to them: the offset of an IPv4 address embedded in IPv6, or 0.
//
// Twin of src/serving/answer/pick.ts, whose invariants D1 to D8 hold here too. Only this version
// checks that the row is within plan memory, because a read outside it would crash.
#include <algorithm>

#include "src/kernel/members.hh"

namespace azimuth {

namespace {

// `Picked::kind` of all types but A and AAAA.
constexpr uint32_t kind_other = 2;

// Makes the selection of clients for a staged change independent of their choice of endpoints.
constexpr uint32_t stage_salt = 0x57a6ed00;

// The same for the choice of a branch. The other constants describe a branch entry.
constexpr uint32_t branch_salt = 0x6272616e;
constexpr uint32_t branch_families_shift = 13;
constexpr uint32_t branch_policy_shift = 16;
constexpr uint32_t branch_weight_max = (1u << branch_families_shift) - 1;

// The region of a resolver in `leaf`. With the flag Site, a resolver that the operator has not
// placed gets the policy's last region instead, which is that of this server.
uint32_t find_resolver_region(const Policy& policy, uint32_t leaf) noexcept {
  // The layer is the kind of data that placed the address. Those up to City are the default and the
  // geographic database.
  const uint32_t layer = leaf >> 24;
  const bool is_placed_by_operator = layer > static_cast<uint32_t>(LeafLayer::City) &&
                                     layer != static_cast<uint32_t>(LeafLayer::Private);
  if (!has(policy.flags, PolicyFlag::Site) || is_placed_by_operator) return leaf & 0xffff;
  return policy.region_count - 1;
}

// Sets the client's region and scope (RFC 7871 §7.2.1). Returns true if the client subnet decided,
// and false if the resolver's address did.
bool find_region(Kernel& k, const Policy& policy) noexcept {
  const Table& table = k.table;
  const Question& q = *k.question;
  const Ref map = table.word(k.remembered.maps, policy.map);
  k.last_map = policy.map + 1u;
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
    const auto layer = static_cast<LeafLayer>(picked.leaf >> 24);
    const bool is_forged = layer == LeafLayer::Network && is_forged_subnet(k);
    if (layer != LeafLayer::Private && !is_forged) return true;
    // The client subnet is private, so the resolver's address decides. The scope stays that of the
    // private block.
    set_client(k.client, address, family, bits);
    picked.region = find_resolver_region(policy, locate(table, map, k.client));
    return false;
  }

  set_client(k.client, address, family, bits);
  picked.leaf = locate(table, map, k.client);
  picked.region = find_resolver_region(policy, picked.leaf);
  return false;
}

// The prefix length to which the policy cuts a client's address before hashing it.
uint32_t sticky_bits(const Policy& policy, uint32_t family) noexcept {
  return family == 4 ? policy.sticky_v4_bits : policy.sticky_v6_bits;
}

struct RowLookup {
  // The row is within plan memory.
  bool is_row = false;
  // The client's subnet decided.
  bool tailored = false;
};

// Finds the row of a policy or a branch for `picked.region`; false if it is outside of plan memory.
bool enter_row(Kernel& k, uint32_t policy_index) noexcept {
  Picked& picked = k.picked;
  picked.branch = policy_index;
  picked.row = k.table.word(k.remembered.plan_rows, policy_index) + picked.region;
  // Policies that share equal rows (shared-rows.ts) each have an index: a row number per region.
  // A value from plan_index_base on is the place of that number in plan memory. A lower value is
  // the row itself; its unsigned difference is huge, so one comparison tests both bounds.
  if (picked.row - plan_index_base < k.plans.size())
    picked.row = k.plans.word(picked.row - plan_index_base);
  picked.plan_at = size_t{picked.row} * Plans::row_words;
  return picked.row < k.plans.rows() && picked.row < k.cursors.size();
}

// Finds region and row of the client for `picked.policy`. The hints of one answer usually have the
// same policy, for which the client is located once.
RowLookup find_plan(Kernel& k) noexcept {
  Picked& picked = k.picked;
  Hints& hints = k.hints;
  if (!hints.active || hints.located != picked.policy + 1) {
    hints.is_tailored = find_region(k, policy_at(k, picked.policy));
    hints.located = picked.policy + 1;
    hints.located_scope = picked.scope;
  }
  picked.scope = hints.located_scope;
  return {enter_row(k, picked.policy), hints.is_tailored};
}

uint32_t state_of(const Kernel& k) noexcept {
  return k.plans.word(k.picked.plan_at + offsetof(Plan, state) / 4);
}

// Switches to the new policy if the client's hash is within the staged share. `stage` holds that
// share, in 256ths, in its low octet, and the new policy above it.
RowLookup take_stage(Kernel& k, uint32_t stage, RowLookup row_lookup) noexcept {
  Picked& picked = k.picked;
  const Policy& policy = policy_at(k, picked.policy);
  const uint32_t bits = sticky_bits(policy, k.client.family);
  const uint32_t hashed_scope = row_lookup.tailored ? bits + k.client.scope_base : 0;
  const uint32_t key = client_key(k.client, bits, policy.hash_seed);

  if (mix_hash(key ^ stage_salt) >> 24 < (stage & 0xff)) {
    picked.policy = stage >> 8;
    row_lookup = find_plan(k);
  }
  picked.scope = std::max(picked.scope, hashed_scope);
  return row_lookup;
}

uint32_t settings_of(const Kernel& k) noexcept {
  return k.plans.word(k.picked.plan_at + offsetof(Plan, settings) / 4);
}

// Whether a branch entry serves at least one kind.
bool serves_any(uint32_t branch_entry) noexcept {
  return (branch_entry >> branch_families_shift & ((1u << plan_families) - 1)) != 0;
}

// Selects a branch by weighted rendezvous and moves to its row. Returns false if the row has no
// entry. If no branch serves the queried kind, it takes one that serves another, which then gives
// NODATA.
bool take_branch(Kernel& k, uint32_t settings, bool tailored) noexcept {
  Picked& picked = k.picked;
  const Policy& policy = policy_at(k, picked.policy);
  const uint32_t policies = k.table.segment<Steering>(k.remembered.steering).policy_count;
  const uint32_t bits = sticky_bits(policy, k.client.family);
  const bool is_sticky = (settings & 0xff) == static_cast<uint32_t>(Picker::Shares);
  const uint32_t key = is_sticky ? client_key(k.client, bits, policy.hash_seed) : k.slot->random;

  // A candidate is a branch that serves the queried kind. `chosen` is the entry to follow if the
  // loop ended now: the cheapest candidate, or a fallback while `candidates` is 0.
  uint32_t chosen = 0;
  uint64_t chosen_cost = 0;
  uint32_t candidates = 0;
  for (uint32_t i = 0; i < std::min(settings >> 24, plan_entries_max); i += 1) {
    const uint32_t branch_entry = k.plans.word(picked.plan_at + sizeof(Plan) / 4 + i);
    if (branch_entry >> branch_policy_shift >= policies) continue;
    // The fallback is the first entry that serves any kind.
    if (!serves_any(chosen) && branch_entry != 0) chosen = branch_entry;
    if ((branch_entry >> (branch_families_shift + picked.kind) & 1) == 0) continue;
    const Policy& branch = policy_at(k, branch_entry >> branch_policy_shift);
    const uint64_t cost = cost_of(branch.hash_seed, key ^ branch_salt);
    candidates += 1;
    // The lowest cost per weight wins. The two fractions are compared without a division.
    const bool loses_to_chosen =
        cost * (chosen & branch_weight_max) >= chosen_cost * (branch_entry & branch_weight_max);
    // The first candidate has no rival yet, so its comparison is ignored.
    if (candidates > 1 && loses_to_chosen) continue;
    chosen = branch_entry;
    chosen_cost = cost;
  }

  if (chosen == 0) return false;
  if (tailored && is_sticky && candidates > 1) {
    picked.scope = std::max(picked.scope, bits + k.client.scope_base);
  }
  return enter_row(k, chosen >> branch_policy_shift);
}

// Whether the plan has no group for any type.
bool is_empty(const Kernel& k) noexcept {
  const size_t entries = k.picked.plan_at + sizeof(Plan) / 4;
  uint32_t entry_bits = 0;
  for (uint32_t kind = 0; kind < plan_families; kind += 1)
    entry_bits |= k.plans.word(entries + kind);
  return entry_bits == 0;
}

// Copies the group entries that serve `picked.kind` into `k.groups`, and returns their number.
// Entries 0 to 2 are the first group of each kind, or 0. Further ones follow, up to entry `count`.
uint32_t find_groups(Kernel& k, uint32_t count) noexcept {
  Picked& picked = k.picked;
  const size_t entries = picked.plan_at + sizeof(Plan) / 4;
  const uint32_t first = k.plans.word(entries + picked.kind);
  picked.groups = 0;
  if (first == 0) return 0;

  k.groups[0] = first;
  picked.groups = 1;
  for (uint32_t i = plan_families; i < std::min(count, plan_entries_max); i += 1) {
    const uint32_t group_entry = k.plans.word(entries + i);
    if ((group_entry >> (plan_row_bits + picked.kind) & 1) == 0) continue;
    k.groups[picked.groups] = group_entry;
    picked.groups += 1;
  }
  return picked.groups;
}

constexpr uint32_t trial_salt = 0x74726961;
constexpr uint32_t bucket_shift = plan_row_bits + plan_families;

// Replaces the groups by a trial group if the client is in its bucket. `first` is the index of the
// first entry after the regular ones, and `bits` the length of the client's prefix to hash.
void take_trial(Kernel& k, uint32_t first, uint32_t bits, bool tailored) noexcept {
  Picked& picked = k.picked;
  for (uint32_t i = first; i < std::min(first + trials_max, plan_entries_max); i += 1) {
    const uint32_t trial = k.plans.word(picked.plan_at + sizeof(Plan) / 4 + i);
    // The trials end at the first entry that does not serve this kind.
    if ((trial >> (plan_row_bits + picked.kind) & 1) == 0) return;

    if (tailored) picked.scope = std::max(picked.scope, bits + k.client.scope_base);
    // Clients are hashed into buckets, numbered from 1. The top bits of `trial` hold its bucket.
    if (1 + (client_key(k.client, bits, trial_salt) >> 8) % trial_buckets != trial >> bucket_shift)
      continue;
    // This makes it a group entry, in which all of the group's weight counts.
    k.groups[0] = trial | plan_part_all << bucket_shift;
    picked.groups = 1;
  }
}

// Keeps only the picked endpoints that have records of `type`, which is not A or AAAA. Returns
// false if none is left.
bool keep_answering(Kernel& k, uint32_t type) noexcept {
  Picked& picked = k.picked;
  uint32_t count = 0;
  for (uint32_t i = 0; i < picked.count; i += 1) {
    const Ref at = picked.endpoints[i];
    const auto& endpoint = k.table.at<Endpoint>(at);
    const bool has_type = type == type_cname
                              ? endpoint.target_size != 0
                              : find_records(k.table, k.remembered.steering, endpoint, type) != 0;
    if (!has_type) continue;
    picked.endpoints[count] = at;
    count += 1;
  }
  picked.count = count;
  return count != 0;
}

// Returns the hash by which the picker `name` selects endpoints: that of an ALIAS's target, of the
// target of the SVCB hint being filled in, or else of the name being answered.
uint32_t find_name_hash(const Kernel& k, uint32_t policy_index) noexcept {
  const Policy& policy = policy_at(k, policy_index);
  if (has(policy.flags, PolicyFlag::TargetHash)) {
    // The policy of an ALIAS stores the hash of its target in the word before its name.
    return k.table.at<uint32_t>(k.remembered.steering + policy.name - 4);
  }
  return k.hints.active ? k.hints.name : k.name->hash[0];
}

// Whether the answer must stay within one bundle: a few endpoints whose combinations are signed in
// advance. That needs the policy's flag for this kind (the three flags are adjacent bits), and a
// steered RRset with such signatures (Variants). A signed CNAME or SVCB hint has only one endpoint
// anyway.
bool is_bundled(const Kernel& k, const Policy& policy, uint32_t type) noexcept {
  const uint32_t bundled = static_cast<uint32_t>(PolicyFlag::BundledV4) << k.picked.kind;
  if ((policy.flags & bundled) == 0 || type == type_cname) return false;
  const uint32_t flags = k.table.at<RRsetRef>(k.found.rrset).flags;
  return has(flags, RRsetFlag::Steered) && has(flags, RRsetFlag::Variants);
}

}  // namespace

// Counts the answer for its policy and the POP of its first endpoint.
void count_pop(Kernel& k) noexcept {
  // A policy has one counter for each POP, from `first_counter` on (0: none). A shared row serves
  // many policies, so there the high bits of `tally` are a stride: the counters of policy n begin
  // at first_counter + n * stride. In other rows the stride is 0.
  const uint32_t tally = k.plans.word(k.picked.plan_at + offsetof(Plan, tally) / 4);
  const uint32_t first_counter = tally & ((1u << tally_word_bits) - 1);
  const size_t branch_counters = first_counter + size_t{tally >> tally_word_bits} * k.picked.branch;
  const size_t counter = branch_counters + k.table.at<Endpoint>(k.picked.endpoints[0]).pop;
  // A saved table may come from a process with a different number of counters.
  if (first_counter >= policy_tallies_at && counter < k.counters.size()) k.counters[counter] += 1;
}

// Picks endpoints into `k.picked`. `local_policy` is the number of the policy within the zone.
// `is_single` means that the answer will use only one of the endpoints.
Pick pick(Kernel& k, uint32_t local_policy, uint32_t type, bool is_single) noexcept {
  const Table& table = k.table;
  Picked& picked = k.picked;

  // The same policy by its number in the whole table. A stage replaces only `picked.policy`.
  const uint32_t name_policy =
      table.word(k.found.zone + table.segment<Zone>(k.found.zone).policies, local_policy);
  picked.policy = name_policy;
  RowLookup row_lookup = find_plan(k);
  // The low octet of the word is the plan's state. The rest is 0 unless a change is staged.
  const uint32_t stage = row_lookup.is_row ? state_of(k) >> 8 : 0;
  if (stage != 0) row_lookup = take_stage(k, stage, row_lookup);
  picked.all_down = 0;
  if (!row_lookup.is_row) return Pick::servfail;

  picked.kind = type == type_a ? 0 : type == type_aaaa ? 1 : kind_other;
  uint32_t settings = settings_of(k);
  // Withheld: other clients may get this kind, so a NODATA answer must keep its ECS scope.
  picked.is_withheld = stage != 0 || (settings >> (plan_withheld_shift + picked.kind) & 1) != 0;
  // Follow the branches of a policy with shares down to a row that has groups. The low octet of
  // `settings` is the picker, and the two pickers of branches have the highest numbers.
  for (uint32_t depth = 0; (settings & 0xff) >= static_cast<uint32_t>(Picker::Shares); depth += 1) {
    if (depth == shares_depth_max) return Pick::servfail;
    if (!take_branch(k, settings, row_lookup.tailored)) return Pick::servfail;
    settings = settings_of(k);
  }

  const Policy& policy = policy_at(k, picked.policy);
  picked.ttl = k.plans.word(picked.plan_at + offsetof(Plan, ttl) / 4);

  const bool is_all_down = (state_of(k) & 0xff) == static_cast<uint32_t>(PlanState::AllDown);
  const auto all_down_rule = static_cast<AllDown>(settings >> 16 & 0xf);
  // The top octet of `settings` is the number of regular entries.
  if (find_groups(k, settings >> 24) == 0) {
    // No group serves this kind, which is normally NODATA. But a plan without a group for any kind
    // means that all endpoints are forced down, and then an all-down rule of SERVFAIL applies.
    if (!is_all_down || all_down_rule != AllDown::Servfail || !is_empty(k)) return Pick::none;
    picked.all_down = 1;
    return Pick::servfail;
  }
  // No endpoint works. The policy's rule is to answer as if all did, or NODATA, or SERVFAIL.
  if (is_all_down) {
    picked.all_down = 1;
    if (all_down_rule != AllDown::All)
      return all_down_rule == AllDown::Servfail ? Pick::servfail : Pick::none;
  }

  const uint32_t picker = settings & 0xff;
  const bool by_name = picker == static_cast<uint32_t>(Picker::Name);
  const bool is_sticky = by_name || picker == static_cast<uint32_t>(Picker::Rendezvous);
  const uint32_t key_bits = sticky_bits(policy, k.client.family);

  // Most plans have no trial, which one word shows.
  const uint32_t first_trial = std::max(settings >> 24, plan_families);
  if (first_trial < plan_entries_max &&
      k.plans.word(picked.plan_at + sizeof(Plan) / 4 + first_trial) != 0) {
    take_trial(k, first_trial, key_bits, row_lookup.tailored);
  }

  const uint32_t key =
      is_sticky ? client_key(k.client, key_bits, policy.hash_seed) : k.slot->random;
  const uint32_t answers = settings >> 8 & 0xff;
  const Ref endpoints = k.remembered.endpoints;
  const bool bundled = is_bundled(k, policy, type);
  if (by_name) choose_by_name(k, answers, endpoints, key, find_name_hash(k, name_policy), bundled);
  else if (bundled) choose_bundled(k, picker, answers, endpoints, key);
  else choose(k, picker, answers, endpoints, key);

  const uint32_t used = is_single || picked.kind == kind_other ? 1 : picked.count;
  if (row_lookup.tailored && is_sticky && picked.choices > used) {
    // There were more candidates than the answer uses, so the client's hash has excluded some. The
    // scope must cover the hashed bits.
    picked.scope = std::max(picked.scope, key_bits + k.client.scope_base);
  }
  // Every member for A or AAAA has such an address. For other types that must be checked.
  return picked.kind < kind_other || keep_answering(k, type) ? Pick::ok : Pick::none;
}

}  // namespace azimuth
