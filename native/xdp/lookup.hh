// SPDX-License-Identifier: Apache-2.0
//
// Finds the zone, the node (an owner name) and the RRset of a name, in the XDP program. A query
// that meets a DNAME is passed to the sockets. Twin of src/serving/answer/lookup.ts.
//
// Unlike the twin, it searches the closest encloser of a missing name from the name upwards. That
// is enough, because every node below a cut or a DNAME is flagged as occluded. A `label` is an
// index into the current name: 0 is the whole name. `lane->shard` is the shard that was searched
// last, and `lane->home` that of `lane->node`.
#pragma once
#include "src/codes.hh"
#include "src/mix.hh"
#include "xdp/locate.hh"
#include "xdp/near.hh"

namespace azimuth::xdp {

// A query for a node with more RRsets is passed.
constexpr uint32_t rrsets_max = 32;

// The ref of the shard for a mixed hash. `shift` is 32 less the bits that number the shards.
AZIMUTH_INLINE uint32_t find_shard(uint32_t list, uint32_t mixed, uint32_t shift) {
  return table_word(list, static_cast<uint32_t>(uint64_t{mixed} >> (shift & 63)));
}

// The zone whose apex is the suffix that begins with `label`; 0 for none.
AZIMUTH_STEP probe_zone(Lane* lane, uint32_t label) {
  if (lane == nullptr) return 0;
  const auto& directory = segment_at<Directory>(lane->root);
  const uint32_t hash = lane->hash[below<32>(label)];
  const uint32_t mixed = mix_hash(hash);
  const uint32_t name_at = lane->label_at[below<32>(label)];
  const uint32_t size = lane->name_size - name_at;

  const uint32_t shard =
      find_shard(lane->root + directory.index_shards, mixed, 32 - directory.index_bits);
  const auto& index = segment_at<IndexShard>(shard);
  const uint32_t slots = shard + sizeof(Segment) + sizeof(IndexShard);
  const uint32_t mask = index.slot_count - 1;
  const uint32_t probe_count = index.probe_max;

  // Linear probing: an empty slot ends the search. `mask` wraps around at the end of the slots.
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < probe_max; i += 1) {
    if (i >= probe_count) break;
    const auto& slot = table_at<Slot>(slots + ((mixed + i) & mask) * sizeof(Slot));
    const uint32_t target = slot.target;
    if (target == 0) break;
    if (slot.hash != hash) continue;
    const auto& zone = segment_at<Zone>(target);
    if (zone.apex_size != size) continue;
    if (is_equal(lane, target + zone.apex, name_at, size) != 0) return target;
  }
  return 0;
}

constexpr uint32_t star = 0x2a;
// The label `*` with its length octet, as a little-endian number.
constexpr uint32_t star_label = star << 8 | 1;

// Sets `lane->shard` to the shard of the zone found that would hold a name with this mixed hash.
AZIMUTH_INLINE void enter_shard(Lane* lane, uint32_t mixed) {
  lane->shard = find_shard(lane->facts.shards, mixed, lane->facts.shard_shift);
}

constexpr uint32_t slots_at = sizeof(Segment) + sizeof(ZoneShard);

// Searches `lane->shard` for the node of the suffix that begins with `label`, or with `stars` 1 for
// the wildcard below it. Returns 0 for none.
AZIMUTH_INLINE uint32_t probe_shard(Lane* lane, uint32_t hash, uint32_t mixed, uint32_t label,
                                    uint32_t stars) {
  const uint32_t shard = lane->shard;
  const auto& head = segment_at<ZoneShard>(shard);
  const uint32_t mask = lane->last_slot_mask = head.slot_count - 1;
  const uint32_t probe_count = head.probe_max;

  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < probe_max; i += 1) {
    if (i >= probe_count) break;
    const auto& slot = table_at<Slot>(shard + slots_at + ((mixed + i) & mask) * sizeof(Slot));
    const uint32_t target = slot.target;
    if (target == 0) break;
    if (slot.hash != hash) continue;

    const auto& node = table_at<Node>(shard + target);
    // Prefetch the next cache line, into which a node often reaches.
    [[maybe_unused]] const uint8_t last =
        reinterpret_cast<const volatile uint8_t*>(&node)[cache_line_size - 1];
    const uint32_t name_at = lane->label_at[below<32>(label)];
    const uint32_t size = lane->name_size - lane->facts.apex_size - name_at;
    // A node's owner is stored without the apex, after its RRsetRefs. The label `*` adds 2 octets.
    if (node.owner_size != size + stars * 2) continue;
    uint32_t owner = shard + target + sizeof(Node) + node.rrset_count * uint32_t{sizeof(RRsetRef)};
    if (stars != 0 && table_at<uint16_t>(owner) != star_label) continue;
    owner += stars * 2;
    if (is_equal(lane, owner, name_at, size) != 0) return shard + target;
  }
  return 0;
}

