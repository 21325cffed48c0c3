// SPDX-License-Identifier: Apache-2.0
//
// Writes the NSEC records that prove non-existence, in the XDP program. A zone's "denial segments"
// have a sorted entry for each NSEC. This file turns a name into a search key, finds the covering
// entry by binary search, and looks up that entry's owner. A `label` is an index into the current
// name, and stands for the suffix that begins there: 0 is the whole name. `stars` is 1 for the
// wildcard below that suffix, else 0. Twin of src/serving/answer/denial.ts and denial-search.ts.
//
//   write_covering ► put_key ► search_segments ► search_entries ► find_owner ► write_nsec
//
// Three cases are passed to the sockets: NSEC3, whose hashes are too much for the verifier; names
// with the octets 0 or 1, which keys escape; and chains that lack a record that every signer makes.
//
// The owner of a covering record overwrites `lane->name`, but `label_pos` stays valid. So keys are
// built from the message.
#pragma once
#include "xdp/lookup.hh"
#include "xdp/writer.hh"

namespace azimuth::xdp {

// Not a reason to pass: the node has no NSEC.
constexpr Reason is_missing = 3;
// Steps of a binary search that are enough for the largest table.
constexpr uint32_t halvings_max = 26;
static_assert(table_octets_max / sizeof(DenialEntry) <= 1u << halvings_max);

AZIMUTH_INLINE uint64_t& key_word(Lane* lane, uint32_t at) {
  return load<uint64_t>(lane->key + below<256>(at));
}

// Copies the next eight octets of a label into the key, or fewer if only `left` remain. Returns 0
// if one of them would need an escape.
AZIMUTH_STEP put_key_word(Lane* lane, uint32_t from, uint32_t to, uint32_t left) {
  if (lane == nullptr) return 0;
  constexpr uint64_t each = 0x0101010101010101u;
  const uint64_t mask = first_octets(left);
  const uint64_t word = lower_eight(load<uint64_t>(message_at(lane, from)));
  key_word(lane, to) = word & mask;
  // `each` repeats a value in all eight octets. An octet below 2 gains its top bit when 2 is
  // subtracted, and `~word` excludes octets that had the bit before. That tests all eight at once.
  return ((word - each * 2) & ~word & each * 0x80 & mask) == 0 ? 1 : 0;
}

// Appends the label at `pos` of the message to the key, and zeros behind it.
AZIMUTH_STEP put_key_label(Lane* lane, uint32_t pos) {
  if (lane == nullptr) return passed_signed;
  const uint32_t length = message_u8(lane, pos);
  const uint32_t to = lane->key_size;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < label_size_max; i += 8) {
    if (i >= length) break;
    if (put_key_word(lane, pos + 1 + i, to + i, length - i) == 0) return passed_signed;
  }
  key_word(lane, to + length) = 0;
  lane->key_size = to + length + 1;
  return go_on;
}

// Builds the search key of the suffix at `label`, or with `stars` 1 of the wildcard below it. A key
// has the labels from the apex outwards, each followed by 0, so that keys sort like the NSEC chain
// (src/serving/table/denial-key.ts).
AZIMUTH_STEP put_key(Lane* lane, uint32_t label, uint32_t stars) {
  if (lane == nullptr) return passed_signed;
  const uint32_t apex = lane->apex_label;
  lane->key_size = 0;
  key_word(lane, 0) = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 1; i <= labels_known; i += 1) {
    if (label + i > apex) break;
    const Reason put = put_key_label(lane, label_pos(lane, apex - i));
    if (put != go_on) return put;
  }

  if (stars == 0) return go_on;
  // The label `*`, and the 0 that ends it.
  key_word(lane, lane->key_size) = star;
  lane->key_size += 2;
  return go_on;
}

AZIMUTH_INLINE uint32_t entry_of(uint32_t segment, uint32_t index) {
  return segment + uint32_t{sizeof(Segment) + sizeof(Denial)} +
         index * uint32_t{sizeof(DenialEntry)};
}

