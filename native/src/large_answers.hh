// SPDX-License-Identifier: Apache-2.0
//
// Finds the bucket that limits the large answers to a network. Twin of `limitLarge` in
// src/serving/answer/limit.ts.
#pragma once
#include <cstdint>

#include "gen/limits.hh"

namespace azimuth {

// These buckets follow the sets of all others. The unit is a word.
constexpr uint32_t large_buckets_at = limit_sets * 2 * limit_ways;
constexpr uint32_t large_buckets = 1u << large_bucket_bits;

// An answer above this size is large.
constexpr uint32_t small_answer_size_max(uint32_t request_size) {
  return large_answer_factor * (request_size + udp_headers_size) - udp_headers_size;
}

// Returns the number of the bucket. `first` and `second` are the first two words of the address.
constexpr uint32_t find_large_bucket(uint32_t family, uint32_t first, uint32_t second,
                                     uint32_t key) {
  constexpr uint32_t spread = 0x9e3779b9;
  const uint32_t network = family == 4 ? first >> 8 : first * spread + (second >> 16);
  return (network ^ key) * spread >> (32 - large_bucket_bits);
}

}  // namespace azimuth
