// SPDX-License-Identifier: Apache-2.0
//
// Writes the DNSSEC proofs of non-existence: it selects the NSEC or NSEC3 records that an answer
// needs, and copies them into the authority section. Names are given as suffixes of the queried
// name: `label` is the index of the first label, so 0 is the whole name and `label - 1` is one
// label longer. `k.found.label` is the closest encloser, the longest suffix that exists. `stars` is
// 0 for the suffix itself, and 1 for the wildcard below it. `k.proof.found` holds the zone of the
// proof, and `hashed` means NSEC3. `search_denial` finds the entry of the zone's chain that matches
// or covers a key, and leaves it in `proof.entry`. Twin of src/serving/answer/denial.ts and
// src/serving/table/denial-key.ts. The invariants DE1 to DE4 hold here too.
#include <algorithm>
#include <cstring>

#include "src/hash.hh"
#include "src/kernel/kernel.hh"
#include "src/kernel/sha1.hh"

namespace azimuth {

namespace {

constexpr uint8_t star = 0x2a;
constexpr uint8_t digits[] = "0123456789abcdefghijklmnopqrstuv";
static_assert(sha1_size == nsec3_hash_size);

// Outcomes of a step of a proof: the record is in the answer, is not in the zone, or does not fit.
enum class Step : uint32_t { written, missing, full };

// A record's owner name, in one of three forms: a name that is already in the message, at `pos`;
// `size` octets of labels to write in front of the apex (no_pos); or the apex itself (no_pos and
// size 0).
struct Owner {
  const uint8_t* labels;
  uint32_t size;
  uint32_t pos;
};
constexpr uint32_t no_pos = ~uint32_t{0};

// Begins a proof in `zone`. Returns false if the zone is not signed or has no NSEC or NSEC3 chain.
bool begin_proof(Kernel& k, Ref zone) noexcept {
  const auto& header = k.table.segment<Zone>(zone);
  Proof& p = k.proof;
  p.hashed = has(header.flags, ZoneFlag::Nsec3);
  if (!p.hashed && !has(header.flags, ZoneFlag::Nsec)) return false;
  if (!has(header.flags, ZoneFlag::Signed)) return false;
  p.found.zone = zone;
  p.found.apex_size = header.apex_size;
  p.found.apex_labels = header.apex_labels;
  return true;
}

// Writes the search key of labels [from, to) of a name, from the apex outwards, and returns its
// size. In a key, 0 ends a label and 1 escapes the next octet.
uint32_t put_name_key(uint8_t* out, const NameScratch& name, uint32_t from, uint32_t to) noexcept {
  uint32_t size = 0;
  for (uint32_t label = to; label > from; label -= 1) {
    const uint32_t at = name.label_at[label - 1];
    const uint32_t end = at + 1 + name.octets[at];
    for (uint32_t i = at + 1; i < end; i += 1) {
      const uint8_t octet = name.octets[i];
      if (octet <= 1) out[size++] = 1;
      out[size++] = octet <= 1 ? static_cast<uint8_t>(octet + 1) : octet;
    }
    out[size++] = 0;
  }
  return size;
}

const DenialEntry& entry_of(const Kernel& k) noexcept {
  return denial_entry(k, k.proof.segment, k.proof.entry);
}

// Computes the NSEC3 hash of a suffix into `proof.hash`: H(H(… H(name || salt) … || salt) || salt)
// (RFC 5155 §5).
void hash_suffix(Kernel& k, const NameScratch& name, uint32_t label, uint32_t stars) noexcept {
  Proof& p = k.proof;
  const auto& zone = k.table.segment<Zone>(p.found.zone);
  const uint8_t* salt = k.table.octets + p.found.zone + zone.nsec3_salt;
  const uint32_t salt_size = zone.nsec3_salt_size;
  uint8_t* input = p.input.data();

  uint32_t size = 0;
  if (stars != 0) {
    input[0] = 1;
    input[1] = star;
    size = 2;
  }
  const uint32_t from = name.label_at[label];
  std::memcpy(input + size, name.octets.data() + from, name.size - from);
  size += name.size - from;

  std::memcpy(input + size, salt, salt_size);
  sha1({input, size + salt_size}, p.hash);
  for (uint32_t round = 0; round < zone.nsec3_iterations; round += 1) {
    std::memcpy(input, p.hash.data(), nsec3_hash_size);
    std::memcpy(input + nsec3_hash_size, salt, salt_size);
    sha1({input, nsec3_hash_size + salt_size}, p.hash);
  }
}

// Decodes the key of `proof.entry` into an owner name and returns its node, or 0. Leaves the node's
// shard in `proof.found`.
Ref find_owner_node(Kernel& k, const NameScratch& name) noexcept {
  Proof& p = k.proof;
  const DenialEntry& entry = entry_of(k);
  const uint8_t* at = k.table.octets + p.segment + entry.key;
  const uint8_t* end = at + entry.key_size;

  // The key lists the labels from the apex outwards, so the name is built back to front.
  uint32_t start = name_size_max - p.found.apex_size;
  uint32_t hash = name.hash[name.label_count - p.found.apex_labels];
  while (at < end) {
    uint32_t size = 0;
    for (; at < end && *at != 0; at += 1) {
      uint8_t octet = *at;
      if (octet == 1 && at + 1 < end) {
        at += 1;
        octet = static_cast<uint8_t>(*at - 1);
      }
      if (size == label_size_max) return 0;
      p.label[size++] = octet;
    }
    at += 1;

    if (size == 0 || size + 1 > start) return 0;
    start -= size + 1;
    p.owner.octets[start] = static_cast<uint8_t>(size);
    std::memcpy(&p.owner.octets[start + 1], p.label.data(), size);
    hash = hash_label(hash, {p.label.data(), size});
  }

  // find_node compares only the octets in front of the apex, so the apex need not be copied.
  p.owner.size = name_size_max;
  p.owner.label_at[0] = static_cast<uint8_t>(start);
  p.owner.hash[0] = hash;
  return find_node(k.table, p.found, p.owner, 0);
}

// The owner label of a hash: 32 digits of Base32hex (RFC 5155 §1.3).
void put_base32(Proof& p, const uint8_t* octets) noexcept {
  p.label[0] = 32;
  // The low `held` bits of `bits` are not yet written. There are at most 12.
  uint32_t bits = 0;
  uint32_t held = 0;
  uint32_t to = 1;
  for (uint32_t i = 0; i < nsec3_hash_size; i += 1) {
    bits = (bits << 8 | octets[i]) & 0xfff;
    for (held += 8; held >= 5; held -= 5) p.label[to++] = digits[bits >> (held - 5) & 31];
  }
}

// Copies an RRset and spells out its owner in the first RR. The other RRs point to that name.
// Returns the number of RRs, or 0 if they do not fit.
uint32_t copy_owned(Kernel& k, Ref rrset, const Owner& owner, uint32_t apex) noexcept {
  Writer& out = k.out;
  const uint32_t owner_pos = out.at;
  // A compression pointer cannot reach an offset beyond 2^14 (writer.ts W3).
  if (!pointable(owner_pos)) return 0;
  if (!fits(out, owner.size + k.table.at<RRset>(rrset).length)) return 0;

  std::memcpy(out.message + owner_pos, owner.labels, owner.size);
  out.at += owner.size;
  uint8_t* first = out.message + out.at;
  const uint32_t count = copy_rrset(out, k.table, rrset, owner_pos, apex);
  // The first RR follows the labels directly, so its owner pointer ends the name with the apex.
  if (count != 0) write_pointer(first, apex);
  return count;
}

// Caps the TTLs of a proof at that of the negative SOA (RFC 9077 §3), and for a steered name at
// that of its policy. `from` is the message offset of the first RR, after the labels of its owner.
void cap_ttls(Kernel& k, uint32_t from) noexcept {
  const Ref zone = k.proof.found.zone;
  const Ref soa = zone + k.table.segment<Zone>(zone).negative_soa;
  // The TTL follows the owner pointer, type and class, of 2 octets each.
  const uint32_t cap = read_u32(k.table.octets + soa + sizeof(RRset) + 6);
  lower_ttls(k.out, from, k.proof.nodata != 0 ? std::min(cap, k.proof.nodata_ttl) : cap);
}

// Writes a record with its signatures into the authority section, if it is not there yet.
Step write_denial_record(Kernel& k, const NameScratch& name, Ref rrset, uint32_t flags,
                         const Owner& owner) noexcept {
  Proof& p = k.proof;
  const auto written = std::span(p.written).first(p.count);
  if (std::ranges::find(written, rrset) != written.end()) return Step::written;

  const uint32_t apex = apex_pos_of(name, p.found);
  const uint32_t from = k.out.at;
  uint32_t owner_pos = owner.pos == no_pos ? apex : owner.pos;
  uint32_t count = 0;
  if (owner.size == 0) {
    count = copy_rrset(k.out, k.table, rrset, owner_pos, apex);
  } else {
    owner_pos = from;
    count = copy_owned(k, rrset, owner, apex);
  }
  if (count == 0) return Step::full;

  if (has(flags, RRsetFlag::Signed)) {
    const uint32_t signatures =
        copy_rrset(k.out, k.table, signatures_at(k.table, rrset), owner_pos, apex);
    if (signatures == 0) return Step::full;
    count += signatures;
  }

  cap_ttls(k, from + owner.size);
  k.out.authorities += count;
  if (p.count < denial_proofs_max) p.written[p.count++] = rrset;
  return Step::written;
}

// Writes the NSEC or NSEC3 of a steered name that has no record of the queried type for this
// client. The usual record lists that type, so `proof.nodata` refers to a second version without
// it. It is 0 in all other answers.
Step write_nodata(Kernel& k, const NameScratch& name, const Owner& owner) noexcept {
  constexpr auto flags = static_cast<uint32_t>(RRsetFlag::Signed);
  // At `proof.nodata` stands the hash of an NSEC3 owner, or zeros for NSEC. The RRset follows it.
  return write_denial_record(k, name, k.proof.nodata + nsec3_hash_size, flags, owner);
}

// Writes the NSEC of the node at `at`. `pos` is the message offset of its owner name, or no_pos.
Step write_nsec(Kernel& k, const NameScratch& name, Ref at, Ref shard, uint32_t pos) noexcept {
  const Ref ref = find_rrset(k.table, at, type_nsec);
  if (ref == 0) return Step::missing;

  const auto& nsec = k.table.at<RRsetRef>(ref);
  const auto& node = k.table.at<Node>(at);
  const Ref labels = at + static_cast<uint32_t>(sizeof(Node)) +
                     node.rrset_count * static_cast<uint32_t>(sizeof(RRsetRef));
  const uint32_t size = pos == no_pos ? node.owner_size : 0;
  const Owner owner = {k.table.octets + labels, size, pos};
  if (k.proof.nodata != 0 && at == k.found.node) return write_nodata(k, name, owner);
  return write_denial_record(k, name, shard + nsec.data, nsec.flags, owner);
}

// Writes the NSEC3 of `proof.entry`.
Step write_nsec3(Kernel& k, const NameScratch& name) noexcept {
  Proof& p = k.proof;
  const DenialEntry& entry = entry_of(k);
  const uint8_t* hash = k.table.octets + p.segment + entry.key;
  put_base32(p, hash);
  // 33 octets: the length and 32 digits.
  const Owner owner = {p.label.data(), 33, no_pos};
  if (p.nodata != 0 && std::memcmp(hash, k.table.octets + p.nodata, nsec3_hash_size) == 0) {
    return write_nodata(k, name, owner);
  }
  return write_denial_record(k, name, p.segment + entry.data, entry.flags, owner);
}

// Writes the record that matches or covers the suffix of `name` at `label`. If `stars` is 1, it
// does so for the wildcard below that suffix.
Step write_covering(Kernel& k, const NameScratch& name, uint32_t label, uint32_t stars) noexcept {
  Proof& p = k.proof;
  if (p.hashed) {
    hash_suffix(k, name, label, stars);
    search_denial(k, p.hash);
    return write_nsec3(k, name);
  }

  const uint32_t apex = name.label_count - p.found.apex_labels;
  uint32_t size = put_name_key(p.key.data(), name, label, apex);
  if (stars != 0) {
    // The queried name is at least as long as the wildcard, so the key has room.
    p.key[size] = star;
    p.key[size + 1] = 0;
    size += 2;
  }

  search_denial(k, {p.key.data(), size});
  const Ref node = find_owner_node(k, name);
  return node == 0 ? Step::missing : write_nsec(k, name, node, p.found.shard, no_pos);
}

// Writes the NSEC3 that matches the suffix of `name` at `label`, if there is one.
Step write_matching(Kernel& k, const NameScratch& name, uint32_t label) noexcept {
  hash_suffix(k, name, label, 0);
  search_denial(k, k.proof.hash);
  return k.proof.exact ? write_nsec3(k, name) : Step::missing;
}

// Writes the closest encloser proof (RFC 5155 §7.2.1): the first NSEC3 that matches a suffix from
// label `from` upwards, and the NSEC3 that covers the next closer name.
Step prove_closest(Kernel& k, uint32_t from) noexcept {
  const NameScratch& name = *k.name;
  const uint32_t apex = name.label_count - k.proof.found.apex_labels;
  for (uint32_t label = from; label <= apex; label += 1) {
    const Step outcome = write_matching(k, name, label);
    if (outcome == Step::missing) continue;
    if (outcome == Step::full) return outcome;
    k.proof.closest = label;
    return write_covering(k, name, label - 1, 0) == Step::full ? Step::full : Step::written;
  }
  return Step::missing;
}

// Writes the NSEC3 of the name at `label`, or proves that it is in an opt-out span (RFC 5155
// §7.2.3, §7.2.4).
bool prove_hashed(Kernel& k, uint32_t label) noexcept {
  const Step outcome = write_matching(k, *k.name, label);
  return outcome == Step::missing ? prove_closest(k, label + 1) != Step::full
                                  : outcome != Step::full;
}

// With NSEC3, NODATA at an existing name needs one record. NXDOMAIN and NODATA from a wildcard need
// the closest encloser, the next closer name and the wildcard.
bool prove_negative_hashed(Kernel& k, Lookup result) noexcept {
  const Found& found = k.found;
  if (result != Lookup::nxdomain && found.synthesized == 0) return prove_hashed(k, 0);
  const Step closest = prove_closest(k, found.label);
  if (closest != Step::written) return closest != Step::full;
  // Add the NSEC3 that covers the wildcard, or, for NODATA from a wildcard, the one that matches
  // it, unless opt-out has left that out.
  return write_covering(k, *k.name, k.proof.closest, 1) != Step::full;
}

}  // namespace

// Remembers that the answer has a wildcard expansion, which `prove_wildcards` proves later.
void note_wildcard(Kernel& k) noexcept {
  Proof& p = k.proof;
  if (p.wildcards == p.wildcard.size()) return;
  p.wildcard[p.wildcards++] = {k.name->label_pos[0], k.found.label, k.found.zone};
}

// Proves for each wildcard expansion that no closer name exists (RFC 4035 §3.1.3.3). Returns false
// if a proof does not fit.
bool prove_wildcards(Kernel& k) noexcept {
  Proof& p = k.proof;
  const uint32_t count = p.wildcards;
  p.wildcards = 0;
  for (uint32_t i = 0; i < count; i += 1) {
    const Proof::Wildcard& expansion = p.wildcard[i];
    if (!begin_proof(k, expansion.zone)) continue;
    load_name(k.out, expansion.pos, k.target);
    if (expansion.label == 0) continue;
    if (write_covering(k, k.target, expansion.label - 1, 0) == Step::full) return false;
  }
  return true;
}

// Proves the NODATA or NXDOMAIN that was found. Returns false if the proof does not fit.
bool prove_negative(Kernel& k, Lookup result) noexcept {
  const Found& found = k.found;
  const NameScratch& name = *k.name;
  if (!begin_proof(k, found.zone)) return true;
  if (k.proof.hashed) return prove_negative_hashed(k, result);

  if (result == Lookup::nxdomain) {
    // Cover the whole name, and then the wildcard below its closest encloser.
    return write_covering(k, name, 0, 0) != Step::full &&
           write_covering(k, name, found.label, 1) != Step::full;
  }

  // NODATA. First write the NSEC of the node, which is the name itself or the wildcard that matched
  // it. The owner of a wildcard is not in the message yet, hence no_pos.
  const uint32_t pos = found.synthesized == 0 ? name.label_pos[0] : no_pos;
  const Step outcome = write_nsec(k, name, found.node, found.shard, pos);
  if (outcome == Step::full) return false;
  // An empty non-terminal has no NSEC, so the covering NSEC is its proof (RFC 4035 §3.1.3.1).
  if (found.synthesized == 0)
    return outcome == Step::written || write_covering(k, name, 0, 0) != Step::full;
  // From a wildcard: cover the wildcard if it has no NSEC of its own, and then show that the name
  // itself does not exist.
  if (outcome == Step::missing && write_covering(k, name, found.label, 1) == Step::full)
    return false;
  return write_covering(k, name, 0, 0) != Step::full;
}

// Proves that a delegation has no DS (RFC 4035 §3.1.4, RFC 5155 §7.2.7). Returns false if the proof
// does not fit.
bool prove_insecure(Kernel& k) noexcept {
  const Found& found = k.found;
  if (!begin_proof(k, found.zone)) return true;
  if (k.proof.hashed) return prove_hashed(k, found.label);
  const uint32_t pos = k.name->label_pos[found.label];
  return write_nsec(k, *k.name, found.node, found.shard, pos) != Step::full;
}

}  // namespace azimuth
