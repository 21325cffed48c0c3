// SPDX-License-Identifier: Apache-2.0
//
// Adds the signatures to an RRset that depends on the client. Every RRset that a policy can give, a
// "variant", was signed in advance, so this file only looks the signatures up by a hash of the
// written records. The variants of one name and type share a block: a header, the signing keys, the
// pilots of a perfect hash, and an entry with the signatures of each variant. Twin of
// src/serving/answer/variants.ts, whose invariants VA1 and VA2 hold here too.
#include <cstring>

#include "src/kernel/kernel.hh"
#include "src/variant_key.hh"

namespace azimuth {

namespace {

// Offset of the original TTL in the RDATA of an RRSIG.
constexpr uint32_t original_ttl_at = 4;

// Returns the block of a node's RRsetRef `ref`, which must have the flag Variants. The node has a
// list of block offsets, one for each RRsetRef, behind its owner name at a multiple of 4.
Ref variants_at(const Table& table, Ref node, Ref ref) noexcept {
  const auto& head = table.at<Node>(node);
  const Ref refs = node + uint32_t{sizeof(Node)};
  const Ref list =
      (refs + head.rrset_count * uint32_t{sizeof(RRsetRef)} + head.owner_size + 3) & ~3u;
  return node + table.word(list, (ref - refs) / uint32_t{sizeof(RRsetRef)});
}

Ref key_at(Ref block, uint32_t number) noexcept {
  return block + uint32_t{sizeof(Variants)} + number * uint32_t{sizeof(VariantKey)};
}

VariantHash hash_record(uint32_t seed, const uint8_t* data, uint32_t size) noexcept {
  VariantHash hash = begin_record(seed, size);
  uint32_t at = 0;
  for (uint32_t word = 0; at + 4 <= size; at += 4) {
    std::memcpy(&word, data + at, 4);
    hash = hash_word(hash, word);
  }
  if (at == size) return hash;

  uint32_t last = 0;
  for (uint32_t i = 0; at + i < size; i += 1) last |= uint32_t{data[at + i]} << (i * 8);
  return hash_word(hash, last);
}

// Returns the ref of the VariantEntry with this hash, or 0. The high word of the hash selects a
// bucket. Each bucket has a pilot, a number chosen so that `place_of` gives each variant an entry
// of its own.
Ref find_entry(const Table& table, Ref block, VariantHash sum) noexcept {
  const auto& head = table.at<Variants>(block);
  if (head.count == 0) return 0;

  const Ref pilots = key_at(block, head.key_count);
  const uint32_t pilot = table.word(pilots, sum.high & head.bucket_mask);
  const Ref entries = pilots + (head.bucket_mask + 1) * 4;
  const Ref at = entries + place_of(sum.low, pilot, head.count) * head.stride;
  const auto& entry = table.at<VariantEntry>(at);
  return entry.high == sum.high && entry.low == sum.low ? at : 0;
}

// Writes an RRSIG for each key of the block. Returns false if they do not fit.
bool put_signatures(Kernel& k, Ref block, Ref entry, uint32_t ttl) noexcept {
  const uint8_t* apex = k.table.octets + k.found.zone + k.table.segment<Zone>(k.found.zone).apex;
  const uint32_t head_size = rrsig_fields_size + k.found.apex_size;
  const uint32_t key_count = k.table.at<Variants>(block).key_count;
  const uint8_t* signature = k.table.octets + entry + sizeof(VariantEntry);

  for (uint32_t i = 0; i < key_count; i += 1) {
    const auto& key = k.table.at<VariantKey>(key_at(block, i));
    const uint32_t size = key.signature_size;
    uint8_t* to = begin_rr(k.out, k.name->label_pos[0], type_rrsig, ttl, head_size + size);
    if (to == nullptr) return false;
    static_assert(sizeof key.fields == rrsig_fields_size);
    std::memcpy(to, key.fields, rrsig_fields_size);
    std::memcpy(to + rrsig_fields_size, apex, k.found.apex_size);
    std::memcpy(to + head_size, signature, size);
    signature += size;
  }
  k.out.answers += key_count;
  return true;
}

}  // namespace

// Whether the RRset that was found has variants that are signed in advance.
bool has_variants(const Kernel& k) noexcept {
  return has(k.table.at<RRsetRef>(k.found.rrset).flags, RRsetFlag::Variants);
}

// Appends the signatures of the RRset written at message offset `from`. For a query of type RRSIG
// they replace the RRset.
Variant sign_variant(Kernel& k, uint32_t from) noexcept {
  if (!has_variants(k)) return Variant::missing;

  Writer& out = k.out;
  const Ref block = variants_at(k.table, k.found.node, k.found.rrset);
  const uint32_t seed = k.table.at<Variants>(block).seed;

  // Hash the RDATA of the records just written. The hash is a sum, so their order does not matter.
  // RDLENGTH is at octet 10 of an RR.
  VariantHash sum = {};
  uint32_t count = 0;
  for (uint32_t at = from; at < out.at; count += 1) {
    const uint32_t size = read_u16(out.message + at + 10);
    sum = add_record(sum, hash_record(seed, out.message + at + rr_head_size, size));
    at += rr_head_size + size;
  }

  const Ref entry = find_entry(k.table, block, sum);
  if (entry == 0) return Variant::missing;

  // The TTL must not exceed the original TTL in the signatures (RFC 4034 §3.1.4).
  lower_ttls(out, from,
             read_u32(k.table.at<VariantKey>(key_at(block, 0)).fields + original_ttl_at));
  const uint32_t ttl = ttl_at(out, from);
  if (k.question->type == type_rrsig) {
    out.at = from;
    out.answers -= count;
  }
  return put_signatures(k, block, entry, ttl) ? Variant::written : Variant::full;
}

// For a steered RRset that has no record for this client: returns the ref of the name's NSEC or
// NSEC3 without that type, or 0 if the RRset is not signed.
Ref find_nodata(const Kernel& k) noexcept {
  if (!has_variants(k)) return 0;
  const Ref block = variants_at(k.table, k.found.node, k.found.rrset);
  return block + k.table.at<Variants>(block).nodata;
}

}  // namespace azimuth
