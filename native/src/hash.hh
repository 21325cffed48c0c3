// SPDX-License-Identifier: Apache-2.0
//
// The hash of domain names in the table: FNV-1a, label by label, starting at the root.
//
// The twin src/base/common/hash.ts explains the design. The results are part of the table format,
// so both must agree in every bit.
#pragma once
#include <cstdint>
#include <span>

#include "src/mix.hh"

namespace azimuth {

// Extends the hash of a parent name by one lower-case label. The label's length is hashed first.
constexpr uint32_t hash_label(uint32_t parent, std::span<const uint8_t> label) noexcept {
  uint32_t hash = (parent ^ static_cast<uint32_t>(label.size())) * fnv_prime;
  for (const uint8_t octet : label) hash = (hash ^ octet) * fnv_prime;
  return hash;
}

}  // namespace azimuth