// 1 if the key of an entry is at most the sought key. Usually their prefixes decide.
AZIMUTH_STEP is_at_most_key(Lane* lane, uint32_t segment, uint32_t index) {
  if (lane == nullptr) return 0;
  const auto& entry = table_at<DenialEntry>(entry_of(segment, index));
  // An entry's prefix is the first four octets of its key, as a big-endian number.
  const uint32_t prefix = swap32(load<uint32_t>(lane->key));
  if (entry.prefix != prefix) return at_most(entry.prefix, prefix);

  const uint32_t from = segment + entry.key;
  const uint32_t size = entry.key_size;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 256; i += 8) {
    if (i >= size || i >= lane->key_size) break;
    // Both words are padded with zeros.
    const uint64_t entry_word = table_at<uint64_t>(from + i) & first_octets(size - i);
    const uint64_t sought_word = load<uint64_t>(lane->key + i);
    // Swapped to big-endian, words compare as their octets do.
    if (entry_word != sought_word) return swap64(entry_word) < swap64(sought_word) ? 1 : 0;
  }
  // One key begins with the other, so the shorter is less.
  return at_most(size, lane->key_size);
}

// Returns the zone's last denial segment whose first key is at most the sought key, or else the
// first segment.
AZIMUTH_STEP search_segments(Lane* lane) {
  if (lane == nullptr) return 0;
  const auto& zone = segment_at<Zone>(lane->zone);
  const uint32_t list = lane->zone + zone.denials;
  uint64_t low = 0;
  uint64_t high = zone.denial_count - 1;
  AZIMUTH_ROLLED
  for (uint32_t step = 0; step < halvings_max; step += 1) {
    if (low >= high) break;
    const uint64_t middle = (low + high + 1) >> 1;
    // Compare with entry 0 of the middle segment. `narrow` moves low or high without a branch.
    narrow(&low, &high, middle, is_at_most_key(lane, table_word(list, middle), 0));
  }
  return table_word(list, low);
}

// Returns the index of the segment's last entry whose key is at most the sought key, or else 0.
AZIMUTH_STEP search_entries(Lane* lane, uint32_t segment) {
  if (lane == nullptr) return 0;
  uint64_t low = 0;
  uint64_t high = segment_at<Denial>(segment).entry_count - 1;
  AZIMUTH_ROLLED
  for (uint32_t step = 0; step < halvings_max; step += 1) {
    if (low >= high) break;
    const uint64_t middle = (low + high + 1) >> 1;
    narrow(&low, &high, middle, is_at_most_key(lane, segment, middle));
  }
  return low;
}

// Octets of the label of a key at `ref`; 0 if it has an escape.
AZIMUTH_STEP key_label_size(uint32_t ref) {
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i <= label_size_max; i += 1) {
    const uint32_t octet = table_at<uint8_t>(ref + i);
    if (octet <= 1) return octet == 0 ? i : 0;
  }
  return 0;
}

// Puts the label of a key at `ref` into the name at `at`, and extends the hash of the owner by it.
AZIMUTH_STEP take_key_label(Lane* lane, uint32_t ref, uint32_t length, uint32_t at) {
  if (lane == nullptr) return 0;
  uint32_t hash = (lane->owner_hash ^ length) * fnv_prime;
  lane->name[below<256>(at)] = static_cast<uint8_t>(length);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < label_size_max; i += 1) {
    if (i >= length) break;
    const uint8_t octet = table_at<uint8_t>(ref + i);
    lane->name[below<256>(at + 1 + i)] = octet;
    hash = (hash ^ octet) * fnv_prime;
  }
  lane->owner_hash = hash;
  return 0;
}

