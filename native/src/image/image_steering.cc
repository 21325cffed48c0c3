// SPDX-License-Identifier: Apache-2.0
//
// Twin of src/serving/table/open/open-steering.ts and open-plans.ts: every row whole, every number inside its
// list, every name a name.
#include <algorithm>

#include "src/image/image_part.hh"

namespace azimuth {

namespace {

constexpr Opened nothing = {};
constexpr uint32_t endpoint_flags_all = 15;
static_assert(endpoint_flags_all ==
              (static_cast<uint32_t>(EndpointFlag::V4) | static_cast<uint32_t>(EndpointFlag::V6) |
               static_cast<uint32_t>(EndpointFlag::Other) |
               static_cast<uint32_t>(EndpointFlag::Records)));

// Regions of map `index` of a directory whose maps were found sound; false if there is none.
bool regions_of(std::span<const uint8_t> table, const Part& directory, uint32_t index,
                uint32_t& regions) noexcept {
  if (index >= field(directory, offsetof(Directory, map_count))) return false;
  const uint32_t maps = field(directory, offsetof(Directory, maps));
  const Part map = trusted_part(table, word(directory, maps + size_t{index} * 4));
  regions = field(map, offsetof(Map, region_count));
  return true;
}

bool is_policy(std::span<const uint8_t> table, const Part& directory, const Part& part,
               size_t at) noexcept {
  if (!holds_text(part, word(part, at + offsetof(Policy, name)))) return false;
  constexpr auto site = static_cast<uint32_t>(PolicyFlag::Site);
  constexpr auto free = static_cast<uint32_t>(PolicyFlag::BundledV4) |
                        static_cast<uint32_t>(PolicyFlag::BundledV6) |
                        static_cast<uint32_t>(PolicyFlag::BundledOther) |
                        static_cast<uint32_t>(PolicyFlag::TargetHash);
  // The word before the Text may be read.
  if (word(part, at + offsetof(Policy, name)) < segment_size) return false;
  const uint32_t flags = half(part, at + offsetof(Policy, flags)) & ~free;
  if (flags > site) return false;
  if (octet(part, at + offsetof(Policy, sticky_v4_bits)) > ecs_v4_bits_max) return false;
  if (octet(part, at + offsetof(Policy, sticky_v6_bits)) > ecs_v6_bits_max) return false;
  uint32_t regions = 0;
  return regions_of(table, directory, half(part, at + offsetof(Policy, map)), regions) &&
         regions + (flags == site ? 1 : 0) == word(part, at + offsetof(Policy, region_count));
}

// A Node whose RRsets a kernel can write for any owner (layout/table.ts T8).
bool holds_records(const Part& part, size_t node) noexcept {
  if (!holds(part, node, 1, sizeof(Node))) return false;
  const uint32_t count = octet(part, node + offsetof(Node, rrset_count));
  const size_t refs = node + sizeof(Node);
  if (!holds(part, refs, count, sizeof(RRsetRef))) return false;
  uint32_t last = 0;
  for (size_t ref = refs; ref < refs + count * sizeof(RRsetRef); ref += sizeof(RRsetRef)) {
    const uint32_t type = half(part, ref + offsetof(RRsetRef, type));
    const uint32_t flags = half(part, ref + offsetof(RRsetRef, flags));
    const uint32_t data = word(part, ref + offsetof(RRsetRef, data));
    constexpr auto additional = static_cast<uint32_t>(RRsetFlag::Additional);
    if (type <= last || (flags & ~additional) != 0) return false;
    if (!sound(check_rrset(part, data, type, flags != 0, 1, 1))) return false;
    if (half(part, data + offsetof(RRset, fixup_count)) != 0) return false;
    if (half(part, data + offsetof(RRset, count)) > endpoint_records_max) return false;
    if (half(part, data + offsetof(RRset, length)) > endpoint_records_size_max) return false;
    last = type;
  }
  return count > 0;
}

bool is_endpoint(const Part& part, size_t at, uint32_t pop_count) noexcept {
  const uint32_t flags = half(part, at + offsetof(Endpoint, flags));
  if (flags == 0 || (flags & ~endpoint_flags_all) != 0) return false;
  if (!holds_text(part, word(part, at + offsetof(Endpoint, name)))) return false;
  if (half(part, at + offsetof(Endpoint, pop)) >= pop_count) return false;
  const uint32_t target = word(part, at + offsetof(Endpoint, target));
  const uint32_t size = half(part, at + offsetof(Endpoint, target_size));
  const bool has_records = has(flags, EndpointFlag::Records);
  if (!has(flags, EndpointFlag::Other)) return target == 0 && size == 0 && !has_records;
#ifdef AZIMUTH_PLANTED_FAULT
  // For test/fuzz alone: a name that nobody looks at, which only the kernel falls over.
  return target != 0 || size != 0;
#else
  // Records may stand alone.
  if ((size != 0 || !has_records) && !holds_name(part, target, size)) return false;
  return !has_records || holds_records(part, target + ((size_t{size} + 3) & ~size_t{3}));
#endif
}

bool is_pop(const Part& part, size_t at) noexcept {
  return is_degrees(word(part, at + offsetof(Pop, latitude)), 90) &&
         is_degrees(word(part, at + offsetof(Pop, longitude)), 180) &&
         holds_text(part, word(part, at + offsetof(Pop, name)));
}

// What rows and groups are compared with.
struct Known {
  std::span<const int32_t> words;
  const Part& steering;
  uint32_t endpoints;       // Where they begin,
  uint32_t endpoint_count;  // and how many there are.
  uint32_t policy_count;
  uint32_t policies;           // Where they begin.
  std::span<uint64_t> groups;  // A bit for each row: a sound group begins there.

