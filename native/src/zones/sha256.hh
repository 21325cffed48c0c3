// SPDX-License-Identifier: Apache-2.0
//
// SHA-256, for the digests of segments (src/serving/table/digest.ts). Node-API does not offer that of Node.js.
#pragma once
#include <array>
#include <cstdint>
#include <span>

namespace azimuth {

using Sha256 = std::array<uint8_t, 32>;

Sha256 sha256(std::span<const uint8_t> octets) noexcept;

// The same without instructions of the processor's own, for tests.
Sha256 sha256_portable(std::span<const uint8_t> octets) noexcept;

}  // namespace azimuth
