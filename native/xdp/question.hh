// SPDX-License-Identifier: Apache-2.0
//
// Parses the query in the lane, in the XDP program: header, name, type and EDNS options. It accepts
// only a plain, valid query. Everything else is passed to the sockets, so this file produces no
// errors. Twin of src/serving/answer/parse.ts and options.ts.
#pragma once
#include "src/codes.hh"
#include "src/mix.hh"
#include "xdp/near.hh"

namespace azimuth::xdp {

constexpr uint32_t opt_head_size = 11;
// A query with more EDNS options is passed.
constexpr uint32_t options_known = 8;
constexpr uint32_t option_nsid = 3;
constexpr uint32_t option_ecs = 8;
constexpr uint32_t option_expire = 9;
constexpr uint32_t option_cookie = 10;
constexpr uint32_t option_zoneversion = 19;

AZIMUTH_INLINE uint32_t message_u8(Lane* lane, uint32_t at) { return *message_at(lane, at); }
AZIMUTH_INLINE uint32_t message_u16(Lane* lane, uint32_t at) {
  return wire16(message_at(lane, at));
}

// Lower-cases eight octets at once, as src/kernel/parse.cc does. Label lengths are less than any
// letter, so they stay unchanged.
AZIMUTH_INLINE uint64_t lower_eight(uint64_t octets) {
  // `each` repeats a value in all eight octets. The two sums set an octet's top bit if its low 7
  // bits are at least 'A', and if they are beyond 'Z'. So the sums differ in that bit just for
  // capitals. `~octets` excludes octets above 127, and `>> 2` turns 0x80 into 0x20, the bit of
  // lower case.
  constexpr uint64_t each = 0x0101010101010101u;
  const uint64_t low = octets & each * 0x7f;
  const uint64_t from_a = low + each * (0x80 - 'A');
  const uint64_t beyond_z = low + each * (0x80 - 'Z' - 1);
  return octets | ((from_a ^ beyond_z) & ~octets & each * 0x80) >> 2;
}

// Extends the hash of a parent by the label at `at` of the name.
AZIMUTH_INLINE uint32_t hash_one_label(Lane* lane, uint32_t parent, uint32_t at) {
  const uint8_t* octets = lane->name + below<256>(at);
  uint64_t length = octets[0];
  uint32_t hash = (parent ^ length) * fnv_prime;
  AZIMUTH_UNROLLED
  for (uint32_t i = 1; i <= label_size_max; i += 1) {
    length = opaque(length);
    if (length < i) break;
    hash = (hash ^ octets[i]) * fnv_prime;
  }
  return hash;
}

// Computes the hash of each suffix of the current name, from the root inwards. In the cached zone
// (near.hh) it starts at the apex.
AZIMUTH_INLINE void hash_labels_inline(Lane* lane) {
  const uint32_t count = lane->label_count;
  lane->is_near = is_near(lane);
  uint32_t hash = lane->is_near != 0 ? lane->near_hash : name_hash_root;
  // `i` counts the labels that are hashed already. `hash[n]` is that of the suffix from label n on.
  uint32_t i = lane->is_near != 0 ? lane->facts.apex_labels : 0;
  lane->hash[below<32>(count - i)] = hash;
  AZIMUTH_ROLLED
  for (; i < labels_known; i += 1) {
    if (i >= count) break;
    const uint64_t label = below<32>(count - 1 - i);
    hash = hash_one_label(lane, hash, lane->label_at[label]);
    lane->hash[label] = hash;
  }
}

AZIMUTH_STEP hash_labels(Lane* lane) {
  if (lane != nullptr) hash_labels_inline(lane);
  return 0;
}

// Notes the labels of the question's name, and returns its size; 0 if it is not plain. It may read
// past the message, which the caller learns from the size.
AZIMUTH_INLINE uint32_t read_labels(Lane* lane) {
  uint64_t at = 0;
  AZIMUTH_UNROLLED
  for (uint32_t count = 0; count <= labels_known; count += 1) {
    const uint64_t length = message_at(lane, at)[header_size];
    lane->label_count = count;
    lane->label_at[count] = static_cast<uint8_t>(at);
    lane->label_pos[count] = static_cast<uint16_t>(header_size + at);
    at += 1 + length;
    if (length == 0) return static_cast<uint32_t>(at);
    if (length > label_size_max) break;
  }
  return 0;
}

// Parses the question's name: its lower-case octets, its labels, and the hash of each suffix.
AZIMUTH_INLINE Reason read_name(Lane* lane) {
  const uint32_t name_size = read_labels(lane);
  // Type and class follow the name.
  const uint32_t end = header_size + name_size + 4;
  if (name_size == 0 || name_size > name_size_max || end > lane->size) return passed_message;
  lane->name_size = name_size;
  lane->end = end;

  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 256; i += 8) {
    if (i >= name_size) break;
    load<uint64_t>(lane->name + i) =
        lower_eight(load<uint64_t>(message_of(lane) + header_size + i));
  }
  hash_labels_inline(lane);
  return go_on;
}

