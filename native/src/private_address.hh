// SPDX-License-Identifier: Apache-2.0
//
// Recognises the addresses that no client on the Internet has. Twin of
// src/serving/answer/private-address.ts.
#pragma once
#include <cstdint>

namespace azimuth {

// `first` is the first 32 bits of an address of `family` 4 or 6.
constexpr bool is_private_address(uint32_t family, uint32_t first) {
  // fc00::/7 and fe80::/9.
  if (family != 4) return first >> 25 == 0x7e || first >> 23 == 0x1fd;

  const uint32_t octet = first >> 24;
  if (octet == 0 || octet == 10 || octet == 127 || octet >= 224) return true;
  // 100.64/10, 169.254/16, 172.16/12, 192.0.0/24, 192.168/16 and 198.18/15.
  return first >> 22 == 0x191 || first >> 16 == 0xa9fe || first >> 20 == 0xac1 ||
         first >> 8 == 0xc00000 || first >> 16 == 0xc0a8 || first >> 17 == 0x6309;
}

// An IPv4 address is the first 32 bits of `high`.
constexpr bool is_loopback(uint32_t family, uint64_t high, uint64_t low) {
  return family == 4 ? high >> 56 == 127 : high == 0 && low == 1;
}

}  // namespace azimuth
