// SPDX-License-Identifier: Apache-2.0
//
// Arithmetic for the slice index, a second index that divides a bucket of a map's IPv6 networks
// into equal address ranges ("slices"). The twin src/serving/table/map-slices.ts describes it.
#pragma once
#include "gen/layout.hh"

namespace azimuth {

constexpr uint32_t slice_index_at = sizeof(Segment) + sizeof(Map);

constexpr uint32_t count_slice_words(uint32_t networks) { return networks >> 2; }

// Returns the number of slices in a bucket with this many networks; 0 means that it is not divided.
constexpr uint32_t count_slices(uint32_t networks) {
  const uint32_t words = count_slice_words(networks);
  return words == 0 ? 0 : words > 0x8000 ? 0x7fff : words - 1;
}

// Returns the slice of an address, by the 16 bits that follow those of its bucket.
constexpr uint32_t find_slice(uint32_t high, uint32_t slices) {
  return (high & 0xffff) * slices >> 16;
}

}  // namespace azimuth