// Reads the next label or pointer of a name in our own answer. Returns 0 to continue, 1 at the end,
// or 2 if the name is too long for this program.
AZIMUTH_STEP load_label(Lane* lane) {
  if (lane == nullptr) return 2;
  const uint32_t from = lane->load_from;
  const uint32_t to = lane->load_to;
  const uint32_t count = lane->label_count;
  const uint32_t length = message_u8(lane, from);
  // A compression pointer.
  if (length > label_size_max) {
    lane->load_from = message_u16(lane, from) & 0x3fff;
    return 0;
  }

  lane->label_at[below<32>(count)] = static_cast<uint8_t>(to);
  lane->label_pos[below<32>(count)] = static_cast<uint16_t>(from);
  if (length == 0) {
    lane->name[below<256>(to)] = 0;
    lane->name_size = to + 1;
    return 1;
  }

  if (count >= labels_known || to + length + 1 >= name_size_max) return 2;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i <= label_size_max; i += 8) {
    if (i > length) break;
    load<uint64_t>(lane->name + below<256>(to + i)) =
        lower_eight(load<uint64_t>(message_at(lane, from + i)));
  }

  lane->load_from = from + length + 1;
  lane->load_to = to + length + 1;
  lane->label_count = count + 1;
  return 0;
}

// Makes the name at `pos` of our own answer the current name.
AZIMUTH_STEP load_name(Lane* lane, uint32_t pos) {
  if (lane == nullptr) return passed_name;
  lane->load_from = pos;
  lane->load_to = 0;
  lane->label_count = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 2 * labels_known; i += 1) {
    const uint32_t state = load_label(lane);
    if (state == 0) continue;
    if (state != 1) return passed_name;
    hash_labels(lane);
    return go_on;
  }
  return passed_name;
}

// A 64-bit mask with the first `bits` bits set.
AZIMUTH_INLINE uint64_t first_bits(uint32_t bits) {
  return bits == 0 ? 0 : bits >= 64 ? ~uint64_t{0} : ~uint64_t{0} << ((64 - bits) & 63);
}

// Reads the `size` octets of a client subnet option. A malformed one (RFC 7871 §7.1.2) is passed.
AZIMUTH_INLINE Reason read_subnet(Lane* lane, uint8_t* data, uint32_t size) {
  const uint32_t family = wire16(data);
  const uint32_t source = data[2];
  if (family != 1 && family != 2) return passed_option;
  if (source > (family == 1 ? ecs_v4_bits_max : ecs_v6_bits_max)) return passed_option;

  const uint32_t octets = (source + 7) >> 3;
  // The scope of a query must be 0, and the address no longer than the prefix needs.
  if (data[3] != 0 || size != 4 + octets) return passed_option;
  // Bits behind the prefix must be zero. They are the low `-source & 7` bits of the last octet: 4
  // for a /20, none for a /24.
  if ((data[3 + below<32>(octets)] & ((1u << (-source & 7)) - 1)) != 0) return passed_option;

  const uint64_t high = swap64(load<uint64_t>(data + 4)) & first_bits(source);
  const uint64_t low =
      source > 64 ? swap64(load<uint64_t>(data + 12)) & first_bits(source - 64) : 0;
  lane->ecs_high = high;
  lane->ecs_low = low;
  lane->ecs_family = family;
  lane->ecs_source = source;
  return go_on;
}

