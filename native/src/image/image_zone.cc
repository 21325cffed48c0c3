// SPDX-License-Identifier: Apache-2.0
//
// Verifies one zone of the table: its header, shards (hash tables of nodes), nodes and RRsets. An
// RRset is stored as a template in wire format. Its fix-ups list the compression pointers that the
// kernel patches when it copies the template into a response. Twins:
// src/serving/table/open/open-zone.ts, open-shard.ts, open-rrset.ts and part.ts.
#include <algorithm>
#include <array>

#include "src/hash.hh"
#include "src/image/image_part.hh"

namespace azimuth {

namespace {

// A check returns an `Opened`: a fault with its segment and offset, or none, in which case it is
// `sound`. A Part is one segment, and image_part.hh has the functions that read it.
constexpr Opened no_fault = {};
constexpr uint32_t zone_slots_at = segment_size + sizeof(ZoneShard);
constexpr uint32_t zone_flags_all = 0x7f;
static_assert(zone_flags_all ==
              (static_cast<uint32_t>(ZoneFlag::Expired) | static_cast<uint32_t>(ZoneFlag::Signed) |
               static_cast<uint32_t>(ZoneFlag::Nsec) | static_cast<uint32_t>(ZoneFlag::Nsec3) |
               static_cast<uint32_t>(ZoneFlag::Hints) | static_cast<uint32_t>(ZoneFlag::Source) |
               static_cast<uint32_t>(ZoneFlag::Private)));
constexpr uint32_t node_flags_all = 0x3f;
static_assert(node_flags_all ==
              (static_cast<uint32_t>(NodeFlag::Apex) | static_cast<uint32_t>(NodeFlag::Cut) |
               static_cast<uint32_t>(NodeFlag::WildcardChild) |
               static_cast<uint32_t>(NodeFlag::Occluded) | static_cast<uint32_t>(NodeFlag::Alias) |
               static_cast<uint32_t>(NodeFlag::Dname)));

constexpr uint32_t flag(NodeFlag node_flag) noexcept { return static_cast<uint32_t>(node_flag); }

// How far a slot's entry is from the slot that its hash selects; −1 for an empty slot.
int64_t distance_at(const Part& part, size_t slots, uint32_t mask, uint32_t slot) noexcept {
  const size_t at = slots + size_t{slot} * sizeof(Slot);
  if (word(part, at + offsetof(Slot, target)) == 0) return -1;
  return (slot - mix_hash(word(part, at + offsetof(Slot, hash)))) & mask;
}

bool has_upper_case(const Part& part, size_t at, size_t size) noexcept {
  return std::ranges::any_of(part.octets.subspan(at, size), [](uint8_t letter) noexcept {
    return letter >= 'A' && letter <= 'Z';
  });
}

// An RRset whose header is known to be in bounds.
struct Template {
  size_t first = 0;  // Offset of the first RR.
  size_t end = 0;
  size_t list = 0;  // Offset of the list of fix-ups.
  uint32_t count = 0;
  uint32_t fixup_count = 0;
  // Offset in each RDATA of the name that the kernel follows.
  uint32_t target_at = 0;
  uint32_t type = 0;
  uint32_t apex_size = 0;
  uint32_t owner_size = 0;
  // A kernel reads that name, so it must be valid.
  bool followed = false;
};

// True if the pointer at `stop` is among the fix-ups, so that it will be valid in a response.
bool is_fixup(const Part& part, const Template& rrset, size_t stop) noexcept {
  // A binary search. The fix-ups are ascending 16-bit offsets from the first RR.
  uint32_t low = 0;
  uint32_t high = rrset.fixup_count;
  while (low < high) {
    const uint32_t middle = (low + high) >> 1;
    if (half(part, rrset.list + middle * 2) < stop - rrset.first) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low < rrset.fixup_count && half(part, rrset.list + low * 2) == stop - rrset.first;
}

// Returns the size of the name that a pointer leads to; `nowhere` if it never ends or points
// forward.
size_t size_after_pointer(const Part& part, const Template& rrset, size_t pointer) noexcept {
  size_t size = 0;
  for (size_t at = pointer; size < name_size_max;) {
    // A stored pointer holds a "place": the apex, the owner, or an offset from the first RR. Each
    // round adds the labels at that offset, up to the root or the next pointer.
    const uint32_t place = wire_u16(part, at) & 0x3fff;
    if (place == place_apex) return size + rrset.apex_size;
    if (place == place_owner) return size + rrset.owner_size;

    const size_t next = rrset.first + place;
    // The target must begin with a label and end before the pointer, so this loop terminates.
    if (place < rr_head_size || next >= at || octet(part, next) >= 0xc0) return nowhere;
    const size_t stop = walk_labels(part, next, at, true);
    if (stop >= at) return nowhere;
    size += stop - next;
    if (octet(part, stop) == 0) return size + 1;
    if (stop + 2 > at || !is_fixup(part, rrset, stop)) return nowhere;
    at = stop;
  }
  return nowhere;
}

// True if the name at `at` ends with the root, or with a valid pointer that will be patched.
bool is_valid_target(const Part& part, const Template& rrset, size_t at, size_t end) noexcept {
  if (at >= end) return false;
  const size_t stop = walk_labels(part, at, end, true);
  if (stop >= end) return false;
  if (octet(part, stop) == 0) return true;

  if (stop <= rrset.first || stop + 2 > end) return false;
  const size_t rest = size_after_pointer(part, rrset, stop);
  return rest != nowhere && stop - at + rest <= name_size_max && is_fixup(part, rrset, stop);
}

// Checks the fix-ups in one RDATA, which begins at `rdata` and ends at `rr`, the next RR. Each must
// be a valid pointer that does not overlap the previous one. `fixup` is the next unchecked one, and
// is advanced.
bool check_fixups(const Part& part, const Template& rrset, size_t rdata, size_t rr,
                  uint32_t& fixup) noexcept {
  for (; fixup < rrset.fixup_count; fixup += 1) {
    const uint32_t offset = half(part, rrset.list + fixup * 2);
    const size_t pointer = rrset.first + offset;
    if (pointer + 2 > rr) break;
    if (pointer < rdata || octet(part, pointer) < 0xc0) return false;
    if (size_after_pointer(part, rrset, pointer) == nowhere) return false;
    if (fixup > 0 && offset < half(part, rrset.list + (fixup - 1) * 2) + 2) return false;
  }
  return true;
}

// Checks each RR of an RRset, and that no octets or fix-ups are left after the last.
Opened check_records(const Part& part, size_t at, const Template& rrset) noexcept {
  const Opened bad = fault_at(TableFault::rrset, part, at);
  size_t rr = rrset.first;
  uint32_t ttl = 0;
  uint32_t fixup = 0;
  for (uint32_t i = 0; i < rrset.count; i += 1) {
    const size_t rdata = rr + rr_head_size;
    if (rdata > rrset.end) return bad;
    // An RR has its owner at offset 0, always the pointer 0xc00c to the question. The type is at 2,
    // the class (1, IN) at 4, the TTL at 6, and the RDATA's length at 10.
    if (wire_u16(part, rr) != 0xc00c || wire_u16(part, rr + 2) != rrset.type) return bad;

    const uint32_t record_ttl = wire_u16(part, rr + 6) << 16 | wire_u16(part, rr + 8);
    if (i == 0) ttl = record_ttl;
    if (wire_u16(part, rr + 4) != 1 || record_ttl != ttl) return bad;

    rr = rdata + wire_u16(part, rr + 10);
    if (rr > rrset.end) return bad;
    if (rrset.type == type_a && rr - rdata != 4) return bad;
    if (rrset.type == type_aaaa && rr - rdata != 16) return bad;
    if (!check_fixups(part, rrset, rdata, rr, fixup)) return bad;
    if (rrset.followed && !is_valid_target(part, rrset, rdata + rrset.target_at, rr)) {
      return fault_at(TableFault::name, part, rdata);
    }
  }
  return rr != rrset.end || fixup != rrset.fixup_count || ttl > 0x7fffffff ? bad : no_fault;
}

// Checks the parameters of a verified SVCB or HTTPS RRset with address hints, because the kernels
// walk them without bounds checks. Twin: src/serving/table/open/open-hints.ts.
Opened check_hints(const Part& part, uint32_t at, uint32_t type) noexcept {
  constexpr uint32_t priority_size = 2;
  constexpr uint32_t param_head_size = 4;
  const Opened bad = fault_at(TableFault::rrset, part, at);
  // SVCB is type 64, and HTTPS 65.
  if ((type & ~1u) != type_svcb) return bad;
  if (half(part, at + offsetof(RRset, fixup_count)) != 0) return bad;
  if (half(part, at + offsetof(RRset, target_at)) != priority_size) return bad;

  const uint32_t count = half(part, at + offsetof(RRset, count));
  size_t rr = at + sizeof(RRset);
  for (uint32_t i = 0; i < count; i += 1) {
    const size_t rdata = rr + rr_head_size;
    const size_t end = rdata + wire_u16(part, rr + 10);
    // The parameters follow the priority and the target. Each is a key, a length and a value.
    size_t param = walk_labels(part, rdata + priority_size, end, true) + 1;
    while (param < end) {
      if (param + param_head_size > end) return bad;
      param += param_head_size + wire_u16(part, param + 2);
    }
    if (param != end) return bad;
    rr = end;
  }
  return no_fault;
}

// Checks one RRsetRef and its data. `labels_size` is the size of the owner in front of the apex.
Opened check_ref(const Part& part, size_t ref, uint32_t type, const ZoneContext& zone,
                 uint32_t labels_size) noexcept {
  constexpr auto variants = static_cast<uint32_t>(RRsetFlag::Variants);
  // The caller checks the variants.
  const uint32_t flags = half(part, ref + offsetof(RRsetRef, flags)) & ~variants;
  const uint32_t data = word(part, ref + offsetof(RRsetRef, data));
  constexpr auto steered = static_cast<uint32_t>(RRsetFlag::Steered);
  constexpr auto additional = static_cast<uint32_t>(RRsetFlag::Additional);
  constexpr auto with_signatures = static_cast<uint32_t>(RRsetFlag::Signed);
  constexpr auto hints = static_cast<uint32_t>(RRsetFlag::Hints);

  if ((flags & ~(steered | additional | with_signatures | hints)) != 0) {
    return fault_at(TableFault::node, part, ref);
  }

  // Without Steered, `data` is the offset of an RRset. One with Hints must have Additional, and
  // none of the other flags.
  if ((flags & steered) == 0) {
    const Opened o = check_rrset(part, data, type, (flags & additional) != 0, zone.apex_size,
                                 zone.apex_size + labels_size);
    if (!sound(o)) return o;
    if ((flags & hints) != 0) {
      if (flags != (hints | additional)) return fault_at(TableFault::node, part, ref);
      return check_hints(part, data, type);
    }
    return (flags & with_signatures) == 0 ? o : check_signatures(part, data, zone.apex_size);
  }

  // With Steered, `data` is the zone's number of a policy.
  if (flags != steered || data >= zone.policy_count) return fault_at(TableFault::ref, part, ref);
  // These types cannot be steered, because the kernels copy them without checking the flags.
  const bool is_structure =
      type == type_ns || type == type_ds || type == type_dname || type == type_nsec;
  return is_structure ? fault_at(TableFault::node, part, ref) : no_fault;
}

// Checks the RRsetRefs of a node. `stored_flags` are the node's flags that must match its types.
Opened check_types(const Part& part, uint32_t at, uint32_t stored_flags,
                   const ZoneContext& zone) noexcept {
  const Opened bad = fault_at(TableFault::node, part, at);
  const uint32_t count = octet(part, at + offsetof(Node, rrset_count));
  const uint32_t owner_size = octet(part, at + offsetof(Node, owner_size));
  const size_t owner = at + sizeof(Node) + count * sizeof(RRsetRef);
  // The RRsets of a wildcard (first label 0x01 '*') are answered for names of any size.
  const bool is_wildcard = owner_size > 1 && wire_u16(part, owner) == 0x012a;

  uint32_t type_flags = 0;
  uint32_t previous_type = 0;
  for (uint32_t i = 0; i < count; i += 1) {
    const size_t ref = at + sizeof(Node) + i * sizeof(RRsetRef);
    const uint32_t type = half(part, ref + offsetof(RRsetRef, type));
    // The types must ascend. RRSIGs are stored after the RRset that they sign, not as a type of the
    // node.
    if (type <= previous_type || type == type_rrsig) return bad;
    previous_type = type;
    if (type == type_cname) type_flags |= flag(NodeFlag::Alias);
    if (type == type_dname) type_flags |= flag(NodeFlag::Dname);
    if (type == type_ns && owner_size > 0) type_flags |= flag(NodeFlag::Cut);

    const Opened o = check_ref(part, ref, type, zone, is_wildcard ? name_size_max : owner_size);
    if (!sound(o)) return o;
    if (!has(half(part, ref + offsetof(RRsetRef, flags)), RRsetFlag::Variants)) continue;
    if (const Opened block = check_variants(part, at, i); !sound(block)) return block;
  }
  return stored_flags == type_flags ? no_fault : bad;
}

Opened check_node(const Part& part, uint32_t at, uint32_t hash, const ZoneContext& zone) noexcept {
  const Opened bad = fault_at(TableFault::node, part, at);
  if (!holds(part, at, 1, sizeof(Node))) return bad;

  const uint32_t flags = half(part, at + offsetof(Node, flags));
  const uint32_t count = octet(part, at + offsetof(Node, rrset_count));
  // A node stores only the labels in front of the apex, so the size is 0 at the apex. They follow
  // the RRsetRefs.
  const uint32_t owner_size = octet(part, at + offsetof(Node, owner_size));
  const size_t refs = at + sizeof(Node);
  const size_t owner = refs + count * sizeof(RRsetRef);
  if (!holds(part, refs, owner + owner_size - refs, 1)) return bad;
  if ((flags & ~node_flags_all) != 0) return bad;
  if (has(flags, NodeFlag::Apex) != (owner_size == 0)) return bad;

  // The owner must consist of whole labels.
  if (owner_size != 0 &&
      walk_labels(part, owner, owner + owner_size, false) != owner + owner_size) {
    return fault_at(TableFault::name, part, owner);
  }

  if (hash_owner(part, owner, owner_size, zone.apex_hash) != hash) return bad;
  if (shard_of(mix_hash(hash), zone.shard_bits) != zone.shard) return bad;
  if (owner_size + zone.apex_size > name_size_max) return bad;
  constexpr uint32_t by_type = flag(NodeFlag::Alias) | flag(NodeFlag::Dname) | flag(NodeFlag::Cut);
  return check_types(part, at, flags & by_type, zone);
}

// A zone with NSEC or NSEC3 must have Denial segments. Only NSEC3 has parameters, and they must be
// within their limits.
bool denial_is_whole(const Part& part, uint32_t flags) noexcept {
  const uint32_t count = field(part, offsetof(Zone, denial_count));
  const uint32_t list = field(part, offsetof(Zone, denials));
  const uint32_t iterations = half(part, segment_size + offsetof(Zone, nsec3_iterations));
  const uint32_t salt_size = half(part, segment_size + offsetof(Zone, nsec3_salt_size));
  const uint32_t salt = field(part, offsetof(Zone, nsec3_salt));
  const bool has_no_parameters = iterations == 0 && salt_size == 0 && salt == 0;
  const bool has_nsec = has(flags, ZoneFlag::Nsec);
  const bool has_nsec3 = has(flags, ZoneFlag::Nsec3);

  if (!has_nsec && !has_nsec3) return count == 0 && list == 0 && has_no_parameters;
  if (count == 0 || !holds(part, list, count, 4)) return false;
  if (!has_nsec3) return has_no_parameters;
  if (has_nsec || iterations > nsec3_iterations_max || salt_size > nsec3_salt_size_max)
    return false;
  return salt_size == 0 ? salt == 0 : holds(part, salt, salt_size, 1);
}

}  // namespace

// Verifies an RRset of `type`; `followed` if a kernel reads the names in it. `owner_size` is the size
// of the longest owner that it has in an answer.
Opened check_rrset(const Part& part, uint32_t at, uint32_t type, bool followed, uint32_t apex_size,
                   uint32_t owner_size) noexcept {
  const Opened bad = fault_at(TableFault::rrset, part, at);
  if (!holds(part, at, 1, sizeof(RRset))) return bad;

  const uint32_t length = half(part, at + offsetof(RRset, length));
  Template rrset;
  rrset.count = half(part, at + offsetof(RRset, count));
  rrset.fixup_count = half(part, at + offsetof(RRset, fixup_count));
  rrset.first = at + sizeof(RRset);
  rrset.end = rrset.first + length;
  // The fix-ups follow the RRs, padded to 2 octets.
  rrset.list = rrset.end + (length & 1);
  if (length > rrset_size_max || rrset.count == 0) return bad;
#ifdef AZIMUTH_PLANTED_FAULT
  // Only for test/fuzz: a deliberately missing bound, which the fuzzer must find.
  if (!holds(part, rrset.first, rrset.list - rrset.first, 1)) return bad;
#else
  if (!holds(part, rrset.first, rrset.list - rrset.first + rrset.fixup_count * 2, 1)) return bad;
#endif

  const bool alias = type == type_cname || type == type_dname;
  if (alias && rrset.count != 1) return bad;
  rrset.target_at = half(part, at + offsetof(RRset, target_at));
  // The kernels read the names of these types at the start of the RDATA, regardless of the flags.
  const bool named = alias || type == type_ns;
  if (named && rrset.target_at != 0) return bad;

  rrset.type = type;
  rrset.apex_size = apex_size;
  rrset.owner_size = owner_size;
  rrset.followed = followed || named;
  return check_records(part, at, rrset);
}

Opened check_signatures(const Part& part, uint32_t at, uint32_t apex_size) noexcept {
  const uint32_t length = half(part, at + offsetof(RRset, length));
  const uint32_t fixups = half(part, at + offsetof(RRset, fixup_count));
  const uint32_t size = length + (length & 1) + fixups * 2;
  // The signatures follow the RRs and their fix-ups, at the next multiple of 4.
  const uint32_t signatures = (at + static_cast<uint32_t>(sizeof(RRset)) + size + 3) & ~uint32_t{3};
  return check_rrset(part, signatures, type_rrsig, false, apex_size, apex_size);
}

size_t walk_labels(const Part& part, size_t at, size_t end, bool any_case) noexcept {
  size_t offset = at;
  while (offset < end) {
    const uint32_t size = octet(part, offset);
    if (size == 0 || size >= 0xc0) return offset;
    if (size > label_size_max || offset + 1 + size > end) return nowhere;
    if (offset + 1 + size - at >= name_size_max) return nowhere;
    if (!any_case && has_upper_case(part, offset + 1, size)) return nowhere;
    offset += 1 + size;
  }
  return offset;
}

bool holds_name(const Part& part, uint32_t at, uint32_t size) noexcept {
  if (size < 1 || size > name_size_max || !holds(part, at, size, 1)) return false;
  const size_t last = size_t{at} + size - 1;
  return walk_labels(part, at, last + 1, false) == last && octet(part, last) == 0;
}

// Checks the slots of a ZoneShard or IndexShard. Each entry must be found within probe_max steps,
// and a search for a missing key may stop at the first empty slot (Robin Hood order).
Opened check_slots(const Part& part, size_t slots, uint32_t slot_count, uint32_t probe) noexcept {
  const Opened bad = fault_at(TableFault::slots, part, slots);
  if (slot_count == 0 || (slot_count & (slot_count - 1)) != 0) return bad;
  if (!holds(part, slots, slot_count, sizeof(Slot))) return bad;
  if (probe > probe_max) return bad;

  const uint32_t mask = slot_count - 1;
  int64_t longest = 0;
  // The slot before the first is the last one.
  int64_t previous_distance = distance_at(part, slots, mask, mask);
  for (uint32_t slot = 0; slot < slot_count; slot += 1) {
    const int64_t distance = distance_at(part, slots, mask, slot);
    // An empty slot must have the hash 0.
    if (distance < 0 && word(part, slots + size_t{slot} * sizeof(Slot)) != 0) return bad;
    // In Robin Hood order, the distance grows by at most 1 from slot to slot.
    if (distance > previous_distance + 1) return bad;
    longest = std::max(longest, distance + 1);
    previous_distance = distance;
  }
  return longest == probe ? no_fault : bad;
}
static_assert(offsetof(Slot, hash) == 0);

Opened check_shard(const Part& part, const ZoneContext& zone) noexcept {
  const uint32_t slot_count = field(part, offsetof(ZoneShard, slot_count));
  const uint32_t probe = field(part, offsetof(ZoneShard, probe_max));
  if (const Opened o = check_slots(part, zone_slots_at, slot_count, probe); !sound(o)) return o;

  uint32_t nodes = 0;
  for (uint32_t slot = 0; slot < slot_count; slot += 1) {
    const size_t at = zone_slots_at + size_t{slot} * sizeof(Slot);
    const uint32_t node = word(part, at + offsetof(Slot, target));
    if (node == 0) continue;
    nodes += 1;
    const Opened o = check_node(part, node, word(part, at + offsetof(Slot, hash)), zone);
    if (!sound(o)) return o;
  }

  if (nodes == field(part, offsetof(ZoneShard, node_count))) return no_fault;
  return fault_at(TableFault::slots, part, zone_slots_at);
}

uint32_t hash_owner(const Part& part, size_t at, size_t size, uint32_t parent) noexcept {
  // The array suffices, because the name has passed walk_labels and a label has at least two
  // octets.
  std::array<size_t, labels_max + 1> labels;
  uint32_t count = 0;
  for (size_t label = at; label < at + size; label += 1 + octet(part, label)) {
    labels[count] = label;
    count += 1;
  }

  // The labels are hashed from right to left.
  uint32_t hash = parent;
  for (; count > 0; count -= 1) {
    const size_t label = labels[count - 1];
    hash = hash_label(hash, part.octets.subspan(label + 1, octet(part, label)));
  }
  return hash;
}

bool has_source(const Part& part) noexcept {
  return has(half(part, segment_size + offsetof(Zone, flags)), ZoneFlag::Source);
}

// Whether the Signing struct and the facts after it (JSON that describes the signing) are in
// bounds.
static bool facts_are_whole(const Part& part) noexcept {
  if (!holds(part, signing_at, 1, sizeof(Signing))) return false;
  const uint32_t size = word(part, signing_at + offsetof(Signing, facts_size));
  return size <= part.octets.size() - signing_at - sizeof(Signing);
}

// Whether the access list of a private zone, which follows the apex, is in bounds.
static bool access_is_whole(const Part& part, uint32_t apex_end) noexcept {
  const uint32_t access = (apex_end + 3) & ~uint32_t{3};
  if (!holds(part, access, 1, sizeof(Access))) return false;

  const uint32_t count = word(part, access + offsetof(Access, count));
  return count <= access_rows_max &&
         holds(part, access, 1, sizeof(Access) + count * sizeof(AccessRow));
}

// Verifies a Zone segment, but not its shards.
Opened check_zone(const Part& part) noexcept {
  const Opened bad = fault_at(TableFault::zone, part, segment_size);
  const uint32_t bits = half(part, segment_size + offsetof(Zone, shard_bits));
  const uint32_t owner_count = field(part, offsetof(Zone, owner_count));
  if (bits != bits_for(owner_count, shard_owners_max)) return bad;
  if (!holds(part, field(part, offsetof(Zone, shards)), uint64_t{1} << bits, 4)) return bad;
  if (half(part, segment_size + offsetof(Zone, tally)) >= zone_tallies_max) return bad;

  const uint32_t policy_count = field(part, offsetof(Zone, policy_count));
  const uint32_t policies = field(part, offsetof(Zone, policies));
  if (policy_count == 0 ? policies != 0 : !holds(part, policies, policy_count, 4)) return bad;

  const uint32_t apex = field(part, offsetof(Zone, apex));
  const uint32_t apex_size = octet(part, segment_size + offsetof(Zone, apex_size));
  if (!holds_name(part, apex, apex_size)) return fault_at(TableFault::name, part, apex);
  uint32_t labels = 0;
  for (size_t at = apex; octet(part, at) > 0; at += 1 + octet(part, at)) labels += 1;
  if (labels != octet(part, segment_size + offsetof(Zone, apex_labels))) return bad;

  const uint32_t soa = field(part, offsetof(Zone, negative_soa));
  const uint32_t flags = half(part, segment_size + offsetof(Zone, flags));
  if ((flags & ~zone_flags_all) != 0 || !denial_is_whole(part, flags)) return bad;
  if (has_source(part) && !facts_are_whole(part)) return bad;
  if (has(flags, ZoneFlag::Private) && !access_is_whole(part, apex + apex_size)) return bad;

  // An expired zone has no data, and no other flag but Private.
  if (is_expired(part)) {
    const uint32_t other_flags = flags & ~static_cast<uint32_t>(ZoneFlag::Private);
    const bool plain = other_flags == static_cast<uint32_t>(ZoneFlag::Expired);
    return soa == 0 && owner_count == 0 && policy_count == 0 && plain ? no_fault : bad;
  }

  if (const Opened o = check_rrset(part, soa, type_soa, false, apex_size, apex_size); !sound(o))
    return o;
  if (half(part, soa + offsetof(RRset, count)) != 1) return bad;
  return has(flags, ZoneFlag::Signed) ? check_signatures(part, soa, apex_size) : no_fault;
}

bool is_expired(const Part& part) noexcept {
  return has(half(part, segment_size + offsetof(Zone, flags)), ZoneFlag::Expired);
}

uint32_t apex_hash_of(const Part& part) noexcept {
  const uint32_t size = octet(part, segment_size + offsetof(Zone, apex_size));
  return hash_owner(part, field(part, offsetof(Zone, apex)), size - 1, name_hash_root);
}

}  // namespace azimuth
