// SPDX-License-Identifier: Apache-2.0
//
// Verifies the Steering segment (policies, endpoints and POPs) and the plan rows, which give the
// endpoints for each policy and region. Every row must be in bounds, every index within its list,
// and every name well formed. Twins: src/serving/table/open/open-steering.ts and open-plans.ts.
#include <algorithm>

#include "src/image/image_part.hh"

namespace azimuth {

namespace {

constexpr Opened no_fault = {};
constexpr uint32_t endpoint_flags_all = 15;
static_assert(endpoint_flags_all ==
              (static_cast<uint32_t>(EndpointFlag::V4) | static_cast<uint32_t>(EndpointFlag::V6) |
               static_cast<uint32_t>(EndpointFlag::Other) |
               static_cast<uint32_t>(EndpointFlag::Records)));

// Sets `regions` to the region count of the verified map `index`; false if there is no such map.
bool regions_of(std::span<const uint8_t> table, const Part& directory, uint32_t index,
                uint32_t& regions) noexcept {
  if (index >= field(directory, offsetof(Directory, map_count))) return false;
  const uint32_t maps = field(directory, offsetof(Directory, maps));
  const Part map = trusted_part(table, word(directory, maps + size_t{index} * 4));
  regions = field(map, offsetof(Map, region_count));
  return true;
}

bool is_valid_policy(std::span<const uint8_t> table, const Part& directory, const Part& part,
                     size_t at) noexcept {
  if (!holds_text(part, word(part, at + offsetof(Policy, name)))) return false;

  constexpr auto site = static_cast<uint32_t>(PolicyFlag::Site);
  constexpr auto unchecked_flags = static_cast<uint32_t>(PolicyFlag::BundledV4) |
                                   static_cast<uint32_t>(PolicyFlag::BundledV6) |
                                   static_cast<uint32_t>(PolicyFlag::BundledOther) |
                                   static_cast<uint32_t>(PolicyFlag::TargetHash);
  // The kernel may read the word before the name, so that word must be in the segment too.
  if (word(part, at + offsetof(Policy, name)) < segment_size) return false;
  // Apart from the unchecked flags, only Site may be set.
  const uint32_t flags = half(part, at + offsetof(Policy, flags)) & ~unchecked_flags;
  if (flags > site) return false;
  if (octet(part, at + offsetof(Policy, sticky_v4_bits)) > ecs_v4_bits_max) return false;
  if (octet(part, at + offsetof(Policy, sticky_v6_bits)) > ecs_v6_bits_max) return false;

  // A policy has a plan row for each region of its map, and one more with the flag Site.
  uint32_t regions = 0;
  return regions_of(table, directory, half(part, at + offsetof(Policy, map)), regions) &&
         regions + (flags == site ? 1 : 0) == word(part, at + offsetof(Policy, region_count));
}

// Whether there is a Node at `node` whose RRsets the kernel can write for any owner
// (layout/table.ts T8).
bool holds_records(const Part& part, size_t node) noexcept {
  if (!holds(part, node, 1, sizeof(Node))) return false;
  const uint32_t count = octet(part, node + offsetof(Node, rrset_count));
  const size_t refs = node + sizeof(Node);
  if (!holds(part, refs, count, sizeof(RRsetRef))) return false;

  uint32_t previous_type = 0;
  for (size_t ref = refs; ref < refs + count * sizeof(RRsetRef); ref += sizeof(RRsetRef)) {
    const uint32_t type = half(part, ref + offsetof(RRsetRef, type));
    const uint32_t flags = half(part, ref + offsetof(RRsetRef, flags));
    const uint32_t data = word(part, ref + offsetof(RRsetRef, data));
    constexpr auto additional = static_cast<uint32_t>(RRsetFlag::Additional);
    if (type <= previous_type || (flags & ~additional) != 0) return false;
    // The sizes of apex and owner (1, 1) do not matter, because the next line forbids compression
    // pointers.
    if (!sound(check_rrset(part, data, type, flags != 0, 1, 1))) return false;
    if (half(part, data + offsetof(RRset, fixup_count)) != 0) return false;
    if (half(part, data + offsetof(RRset, count)) > endpoint_records_max) return false;
    if (half(part, data + offsetof(RRset, length)) > endpoint_records_size_max) return false;
    previous_type = type;
  }
  return count > 0;
}

bool is_valid_endpoint(const Part& part, size_t at, uint32_t pop_count) noexcept {
  const uint32_t flags = half(part, at + offsetof(Endpoint, flags));
  if (flags == 0 || (flags & ~endpoint_flags_all) != 0) return false;
  if (!holds_text(part, word(part, at + offsetof(Endpoint, name)))) return false;
  if (half(part, at + offsetof(Endpoint, pop)) >= pop_count) return false;

  const uint32_t target = word(part, at + offsetof(Endpoint, target));
  const uint32_t size = half(part, at + offsetof(Endpoint, target_size));
  const bool has_records = has(flags, EndpointFlag::Records);
  // The flag Other means that the endpoint answers types other than A and AAAA, with a CNAME target
  // or with records.
  if (!has(flags, EndpointFlag::Other)) return target == 0 && size == 0 && !has_records;
#ifdef AZIMUTH_PLANTED_FAULT
  // Only for test/fuzz: a deliberate fault. The name goes unchecked, so that the kernel trips over
  // it.
  return target != 0 || size != 0;
#else
  // An endpoint with records needs no target name.
  if ((size != 0 || !has_records) && !holds_name(part, target, size)) return false;
  // The records follow the target, at the next multiple of 4.
  return !has_records || holds_records(part, target + ((size_t{size} + 3) & ~size_t{3}));
#endif
}

bool is_valid_pop(const Part& part, size_t at) noexcept {
  return is_degrees(word(part, at + offsetof(Pop, latitude)), 90) &&
         is_degrees(word(part, at + offsetof(Pop, longitude)), 180) &&
         holds_text(part, word(part, at + offsetof(Pop, name)));
}

// The data that plan rows and groups are checked against.
struct PlanContext {
  // Plan memory.
  std::span<const int32_t> words;
  const Part& steering;
  uint32_t endpoints;  // Offset of the endpoints in `steering`.
  uint32_t endpoint_count;
  uint32_t policy_count;
  uint32_t policies;           // Offset of the policies in `steering`.
  std::span<uint64_t> groups;  // One bit per row, set where a verified group begins.

