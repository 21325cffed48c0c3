// SPDX-License-Identifier: Apache-2.0
//
// Hash constants and the mixing function. They are separate from hash.hh because the XDP program
// needs them and cannot include the C++ library.
#pragma once
#include <cstdint>

namespace azimuth {

// The hash of the root name: FNV-1a's offset basis.
constexpr uint32_t name_hash_root = 0x811c9dc5;
constexpr uint32_t fnv_prime = 0x01000193;

// 2^32 divided by the golden ratio, made odd.
constexpr uint32_t golden = 0x9e3779b9;

// In a rendezvous, hashes that are further apart than this never have the same cost
// (test/unit/serving/answer/members.test.ts).
constexpr uint32_t hash_gap = 4096;

// Spreads a hash for use as slot or shard number: murmur3's fmix32.
constexpr uint32_t mix_hash(uint32_t hash) noexcept {
  uint32_t h = hash;
  h = (h ^ (h >> 16)) * 0x85ebca6b;
  h = (h ^ (h >> 13)) * 0xc2b2ae35;
  return h ^ (h >> 16);
}

}  // namespace azimuth
