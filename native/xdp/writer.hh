// SPDX-License-Identifier: Apache-2.0
//
// Copies RRsets from the table into the answer in the lane, in the XDP program, and patches their
// compression pointers and TTLs. Twin of src/serving/answer/writer.ts.
#pragma once
#include "xdp/question.hh"

namespace azimuth::xdp {

// Octets of an RR in front of its RDATA: owner pointer, type, class, TTL (at 6), RDLENGTH (at 10).
constexpr uint32_t rr_head_size = 12;
// The two top bits that mark a compression pointer, and the mask of its offset.
constexpr uint32_t pointer = 0xc000;
constexpr uint32_t pointer_max = 0x3fff;
// A fixup is a compression pointer in stored RDATA, which must be set after the copy.
constexpr uint32_t fixups_max = 64;
// RRs that an answer has room for, each with a pointer and its head.
constexpr uint32_t records_max = answer_size_max / rr_head_size;

AZIMUTH_INLINE void write_u16(Lane* lane, uint32_t at, uint32_t value) {
  load<uint16_t>(message_at(lane, at)) = static_cast<uint16_t>(swap16(value));
}

// Packs four 16-bit numbers in wire order. A word that is written whole can be read back without a
// stall.
AZIMUTH_INLINE uint64_t wire_words(uint32_t a, uint32_t b, uint32_t c, uint32_t d) {
  return swap64(uint64_t{a << 16 | b} << 32 | (c << 16 | d));
}

// Whether `size` more octets fit, with room left for OPT (`reserve`).
AZIMUTH_INLINE bool fits(Lane* lane, uint32_t size) {
  return lane->at + size + lane->reserve <= lane->limit;
}

// The result when records do not fit: truncate, or pass the query if only the interface's size
// limit was too small. A socket may then send them.
AZIMUTH_INLINE Reason lacks_room(Lane* lane) { return lane->is_cut != 0 ? passed_answer : is_full; }

// The message offset of a label of the current name.
AZIMUTH_INLINE uint32_t label_pos(Lane* lane, uint32_t label) {
  return lane->label_pos[below<32>(label)];
}

AZIMUTH_INLINE uint32_t next_record(Lane* lane, uint32_t at) {
  return at + rr_head_size + message_u16(lane, at + 10);
}

// Points the owner names of the `count` RRs at `at` to `owner`, instead of the question.
AZIMUTH_STEP patch_owners(Lane* lane, uint32_t at, uint32_t count, uint32_t owner) {
  if (lane == nullptr) return 0;
  uint32_t next = at;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < records_max; i += 1) {
    if (i >= count) break;
    write_u16(lane, next, pointer | owner);
    next = next_record(lane, next);
  }
  return 0;
}

// Lowers the TTLs of the RRs from `from` to the end of the message.
AZIMUTH_STEP cap_ttls(Lane* lane, uint32_t from, uint32_t cap) {
  if (lane == nullptr) return 0;
  uint32_t at = from;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < records_max; i += 1) {
    if (at >= lane->at) break;
    uint32_t& ttl = load<uint32_t>(message_at(lane, at + 6));
    const uint64_t record_ttl = swap32(ttl);
    // min(record_ttl, cap): `mask` is all ones if the TTL is at most the cap, else 0. With a branch
    // the verifier would walk both ways for each record.
    const uint64_t mask = 0 - at_most(record_ttl, cap);
    ttl = swap32(static_cast<uint32_t>((record_ttl & mask) | (cap & ~mask)));
    at = next_record(lane, at);
  }
  return 0;
}

// Appends octets of the table. The caller must check that they fit. It copies whole words, so up to
// 7 octets after the end are overwritten too.
AZIMUTH_STEP append(Lane* lane, uint32_t from, uint32_t size) {
  if (lane == nullptr) return 0;
  const uint32_t to = lane->at;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answer_size_max; i += 8) {
    if (i >= size) break;
    load<uint64_t>(message_at(lane, to + i)) = table_at<uint64_t>(from + i);
  }
  lane->at = to + size;
  return 0;
}

