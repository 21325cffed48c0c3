// SPDX-License-Identifier: Apache-2.0
//
// SHA-1, only for the owner names of NSEC3 records. Twin of src/base/common/sha1.ts, which explains
// why no library is used.
#pragma once
#include <cstdint>
#include <span>

namespace azimuth {

constexpr uint32_t sha1_size = 20;

// Writes the digest of `octets` to `out`. The two may overlap.
void sha1(std::span<const uint8_t> octets, std::span<uint8_t, sha1_size> out) noexcept;

// The same without the processor's SHA instructions, for tests.
void sha1_portable(std::span<const uint8_t> octets, std::span<uint8_t, sha1_size> out) noexcept;

}  // namespace azimuth
