// SPDX-License-Identifier: Apache-2.0
//
// Twin of src/serving/table/map-slices.ts, which describes the second index of a map's IPv6 networks.
#pragma once
#include "gen/layout.hh"

namespace azimuth {

constexpr uint32_t slice_index_at = sizeof(Segment) + sizeof(Map);

constexpr uint32_t count_slice_words(uint32_t networks) { return networks >> 2; }

// With 0, the bucket is not divided.
constexpr uint32_t count_slices(uint32_t networks) {
  const uint32_t words = count_slice_words(networks);
  return words == 0 ? 0 : words > 0x8000 ? 0x7fff : words - 1;
}

constexpr uint32_t find_slice(uint32_t high, uint32_t slices) {
  return (high & 0xffff) * slices >> 16;
}

}  // namespace azimuth