// Returns the node whose key has `size` octets at `ref`, or 0. A key lists the labels from the apex
// outwards, so the name is built back to front.
AZIMUTH_STEP find_owner(Lane* lane, uint32_t ref, uint32_t size) {
  if (lane == nullptr || size > name_size_max) return 0;
  lane->owner_hash = lane->hash[below<32>(lane->apex_label)];
  uint32_t left = size;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < labels_known; i += 1) {
    if (left == 0) break;
    const uint32_t from = ref + size - left;
    const uint32_t length = key_label_size(from);
    if (length == 0 || length >= left) return 0;
    left -= length + 1;
    take_key_label(lane, from, length, left);
  }

  if (left != 0) return 0;
  // Set up as much of the current name as probe_node reads for label 0.
  lane->hash[0] = lane->owner_hash;
  lane->name_size = size + lane->facts.apex_size;
  return probe_node(lane, 0, 0);
}

// Whether the answer already has this NSEC RRset.
AZIMUTH_STEP is_proved_by(Lane* lane, uint32_t rrset) {
  if (lane == nullptr) return 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < proofs_max; i += 1) {
    if (i >= lane->proof_count) break;
    if (lane->proofs[i] == rrset) return 1;
  }
  return 0;
}

// Caps the TTLs of a proof at that of the negative answer (DE3 of src/serving/answer/denial.ts).
AZIMUTH_STEP cap_proof(Lane* lane, uint32_t from) {
  if (lane == nullptr) return 0;
  const uint32_t soa = lane->zone + segment_at<Zone>(lane->zone).negative_soa;
  // The TTL is at octet 6 of the SOA.
  cap_ttls(lane, from, swap32(table_at<uint32_t>(soa + sizeof(RRset) + 6)));
  if (lane->nodata != 0) cap_ttls(lane, from, table_at<Policy>(lane->policy).negative_ttl_secs);
  return 0;
}

// Writes the NSEC of a node in `lane->shard`, unless the answer already has it. `pos` is the
// message offset of its owner name. If it is 0, the name is written out.
AZIMUTH_STEP write_nsec(Lane* lane, uint32_t at, uint32_t pos) {
  if (lane == nullptr) return passed_signed;
  const auto& node = table_at<Node>(at);
  if (node.rrset_count > rrsets_max) return passed_answer;
  const uint32_t found = find_rrset(at, type_nsec);
  if (found == 0) return is_missing;
  const auto& ref = table_at<RRsetRef>(found);

  // `lane->nodata` is set if a steered name has no endpoint of the queried type. It is a second
  // NSEC of that name, which omits the type. It replaces the usual one everywhere, since two
  // versions in one answer do not validate.
  const uint32_t rrset =
      lane->nodata != 0 && at == lane->node ? lane->nodata : lane->shard + ref.data;
  if (is_proved_by(lane, rrset) != 0) return go_on;
  lane->proofs[below<proofs_max>(lane->proof_count)] = rrset;
  lane->proof_count += 1;

  const uint32_t apex = label_pos(lane, lane->apex_label);
  const uint32_t size = pos == 0 ? node.owner_size : 0;
  // The message offset of the owner name. With `pos`, it is there. Otherwise the node's labels are
  // appended here; the apex has none, and is already in the message.
  const uint32_t owner = size != 0 ? lane->at : pos != 0 ? pos : apex;
  append(lane, at + sizeof(Node) + node.rrset_count * uint32_t{sizeof(RRsetRef)}, size);
  const uint32_t first = lane->at;
  const Reason copied = copy_records(lane, rrset, ref.flags, owner, apex);
  if (copied != go_on) return copied;

  // The first RR follows the labels directly, so its owner pointer ends the name with the apex.
  if (size != 0) write_u16(lane, first, pointer | apex);
  lane->authorities += lane->copied;
  cap_proof(lane, first);
  return go_on;
}