  uint32_t word(uint64_t at) const noexcept { return static_cast<uint32_t>(words[at]); }
  uint32_t regions_of(uint32_t policy) const noexcept {
    return azimuth::word(steering,
                         policies + policy * sizeof(Policy) + offsetof(Policy, region_count));
  }
};

// A group that begins `base` words from the start of plan memory.
bool is_group(const Known& known, uint64_t base) noexcept {
  if (base >= known.words.size()) return false;
  const uint32_t members = known.word(base) & 0xffff;
  const uint32_t slot_bits = known.word(base) >> 16;
  if (members == 0 || slot_bits > group_slot_bits_max) return false;
  const uint64_t first = base + sizeof(Group) / 4;
  const uint64_t slots = first + members * (sizeof(GroupMember) / 4);
  const uint64_t end = slots + (slot_bits == 0 ? 0 : (uint64_t{1} << slot_bits) / 2);
  if (end > known.words.size()) return false;
  if (slot_bits == 0 ? members > group_scan_max : slot_bits < 2) return false;
  for (uint64_t member = first; member < slots; member += sizeof(GroupMember) / 4) {
    const uint32_t endpoint = known.word(member + offsetof(GroupMember, endpoint) / 4);
    if (endpoint >= known.endpoint_count) return false;
    const size_t at = known.endpoints + endpoint * sizeof(Endpoint) + offsetof(Endpoint, flags);
    const uint32_t share = known.word(member + offsetof(GroupMember, share) / 4);
    if ((((share >> 21 & 7) | share >> 24) & ~uint32_t{half(known.steering, at)}) != 0)
      return false;
  }
  for (uint64_t pair = slots; pair < end; pair += 1) {
    if ((known.word(pair) & 0xffff) > members || known.word(pair) >> 16 > members) return false;
  }
  return true;
}

// One row of plan memory, `base` words from its start, of a policy with so many regions.
bool is_row(const Known& known, uint64_t base, uint64_t regions) noexcept {
  if (base + Plans::row_words > known.words.size()) return false;
  const uint32_t settings = known.word(base + offsetof(Plan, settings) / 4);
  if ((settings & 0xff) > static_cast<uint32_t>(Picker::SharesRandom)) return false;
  if ((settings >> 16 & 0xf) > static_cast<uint32_t>(AllDown::Servfail)) return false;
  if (settings >> 24 > plan_entries_max) return false;
  const uint32_t state = known.word(base + offsetof(Plan, state) / 4);
  if ((state & 0xff) > static_cast<uint32_t>(PlanState::Recovering)) return false;
  if (state >> 16 >= known.policy_count) return false;
  for (uint32_t i = 0; i < plan_entries_max; i += 1) {
    const uint32_t entry = known.word(base + sizeof(Plan) / 4 + i);
    if (entry == 0) continue;
    if ((settings & 0xff) >= static_cast<uint32_t>(Picker::Shares)) {
      const uint32_t branch = entry >> 16;
      if (branch >= known.policy_count || known.regions_of(branch) != regions) return false;
      continue;
    }
    const uint32_t group = entry & ((1u << plan_row_bits) - 1);
    if (uint64_t{group} * Plans::row_words >= known.words.size()) return false;
    const uint64_t bit = uint64_t{1} << group % 64;
    if ((known.groups[group / 64] & bit) != 0) continue;
    if (!is_group(known, uint64_t{group} * Plans::row_words)) return false;
    known.groups[group / 64] |= bit;
  }
  return true;
}

}  // namespace

bool text_before(const Part& a, uint32_t at_a, const Part& b, uint32_t at_b) noexcept {
  const auto one = a.octets.subspan(at_a + sizeof(Text), word(a, at_a));
  const auto other = b.octets.subspan(at_b + sizeof(Text), word(b, at_b));
  return std::ranges::lexicographical_compare(one, other);
}

Opened check_steering(std::span<const uint8_t> table, const Part& directory,
                      const Part& part) noexcept {
  const Opened bad = found(TableFault::steering, part, 0);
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
  uint32_t before = 0;
  for (uint32_t i = 0; i < policy_count; i += 1) {
    const size_t policy = policies + i * sizeof(Policy);
    if (!is_policy(table, directory, part, policy)) return bad;
    const uint32_t name = word(part, policy + offsetof(Policy, name));
    if (before != 0 && !text_before(part, before, part, name)) return bad;
    before = name;
  }
  for (uint32_t i = 0; i < endpoint_count; i += 1) {
    if (!is_endpoint(part, endpoints + i * sizeof(Endpoint), pop_count)) return bad;
  }
  for (uint32_t i = 0; i < pop_count; i += 1) {
    if (!is_pop(part, pops + i * sizeof(Pop))) return bad;
  }
  return nothing;
}

Opened open_plans(const ImageMemory& memory, Ref root) noexcept {
  const Part directory = trusted_part(memory.table, root);
  const Ref ref = field(directory, offsetof(Directory, steering));
  if (ref == 0) return nothing;
  const Part steering = trusted_part(memory.table, ref);
  const uint32_t policy_count = field(directory, offsetof(Directory, policy_count));
  const uint32_t policies = field(steering, offsetof(Steering, policies));
  const Known known = {memory.plans,
                       steering,
                       field(steering, offsetof(Steering, endpoints)),
                       field(steering, offsetof(Steering, endpoint_count)),
                       policy_count,
                       policies,
                       memory.seen.subspan(seen_segment_words(memory.table.size()))};
  std::ranges::fill(known.groups, 0);
  const uint32_t plan_rows = field(directory, offsetof(Directory, plan_rows));
  for (uint32_t policy = 0; policy < policy_count; policy += 1) {
    const uint64_t first = word(directory, plan_rows + size_t{policy} * 4);
    const uint64_t count = known.regions_of(policy);
    for (uint64_t at = first; at < first + count; at += 1) {
      const bool is_index = at - plan_index_base < memory.plans.size();
      const uint64_t row =
          is_index ? static_cast<uint32_t>(memory.plans[at - plan_index_base]) : at;
      if (is_row(known, row * Plans::row_words, count)) continue;
      return {TableFault::steering, 0, static_cast<uint32_t>(row)};
    }
  }
  return nothing;
}

}  // namespace azimuth
