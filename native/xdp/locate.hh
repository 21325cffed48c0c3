// SPDX-License-Identifier: Apache-2.0
//
// Looks a client's address up in a geographic map, in the XDP program. The result is a leaf: one
// word with the region, the prefix length of the matching network, and the layer. Twin of
// src/serving/answer/locate.ts.
//
// A map is a sorted list of networks that cover all addresses. The client's is the last one that
// begins at or before its address. The networks that begin with the same 16 bits form a "bucket",
// and a binary search continues there. It has no branch except its exit. With a branch in each of
// 28 steps there would be 2^28 paths, and the verifier walks them all.
#pragma once
#include "src/map_slices.hh"
#include "xdp/near.hh"

namespace azimuth::xdp {

// The networks that can contain an address of a bucket or slice. The first of them begins earlier,
// and is −1 if there is none.
struct Range {
  uint32_t first;
  uint32_t count;
};

// The word at `counts` is the number of networks before a bucket or slice, and the next word the
// number up to its end.
AZIMUTH_INLINE Range read_range(uint32_t counts) {
  const uint32_t* words = &table_at<uint32_t>(counts);
  return {words[0] - 1, words[1] - words[0] + 1};
}

// Returns the last network that begins at or before the client. For those, `distance` is negative.
template <typename Distance>
AZIMUTH_INLINE uint32_t search_networks(Range range, Distance distance) {
  AZIMUTH_ROLLED
  for (uint32_t step = 0; step < map_search_steps_max; step += 1) {
    if (range.count <= 1) break;
    const uint32_t half = range.count / 2;
    range.first += half & sign_mask(distance(range.first + half));
    range.count -= half;
  }
  return range.first;
}

// The counts of an IPv4 address, for read_range.
AZIMUTH_INLINE uint32_t find_v4_counts(const MapLists& map, uint32_t address) {
  return map.v4_buckets + (address >> 16) * 4;
}

// Those of the IPv6 address that begins with `high`: of its slice, if its bucket is divided.
AZIMUTH_INLINE uint32_t find_v6_counts(uint32_t map, const Map& head, uint32_t high) {
  const uint32_t counts = map + head.v6_buckets + (high >> 16) * 4;
  const Range bucket = read_range(counts);
  const uint32_t slices = count_slices(bucket.count - 1);
  // The map has a slice index only if there is room for it before the IPv4 lists.
  if (slices == 0 || head.v4_buckets <= slice_index_at) return counts;
  return map + slice_index_at +
         (count_slice_words(bucket.first + 1) + find_slice(high, slices)) * 4;
}

AZIMUTH_INLINE uint32_t locate_v4(const MapLists& map, uint32_t address) {
  // A key is the low half of a network's first address.
  const uint32_t keys = map.v4_keys;
  const uint64_t next_key = (address & 0xffff) + 1;
  const auto distance = [&](uint32_t i) { return table_at<uint16_t>(keys + i * 2) - next_key; };
  const uint32_t network = search_networks(read_range(find_v4_counts(map, address)), distance);
  return table_word(map.v4_leaves, network);
}

// `client_high` and `client_low` are the first and the second 32 bits of the address. `highs` and
// `lows` list those of each network.
AZIMUTH_STEP locate_v6(uint32_t map, uint32_t client_high, uint32_t client_low) {
  const auto& head = segment_at<Map>(map);
  const uint32_t highs = map + head.v6_high;
  const uint32_t lows = map + head.v6_low;
  const uint32_t leaves = map + head.v6_leaves;
  const auto distance = [&](uint32_t i) {
    const uint64_t high = table_word(highs, i);
    // The second word matters only if the first is equal. Otherwise the mask makes the read go to
    // word 0, which is in the cache.
    const uint64_t low = table_word(lows, i & sign_mask((high ^ client_high) - 1));
    // A subtraction of two words, which borrows 1 if the network's second word is at most the
    // client's. Word 0 is that of the address 0, so it always does.
    return high - client_high + sign_mask(low - client_low - 1);
  };
  return table_word(leaves,
                    search_networks(read_range(find_v6_counts(map, head, client_high)), distance));
}

// `base` is the number of IPv6 bits before the IPv4 address. It is added to the ECS scope.
AZIMUTH_INLINE void use_embedded_v4(Lane* lane, uint32_t address, uint32_t base) {
  lane->client_family = 4;
  lane->client_high = address;
  lane->client_low = 0;
  lane->scope_base = base;
}

// Makes the address high:low, of `family` 4 or 6, the lane's client. Its first `bits` bits are
// known, and the rest are zero. An embedded IPv4 address is extracted.
AZIMUTH_INLINE void set_client(Lane* lane, uint64_t high, uint64_t low, uint32_t family,
                               uint32_t bits) {
  const auto first = static_cast<uint32_t>(high >> 32);
  const auto second = static_cast<uint32_t>(high);
  lane->client_family = family;
  lane->client_high = first;
  lane->client_low = 0;
  lane->scope_base = 0;
  if (family == 4) return;

  lane->client_low = second;
  // 6to4, 2002::/16: the IPv4 address follows the first 16 bits.
  if (first >> 16 == 0x2002) {
    if (bits >= 16) use_embedded_v4(lane, first << 16 | second >> 16, 16);
    return;
  }

  if (bits < 96) return;
  const auto third = static_cast<uint32_t>(low >> 32);
  const auto last = static_cast<uint32_t>(low);
  if (high == 0 && (third == 0xffff || third == 0xffff0000)) {
    // IPv4-mapped ::ffff:0:0/96 and IPv4-translated ::ffff:0:0:0/96.
    use_embedded_v4(lane, last, 96);
  } else if (high == 0x0064ff9b00000000 && third == 0) {
    // The NAT64 prefix 64:ff9b::/96.
    use_embedded_v4(lane, last, 96);
  } else if (first == 0x20010000) {
    // Teredo, 2001::/32, has the client's address with all bits inverted. Unknown bits stay zero.
    const auto known = static_cast<uint32_t>(~uint64_t{0} << ((128 - bits) & 63));
    use_embedded_v4(lane, ~last & known, 96);
  }
}

// These two prefetch what the client's lookup reads first and second. They assume the map that was
// used last, ignore embedded IPv4, and change no result.
AZIMUTH_INLINE void fetch_counts(Lane* lane) {
  const MapLists& map = lane->map;
  const bool has_subnet = lane->ecs_family != 0;
  const auto high = static_cast<uint32_t>((has_subnet ? lane->ecs_high : lane->asker_high) >> 32);
  if (has_subnet ? lane->ecs_family == 1 : lane->family == 4) {
    lane->fetched = {high, find_v4_counts(map, high), map.v4_keys, 2, map.v4_leaves};
  } else {
    const auto& head = segment_at<Map>(map.ref);
    lane->fetched = {high, find_v6_counts(map.ref, head, high), map.ref + head.v6_high, 4,
                     map.ref + head.v6_leaves};
  }
  fetch_word(lane->fetched.counts, 0);
}

AZIMUTH_INLINE void fetch_network(Lane* lane) {
  const FetchedClient& client = lane->fetched;
  const Range range = read_range(client.counts);
  // Networks are spread about evenly over their bucket.
  const uint32_t guess = range.first + (range.count * (client.high & 0xffff) >> 16);
  fetch_word((client.keys + guess * client.key_size) & ~3u, 0);
  fetch_word(client.leaves, guess);
}

// Returns the leaf of the query's client subnet.
AZIMUTH_INLINE uint32_t locate_subnet(Lane* lane) {
  const uint32_t family = lane->ecs_family == 1 ? 4 : 6;
  set_client(lane, lane->ecs_high, lane->ecs_low, family, lane->ecs_source);
  if (lane->client_family == 4) return locate_v4(lane->map, lane->client_high);
  return locate_v6(lane->map.ref, lane->client_high, lane->client_low);
}

// Returns the leaf of the query's source address.
AZIMUTH_INLINE uint32_t locate_resolver(Lane* lane) {
  const uint32_t family = lane->family;
  set_client(lane, lane->asker_high, lane->asker_low, family, family == 4 ? 32 : 128);
  if (lane->client_family == 4) return locate_v4(lane->map, lane->client_high);
  return locate_v6(lane->map.ref, lane->client_high, lane->client_low);
}

}  // namespace azimuth::xdp
