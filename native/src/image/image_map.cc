// SPDX-License-Identifier: Apache-2.0
//
// Verifies a Map segment, which maps client networks to regions. The networks must cover the IPv4
// and IPv6 spaces without gap or overlap, the buckets (an index by the first 16 bits) must lead to
// them, and the leaf (value) of each network must name a region. Twin:
// src/serving/table/open/open-map.ts.
#include "src/image/image_part.hh"
#include "src/map_slices.hh"

namespace azimuth {

namespace {

// A check returns an `Opened`: a fault, or none. `holds` tests that a list is inside the segment.
// `half` and `word` read 16 and 32 bits, and `field` reads a field of the Map.
constexpr Opened no_fault = {};
constexpr uint32_t map_buckets = 0x10000;
constexpr uint32_t degrees_unknown = 0x7fffffff;
// 2^32: all IPv4 addresses, or all values of one half of an End.
constexpr uint64_t whole_space = uint64_t{1} << 32;

// Entry b of the list at `at` is the number of networks that start below bucket b. These entries
// must begin at 0, never decrease, and end at `count` (build-map.ts M1).
bool check_buckets(const Part& part, uint32_t at, uint32_t count) noexcept {
  if (!holds(part, at, map_buckets + 1, 4) || word(part, at) != 0) return false;
  uint32_t previous = 0;
  for (uint32_t b = 1; b <= map_buckets; b += 1) {
    const uint32_t current = word(part, at + b * 4);
    if (current < previous) return false;
    previous = current;
  }
  return previous == count;
}

// A leaf holds the region in its low 16 bits, then 8 bits of prefix length and 8 of layer.
uint32_t prefix_length_of(uint32_t leaf) noexcept { return leaf >> 16 & 0xff; }

bool is_leaf(uint32_t leaf, uint32_t region_count, uint32_t length_max) noexcept {
  return (leaf & 0xffff) < region_count && prefix_length_of(leaf) <= length_max &&
         leaf >> 24 <= static_cast<uint32_t>(LeafLayer::Resolvers);
}

Opened check_v4(const Part& part, uint32_t region_count) noexcept {
  const Opened bad = fault_at(TableFault::map, part, 0);
  const uint32_t count = field(part, offsetof(Map, v4_count));
  const uint32_t buckets = field(part, offsetof(Map, v4_buckets));
  const uint32_t keys = field(part, offsetof(Map, v4_keys));
  const uint32_t leaves = field(part, offsetof(Map, v4_leaves));
  if (!holds(part, keys, count, 2) || !holds(part, leaves, count, 4)) return bad;
  if (!check_buckets(part, buckets, count)) return bad;

  // Each network must start where the previous one ended, and be aligned to its size. Its bucket
  // gives the upper 16 bits of its start, and its key the lower 16.
  uint64_t end = 0;
  for (uint32_t bucket = 0; bucket < map_buckets; bucket += 1) {
    const uint32_t to = word(part, buckets + bucket * 4 + 4);
    for (uint32_t i = word(part, buckets + bucket * 4); i < to; i += 1) {
      const uint32_t leaf = word(part, leaves + size_t{i} * 4);
      const uint64_t start = uint64_t{bucket} << 16 | half(part, keys + size_t{i} * 2);
      if (!is_leaf(leaf, region_count, 32)) return bad;
      const uint64_t size = whole_space >> prefix_length_of(leaf);
      if (start != end || start % size != 0) return bad;
      end = start + size;
    }
  }
  return end == whole_space ? no_fault : bad;
}

// The end of an IPv6 network, as its upper 64 bits. These are split in two halves, because the last
// end, 2^64, does not fit one integer.
struct End {
  uint64_t high = 0;
  uint64_t low = 0;
};

// Moves `end` past the network of this prefix length that begins there; false if it is misaligned.
bool advance(End& end, uint32_t length) noexcept {
  if (length <= 32) {
    const uint64_t size = whole_space >> length;
    if (end.low != 0 || end.high % size != 0) return false;
    end.high += size;
    return true;
  }

  const uint64_t size = uint64_t{1} << (64 - length);
  if (end.low % size != 0) return false;
  end.low += size;
  if (end.low == whole_space) end = {end.high + 1, 0};
  return true;
}

// The slice index (map_slices.hh) divides each IPv6 bucket into equal address ranges. It must be
// absent or complete. The buckets are already verified.
bool check_slice_index(const Part& part) noexcept {
  // The index lies between the Map's fields and the IPv4 buckets. If there is no room there, it is
  // absent.
  if (field(part, offsetof(Map, v4_buckets)) <= slice_index_at) return true;
  const uint32_t words = count_slice_words(field(part, offsetof(Map, v6_count)));
  if (!holds(part, slice_index_at, words, 4)) return false;

  const size_t buckets = field(part, offsetof(Map, v6_buckets));
  const size_t highs = field(part, offsetof(Map, v6_high));
  for (uint32_t bucket = 0; bucket < map_buckets; bucket += 1) {
    const uint32_t first = word(part, buckets + bucket * 4);
    const uint32_t end = word(part, buckets + bucket * 4 + 4);
    const uint32_t slices = count_slices(end - first);
    if (slices == 0) continue;

    // The index has one word for every four networks, so this bucket's words begin at
    // `count_slice_words(first)`. Each must be the number of the first network at or after its
    // slice. One more word follows the last slice.
    uint32_t i = first;
    for (uint32_t slice = 0; slice <= slices; slice += 1) {
      while (i < end && find_slice(word(part, highs + size_t{i} * 4), slices) < slice) i += 1;
      if (word(part, slice_index_at + (size_t{count_slice_words(first)} + slice) * 4) != i)
        return false;
    }
  }
  return true;
}

Opened check_v6(const Part& part, uint32_t region_count) noexcept {
  const Opened bad = fault_at(TableFault::map, part, 0);
  const uint32_t count = field(part, offsetof(Map, v6_count));
  const uint32_t buckets = field(part, offsetof(Map, v6_buckets));
  const uint32_t highs = field(part, offsetof(Map, v6_high));
  const uint32_t lows = field(part, offsetof(Map, v6_low));
  const uint32_t leaves = field(part, offsetof(Map, v6_leaves));
  for (const uint32_t list : {highs, lows, leaves}) {
    if (!holds(part, list, count, 4)) return bad;
  }
  if (!check_buckets(part, buckets, count)) return bad;

  // Each network must lie in its bucket, have a valid leaf, and start where the previous one ended.
  // The last must end at 2^64.
  End end;
  for (uint32_t i = 0; i < count; i += 1) {
    const uint32_t leaf = word(part, leaves + size_t{i} * 4);
    const uint32_t high = word(part, highs + size_t{i} * 4);
    const uint32_t low = word(part, lows + size_t{i} * 4);
    const size_t bucket = buckets + size_t{high >> 16} * 4;
    if (i < word(part, bucket) || i >= word(part, bucket + 4)) return bad;
    if (!is_leaf(leaf, region_count, 64)) return bad;
    if (high != end.high || low != end.low) return bad;
    if (!advance(end, prefix_length_of(leaf))) return bad;
  }
  return end.high == whole_space && check_slice_index(part) ? no_fault : bad;
}

}  // namespace

// True if `value`, in millionths of a degree, is within ±`degrees_max` degrees, or is unknown.
bool is_degrees(uint32_t value, int64_t degrees_max) noexcept {
  if (value == degrees_unknown) return true;
  const int64_t degrees = static_cast<int32_t>(value);
  return degrees <= degrees_max * 1'000'000 && degrees >= -degrees_max * 1'000'000;
}

Opened check_map(const Part& part) noexcept {
  const Opened bad = fault_at(TableFault::map, part, 0);
  const uint32_t region_count = field(part, offsetof(Map, region_count));
  const uint32_t regions = field(part, offsetof(Map, regions));
  if (region_count == 0 || region_count > regions_max) return bad;
  if (!holds(part, regions, region_count, sizeof(RegionRow))) return bad;

  for (uint32_t i = 0; i < region_count; i += 1) {
    const size_t row = regions + i * sizeof(RegionRow);
    if (!holds_text(part, word(part, row + offsetof(RegionRow, name)))) return bad;
    if (!is_degrees(word(part, row + offsetof(RegionRow, latitude)), 90)) return bad;
    if (!is_degrees(word(part, row + offsetof(RegionRow, longitude)), 180)) return bad;
  }

  if (!holds_text(part, field(part, offsetof(Map, name)))) return bad;
  if (const Opened o = check_v4(part, region_count); !sound(o)) return o;
  return check_v6(part, region_count);
}

}  // namespace azimuth
