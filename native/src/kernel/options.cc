// SPDX-License-Identifier: Apache-2.0
//
// Reads the EDNS options of a request, and checks their format. A has_ bit in `q.options` notes a
// valid option. A bad_ bit notes one that is an error only with some transports or settings, which
// judge.cc checks. Twin of src/serving/answer/options.ts, whose invariant O1 holds here too.
#include <algorithm>

#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

using Octets = std::span<const uint8_t>;

constexpr uint32_t cookie_size_min = 16;
constexpr uint32_t cookie_size_max = 40;
static_assert(sizeof(Question::cookie) == cookie_size_max);

uint32_t u16(Octets packet, uint32_t at) noexcept {
  return static_cast<uint32_t>(packet[at]) << 8 | packet[at + 1];
}

// Notes an option that must have no data in a request. Returns false if it has some.
bool parse_empty(uint32_t size, uint32_t bit, Question& q) noexcept {
  if (size != 0) return false;
  q.options |= bit;
  return true;
}

// Of several cookies only the first counts (RFC 7873 §5.2).
void parse_cookie(Octets packet, uint32_t at, uint32_t size, Question& q) noexcept {
  if ((q.options & (has_cookie | bad_cookie)) != 0) return;
  const bool has_valid_size =
      size == client_cookie_size || (size >= cookie_size_min && size <= cookie_size_max);
  q.options |= has_valid_size ? has_cookie : bad_cookie;
  if (!has_valid_size) return;
  q.cookie_size = size;
  std::copy_n(packet.begin() + at, size, q.cookie.begin());
}

// Reads the client subnet: family (2 octets; 1 is IPv4, 2 IPv6), source prefix length, scope,
// address. Returns false if it is repeated or malformed (RFC 7871 §7.1.2).
bool parse_ecs(Octets packet, uint32_t at, uint32_t size, Question& q) noexcept {
  const bool repeated = q.ecs_family != 0;
  q.ecs_family = 0;
  if (repeated || size < 4) return false;

  const uint32_t family = u16(packet, at);
  const uint32_t source = packet[at + 2];
  if (family != 1 && family != 2) return false;
  if (source > (family == 1 ? ecs_v4_bits_max : ecs_v6_bits_max)) return false;
  const uint32_t octets = (source + 7) >> 3;
  // A query must have scope 0, and just the octets that its prefix needs.
  if (packet[at + 3] != 0 || size != 4 + octets) return false;

  q.ecs_address.fill(0);
  for (uint32_t i = 0; i < octets; i += 1) q.ecs_address[i] = packet[at + 4 + i];
  // The bits after the prefix must be zero.
  if ((source & 7) != 0 && (q.ecs_address[octets - 1] & (0xffu >> (source & 7))) != 0) return false;

  q.ecs_family = family;
  q.ecs_source = source;
  return true;
}

// Reads one option. Returns false if it is malformed for every transport and setting.
bool parse_option(Octets packet, uint32_t at, uint32_t code, uint32_t size, Question& q) noexcept {
  switch (code) {
    case option_ecs:
      return parse_ecs(packet, at, size, q);
    case option_cookie:
      parse_cookie(packet, at, size, q);
      return true;
    case option_padding:
      q.options |= has_padding;
      return true;
    case option_keepalive:
      q.options |= size == 0 ? has_keepalive : bad_keepalive;
      return true;
    case option_nsid:
      return parse_empty(size, has_nsid, q);
    case option_zoneversion:
      return parse_empty(size, has_zoneversion, q);
    case option_expire:
      return parse_empty(size, has_expire, q);
    default:
      return true;
  }
}

}  // namespace

Verdict parse_options(Octets packet, uint32_t from, uint32_t end, Question& q) noexcept {
  uint32_t at = from;
  while (at < end) {
#ifndef AZIMUTH_PLANTED_FAULT  // For test/fuzz alone: without this check a fuzzer must fail.
    if (at + 4 > end) return Verdict::Formerr;
#endif
    const uint32_t code = u16(packet, at);
    const uint32_t size = u16(packet, at + 2);
    at += 4;
    if (at + size > end || !parse_option(packet, at, code, size, q)) return Verdict::Formerr;
    at += size;
  }
  return Verdict::Ok;
}

}  // namespace azimuth