// Reads the option at `at`, and returns the offset of the next one. Returns 0 to pass the query:
// the option is malformed, is repeated, or needs a response that this program cannot write.
AZIMUTH_INLINE uint32_t read_option(Lane* lane, uint32_t at) {
  uint8_t* option = message_at(lane, at);
  const uint32_t code = wire16(option);
  const uint32_t size = wire16(option + 2);
  const uint32_t next = at + 4 + size;
  if (next > lane->size) return 0;
  if (code == option_expire || code == option_zoneversion) return 0;

  if (code == option_nsid) {
    if (size != 0) return 0;
    lane->wants_nsid = 1;
  }

  if (code == option_ecs) {
    if (size < 4 || lane->ecs_family != 0) return 0;
    if (read_subnet(lane, option + 4, size) != go_on) return 0;
  }

  if (code == option_cookie) {
    // A client cookie alone has 8 octets.
    if (lane->cookie_size != 0 || (size != 8 && size != cookie_size)) return 0;
    lane->cookie_size = size;
    for (uint32_t i = 0; i < 3; i += 1) lane->cookie[i] = load<uint64_t>(option + 4 + i * 8);
  }
  return next;
}

// Reads the options from the second on, which is at `at`.
AZIMUTH_STEP read_more_options(Lane* lane, uint32_t at) {
  if (lane == nullptr) return passed_option;
  uint32_t next = at;
  AZIMUTH_ROLLED
  for (uint32_t i = 1; i < options_known; i += 1) {
    next = read_option(lane, next);
    if (next == 0) return passed_option;
    if (next >= lane->size) return go_on;
  }
  return passed_option;
}

// Reads OPT, the only record that may follow the question.
AZIMUTH_INLINE Reason read_opt(Lane* lane) {
  const uint32_t at = lane->end;
  if (lane->size < at + opt_head_size) return passed_message;
  uint8_t* opt = message_at(lane, at);
  // OPT has the root as owner, the type at octet 1, the payload size at 3, the version at 6, DO at
  // 7 and RDLENGTH at 9.
  if (opt[0] != 0 || wire16(opt + 1) != type_opt) return passed_message;
  if (opt[6] != 0) return passed_option;
  const uint32_t data_size = wire16(opt + 9);
  if (lane->size != at + opt_head_size + data_size) return passed_message;

  lane->edns = 1;
  lane->payload_size = wire16(opt + 3);
  // DO is kept as 0x8000, its place in the flags of OPT.
  lane->dnssec_ok = (opt[7] & 0x80) << 8;

  if (data_size == 0) return go_on;
  const uint32_t next = read_option(lane, at + opt_head_size);
  if (next == 0) return passed_option;
  return next >= lane->size ? go_on : read_more_options(lane, next);
}

// Whether one RRset answers a query of this type. That excludes the meta types, DS, which belongs
// to the parent, and RRSIG and NSEC.
AZIMUTH_INLINE bool is_plain(uint32_t type) {
  if (type >= 128 && type < 256) return false;
  // One test of a bit: a branch between the usual types would often be mispredicted.
  constexpr uint64_t others = uint64_t{1} << type_opt | uint64_t{1} << type_ds |
                              uint64_t{1} << type_rrsig | uint64_t{1} << type_nsec;
  return (others >> (type & 63) & at_most(type, 63)) == 0;
}

// Parses the whole query. Returns `go_on`, or the reason to pass it.
AZIMUTH_STEP read_question(Lane* lane) {
  if (lane == nullptr) return passed_message;
  lane->edns = 0;
  lane->wants_nsid = 0;
  lane->dnssec_ok = 0;
  lane->ecs_family = 0;
  lane->cookie_size = 0;

  if (lane->size < header_size) return passed_message;
  // QR and the opcode are zero; one question, no answers; OPT at most.
  if ((message_u8(lane, 2) & 0xf8) != 0) return passed_message;
  if (message_u16(lane, 4) != 1) return passed_message;
  if ((message_u16(lane, 6) | message_u16(lane, 8)) != 0) return passed_message;
  const uint32_t additionals = message_u16(lane, 10);
  if (additionals > 1) return passed_message;

  const Reason name_reason = read_name(lane);
  if (name_reason != go_on) return name_reason;
  const uint32_t end = lane->end;

  uint8_t* type_and_class = message_at(lane, end - 4);
  lane->type = wire16(type_and_class);
  if (wire16(type_and_class + 2) != class_in) return passed_message;
  if (!is_plain(lane->type)) return passed_type;
  if (additionals == 1) return read_opt(lane);
  return end == lane->size ? go_on : passed_message;
}

}  // namespace azimuth::xdp
