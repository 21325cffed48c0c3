// SPDX-License-Identifier: Apache-2.0
//
// Finishes an answer in the XDP program: it writes OPT with client subnet, cookie and NSID, and
// then the header. `set_limit` reserves the space of OPT before the first record is written. Twin
// of src/serving/answer/edns.ts and identity.ts.
#pragma once
#include "xdp/respond.hh"

namespace azimuth::xdp {

// Decimal digits of the largest 32-bit number.
constexpr uint32_t digits_max = 10;

// Counts the decimal digits of a number: 1, plus 1 for each power of ten that is at most the
// number.
AZIMUTH_STEP digits_of(uint32_t value) {
  uint64_t digits = 1;
  uint64_t power = 10;
  AZIMUTH_ROLLED
  for (uint32_t i = 1; i < digits_max; i += 1, power *= 10) digits += at_most(power, value);
  return static_cast<uint32_t>(digits);
}

// Writes a decimal number at `lane->nsid_at`, and advances that offset.
AZIMUTH_STEP write_number(Lane* lane, uint32_t value) {
  if (lane == nullptr) return 0;
  const uint32_t digits = digits_of(value);
  const uint32_t end = lane->nsid_at + digits;
  uint32_t left = value;
  AZIMUTH_ROLLED
  for (uint32_t i = 1; i <= digits_max; i += 1) {
    if (i > digits) break;
    *message_at(lane, end - i) = static_cast<uint8_t>('0' + left % 10);
    left /= 10;
  }
  lane->nsid_at = end;
  return 0;
}

// Writes octet `index` of the configured identity. Two octet values are marks, which stand for the
// number of the worker and for the revision; for those it writes the number.
AZIMUTH_STEP write_mark(Lane* lane, uint32_t index) {
  if (lane == nullptr) return 0;
  const auto* nsid = value_of<MapNumber::settings>() + offsetof(Settings, nsid);
  const uint32_t octet = nsid[below<identity_size_max>(index)];
  if (octet == static_cast<uint32_t>(IdentityMark::Worker)) {
    return write_number(lane, load<Constants>(value_of<MapNumber::constants>()).worker);
  }
  if (octet == static_cast<uint32_t>(IdentityMark::Revision)) {
    return write_number(lane, segment_at<Directory>(lane->root).revision_low);
  }
  *message_at(lane, lane->nsid_at) = static_cast<uint8_t>(octet);
  lane->nsid_at += 1;
  return 0;
}

// Writes the server's identity (RFC 5001) at `at`, and notes its size.
AZIMUTH_STEP write_identity(Lane* lane, uint32_t at) {
  if (lane == nullptr) return 0;
  const uint32_t count = settings_now().nsid_size;
  lane->nsid_at = at;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < identity_size_max; i += 1) {
    if (i >= count || lane->nsid_at >= at + identity_size_max) break;
    write_mark(lane, i);
  }

  const uint32_t size = lane->nsid_at - at;
  lane->nsid_size = size > identity_size_max ? identity_size_max : size;
  return 0;
}

// Sets the size limit of an answer with EDNS (RFC 6891 §6.2.3), and reserves the space of OPT.
AZIMUTH_INLINE void set_opt_limit(Lane* lane) {
  const uint32_t server_limit = load<Constants>(value_of<MapNumber::constants>()).answer_size_max;
  // `payload_size` is what the client accepts. Less than 512 counts as 512.
  const uint32_t offer =
      lane->payload_size < udp_plain_size_max ? udp_plain_size_max : lane->payload_size;
  const uint32_t limit = offer < server_limit ? offer : server_limit;
  lane->limit = limit < lane->room ? limit : lane->room;
  // `is_cut`: the interface's room has lowered the limit. An answer that does not fit is then
  // passed to the sockets, not truncated.
  lane->is_cut = limit > lane->room ? 1 : 0;

  // Write the identity only to learn its size. The answer overwrites it.
  if (lane->wants_nsid != 0) write_identity(lane, lane->end);
  // Each option has 4 octets of code and length. The client subnet has 4 more in front of its
  // address.
  const uint32_t subnet = lane->ecs_family == 0 ? 0 : 8 + ((lane->ecs_source + 7) >> 3);
  const uint32_t cookie = lane->cookie_size == 0 ? 0 : 4 + cookie_size;
  const uint32_t identity = lane->nsid_size == 0 ? 0 : 4 + lane->nsid_size;
  lane->reserve = opt_head_size + subnet + cookie + identity;
}