// The same search in the zone found.
AZIMUTH_STEP probe_node(Lane* lane, uint32_t label, uint32_t stars) {
  if (lane == nullptr) return 0;
  const uint32_t parent = lane->hash[below<32>(label)];
  // For the wildcard, extend the FNV hash by the length 1 and `*`.
  const uint32_t hash = stars == 0 ? parent : ((parent ^ 1) * fnv_prime ^ star) * fnv_prime;
  const uint32_t mixed = mix_hash(hash);
  enter_shard(lane, mixed);
  return probe_shard(lane, hash, mixed, label, stars);
}

// Finds the shard of the current name, for `find_source`. Looking up the name and locating the
// client each take two cache misses in a row. This starts the first of each at once, by guessing
// that the size of the shard and the map are those of the previous query.
AZIMUTH_INLINE void begin_lookup(Lane* lane) {
  const uint32_t mixed = lane->mixed = mix_hash(lane->hash[0]);
  enter_shard(lane, mixed);
  fetch_word(lane->shard + slots_at, (mixed & lane->last_slot_mask) * (sizeof(Slot) / 4));
  fetch_word(lane->shard + sizeof(Segment), 0);
  if (lane->map.number != 0) fetch_counts(lane);
}

// The longest apex that the name ends in; 0 for none.
AZIMUTH_STEP search_zone(Lane* lane) {
  if (lane == nullptr) return 0;
  const uint32_t count = lane->label_count;
  const uint32_t depths = segment_at<Directory>(lane->root).apex_depths0;
  AZIMUTH_ROLLED
  for (uint32_t label = 0; label <= labels_known; label += 1) {
    if (label > count) break;
    // `depths` has a bit for each number of labels that some apex has.
    if ((depths >> ((count - label) & 31) & 1) == 0) continue;
    const uint32_t zone = probe_zone(lane, label);
    if (zone == 0) continue;
    enter_zone(lane, zone);
    lane->apex_label = label;
    // Cache the zone for the next query (near.hh).
    keep_near(lane, label, depths);
    return zone;
  }
  return 0;
}

// Finds the zone that is authoritative for the name, and begins the lookup in it.
AZIMUTH_INLINE Reason find_zone(Lane* lane) {
  lane->zone = 0;
  // `is_near`: the name is in the zone that this lane has cached (near.hh).
  if (lane->is_near != 0) {
    lane->zone = lane->near_zone;
    lane->apex_label = lane->label_count - lane->facts.apex_labels;
  } else if (search_zone(lane) == 0) {
    return passed_zone;
  }

  const uint32_t flags = lane->facts.flags;
  // The sockets check the clients of a private zone.
  if (has(flags, ZoneFlag::Expired) || has(flags, ZoneFlag::Private)) return passed_zone;
  // `is_secure`: the answer needs signatures and proofs.
  lane->is_secure = has(flags, ZoneFlag::Signed) ? lane->dnssec_ok : 0;
  begin_lookup(lane);
  return go_on;
}

