// SPDX-License-Identifier: Apache-2.0
//
// The main walk of the table verifier (image.hh). It starts at the root directory, visits every
// segment once, and checks its header. It stops at the first fault, whereas its twin
// src/serving/table/open/open.ts collects up to a hundred.
#include "src/image/image.hh"

#include <algorithm>
#include <bit>

#include "src/hash.hh"
#include "src/image/image_part.hh"

namespace azimuth {

namespace {

constexpr uint32_t index_slots_at = segment_size + sizeof(IndexShard);
// A check returns an `Opened`: a fault with its segment and offset, or none, in which case it is
// `sound`. A Part is one segment, and image_part.hh has the functions that read it.
constexpr Opened no_fault = {};

// The state of the walk over the tree of segments.
struct Walk {
  std::span<const uint8_t> table;
  // One bit per segment_align octets, set where a visited segment begins.
  std::span<uint64_t> seen;
  // The number of rows in plan memory.
  uint32_t plan_rows;
  // The directory's number of policies. It is set before the steering and the zones are checked.
  uint32_t policy_count;
};

// The least number of octets after the header in a segment of this kind; 0 for an unknown kind.
uint32_t head_size(uint32_t kind) noexcept {
  switch (static_cast<SegmentKind>(kind)) {
    case SegmentKind::Directory:
      return sizeof(Directory);
    case SegmentKind::IndexShard:
      return sizeof(IndexShard);
    case SegmentKind::Zone:
      return sizeof(Zone);
    case SegmentKind::ZoneShard:
      return sizeof(ZoneShard);
    case SegmentKind::Map:
      return sizeof(Map);
    case SegmentKind::Steering:
      return sizeof(Steering);
    case SegmentKind::Denial:
      return sizeof(Denial);
  }
  return 0;
}

// Sets `part` to the segment at `ref`, if its header is valid.
Opened part_at(std::span<const uint8_t> table, Ref ref, SegmentKind kind, Part& part) noexcept {
  const Opened bad = {TableFault::segment, ref, 0};
  const uint64_t end = table.size();
  if (ref == 0 || ref % segment_align != 0) return bad;
  if (uint64_t{ref} + segment_size > end) return bad;

  const Part head = {table.subspan(ref, segment_size), ref};
  const uint32_t actual_kind = word(head, offsetof(Segment, kind));
  const uint32_t length = word(head, offsetof(Segment, length));
  const uint32_t size_min = head_size(actual_kind);
  if (size_min == 0 || actual_kind != static_cast<uint32_t>(kind)) return bad;
  if (length % 4 != 0 || length < segment_size + size_min || uint64_t{ref} + length > end)
    return bad;

  part = {table.subspan(ref, length), ref};
  return no_fault;
}

// Opens the segment at `ref` and marks it as visited. A second visit is a fault.
Opened enter(Walk& walk, Ref ref, SegmentKind kind, Part& part) noexcept {
  const Opened opened = part_at(walk.table, ref, kind, part);
  if (!sound(opened)) return opened;

  const size_t place = ref / segment_align;
  const uint64_t bit = uint64_t{1} << place % 64;
  if ((walk.seen[place / 64] & bit) != 0) return fault_at(TableFault::directory, part, 0);
  walk.seen[place / 64] |= bit;
  return no_fault;
}

// Whether the list that the field at `refs` points to is in bounds. An empty list has offset 0.
bool list_is_whole(const Part& part, size_t refs, uint64_t count) noexcept {
  const uint32_t at = field(part, refs);
  return count == 0 ? at == 0 : holds(part, at, count, 4);
}

Opened check_directory(const Part& part) noexcept {
  const Opened bad = fault_at(TableFault::directory, part, 0);
  if (field(part, offsetof(Directory, fingerprint)) != table_fingerprint) {
    return fault_at(TableFault::fingerprint, part, 0);
  }

  const uint32_t bits = field(part, offsetof(Directory, index_bits));
  const uint32_t zones = field(part, offsetof(Directory, zone_count));
  if (bits != bits_for(zones, index_zones_max)) return bad;

  const bool whole =
      list_is_whole(part, offsetof(Directory, index_shards), uint64_t{1} << bits) &&
      list_is_whole(part, offsetof(Directory, maps), field(part, offsetof(Directory, map_count))) &&
      list_is_whole(part, offsetof(Directory, plan_rows),
                    field(part, offsetof(Directory, policy_count)));
  return whole ? no_fault : bad;
}

// Returns element `i` of the list that the field at `refs` points to.
uint32_t list_element(const Part& part, size_t refs, uint32_t i) noexcept {
  return word(part, field(part, refs) + size_t{i} * 4);
}

// Checks each map, and that the maps are sorted by name.
Opened walk_maps(Walk& walk, const Part& directory) noexcept {
  const uint32_t count = field(directory, offsetof(Directory, map_count));
  Part previous;
  for (uint32_t i = 0; i < count; i += 1) {
    Part map;
    const Ref ref = list_element(directory, offsetof(Directory, maps), i);
    if (const Opened o = enter(walk, ref, SegmentKind::Map, map); !sound(o)) return o;
    if (const Opened o = check_map(map); !sound(o)) return o;
    constexpr size_t name = offsetof(Map, name);
    if (i > 0 && !text_before(previous, field(previous, name), map, field(map, name))) {
      return fault_at(TableFault::directory, directory, 0);
    }
    previous = map;
  }
  return no_fault;
}

// Whether the plan rows of every policy are within plan memory.
bool rows_fit(const Walk& walk, const Part& directory, const Part& steering) noexcept {
  const uint32_t policies = field(steering, offsetof(Steering, policies));
  for (uint32_t i = 0; i < walk.policy_count; i += 1) {
    const uint64_t row = list_element(directory, offsetof(Directory, plan_rows), i);
    const size_t at = policies + size_t{i} * sizeof(Policy) + offsetof(Policy, region_count);
    // A policy has one entry per region, from `row` on. Below plan_index_base these are plan rows.
    // From there on they are words of plan memory that hold row numbers, so the limit is counted in
    // words.
    const uint64_t end = row < plan_index_base
                             ? walk.plan_rows
                             : plan_index_base + uint64_t{walk.plan_rows} * Plans::row_words;
    if (row + word(steering, at) > end) return false;
  }
  return true;
}

Opened walk_steering(Walk& walk, const Part& directory) noexcept {
  const Opened bad = fault_at(TableFault::directory, directory, 0);
  const Ref ref = field(directory, offsetof(Directory, steering));
  if (ref == 0) return walk.policy_count > 0 ? bad : no_fault;

  Part steering;
  if (const Opened o = enter(walk, ref, SegmentKind::Steering, steering); !sound(o)) return o;
  if (const Opened o = check_steering(walk.table, directory, steering); !sound(o)) return o;
  if (field(steering, offsetof(Steering, policy_count)) != walk.policy_count) return bad;
  return rows_fit(walk, directory, steering) ? no_fault : bad;
}

// Checks the NSEC or NSEC3 segments of a zone, and their order.
Opened walk_denials(Walk& walk, const Part& zone) noexcept {
  const uint32_t count = field(zone, offsetof(Zone, denial_count));
  const bool hashed = has(half(zone, segment_size + offsetof(Zone, flags)), ZoneFlag::Nsec3);
  const uint32_t apex_size = octet(zone, segment_size + offsetof(Zone, apex_size));
  Part previous;
  for (uint32_t i = 0; i < count; i += 1) {
    Part part;
    const Ref ref = list_element(zone, offsetof(Zone, denials), i);
    if (const Opened o = enter(walk, ref, SegmentKind::Denial, part); !sound(o)) return o;
    if (const Opened o = check_denial(part, hashed, apex_size); !sound(o)) return o;
    if (i > 0 && !denial_before(previous, part)) {
      return fault_at(TableFault::denial, part, segment_size);
    }
    previous = part;
  }
  return no_fault;
}

// Checks the policy numbers, shards, nodes and denial records of a zone whose header is verified.
Opened walk_zone(Walk& walk, const Part& zone, uint32_t apex_hash) noexcept {
  ZoneContext context = {
      .apex_hash = apex_hash,
      .apex_size = octet(zone, segment_size + offsetof(Zone, apex_size)),
      .policy_count = field(zone, offsetof(Zone, policy_count)),
      .shard = 0,
      .shard_bits = half(zone, segment_size + offsetof(Zone, shard_bits)),
  };

  for (uint32_t i = 0; i < context.policy_count; i += 1) {
    if (list_element(zone, offsetof(Zone, policies), i) >= walk.policy_count) {
      return fault_at(TableFault::ref, zone, 0);
    }
  }

  uint64_t owners = 0;
  for (; context.shard < uint32_t{1} << context.shard_bits; context.shard += 1) {
    Part part;
    const Ref ref = list_element(zone, offsetof(Zone, shards), context.shard);
    if (const Opened o = enter(walk, ref, SegmentKind::ZoneShard, part); !sound(o)) return o;
    if (const Opened o = check_shard(part, context); !sound(o)) return o;
    owners += field(part, offsetof(ZoneShard, node_count));
  }
  if (owners != field(zone, offsetof(Zone, owner_count)))
    return fault_at(TableFault::zone, zone, 0);

  // Without nodes there are no chains, not even the apex.
  if (is_expired(zone)) return no_fault;
  if (const Opened o = check_chains(walk.table, zone, apex_hash); !sound(o)) return o;
  return walk_denials(walk, zone);
}

// Checks the unsigned source of a zone that Azimuth has signed.
Opened walk_source(Walk& walk, const Part& zone, uint32_t apex_hash) noexcept {
  Part source;
  const Ref ref = word(zone, signing_at + offsetof(Signing, source));
  if (const Opened o = enter(walk, ref, SegmentKind::Zone, source); !sound(o)) return o;
  if (const Opened o = check_zone(source); !sound(o)) return o;

  const auto is_same = [&](size_t at) { return field(source, at) == field(zone, at); };
  const bool fits = is_same(offsetof(Zone, owner_count)) && is_same(offsetof(Zone, policy_count));
  // The source must match the signed zone, and must have no source of its own.
  if (!fits || has_source(source) || is_expired(source) || apex_hash_of(source) != apex_hash) {
    return fault_at(TableFault::zone, source, 0);
  }
  return walk_zone(walk, source, apex_hash);
}

std::span<const uint8_t> apex_of(const Part& zone) noexcept {
  return zone.octets.subspan(field(zone, offsetof(Zone, apex)),
                             octet(zone, segment_size + offsetof(Zone, apex_size)));
}

// Whether an earlier slot of the index shard holds a zone with this apex. Such a zone has the same
// hash and so the same probe sequence, which saves the set of all apexes that the twin keeps.
bool is_duplicate_apex(const Walk& walk, const Part& index, uint32_t slot, const Part& zone,
                       uint32_t hash) noexcept {
  const uint32_t mask = field(index, offsetof(IndexShard, slot_count)) - 1;
  const uint32_t probes = field(index, offsetof(IndexShard, probe_max));
  for (uint32_t i = 0; i < probes; i += 1) {
    const uint32_t other = (mix_hash(hash) + i) & mask;
    const size_t at = index_slots_at + size_t{other} * sizeof(Slot);
    if (other >= slot || word(index, at + offsetof(Slot, hash)) != hash) continue;
    const Ref target = word(index, at + offsetof(Slot, target));
    if (target == 0) continue;
    if (std::ranges::equal(apex_of(trusted_part(walk.table, target)), apex_of(zone))) return true;
  }
  return false;
}

// Checks the zone in one slot of index shard `number`, of which there are 2^`bits`. Sets the bit
// for the label count of its apex in `depths`.
Opened walk_index_slot(Walk& walk, const Part& index, uint32_t slot, uint32_t number, uint32_t bits,
                       uint32_t depths[4]) noexcept {
  const size_t at = index_slots_at + size_t{slot} * sizeof(Slot);
  const Ref target = word(index, at + offsetof(Slot, target));
  Part zone;
  if (const Opened o = enter(walk, target, SegmentKind::Zone, zone); !sound(o)) return o;
  if (const Opened o = check_zone(zone); !sound(o)) return o;

  const uint32_t hash = apex_hash_of(zone);
  if (hash != word(index, at + offsetof(Slot, hash)) || shard_of(mix_hash(hash), bits) != number) {
    return fault_at(TableFault::slots, index, at);
  }
  if (is_duplicate_apex(walk, index, slot, zone, hash)) {
    return fault_at(TableFault::directory, index, at);
  }

  const uint32_t depth = octet(zone, segment_size + offsetof(Zone, apex_labels));
  depths[depth >> 5] |= uint32_t{1} << (depth & 31);
  if (const Opened o = walk_zone(walk, zone, hash); !sound(o)) return o;
  return has_source(zone) ? walk_source(walk, zone, hash) : no_fault;
}

// Checks index shard `number`, a hash table of zones, and each zone in it. Adds their number to
// `zones`.
Opened walk_index(Walk& walk, Ref ref, uint32_t number, uint32_t bits, uint32_t depths[4],
                  uint64_t& zones) noexcept {
  Part part;
  if (const Opened o = enter(walk, ref, SegmentKind::IndexShard, part); !sound(o)) return o;
  const uint32_t slot_count = field(part, offsetof(IndexShard, slot_count));
  const uint32_t probe = field(part, offsetof(IndexShard, probe_max));
  if (const Opened o = check_slots(part, index_slots_at, slot_count, probe); !sound(o)) return o;

  for (uint32_t slot = 0; slot < slot_count; slot += 1) {
    const size_t at = index_slots_at + size_t{slot} * sizeof(Slot);
    if (word(part, at + offsetof(Slot, target)) == 0) continue;
    zones += 1;
    const Opened o = walk_index_slot(walk, part, slot, number, bits, depths);
    if (!sound(o)) return o;
  }
  return no_fault;
}

Opened walk_directory(Walk& walk, Ref root) noexcept {
  Part part;
  if (const Opened o = enter(walk, root, SegmentKind::Directory, part); !sound(o)) return o;
  if (const Opened o = check_directory(part); !sound(o)) return o;
  if (const Opened o = walk_maps(walk, part); !sound(o)) return o;

  walk.policy_count = field(part, offsetof(Directory, policy_count));
  if (const Opened o = walk_steering(walk, part); !sound(o)) return o;

  const uint32_t bits = field(part, offsetof(Directory, index_bits));
  // Bit n is set if some apex has n labels. The directory's copy must be equal, as must its zone
  // count.
  uint32_t depths[4] = {};
  uint64_t zones = 0;
  for (uint32_t i = 0; i < uint32_t{1} << bits; i += 1) {
    const Ref ref = list_element(part, offsetof(Directory, index_shards), i);
    if (const Opened o = walk_index(walk, ref, i, bits, depths, zones); !sound(o)) return o;
  }

  const Opened bad = fault_at(TableFault::directory, part, 0);
  if (zones != field(part, offsetof(Directory, zone_count))) return bad;
  for (uint32_t i = 0; i < 4; i += 1) {
    if (field(part, offsetof(Directory, apex_depths0) + i * 4) != depths[i]) return bad;
  }
  return no_fault;
}

// Segments must not overlap, or a change to one would change another. The bits of `seen` are
// already in address order.
Opened check_overlaps(const Walk& walk) noexcept {
  uint64_t end = 0;
  for (size_t i = 0; i < walk.seen.size(); i += 1) {
    // Visits the set bits, lowest first.
    for (uint64_t bits = walk.seen[i]; bits != 0; bits &= bits - 1) {
      const size_t place = i * 64 + static_cast<size_t>(std::countr_zero(bits));
      const Part part = trusted_part(walk.table, static_cast<Ref>(place * segment_align));
      if (end > part.ref) return fault_at(TableFault::segment, part, 0);
      end = part.ref + part.octets.size();
    }
  }
  return no_fault;
}

}  // namespace

Part trusted_part(std::span<const uint8_t> table, Ref ref) noexcept {
  const Part head = {table.subspan(ref, segment_size), ref};
  return {table.subspan(ref, word(head, offsetof(Segment, length))), ref};
}

Opened open_table(const ImageMemory& memory, Ref root, uint32_t plan_rows) noexcept {
  // Rounds down to whole words, as viewsOf in src/serving/table/reader.ts does.
  const size_t size = memory.table.size() & ~size_t{3};
  Walk walk = {memory.table.first(size), memory.seen.first(seen_segment_words(size)), plan_rows, 0};
  std::ranges::fill(walk.seen, 0);
  const Opened opened = walk_directory(walk, root);
  return sound(opened) ? check_overlaps(walk) : opened;
}

Opened open_image(const ImageMemory& memory, Ref root, uint32_t plan_rows) noexcept {
  const Opened opened = open_table(memory, root, plan_rows);
  return sound(opened) ? open_plans(memory, root) : opened;
}

Opened read_image_header(std::span<const uint8_t> file, ImageHeader& header) noexcept {
  constexpr Opened refused = {TableFault::image, 0, 0};
  if (file.size() < image_header_size) return refused;

  const Part head = {file.first(image_header_size), 0};
  // The magic "AZTB" "IMG\n", then the version, and a spare word after the time.
  if (word(head, 0) != 0x42545a41 || word(head, 4) != 0x0a474d49) return refused;
  if (word(head, 8) != 1 || word(head, 36) != 0) return refused;
  if (word(head, 12) != table_fingerprint) return {TableFault::fingerprint, 0, 0};

  header = {.root = word(head, 16), .used = word(head, 20), .plan_rows = word(head, 24)};
  if (header.used % 4 != 0 || header.used > table_size_max) return refused;
  if (header.root % segment_align != 0) return refused;
  const uint64_t rows = uint64_t{header.plan_rows} * Plans::row_words * 4;
  return file.size() >= image_header_size + header.used + rows ? no_fault : refused;
}

}  // namespace azimuth
