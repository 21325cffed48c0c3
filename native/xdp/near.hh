// SPDX-License-Identifier: Apache-2.0
//
// The zone that answered last on this processor. Most names are in the same one as the name before, and
// then neither the hash of its apex is made again, nor is it looked for.
//
// It is only good for the table that it was found in. A root can come to lie where an older one was, but
// in another epoch: what both agree with is still there, as for every run of that epoch (X3).
#pragma once
#include "xdp/bpf.hh"

namespace azimuth::xdp {

// Whether `size` octets of the name from `at` on are those in the table at `ref`. The loop compares
// eight at once; of the last eight only those that belong to it.
AZIMUTH_STEP is_equal_long(Lane* lane, uint32_t ref, uint32_t at, uint32_t size) {
  if (lane == nullptr) return 0;
  const uint8_t* octets = lane->name + below<256>(at);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 256; i += 8) {
    if (i >= size) break;
    const uint64_t ours = *reinterpret_cast<const uint64_t*>(octets + i);
    const uint64_t theirs = table_at<uint64_t>(ref + i);
    if (((ours ^ theirs) & first_octets(size - i)) != 0) return 0;
  }
  return 1;
}

// The same. Most apexes, and most names without their apex, fit into two words and need no step (V5).
AZIMUTH_INLINE uint32_t is_equal(Lane* lane, uint32_t ref, uint32_t at, uint32_t size) {
  if (size - 1 >= 16) return is_equal_long(lane, ref, at, size);
  const auto* ours = reinterpret_cast<const uint64_t*>(lane->name + below<256>(at));
  const uint64_t* theirs = &table_at<uint64_t>(ref);
  const uint64_t beyond = (0 - size * 8) & 63;
  const uint64_t first = ours[0] ^ theirs[0];
  return (size <= 8 ? first << beyond : first | (ours[1] ^ theirs[1]) << beyond) == 0;
}

// Whether the name at hand is in the zone of the last one, and no other apex can be in between.
AZIMUTH_INLINE uint32_t is_near(Lane* lane) {
  if (lane->near_root != lane->root || lane->near_epoch != lane->epoch) return 0;
  const uint32_t count = lane->label_count;
  const uint32_t labels = lane->near_labels;
  if (count < labels) return 0;
  const uint32_t at = lane->label_at[below<32>(count - labels)];
  const uint32_t size = lane->name_size - at;
  if (size != lane->near_size) return 0;
  const uint64_t deeper = lane->near_depths & ((uint64_t{1} << (count & 31)) * 2 - 1);
  return deeper == 0 ? is_equal(lane, lane->near_apex, at, size) : 0;
}

AZIMUTH_INLINE void keep_near(Lane* lane, uint32_t label, uint32_t depths) {
  const auto& zone = segment_at<Zone>(lane->zone);
  const uint32_t labels = zone.apex_labels;
  lane->near_root = lane->root;
  lane->near_epoch = lane->epoch;
  lane->near_zone = lane->zone;
  lane->near_apex = lane->zone + zone.apex;
  lane->near_size = zone.apex_size;
  lane->near_labels = labels;
  lane->near_hash = lane->hash[below<32>(label)];
  // Depths that are greater than its own.
  lane->near_depths = depths & ~((uint64_t{1} << (labels & 31)) * 2 - 1);
}

}  // namespace azimuth::xdp
