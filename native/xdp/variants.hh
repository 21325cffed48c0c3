// SPDX-License-Identifier: Apache-2.0
//
// Adds the signatures to a steered answer, in the XDP program. Every RRset that a policy can give,
// a "variant", was signed in advance, and is found by a hash of its records. If there is no
// signature, the query is passed to the sockets, whose kernel reports it. Twin of
// src/serving/answer/variants.ts.
#pragma once
#include "src/variant_key.hh"
#include "xdp/writer.hh"

namespace azimuth::xdp {

// Offset of the original TTL in the RDATA of an RRSIG (RFC 4034 §3.1).
constexpr uint32_t original_ttl_at = 4;

// Returns the absolute ref of the block with the signed variants of the found RRset, or 0 if it has
// none (T10 of src/base/layout/table.ts).
AZIMUTH_INLINE uint32_t find_variants(Lane* lane) {
  if (!has(table_at<RRsetRef>(lane->found).flags, RRsetFlag::Variants)) return 0;
  const auto& node = table_at<Node>(lane->node);
  // A node is followed by its RRsetRefs, its owner, and then, aligned to 4, a list with the offset
  // of a block for each RRsetRef.
  const uint32_t refs = lane->node + sizeof(Node);
  const uint32_t list =
      (refs + node.rrset_count * uint32_t{sizeof(RRsetRef)} + node.owner_size + 3) & ~3u;
  return lane->node + table_word(list, (lane->found - refs) / sizeof(RRsetRef));
}

// Adds the RR at `at` to the hash in the lane. Returns the offset of the next RR.
AZIMUTH_STEP hash_record(Lane* lane, uint32_t at, uint32_t seed) {
  if (lane == nullptr) return 0;
  const uint32_t size = message_u16(lane, at + 10);
  const uint32_t from = at + rr_head_size;
  VariantHash hash = begin_record(seed, size);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 512; i += 4) {
    if (i >= size) break;
    // The mask clears the octets after the end of the RDATA.
    hash = hash_word(hash, load<uint32_t>(message_at(lane, from + i)) & first_octets(size - i));
  }
  lane->variant = add_record(lane->variant, hash);
  return from + size;
}

// Looks up the RRs from `from` to the end of the message in the block's perfect hash table. Returns
// their entry, or 0.
AZIMUTH_STEP find_variant(Lane* lane, uint32_t block, uint32_t from) {
  if (lane == nullptr) return 0;
  const auto& head = table_at<Variants>(block);
  const uint32_t count = head.count;
  if (count == 0) return 0;

  lane->variant = {0, 0};
  uint32_t at = from;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answers_max; i += 1) {
    if (at >= lane->at) break;
    at = hash_record(lane, at, head.seed);
  }

  const VariantHash hash = lane->variant;
  // The block has a head, the keys, a "pilot" for each hash bucket, and entries of `stride` octets.
  // A pilot is a number chosen so that no two variants get the same place. Records that were never
  // signed get some place too, so the entry's hash is compared.
  const uint32_t pilots = block + sizeof(Variants) + head.key_count * uint32_t{sizeof(VariantKey)};
  const uint32_t place =
      place_of(hash.low, table_word(pilots, hash.high & head.bucket_mask), count);
  const uint32_t found = pilots + (head.bucket_mask + 1) * 4 + place * head.stride;
  const auto& entry = table_at<VariantEntry>(found);
  return entry.high == hash.high && entry.low == hash.low ? found : 0;
}

// Writes the RRSIG of the VariantKey at `key`, with owner, class and TTL of the RR at `covered`.
AZIMUTH_STEP write_signature(Lane* lane, uint32_t covered, uint32_t key, uint32_t signature) {
  if (lane == nullptr) return passed_answer;
  const ZoneFacts& zone = lane->facts;
  const uint32_t signature_size = table_at<VariantKey>(key).signature_size;
  const uint32_t size = rrsig_fields_size + zone.apex_size + signature_size;
  if (!fits(lane, rr_head_size + size)) return lacks_room(lane);

  const uint32_t to = lane->at;
  // The first 10 octets are owner pointer, type, class and TTL.
  __builtin_memcpy(message_at(lane, to), message_at(lane, covered), 10);
  write_u16(lane, to + 2, type_rrsig);
  write_u16(lane, to + 10, size);
  lane->at = to + rr_head_size;
  // A VariantKey begins with the fixed fields of the RRSIG. The signer's name and the signature
  // follow.
  append(lane, key, rrsig_fields_size);
  append(lane, zone.apex, zone.apex_size);
  append(lane, signature, signature_size);
  lane->answers += 1;
  return go_on;
}

// Appends the signatures of the steered RRset written at `from`.
AZIMUTH_STEP sign_steered(Lane* lane, uint32_t from) {
  if (lane == nullptr) return passed_signed;
  const uint32_t block = find_variants(lane);
  const uint32_t entry = block == 0 ? 0 : find_variant(lane, block, from);
  if (entry == 0) return passed_signed;

  const uint32_t keys = table_at<Variants>(block).key_count;
  uint32_t key = block + sizeof(Variants);
  uint32_t signature = entry + sizeof(VariantEntry);
  // The TTL must not exceed the original TTL that was signed.
  cap_ttls(lane, from, swap32(table_at<uint32_t>(key + original_ttl_at)));
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < variant_keys_max; i += 1, key += sizeof(VariantKey)) {
    if (i >= keys) break;
    const Reason written = write_signature(lane, from, key, signature);
    if (written != go_on) return written;
    signature += table_at<VariantKey>(key).signature_size;
  }
  return go_on;
}

// For a policy that has nothing for this client: notes the name's second NSEC, which omits the
// queried type. In the block, it follows a field for an NSEC3 hash.
AZIMUTH_INLINE Reason note_nodata(Lane* lane) {
  const uint32_t block = find_variants(lane);
  if (block == 0) return passed_signed;
  lane->nodata = block + table_at<Variants>(block).nodata + nsec3_hash_size;
  return go_on;
}

}  // namespace azimuth::xdp
