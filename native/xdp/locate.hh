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
#include "xdp/bpf.hh"

namespace azimuth::xdp {

AZIMUTH_INLINE uint32_t locate_v4(Lane* lane, uint32_t map, uint32_t address) {
  const auto& head = segment_at<Map>(map);
  // The lane remembers the three lists, so that the next query can prefetch from them. A key is the
  // low half of a network's first address.
  const uint32_t buckets = lane->last_buckets = map + head.v4_buckets;
  const uint32_t keys = lane->last_keys = map + head.v4_keys;
  const uint32_t leaves = lane->last_leaves = map + head.v4_leaves;
  const uint32_t key = address & 0xffff;

  // Word b of `buckets` counts the networks that begin before bucket b. The search includes the
  // last of them, which may reach into the bucket. So `low` can be -1, and is compared as signed.
  uint64_t low = table_word(buckets, address >> 16) - 1u;
  uint64_t high = table_word(buckets, (address >> 16) + 1) - 1u;
  AZIMUTH_ROLLED
  for (uint32_t step = 0; step < map_search_steps_max; step += 1) {
    if (static_cast<int32_t>(low) >= static_cast<int32_t>(high)) break;
    const uint64_t middle =
        static_cast<uint32_t>((static_cast<int32_t>(low) + static_cast<int32_t>(high) + 1) >> 1);
    const uint64_t begin = table_at<uint16_t>(keys + static_cast<uint32_t>(middle) * 2);
    // If the middle network begins at or before the client, low = middle; else high = middle - 1.
    narrow(&low, &high, middle, at_most(begin, key));
  }
  return table_word(leaves, static_cast<uint32_t>(low));
}

// `client_high` and `client_low` are the first and the second 32 bits of the address. `highs` and
// `lows` list those of each network.
AZIMUTH_STEP locate_v6(uint32_t map, uint32_t client_high, uint32_t client_low) {
  const auto& head = segment_at<Map>(map);
  const uint32_t highs = map + head.v6_high;
  const uint32_t lows = map + head.v6_low;

  // Two adjacent words count the networks before the client's bucket and up to its end. A large
  // bucket is divided into slices, which have such words too.
  uint32_t counts = map + head.v6_buckets + (client_high >> 16) * 4;
  const uint32_t before = table_word(counts, 0);
  const uint32_t slices = count_slices(table_word(counts, 1) - before);
  // The map has a slice index only if there is room for it before the IPv4 lists.
  if (slices != 0 && head.v4_buckets > slice_index_at) {
    counts =
        map + slice_index_at + (count_slice_words(before) + find_slice(client_high, slices)) * 4;
  }

  // As in locate_v4, the search includes the last network that begins earlier.
  uint64_t low = table_word(counts, 0) - 1u;
  uint64_t high = table_word(counts, 1) - 1u;
  fetch_word(map + head.v6_leaves, static_cast<uint32_t>(high));
  AZIMUTH_ROLLED
  for (uint32_t step = 0; step < map_search_steps_max; step += 1) {
    if (static_cast<int32_t>(low) >= static_cast<int32_t>(high)) break;
    const uint64_t middle =
        static_cast<uint32_t>((static_cast<int32_t>(low) + static_cast<int32_t>(high) + 1) >> 1);
    const uint64_t first = table_word(highs, static_cast<uint32_t>(middle));

    // The second word matters only if the first is equal; `same` is then all ones, else 0. With 0,
    // the mask makes the read go to word 0, which is in the cache.
    const uint64_t same = 0 - at_most(first ^ client_high, 0);
    const uint64_t second = table_word(lows, static_cast<uint32_t>(middle & same));
    // This tests (first, second) <= (client_high, client_low). If the first words are equal and
    // `second` is greater, 1 is added to `first`, so that the test fails.
    narrow(&low, &high, middle,
           at_most(first + (at_most(second, client_low) ^ 1) * (same & 1), client_high));
  }
  return table_word(map + head.v6_leaves, static_cast<uint32_t>(low));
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

// Returns the leaf of the query's client subnet.
AZIMUTH_INLINE uint32_t locate_subnet(Lane* lane, uint32_t map) {
  if (lane == nullptr) return 0;
  const uint32_t family = lane->ecs_family == 1 ? 4 : 6;
  set_client(lane, lane->ecs_high, lane->ecs_low, family, lane->ecs_source);
  if (lane->client_family == 4) return locate_v4(lane, map, lane->client_high);
  return locate_v6(map, lane->client_high, lane->client_low);
}

// Returns the leaf of the query's source address.
AZIMUTH_INLINE uint32_t locate_resolver(Lane* lane, uint32_t map) {
  if (lane == nullptr) return 0;
  const uint32_t family = lane->family;
  set_client(lane, lane->asker_high, lane->asker_low, family, family == 4 ? 32 : 128);
  if (lane->client_family == 4) return locate_v4(lane, map, lane->client_high);
  return locate_v6(map, lane->client_high, lane->client_low);
}

}  // namespace azimuth::xdp
