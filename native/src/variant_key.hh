// SPDX-License-Identifier: Apache-2.0
//
// The hash that finds the precomputed signature for a variant (one possible answer of a steered
// RRset). Each record is hashed separately and the results are added, so their order does not
// matter. The twin src/serving/table/variant-key.ts explains the design. It avoids the C++ library,
// so that the XDP program can use it too.
#pragma once
#include <cstdint>

#include "src/mix.hh"

namespace azimuth {

struct VariantHash {
  uint32_t high;
  uint32_t low;
};

// Starts the hash of a record whose RDATA has `size` octets.
constexpr VariantHash begin_record(uint32_t seed, uint32_t size) noexcept { return {seed, size}; }

// Adds the next four octets of RDATA, as a little-endian word padded with zeros.
constexpr VariantHash hash_word(VariantHash record, uint32_t word) noexcept {
  const uint32_t high = mix_hash(record.high ^ word);
  return {high, mix_hash(record.low + high)};
}

constexpr VariantHash add_record(VariantHash sum, VariantHash record) noexcept {
  return {sum.high + record.high, sum.low + record.low};
}

// Returns the entry, below `count`, for a hash. `pilot` is the value of its bucket that makes the
// hash free of collisions. `count` must not be 0.
constexpr uint32_t place_of(uint32_t low, uint32_t pilot, uint32_t count) noexcept {
  return (mix_hash(low ^ pilot) >> 1) % count;
}

}  // namespace azimuth
