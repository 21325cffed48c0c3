// SPDX-License-Identifier: Apache-2.0
//
// Checks and creates DNS server cookies in the XDP program (RFC 7873, RFC 9018). BIND sends a
// cookie with each query by default, so without this file most of its queries would be passed to
// the sockets. Twin of src/serving/answer/cookie.ts.
#pragma once
#include "xdp/bpf.hh"

namespace azimuth::xdp {

constexpr uint32_t cookie_version = 1;

AZIMUTH_INLINE uint64_t rotate(uint64_t value, uint32_t by) {
  return value << by | value >> (64 - by);
}

struct Sip {
  uint64_t v0, v1, v2, v3;
};

AZIMUTH_INLINE void sip_round(Sip& s) {
  s.v0 += s.v1;
  s.v1 = rotate(s.v1, 13) ^ s.v0;
  s.v0 = rotate(s.v0, 32);
  s.v2 += s.v3;
  s.v3 = rotate(s.v3, 16) ^ s.v2;
  s.v0 += s.v3;
  s.v3 = rotate(s.v3, 21) ^ s.v0;
  s.v2 += s.v1;
  s.v1 = rotate(s.v1, 17) ^ s.v2;
  s.v2 = rotate(s.v2, 32);
}

// Computes SipHash-2-4 of `lane->hashed` into `lane->sip`. `secret` is the index of the key. The
// input has 20 octets with an IPv4 address, and 32 with IPv6.
AZIMUTH_STEP hash_cookie(Lane* lane, uint32_t secret) {
  if (lane == nullptr) return 0;
  const uint64_t at = (secret > 2 ? 2 : secret) * cookie_secret_size;
  const auto* key =
      value_of<MapNumber::settings>() + offsetof(Settings, cookie_secrets) + below<64>(at);
  const uint64_t k0 = *reinterpret_cast<const uint64_t*>(key);
  const uint64_t k1 = *reinterpret_cast<const uint64_t*>(key + 8);
  // The initial constants of SipHash.
  Sip s = {k0 ^ 0x736f6d6570736575u, k1 ^ 0x646f72616e646f6du, k0 ^ 0x6c7967656e657261u,
           k1 ^ 0x7465646279746573u};

  // The number of whole words of the input. One more word follows them, with the remaining octets,
  // and the input's length in its top octet.
  const uint32_t whole = lane->family == 4 ? 2 : 4;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 5; i += 1) {
    if (i > whole) break;
    uint64_t word = lane->hashed[i];
    if (i == whole)
      word = whole == 2 ? uint64_t{20} << 56 | (word & 0xffffffff) : uint64_t{32} << 56;
    s.v3 ^= word;
    sip_round(s);
    sip_round(s);
    s.v0 ^= word;
  }

  s.v2 ^= 0xff;
  AZIMUTH_UNROLLED
  for (uint32_t i = 0; i < 4; i += 1) sip_round(s);
  lane->sip = s.v0 ^ s.v1 ^ s.v2 ^ s.v3;
  return 0;
}

// Returns 1 plus the index of the secret that made the request's cookie, or 0 if the cookie is
// invalid or expired.
AZIMUTH_STEP find_secret(Lane* lane, uint32_t age) {
  if (lane == nullptr) return 0;
  // The three words of a cookie are: client cookie; version, reserved octets and time; hash.
  if ((lane->cookie[1] & 0xff) != cookie_version) return 0;
  // The age is negative if the cookie was made by a server whose clock is ahead.
  if (static_cast<int32_t>(age) > static_cast<int32_t>(cookie_age_max_secs)) return 0;
  if (static_cast<int32_t>(age) < -static_cast<int32_t>(cookie_ahead_max_secs)) return 0;

  const uint32_t count = settings_now().cookie_secret_count;
  lane->hashed[1] = lane->cookie[1];
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < cookie_secrets_max; i += 1) {
    if (i >= count) break;
    hash_cookie(lane, i);
    if (lane->sip == lane->cookie[2]) return i + 1;
  }
  return 0;
}

// Checks the cookie of the request, and replaces it by that of the answer. Does nothing if there is
// none, or cookies are off.
AZIMUTH_STEP check_cookie(Lane* lane) {
  if (lane == nullptr) return passed_option;
  const auto& settings = settings_now();
  lane->is_proved = 0;
  if (settings.cookie_secret_count == 0) lane->cookie_size = 0;
  if (lane->cookie_size == 0) return go_on;

  const uint32_t now = load<const volatile Constants>(value_of<MapNumber::constants>()).unix_secs;
  const uint32_t age = now - swap32(static_cast<uint32_t>(lane->cookie[1] >> 32));
  // Client cookie, version and time, client address.
  lane->hashed[0] = lane->cookie[0];
  lane->hashed[2] = swap64(lane->asker_high);
  lane->hashed[3] = swap64(lane->asker_low);
  lane->hashed[4] = 0;

  const uint32_t secret = lane->cookie_size == cookie_size ? find_secret(lane, age) : 0;
  lane->is_proved = secret != 0 ? 1 : 0;
  // A client cookie alone is not invalid: it is counted as none.
  const uint32_t failure_counter = lane->cookie_size == cookie_size
                                       ? offsetof(Counters, cookie_invalid)
                                       : offsetof(Counters, cookie_none);
  lane->cookie_counter = secret != 0 ? offsetof(Counters, cookie_valid) : failure_counter;

  // A young cookie that was made with the current secret is returned unchanged.
  if (secret == 1 && static_cast<int32_t>(age) <= static_cast<int32_t>(cookie_renew_secs)) {
    return go_on;
  }
  if (secret == 0 && has(settings.flags, SettingsFlag::DemandCookie)) return passed_option;

  // Make a new server cookie with the current secret, number 0.
  lane->hashed[1] = uint64_t{swap32(now)} << 32 | cookie_version;
  hash_cookie(lane, 0);
  lane->cookie[1] = lane->hashed[1];
  lane->cookie[2] = lane->sip;
  return go_on;
}

}  // namespace azimuth::xdp
