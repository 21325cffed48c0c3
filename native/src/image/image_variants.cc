// SPDX-License-Identifier: Apache-2.0
//
// Verifies a block of variants: the precomputed signatures for each answer that a steered RRset, or
// one with address hints, can give. The block is a header, the signing keys, the pilots of a
// perfect hash, the entries and, if steered, a NODATA proof. Twins:
// src/serving/table/open/open-variants.ts, and checkNodata in open-shard.ts.
#include "src/image/image_part.hh"
#include "src/variant_key.hh"

namespace azimuth {

namespace {

// Offsets count from the start of the shard.
struct Block {
  size_t at = 0;
  Variants head = {};
  size_t pilots = 0;
  size_t entries = 0;
};

// Whether all keys cover `type`, and their signatures exactly fill one entry.
bool keys_fit(const Part& part, const Block& block, uint32_t type) noexcept {
  uint32_t size = sizeof(VariantEntry);
  for (size_t key = block.at + sizeof(Variants); key < block.pilots; key += sizeof(VariantKey)) {
    if (wire_u16(part, key + offsetof(VariantKey, fields)) != type) return false;
    size += half(part, key + offsetof(VariantKey, signature_size));
  }
  return ((size + 3) & ~uint32_t{3}) == block.head.stride;
}

// Whether the perfect hash maps each entry to its own position.
bool all_are_found(const Part& part, const Block& block) noexcept {
  size_t entry = block.entries;
  for (uint32_t place = 0; place < block.head.count; place += 1, entry += block.head.stride) {
    const size_t bucket = word(part, entry + offsetof(VariantEntry, high)) & block.head.bucket_mask;
    const uint32_t low = word(part, entry + offsetof(VariantEntry, low));
    if (place_of(low, word(part, block.pilots + bucket * 4), block.head.count) != place)
      return false;
  }
  return true;
}

// Checks the signed NSEC or NSEC3 record that proves NODATA. It must have no fix-ups.
Opened check_nodata(const Part& part, const Block& block) noexcept {
  const Part up_to_block_end = {part.octets.first(block.at + block.head.length), part.ref};
  const auto at = static_cast<uint32_t>(block.at + block.head.nodata + nsec3_hash_size);
  const Opened bad = fault_at(TableFault::rrset, part, at);
  if (!holds(up_to_block_end, at, 1, sizeof(RRset) + rr_head_size)) return bad;

  const uint32_t type =
      wire_u16(up_to_block_end, at + sizeof(RRset) + 2) == type_nsec ? type_nsec : type_nsec3;
  if (const Opened o = check_rrset(up_to_block_end, at, type, false, 1, 1); !sound(o)) return o;
  if (const Opened o = check_signatures(up_to_block_end, at, 1); !sound(o)) return o;

  if (half(up_to_block_end, at + offsetof(RRset, fixup_count)) != 0) return bad;
  const size_t end = at + sizeof(RRset) + half(up_to_block_end, at + offsetof(RRset, length));
  return half(up_to_block_end, ((end + 3) & ~size_t{3}) + offsetof(RRset, fixup_count)) == 0
             ? Opened{}
             : bad;
}

}  // namespace

Opened check_variants(const Part& part, uint32_t node, uint32_t number) noexcept {
  const uint32_t count = octet(part, node + offsetof(Node, rrset_count));
  const size_t ref = node + sizeof(Node) + number * sizeof(RRsetRef);
  const size_t owner = node + sizeof(Node) + count * sizeof(RRsetRef);
  const size_t list = (owner + octet(part, node + offsetof(Node, owner_size)) + 3) & ~size_t{3};
  const uint32_t flags = half(part, ref + offsetof(RRsetRef, flags));
  const bool is_steered = has(flags, RRsetFlag::Steered);
  if (!(is_steered || has(flags, RRsetFlag::Hints)) || !holds(part, list, count, 4)) {
    return fault_at(TableFault::node, part, ref);
  }

  const Opened bad = fault_at(TableFault::rrset, part, ref);
  Block block;
  block.at = size_t{node} + word(part, list + number * 4);
  if (!holds(part, block.at, 1, sizeof(Variants))) return bad;
  std::memcpy(&block.head, part.octets.subspan(block.at, sizeof(Variants)).data(),
              sizeof(Variants));

  const Variants& head = block.head;
  if (head.length % 4 != 0 || !holds(part, block.at, head.length, 1)) return bad;
  if (head.key_count == 0 || head.key_count > variant_keys_max) return bad;
  if ((head.bucket_mask & (head.bucket_mask + 1)) != 0) return bad;

  block.pilots = block.at + sizeof(Variants) + head.key_count * sizeof(VariantKey);
  block.entries = block.pilots + (size_t{head.bucket_mask} + 1) * 4;
  const size_t end = block.entries - block.at + size_t{head.count} * head.stride;
  if (head.nodata != (is_steered ? end : 0)) return bad;
  if (head.flattened % 4 != 0 || head.flattened >= head.length) return bad;
  const size_t answered = head.flattened == 0 ? head.length : head.flattened;
  if (is_steered ? end >= answered : end != answered) return bad;

  if (!keys_fit(part, block, half(part, ref + offsetof(RRsetRef, type)))) return bad;
  if (!all_are_found(part, block)) return bad;
  return is_steered ? check_nodata(part, block) : Opened{};
}

}  // namespace azimuth