// The same for up to `short_size_max` octets, without a call. It overwrites that many.
constexpr uint32_t short_size_max = 16;
AZIMUTH_INLINE void append_short(Lane* lane, uint32_t from, uint32_t size) {
  const uint64_t* words = &table_at<uint64_t>(from);
  uint8_t* to = message_at(lane, lane->at);
  load<uint64_t>(to) = words[0];
  load<uint64_t>(to + 8) = words[1];
  lane->at += size;
}

// Copies the RRset at absolute ref `rrset`. `owner` and `apex` are the message offsets of its owner
// name and of the zone's apex.
AZIMUTH_STEP copy_rrset(Lane* lane, uint32_t rrset, uint32_t owner, uint32_t apex) {
  if (lane == nullptr) return passed_answer;
  const auto& head = table_at<RRset>(rrset);
  const uint32_t size = head.length;
  const uint32_t fixups = head.fixup_count;
  const uint32_t to = lane->at;
  if (!fits(lane, size)) return lacks_room(lane);
  if (fixups > fixups_max) return passed_answer;

  const uint32_t from = rrset + sizeof(RRset);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answer_size_max; i += 8) {
    if (i >= size) break;
    load<uint64_t>(message_at(lane, to + i)) = table_at<uint64_t>(from + i);
  }

  // The fixups follow the RRs, at an even offset. Each is the offset of a pointer in the RDATA,
  // which holds place_apex, place_owner, or an offset from the start of the RRs.
  const uint32_t list = from + size + (size & 1);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < fixups_max; i += 1) {
    if (i >= fixups) break;
    const uint32_t at = to + table_at<uint16_t>(list + i * 2);
    const uint32_t place = message_u16(lane, at) & pointer_max;
    const uint32_t pos = place == place_apex ? apex : place == place_owner ? owner : to + place;
    write_u16(lane, at, pointer | pos);
  }

  lane->at = to + size;
  // The stored owners point at the question's name, which begins right after the header.
  if (owner != header_size) patch_owners(lane, to, head.count, owner);
  return go_on;
}

// The RRset of signatures that follows an RRset (T5 of src/base/layout/table.ts).
AZIMUTH_INLINE uint32_t signatures_at(uint32_t rrset) {
  const auto& head = table_at<RRset>(rrset);
  // The RRs are padded to an even size, each fixup has 2 octets, and the next RRset is aligned to
  // 4.
  const uint32_t size = head.length + (head.length & 1u) + head.fixup_count * 2u;
  return (rrset + uint32_t{sizeof(RRset)} + size + 3) & ~3u;
}

// As copy_rrset, with the signatures, and notes in `lane->copied` how many RRs there were. Nothing is
// written unless both fit (RFC 4035 §3.1.1).
AZIMUTH_STEP copy_signed(Lane* lane, uint32_t rrset, uint32_t owner, uint32_t apex) {
  if (lane == nullptr) return passed_answer;
  const uint32_t before = lane->at;
  const uint32_t signatures = signatures_at(rrset);
  lane->copied = table_at<RRset>(rrset).count + table_at<RRset>(signatures).count;
  Reason copied = copy_rrset(lane, rrset, owner, apex);
  if (copied == go_on) copied = copy_rrset(lane, signatures, owner, apex);
  if (copied != go_on) lane->at = before;
  return copied;
}

// Copies an RRset, with its signatures only if `flags` (rrsetFlags) has Signed and the client set
// DO.
AZIMUTH_INLINE Reason copy_records(Lane* lane, uint32_t rrset, uint32_t flags, uint32_t owner,
                                   uint32_t apex) {
  if (lane->is_secure != 0 && has(flags, RRsetFlag::Signed)) {
    return copy_signed(lane, rrset, owner, apex);
  }
  lane->copied = table_at<RRset>(rrset).count;
  return copy_rrset(lane, rrset, owner, apex);
}

}  // namespace azimuth::xdp
