// SPDX-License-Identifier: Apache-2.0
//
// SHA-256 for the digests of table segments (src/serving/table/digest.ts). The implementation in
// Node.js may be out of reach, and its call costs too much for small segments.
#pragma once
#include <array>
#include <cstdint>
#include <span>

namespace azimuth {

using Sha256 = std::array<uint8_t, 32>;

Sha256 sha256(std::span<const uint8_t> octets) noexcept;

// `SHA256` of OpenSSL, or null. The addon sets it when it is loaded. On a processor without SHA
// instructions it is twice as fast, so it gets the large segments.
extern uint8_t* (*host_sha256)(const uint8_t* octets, size_t size, uint8_t* digest);

// Like `sha256`, without the processor's SHA instructions, for tests.
Sha256 sha256_portable(std::span<const uint8_t> octets) noexcept;

}  // namespace azimuth