// RRsetRef of `type` at a node; 0 for none.
AZIMUTH_INLINE uint32_t find_rrset_inline(uint32_t node, uint32_t type) {
  const Node& head = table_at<Node>(node);
  const uint32_t count = head.rrset_count;
  const auto* refs = reinterpret_cast<const RRsetRef*>(&head + 1);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < rrsets_max; i += 1) {
    if (i >= count) break;
    if (refs[i].type == type) return node + sizeof(Node) + i * uint32_t{sizeof(RRsetRef)};
  }
  return 0;
}

AZIMUTH_STEP find_rrset(uint32_t node, uint32_t type) { return find_rrset_inline(node, type); }

// Returns the node of the closest encloser of a missing name, or 0. Sets `lane->encloser` to its
// label.
AZIMUTH_STEP find_encloser(Lane* lane) {
  if (lane == nullptr) return 0;
  const uint32_t apex = lane->apex_label;
  AZIMUTH_ROLLED
  for (uint32_t label = 1; label <= labels_known; label += 1) {
    if (label > apex) break;
    const uint32_t node = probe_node(lane, label, 0);
    lane->encloser = label;
    if (node != 0) return node;
  }
  return 0;
}

// Whether the node is a zone cut, or is hidden by a cut or DNAME above it.
AZIMUTH_INLINE bool is_below_cut(uint32_t node) {
  const uint32_t flags = table_at<Node>(node).flags;
  return has(flags, NodeFlag::Cut) || has(flags, NodeFlag::Occluded);
}

// Not a reason to pass: the name is at or below a cut, which is `lane->node` at the label
// `lane->encloser`.
constexpr Reason is_delegated = 6;

// Walks from the apex towards the name, until the first cut or DNAME. Returns `is_delegated` for a
// cut, and otherwise passes the query.
AZIMUTH_STEP find_cut(Lane* lane) {
  if (lane == nullptr) return passed_name;
  const uint32_t apex = lane->apex_label;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i <= labels_known; i += 1) {
    if (i > apex) break;
    lane->encloser = apex - i;
    lane->node = probe_node(lane, apex - i, 0);
    lane->home = lane->shard;
    if (lane->node == 0) break;
    const uint32_t flags = table_at<Node>(lane->node).flags;
    if (has(flags, NodeFlag::Cut)) return is_delegated;
    if (has(flags, NodeFlag::Dname)) break;
  }
  return passed_name;
}

// Sets `lane->node` to the node of the name or of its wildcard, or to 0 if the name does not exist.
// Sets `is_made` if the answer is made from a wildcard. Returns `go_on` in all these cases,
// `is_delegated` at or below a cut, and passes a name below a DNAME. It follows `find_zone`.
AZIMUTH_INLINE uint32_t find_source(Lane* lane) {
  lane->encloser = 0;
  lane->is_made = 0;
  if (lane->map.number != 0) fetch_network(lane);
  lane->node = probe_shard(lane, lane->hash[0], lane->mixed, 0, 0);
  lane->home = lane->shard;
  if (lane->node != 0) return is_below_cut(lane->node) ? find_cut(lane) : go_on;

  const uint32_t node = find_encloser(lane);
  if (node == 0) return passed_name;
  if (is_below_cut(node)) return find_cut(lane);
  const uint32_t flags = table_at<Node>(node).flags;
  if (has(flags, NodeFlag::Dname)) return passed_name;
  if (!has(flags, NodeFlag::WildcardChild)) return go_on;

  lane->node = probe_node(lane, lane->encloser, 1);
  lane->home = lane->shard;
  lane->is_made = lane->node == 0 ? 0 : 1;
  return go_on;
}

// Whether the current name is in the zone that was found.
AZIMUTH_STEP is_in_zone(Lane* lane) {
  if (lane == nullptr) return 0;
  const ZoneFacts& zone = lane->facts;
  const uint32_t count = lane->label_count;
  const uint32_t labels = zone.apex_labels;
  if (count < labels) return 0;
  const uint32_t at = lane->label_at[below<32>(count - labels)];
  const uint32_t size = lane->name_size - at;
  return size == zone.apex_size ? is_equal(lane, zone.apex, at, size) : 0;
}

}  // namespace azimuth::xdp