// Writes the NSEC that matches or covers the suffix at `label`, or with `stars` 1 the wildcard below it.
AZIMUTH_STEP write_covering(Lane* lane, uint32_t label, uint32_t stars) {
  if (lane == nullptr) return passed_signed;
  const Reason put = put_key(lane, label, stars);
  if (put != go_on) return put;

  const uint32_t segment = search_segments(lane);
  const uint32_t index = search_entries(lane, segment);
  // This happens only if the chain does not begin with the apex.
  if (index == 0 && is_at_most_key(lane, segment, 0) == 0) return passed_signed;

  const auto& entry = table_at<DenialEntry>(entry_of(segment, index));
  const uint32_t node = find_owner(lane, segment + entry.key, entry.key_size);
  const Reason written = node == 0 ? is_missing : write_nsec(lane, node, 0);
  return written == is_missing ? passed_signed : written;
}

AZIMUTH_INLINE bool has_nsec_chain(uint32_t zone) {
  const uint32_t flags = segment_at<Zone>(zone).flags;
  return has(flags, ZoneFlag::Nsec) && !has(flags, ZoneFlag::Nsec3);
}

// Proves the NODATA or NXDOMAIN that was found.
AZIMUTH_STEP prove_negative(Lane* lane) {
  if (lane == nullptr || !has_nsec_chain(lane->zone)) return passed_signed;
  // NXDOMAIN: cover the whole name (label 0, stars 0), and the wildcard below its closest encloser
  // (stars 1).
  if (lane->node == 0) {
    const Reason covered = write_covering(lane, 0, 0);
    return covered != go_on ? covered : write_covering(lane, lane->encloser, 1);
  }

  // NODATA: write the NSEC of the node, whose shard is `home`. `is_made` means that the node is a
  // wildcard; then the name itself must be covered too.
  lane->shard = lane->home;
  const bool is_synthesized = lane->is_made != 0;
  Reason written = write_nsec(lane, lane->node, is_synthesized ? 0 : label_pos(lane, 0));
  // An empty non-terminal has no NSEC, so the covering NSEC is its proof (RFC 4035 §3.1.3.1).
  // `encloser` and `is_made` are both 0 for the name itself, and otherwise select the wildcard.
  if (written == is_missing) written = write_covering(lane, lane->encloser, lane->is_made);
  return written == go_on && is_synthesized ? write_covering(lane, 0, 0) : written;
}

// Remembers that the current name was answered from a wildcard, which needs a proof.
AZIMUTH_INLINE void note_wildcard(Lane* lane) {
  Expansion& expansion = lane->wildcards[below<proofs_max>(lane->wildcard_count)];
  expansion.zone = lane->zone;
  expansion.pos = lane->label_pos[0];
  expansion.encloser = static_cast<uint16_t>(lane->encloser);
  lane->wildcard_count += 1;
}

// Proves that no name closer than the wildcard exists (RFC 4035 §3.1.3.3).
AZIMUTH_STEP prove_wildcard(Lane* lane, uint32_t number) {
  if (lane == nullptr) return passed_signed;
  const Expansion& expansion = lane->wildcards[below<proofs_max>(number)];
  if (!has_nsec_chain(expansion.zone)) return passed_signed;
  if (expansion.pos != label_pos(lane, 0)) {
    const Reason loaded = load_name(lane, expansion.pos);
    if (loaded != go_on) return loaded;
  }

  if (lane->zone != expansion.zone) enter_zone(lane, expansion.zone);
  lane->apex_label = lane->label_count - lane->facts.apex_labels;
  lane->is_secure = 1;
  // Cover the next closer name, which is one label longer than the closest encloser.
  return write_covering(lane, expansion.encloser - 1u, 0);
}

// Proves all wildcard expansions. They may be in other zones, so the zone of the last name is
// restored for the additional section.
AZIMUTH_INLINE Reason prove_wildcards(Lane* lane) {
  const uint32_t zone = lane->zone;
  const uint32_t is_secure = lane->is_secure;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < proofs_max; i += 1) {
    if (i >= lane->wildcard_count) break;
    const Reason proved = prove_wildcard(lane, i);
    if (proved != go_on) return proved;
  }

  if (lane->zone != zone) enter_zone(lane, zone);
  lane->is_secure = is_secure;
  return go_on;
}

}  // namespace azimuth::xdp