// Sets `lane->limit`, the largest size of the answer, and `lane->reserve`, the part of it that OPT
// needs.
AZIMUTH_INLINE void set_limit(Lane* lane) {
  lane->limit = udp_plain_size_max;
  lane->reserve = 0;
  lane->is_cut = 0;
  lane->nsid_size = 0;
  if (lane->edns != 0) set_opt_limit(lane);
}

// Writes OPT with client subnet, cookie and NSID (RFC 6891 §6.1, RFC 7871 §7.2.2, RFC 7873 §4,
// RFC 5001).
AZIMUTH_INLINE void write_opt(Lane* lane) {
  uint32_t at = lane->at;
  // The octets that the subnet's prefix needs, rounded up.
  const uint32_t octets = (lane->ecs_source + 7) >> 3;
  const uint32_t size = lane->reserve;
  const auto& constants = load<Constants>(value_of<MapNumber::constants>());
  // Of our RCODEs, only BADCOOKIE has more than four bits. `code` is the extended RCODE (1) in the
  // high octet, and the EDNS version (0) in the low one.
  const uint32_t code = lane->rcode == rcode_badcookie ? 0x100 : 0;
  // The root as owner; then type, payload size, extended RCODE with version, and flags. `load`
  // returns a reference, so it can be assigned to.
  uint8_t* opt = message_at(lane, at);
  opt[0] = 0;
  load<uint64_t>(opt + 1) = wire_words(type_opt, constants.answer_size_max, code, lane->dnssec_ok);
  load<uint16_t>(opt + 9) = static_cast<uint16_t>(swap16(size - opt_head_size));
  lane->at = at + size;
  at += opt_head_size;

  if (lane->ecs_family != 0) {
    uint8_t* subnet = opt + opt_head_size;
    load<uint64_t>(subnet) =
        wire_words(option_ecs, 4 + octets, lane->ecs_family, lane->ecs_source << 8 | lane->scope);
    load<uint64_t>(subnet + 8) = swap64(lane->ecs_high);
    load<uint64_t>(subnet + 16) = swap64(lane->ecs_low);
    at += 8 + octets;
  }

  if (lane->cookie_size != 0) {
    uint8_t* cookie = message_at(lane, at);
    load<uint32_t>(cookie) = swap32(option_cookie << 16 | cookie_size);
    for (uint32_t i = 0; i < 3; i += 1) load<uint64_t>(cookie + 4 + i * 8) = lane->cookie[i];
    at += 4 + cookie_size;
  }

  if (lane->nsid_size == 0) return;
  write_u16(lane, at, option_nsid);
  write_u16(lane, at + 2, lane->nsid_size);
  write_identity(lane, at + 4);
}

// Writes OPT and the header. Afterwards `lane->at` is the size of the answer.
AZIMUTH_INLINE uint32_t finish(Lane* lane) {
  if (lane == nullptr) return 0;
  if (lane->edns != 0) write_opt(lane);

  // Write whole words, because the copy into the frame reads whole words.
  uint64_t& first = load<uint64_t>(message_of(lane));
  // The word is little-endian: octets 0 and 1 are the ID, 2 and 3 the flags, 4 and 5 QDCOUNT, 6 and
  // 7 ANCOUNT. Keep the ID, the opcode and RD (0x79) and QDCOUNT. Add QR (0x80), AA and TC, the
  // RCODE and ANCOUNT.
  const uint64_t kept = first & 0x0000ffff0079ffff;
  first =
      kept | (0x80 | lane->flags) << 16 | lane->rcode << 24 | uint64_t{swap16(lane->answers)} << 48;
  // NSCOUNT and ARCOUNT. `edns` is 1 if there is an OPT record, which counts too.
  load<uint32_t>(message_of(lane) + 8) =
      swap16(lane->authorities) | swap16(lane->additionals + lane->edns) << 16;
  return 0;
}

}  // namespace azimuth::xdp
