// SPDX-License-Identifier: Apache-2.0
//
// The hash by which a variant is found. Twin of src/serving/table/variant-key.ts, which has the reasons.
// It needs no C++ library, so that the program at XDP can use it too.
#pragma once
#include <cstdint>

#include "src/mix.hh"

namespace azimuth {

struct VariantHash {
  uint32_t high;
  uint32_t low;
};

// Of a record whose RDATA has `size` octets, before the first of them.
constexpr VariantHash begin_record(uint32_t seed, uint32_t size) noexcept { return {seed, size}; }

// With the next four octets, as a little-endian word; zeros stand behind the end.
constexpr VariantHash hash_word(VariantHash record, uint32_t word) noexcept {
  const uint32_t high = mix_hash(record.high ^ word);
  return {high, mix_hash(record.low + high)};
}

constexpr VariantHash add_record(VariantHash sum, VariantHash record) noexcept {
  return {sum.high + record.high, sum.low + record.low};
}

// The number of the entry, of `count` above 0, that the pilot of its bucket gives to a hash.
constexpr uint32_t place_of(uint32_t low, uint32_t pilot, uint32_t count) noexcept {
  return (mix_hash(low ^ pilot) >> 1) % count;
}

}  // namespace azimuth