  uint32_t word(uint64_t at) const noexcept { return static_cast<uint32_t>(words[at]); }
  uint32_t regions_of(uint32_t policy) const noexcept {
    return azimuth::word(steering,
                         policies + policy * sizeof(Policy) + offsetof(Policy, region_count));
  }
};

// Checks the group (a weighted set of endpoints) at word `base` of plan memory. It consists of a
// head, the members, and 2^slot_bits slots of 16 bits, from which members are drawn. A group with
// slot_bits 0 has no slots and is scanned, so it must be small.
bool is_valid_group(const PlanContext& context, uint64_t base) noexcept {
  if (base >= context.words.size()) return false;
  const uint32_t members = context.word(base) & 0xffff;
  const uint32_t slot_bits = context.word(base) >> 16;
  if (members == 0 || slot_bits > group_slot_bits_max) return false;

  const uint64_t first = base + sizeof(Group) / 4;
  const uint64_t slots = first + members * (sizeof(GroupMember) / 4);
  const uint64_t end = slots + (slot_bits == 0 ? 0 : (uint64_t{1} << slot_bits) / 2);
  if (end > context.words.size()) return false;
  if (slot_bits == 0 ? members > group_scan_max : slot_bits < 2) return false;

  for (uint64_t member = first; member < slots; member += sizeof(GroupMember) / 4) {
    const uint32_t endpoint = context.word(member + offsetof(GroupMember, endpoint) / 4);
    if (endpoint >= context.endpoint_count) return false;
    const size_t at = context.endpoints + endpoint * sizeof(Endpoint) + offsetof(Endpoint, flags);
    const uint32_t share = context.word(member + offsetof(GroupMember, share) / 4);
    // `share` has the families in which the member answers in bits 21 to 23, and those that it has
    // from bit 24 on. The endpoint's flags must include both.
    if ((((share >> 21 & 7) | share >> 24) & ~uint32_t{half(context.steering, at)}) != 0)
      return false;
  }

  // A word holds two slots. Each is the number of a member, counted from 1, or 0.
  for (uint64_t pair = slots; pair < end; pair += 1) {
    if ((context.word(pair) & 0xffff) > members || context.word(pair) >> 16 > members) return false;
  }
  return true;
}

// Checks the plan row at word `base` of plan memory. Its policy has `regions` regions.
bool is_valid_row(const PlanContext& context, uint64_t base, uint64_t regions) noexcept {
  if (base + Plans::row_words > context.words.size()) return false;

  // The octets of `settings`, lowest first: the picker, the number of answers, the rule for all
  // endpoints down (in the low 4 bits), and the number of entries in use.
  const uint32_t settings = context.word(base + offsetof(Plan, settings) / 4);
  if ((settings & 0xff) > static_cast<uint32_t>(Picker::SharesRandom)) return false;
  if ((settings >> 16 & 0xf) > static_cast<uint32_t>(AllDown::Servfail)) return false;
  if (settings >> 24 > plan_entries_max) return false;

  // The low octet of `state` is a PlanState. The upper 16 bits name a policy that answers a share
  // of the clients instead.
  const uint32_t state = context.word(base + offsetof(Plan, state) / 4);
  if ((state & 0xff) > static_cast<uint32_t>(PlanState::Recovering)) return false;
  if (state >> 16 >= context.policy_count) return false;

  for (uint32_t i = 0; i < plan_entries_max; i += 1) {
    const uint32_t entry = context.word(base + sizeof(Plan) / 4 + i);
    if (entry == 0) continue;
    // With the two pickers of shares, an entry names another policy (a branch), which must have as
    // many regions. With any other picker, it names the first row of a group.
    if ((settings & 0xff) >= static_cast<uint32_t>(Picker::Shares)) {
      const uint32_t branch = entry >> 16;
      if (branch >= context.policy_count || context.regions_of(branch) != regions) return false;
      continue;
    }

    const uint32_t group = entry & ((1u << plan_row_bits) - 1);
    if (uint64_t{group} * Plans::row_words >= context.words.size()) return false;
    // Many rows share a group, which is checked only once.
    const uint64_t bit = uint64_t{1} << group % 64;
    if ((context.groups[group / 64] & bit) != 0) continue;
    if (!is_valid_group(context, uint64_t{group} * Plans::row_words)) return false;
    context.groups[group / 64] |= bit;
  }
  return true;
}

}  // namespace

bool text_before(const Part& a, uint32_t at_a, const Part& b, uint32_t at_b) noexcept {
  const auto text_a = a.octets.subspan(at_a + sizeof(Text), word(a, at_a));
  const auto text_b = b.octets.subspan(at_b + sizeof(Text), word(b, at_b));
  return std::ranges::lexicographical_compare(text_a, text_b);
}

Opened check_steering(std::span<const uint8_t> table, const Part& directory,
                      const Part& part) noexcept {
  const Opened bad = fault_at(TableFault::steering, part, 0);
  const uint32_t policy_count = field(part, offsetof(Steering, policy_count));
  const uint32_t endpoint_count = field(part, offsetof(Steering, endpoint_count));
  const uint32_t pop_count = field(part, offsetof(Steering, pop_count));
  const uint32_t policies = field(part, offsetof(Steering, policies));
  const uint32_t endpoints = field(part, offsetof(Steering, endpoints));
  const uint32_t pops = field(part, offsetof(Steering, pops));

  if (endpoint_count > endpoints_max) return bad;
  if (!holds(part, policies, policy_count, sizeof(Policy)) ||
      !holds(part, endpoints, endpoint_count, sizeof(Endpoint)) ||
      !holds(part, pops, pop_count, sizeof(Pop))) {
    return bad;
  }

  // The policies must be sorted by name.
  uint32_t previous_name = 0;
  for (uint32_t i = 0; i < policy_count; i += 1) {
    const size_t policy = policies + i * sizeof(Policy);
    if (!is_valid_policy(table, directory, part, policy)) return bad;
    const uint32_t name = word(part, policy + offsetof(Policy, name));
    if (previous_name != 0 && !text_before(part, previous_name, part, name)) return bad;
    previous_name = name;
  }

  for (uint32_t i = 0; i < endpoint_count; i += 1) {
    if (!is_valid_endpoint(part, endpoints + i * sizeof(Endpoint), pop_count)) return bad;
  }
  for (uint32_t i = 0; i < pop_count; i += 1) {
    if (!is_valid_pop(part, pops + i * sizeof(Pop))) return bad;
  }
  return no_fault;
}

Opened open_plans(const ImageMemory& memory, Ref root) noexcept {
  const Part directory = trusted_part(memory.table, root);
  const Ref ref = field(directory, offsetof(Directory, steering));
  if (ref == 0) return no_fault;

  const Part steering = trusted_part(memory.table, ref);
  const uint32_t policy_count = field(directory, offsetof(Directory, policy_count));
  const uint32_t policies = field(steering, offsetof(Steering, policies));
  const PlanContext context = {memory.plans,
                               steering,
                               field(steering, offsetof(Steering, endpoints)),
                               field(steering, offsetof(Steering, endpoint_count)),
                               policy_count,
                               policies,
                               memory.seen.subspan(seen_segment_words(memory.table.size()))};
  std::ranges::fill(context.groups, 0);

  const uint32_t plan_rows = field(directory, offsetof(Directory, plan_rows));
  for (uint32_t policy = 0; policy < policy_count; policy += 1) {
    const uint64_t first = word(directory, plan_rows + size_t{policy} * 4);
    const uint64_t count = context.regions_of(policy);
    for (uint64_t at = first; at < first + count; at += 1) {
      // From plan_index_base on, `at` names a word of plan memory that holds the row number. Below
      // that, the subtraction wraps to a large number, and `at` is the row itself.
      const bool is_index = at - plan_index_base < memory.plans.size();
      const uint64_t row =
          is_index ? static_cast<uint32_t>(memory.plans[at - plan_index_base]) : at;
      if (is_valid_row(context, row * Plans::row_words, count)) continue;
      return {TableFault::steering, 0, static_cast<uint32_t>(row)};
    }
  }
  return no_fault;
}

}  // namespace azimuth
