// SPDX-License-Identifier: Apache-2.0
//
// SHA-256 for the digests of table segments (src/serving/table/digest.ts). Node-API gives no access
// to the implementation in Node.js.
#pragma once
#include <array>
#include <cstdint>
#include <span>

namespace azimuth {

using Sha256 = std::array<uint8_t, 32>;

Sha256 sha256(std::span<const uint8_t> octets) noexcept;

// The same without the processor's SHA instructions, for tests.
Sha256 sha256_portable(std::span<const uint8_t> octets) noexcept;

}  // namespace azimuth
