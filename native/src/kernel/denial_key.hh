// SPDX-License-Identifier: Apache-2.0
//
// The numeric prefix of an NSEC or NSEC3 search key, which makes most comparisons cheap. Twin of
// keyPrefix of src/serving/table/denial-key.ts.
#pragma once
#include <cstdint>
#include <span>

namespace azimuth {

// The first 4 octets of a key as a big-endian number. Keys with different prefixes sort like their
// prefixes.
constexpr uint32_t key_prefix(std::span<const uint8_t> key) noexcept {
  uint32_t prefix = 0;
  for (size_t i = 0; i < 4; i += 1) prefix = prefix << 8 | (i < key.size() ? key[i] : 0u);
  return prefix;
}

}  // namespace azimuth
