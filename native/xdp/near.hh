// SPDX-License-Identifier: Apache-2.0
//
// Remembers the parts of the table that every query passes: the lists of the directory, the zone of
// this processor's last query (the "near" zone), and the map that it used. Most names are in the
// same zone as the previous one. Then the XDP program need not hash the apex or search for the zone,
// and goes from the lane straight to the list of shards. It also compares names with the table.
//
// All of it is valid only for the table that it was found in. A new root can reuse the offset of an
// older one, but only in another epoch. So if both root and epoch match, the table is the same
// (answer.cc X3).
//
// AZIMUTH_STEP (a function that returns uint32_t), its null check, and `below<n>` (an index masked
// to less than n) are for the BPF verifier; see bpf.hh.
#pragma once
#include "xdp/bpf.hh"

namespace azimuth::xdp {

// Makes the table at `root` that of the lane, which forgets the zone and the map.
AZIMUTH_STEP enter_table(Lane* lane, uint32_t root, uint32_t epoch) {
  if (lane == nullptr) return 0;
  lane->root = root;
  lane->epoch = epoch;
  lane->near_zone = 0;
  lane->map.number = 0;

  // Without a table or without steering, these are never used.
  const auto& directory = segment_at<Directory>(root);
  const uint32_t steering = directory.steering;
  const auto& head = segment_at<Steering>(steering);
  lane->lists = {root + directory.maps, root + directory.plan_rows, steering,
                 steering + head.policies, steering + head.endpoints};
  return 0;
}

// Makes the zone at `ref` that of the lane.
AZIMUTH_INLINE void enter_zone(Lane* lane, uint32_t ref) {
  const auto& zone = segment_at<Zone>(ref);
  lane->zone = ref;
  lane->near_zone = 0;
  lane->facts = {ref + zone.apex, zone.apex_size,    zone.apex_labels,      zone.flags,
                 zone.tally,      ref + zone.shards, 32u - zone.shard_bits, ref + zone.policies};
}

// Makes the map with this index in the directory that of the lane.
AZIMUTH_INLINE void enter_map(Lane* lane, uint32_t index) {
  if (lane->map.number == index + 1) return;
  const uint32_t ref = table_word(lane->lists.maps, index);
  const auto& map = segment_at<Map>(ref);
  lane->map = {index + 1, ref, ref + map.v4_buckets, ref + map.v4_keys, ref + map.v4_leaves};
}

// Whether `size` octets of the name at `at` equal those of the table at `ref`. It compares eight at
// a time, and masks the excess of the last eight.
AZIMUTH_STEP is_equal_long(Lane* lane, uint32_t ref, uint32_t at, uint32_t size) {
  if (lane == nullptr) return 0;
  const uint8_t* octets = lane->name + below<256>(at);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 256; i += 8) {
    if (i >= size) break;
    const uint64_t name_octets = *reinterpret_cast<const uint64_t*>(octets + i);
    const uint64_t table_octets = table_at<uint64_t>(ref + i);
    if (((name_octets ^ table_octets) & first_octets(size - i)) != 0) return 0;
  }
  return 1;
}

// The same comparison. Most apexes, and most names without their apex, fit into two words and need
// no call of a step, which is slow.
AZIMUTH_INLINE uint32_t is_equal(Lane* lane, uint32_t ref, uint32_t at, uint32_t size) {
  // Size 0, that of the apex, wraps around. So only sizes from 1 to 16 continue below.
  if (size - 1 >= 16) return size == 0 ? 1 : is_equal_long(lane, ref, at, size);
  const auto* name_octets = reinterpret_cast<const uint64_t*>(lane->name + below<256>(at));
  const uint64_t* table_octets = &table_at<uint64_t>(ref);
  // The XOR of two words is 0 where they agree. `beyond` counts the bits of the last word that lie
  // after the name: 24 for 5 or 13 octets. They are its high bits, so a left shift drops them.
  const uint64_t beyond = (0 - size * 8) & 63;
  const uint64_t first = name_octets[0] ^ table_octets[0];
  return (size <= 8 ? first << beyond : first | (name_octets[1] ^ table_octets[1]) << beyond) == 0;
}

// Whether the current name is in the cached zone, and no deeper apex can match it.
AZIMUTH_INLINE uint32_t is_near(Lane* lane) {
  if (lane->near_zone == 0) return 0;
  const uint32_t count = lane->label_count;
  const uint32_t labels = lane->facts.apex_labels;
  if (count < labels) return 0;

  const uint32_t at = lane->label_at[below<32>(count - labels)];
  const uint32_t size = lane->name_size - at;
  if (size != lane->facts.apex_size) return 0;

  // `near_depths` has bit n set if some apex has n labels, and that is more than the cached apex
  // has. The mask keeps bits 0 to `count`, since an apex with more labels cannot match the name.
  const uint64_t deeper = lane->near_depths & ((uint64_t{1} << (count & 31)) * 2 - 1);
  return deeper == 0 ? is_equal(lane, lane->facts.apex, at, size) : 0;
}

// Caches `lane->zone`, whose apex begins at `label`. `depths` has a bit for each label count that
// some apex has.
AZIMUTH_INLINE void keep_near(Lane* lane, uint32_t label, uint32_t depths) {
  const uint32_t labels = lane->facts.apex_labels;
  lane->near_zone = lane->zone;
  lane->near_hash = lane->hash[below<32>(label)];
  // Clear bits 0 to `labels`, which keeps the depths greater than that of this apex.
  lane->near_depths = depths & ~((uint64_t{1} << (labels & 31)) * 2 - 1);
}

}  // namespace azimuth::xdp
