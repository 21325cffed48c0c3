// SPDX-License-Identifier: Apache-2.0
//
// The hash of names, as the table's builder took it: label by label from the root inwards.
//
// Why it is so, and what it promises, stands in src/base/common/hash.ts, the twin of this file. The
// results are part of the table format: a difference of one bit finds nothing.
#pragma once
#include <cstdint>
#include <span>

#include "src/mix.hh"

namespace azimuth {

// Extends the hash of a parent by one lower-case label in front of it, its length octet first.
constexpr uint32_t hash_label(uint32_t parent, std::span<const uint8_t> label) noexcept {
  uint32_t hash = (parent ^ static_cast<uint32_t>(label.size())) * fnv_prime;
  for (const uint8_t octet : label) hash = (hash ^ octet) * fnv_prime;
  return hash;
}

}  // namespace azimuth
