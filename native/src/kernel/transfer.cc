// SPDX-License-Identifier: Apache-2.0
//
// Packs the records of a shard, a part of a zone's names, into zone transfer messages. The table
// stores each RRset in wire form (a template), so records are copied and only their names are
// rewritten. The apex is the question's name, at header_size. `PackPlace` is the cursor from which
// the next message resumes. Its `slot` is the index of the node in the shard's hash table. `half`
// is twice the index of the node's RRset, plus 1 for its signatures. `rr` is the offset in the
// template, and `fixup` the index of the next compression pointer to rewrite. Twin of
// src/serving/transfer/pack-shard.ts.
#include "src/kernel/transfer.hh"

#include <cstring>

namespace azimuth {

namespace {

constexpr uint32_t pointer = 0xc000;
constexpr uint32_t pointer_max = 0x3fff;
constexpr uint32_t type_soa = 6;
// Octets of an RR in a template in front of its type: a pointer to the owner.
constexpr uint32_t owner_size = 2;

// The node whose records are packed.
struct Owner {
  const uint8_t* labels;
  uint32_t size;
};

template <typename T>
const T& element(const Table& table, Ref list, uint32_t index) noexcept {
  return table.at<T>(list + index * static_cast<uint32_t>(sizeof(T)));
}

uint8_t* copy(const uint8_t* from, uint32_t size, uint8_t* to) noexcept {
  std::memcpy(to, from, size);
  return to + size;
}

uint8_t* put_pointer(uint8_t* to, uint32_t target) noexcept {
  write_u16(to, pointer | target);
  return to + 2;
}

// Expands the compression pointer at offset `cut` of the template `first` into labels, up to
// the apex. It cannot stay a pointer, because the RRset's other records may be in another message.
// Returns the new write position.
uint8_t* put_end(const uint8_t* first, uint32_t cut, const Owner& owner, uint8_t* to) noexcept {
  const uint8_t* at = first + cut;
  // A stored pointer leads to the apex, to the owner, or to labels earlier in the template. Those
  // end in the root label, or in another pointer, which the next round follows.
  for (;;) {
    const uint32_t place = read_u16(at) & pointer_max;
    if (place == place_owner) to = copy(owner.labels, owner.size, to);
    if (place == place_owner || place == place_apex) return put_pointer(to, header_size);
    at = first + place;
    while (*at < 0xc0) {
      const uint32_t size = *at + 1u;
      to = copy(at, size, to);
      if (size == 1) return to;
      at += size;
    }
  }
}

// Packs the records of an RRset that are not packed yet.
PackStop pack_set(const Table& table, Ref rrset, const Owner& owner, uint8_t* message,
                  PackPlace& place) noexcept {
  const auto& head = table.at<RRset>(rrset);
  const Ref from = rrset + static_cast<uint32_t>(sizeof(RRset));
  const uint8_t* first = table.octets + from;
  // The fixups: the offsets of the pointers in the template's RDATA, in ascending order.
  const Ref list = from + head.length + (head.length & 1u);
  while (place.rr < head.length) {
    const uint32_t end = place.rr + rr_head_size + read_u16(first + place.rr + 10);
    uint8_t* to = message + place.at;
    // Spell the owner out unless the message already has it, at `owner_at`.
    if (place.owner_at == 0) {
      to = put_pointer(copy(owner.labels, owner.size, to), header_size);
    } else {
      to = put_pointer(to, place.owner_at);
    }

    uint8_t* const rr = to;
    // Copy the RR in pieces, and expand each pointer between them. `next` is the first octet of the
    // template that is not yet copied.
    uint32_t next = place.rr + owner_size;
    uint32_t fixup = place.fixup;
    for (; fixup < head.fixup_count; fixup += 1) {
      const uint32_t cut = table.at<uint16_t>(list + fixup * 2);
      if (cut >= end) break;
      to = put_end(first, cut, owner, copy(first + next, cut - next, to));
      next = cut + 2;
    }
    to = copy(first + next, end - next, to);

    const auto size = static_cast<uint32_t>(to - message);
    // The record is written before it is measured. If it does not fit, the cursor stays in front of
    // it.
    if (size > place.limit) return PackStop::Full;
    // Set RDLENGTH, since the expanded names have changed it.
    write_u16(rr + 8, static_cast<uint32_t>(to - rr) - (rr_head_size - owner_size));
    if (place.owner_at == 0 && place.at <= pointer_max) place.owner_at = place.at;

    place.rr = end;
    place.fixup = fixup;
    place.records += 1;
    place.at = size;
  }

  place.rr = 0;
  place.fixup = 0;
  return PackStop::Done;
}

// Packs an RRset of a node if `place.half` is even, or its signatures if it is odd. A steered RRset
// has no records in the table, and is skipped.
PackStop pack_half(const Table& table, Ref refs, const Owner& owner, uint8_t* message,
                   PackPlace& place) noexcept {
  const auto& ref = element<RRsetRef>(table, refs, place.half >> 1);
  if (has(ref.flags, RRsetFlag::Steered)) return PackStop::Done;
  const Ref rrset = place.shard + ref.data;
  if ((place.half & 1) == 1) {
    if (!has(ref.flags, RRsetFlag::Signed)) return PackStop::Done;
    return pack_set(table, signatures_at(table, rrset), owner, message, place);
  }
  // The template of an SVCB or HTTPS RRset with automatic hints lacks their addresses, so the
  // caller must handle this RRset.
  if (has(ref.flags, RRsetFlag::Hints)) return PackStop::Hints;
  // The SOA begins and ends the transfer, so it is not packed here.
  if (ref.type == type_soa) return PackStop::Done;
  return pack_set(table, rrset, owner, message, place);
}

}  // namespace

PackStop pack_shard(const Table& table, uint8_t* message, PackPlace& place) noexcept {
  const uint32_t slot_count = table.segment<ZoneShard>(place.shard).slot_count;
  const Ref slots = place.shard + segment_size + static_cast<uint32_t>(sizeof(ZoneShard));
  for (; place.slot < slot_count; place.slot += 1) {
    const Ref target = element<Slot>(table, slots, place.slot).target;
    if (target == 0) continue;
    const auto& node = table.at<Node>(place.shard + target);
    const Ref refs = place.shard + target + static_cast<uint32_t>(sizeof(Node));
    const Owner owner = {
        .labels = table.octets + refs + node.rrset_count * sizeof(RRsetRef),
        .size = node.owner_size,
    };

    for (; place.half < 2u * node.rrset_count; place.half += 1) {
      const PackStop stop = pack_half(table, refs, owner, message, place);
      if (stop != PackStop::Done) return stop;
    }

    place.half = 0;
    place.owner_at = 0;
  }
  return PackStop::Done;
}

}  // namespace azimuth
