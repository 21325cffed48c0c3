// SPDX-License-Identifier: Apache-2.0
//
// Writes the records that lookup.cc has found or pick.cc has picked. Functions are named after the
// section that they write: answer_, authority_, additional_. An RRsetRef is a node's entry for one
// type. It refers to a static RRset, relative to `found.shard`, or to a steering policy. `owner`,
// `apex` and `pos` are offsets of names in the message. Twin of src/serving/answer/respond.ts,
// whose invariants A1 and A2 hold here too.
#include <cstring>

#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

// RFC 8482 §4.2: CPU "RFC8482", OS empty.
constexpr uint8_t hinfo_rfc8482[] = {7, 0x52, 0x46, 0x43, 0x38, 0x34, 0x38, 0x32, 0};
// 3600 seconds in wire order, read as a little-endian word.
constexpr uint32_t hinfo_ttl = 0x100e0000;

// The targets that `add_addresses` handles: all, those at or below the cut, or the others.
enum class Targets : uint32_t { all, glue, siblings };

// The result of `add_addresses`. `some` means that it skipped targets that `selection` excludes,
// and `glue_lost` that required glue does not fit.
enum class Added : uint32_t { all, some, glue_lost };

// `data` of the RRsetRef at `ref`: an RRset's ref in its shard, or a policy number.
uint32_t data_of(const Kernel& k, Ref ref) noexcept { return k.table.at<RRsetRef>(ref).data; }

// Whether the RR is SVCB or HTTPS in ServiceMode, where the target `.` means the owner (RFC 9460
// §2.5.2).
bool targets_owner(const uint8_t* rr) noexcept {
  // SVCB is type 64 and HTTPS 65, so the mask matches both. ServiceMode is any priority but 0.
  return (read_u16(rr + 2) & ~1u) == type_svcb && read_u16(rr + rr_head_size) != 0;
}

// Whether `node` is among the first `seen` nodes whose addresses were added.
bool seen_before(const Kernel& k, Ref node, uint32_t seen) noexcept {
  for (uint32_t i = 0; i < seen; i += 1) {
    if (k.additional[i] == node) return true;
  }
  return false;
}

// Copies the static RRset of an RRsetRef, with its signatures if the client set DO. Returns the
// number of RRs. If they do not all fit, it writes nothing and returns 0 (RFC 4035 §3.1.1).
uint32_t copy_signed(Kernel& k, Ref ref, Ref shard, uint32_t owner_pos,
                     uint32_t apex_pos) noexcept {
  const Ref rrset = shard + data_of(k, ref);
  const uint32_t before = k.out.at;
  const uint32_t count = copy_rrset(k.out, k.table, rrset, owner_pos, apex_pos);

  if (k.question->dnssec_ok == 0 || count == 0) return count;
  if (!has(k.table.at<RRsetRef>(ref).flags, RRsetFlag::Signed)) return count;
  if (!is_signed_zone(k, k.found.zone)) return count;

  const uint32_t signatures =
      copy_rrset(k.out, k.table, signatures_at(k.table, rrset), owner_pos, apex_pos);
  if (signatures != 0) return count + signatures;
  k.out.at = before;
  return 0;
}

// Writes the signed DS of a cut, or the proof that it has none (RFC 4035 §3.1.4). Returns false if
// it does not fit.
bool authority_ds_or_proof(Kernel& k, uint32_t owner) noexcept {
  const Ref ds = find_rrset(k.table, k.found.node, type_ds);
  if (ds == 0) return prove_insecure(k);
  if (!has(k.table.at<RRsetRef>(ds).flags, RRsetFlag::Signed)) return true;
  const uint32_t count = copy_signed(k, ds, k.found.shard, owner, apex_pos_of(*k.name, k.found));
  k.out.authorities += count;
  return count != 0;
}

// Adds the node's static A or AAAA RRset. Steered addresses never go into the additional section.
// Returns false if it does not fit.
bool add_family(Kernel& k, Ref node, uint32_t type, uint32_t pos) noexcept {
  const Ref ref = find_rrset(k.table, node, type);
  if (ref == 0 || is_steered(k, ref)) return true;
  // The position of the apex is 0, since the data of an address record has no name to compress.
  const uint32_t count = copy_signed(k, ref, k.found.shard, pos, 0);
  k.out.additionals += count;
  return count != 0;
}

// Whether `k.target` ends in the suffix of the queried name that begins with label `cut`.
bool below_cut(const Kernel& k, uint32_t cut) noexcept {
  const NameScratch& name = *k.name;
  const uint32_t from = name.label_at[cut];
  const uint32_t size = name.size - from;
  if (k.target.size < size) return false;
  const uint8_t* end = k.target.octets.data() + k.target.size;
  return std::memcmp(end - size, name.octets.data() + from, size) == 0;
}

// Looks up the targets of the RRs in message [from, to) inside the zone, and adds their A and AAAA
// records. Each target begins at `target_at` of its RDATA. For a referral, `cut` is the label of
// the queried name at which the delegated zone begins. Glue at or below it is required (RFC 9471
// §3.1), so the result is `glue_lost` if such glue does not fit.
Added add_addresses(Kernel& k, uint32_t from, uint32_t to, uint32_t target_at, uint32_t cut,
                    Targets selection) noexcept {
  Added result = Added::all;
  // A target of `.` stands for the owner, whose shard is kept here because find_node overwrites
  // `found.shard`.
  const Ref owner_shard = k.found.shard;
  uint32_t seen = 0;
  uint32_t record_at = from;

  while (record_at < to && seen < additional_names_max) {
    const uint8_t* rr = k.out.message + record_at;
    const uint32_t pos = record_at + rr_head_size + target_at;
    record_at += rr_head_size + read_u16(rr + 10);
    // The added records will point at the target for their owner, so a pointer must reach it.
    if (!pointable(pos)) break;

    read_name(k.out, pos, k.target);
    const bool is_owner = k.target.label_count == 0 && targets_owner(rr);
    if (!is_owner && !ends_in_apex(k)) continue;
    // `glue` takes only the targets at or below the cut, and `siblings` only the others.
    if (selection != Targets::all && below_cut(k, cut) != (selection == Targets::glue)) {
      result = Added::some;
      continue;
    }

    hash_name(k.target);
    const Ref node = is_owner ? k.found.node : find_node(k.table, k.found, k.target, 0);
    if (node == 0 || seen_before(k, node, seen)) continue;
    if (is_owner) k.found.shard = owner_shard;
    const uint32_t owner = is_owner ? k.name->label_pos[0] : pos;
    // Note the node, so that it is not added twice. Required glue is not noted: its targets all
    // differ, and it must not be cut off at additional_names_max.
    if (selection != Targets::glue) {
      k.additional[seen] = node;
      seen += 1;
    }

    const bool fitted = add_family(k, node, type_a, owner) && add_family(k, node, type_aaaa, owner);
    if (!fitted && selection == Targets::glue) return Added::glue_lost;
  }
  return result;
}

}  // namespace

// Whether the zone's SOA is signed. If it is not, any signatures and NSEC records are leftovers,
// and are sent only to a query for their type.
bool is_signed_zone(const Kernel& k, Ref zone) noexcept {
  return has(k.table.segment<Zone>(zone).flags, ZoneFlag::Signed);
}

// Whether the RRsetRef at `ref` refers to a steering policy.
bool is_steered(const Kernel& k, Ref ref) noexcept {
  return has(k.table.at<RRsetRef>(ref).flags, RRsetFlag::Steered);
}

// Whether `k.target` is at or below the apex of the zone that was found.
bool ends_in_apex(const Kernel& k) noexcept {
  const NameScratch& target = k.target;
  if (target.label_count < k.found.apex_labels) return false;
  const uint32_t at = target.label_at[target.label_count - k.found.apex_labels];
  if (target.size - at != k.found.apex_size) return false;
  const Ref apex = k.found.zone + k.table.segment<Zone>(k.found.zone).apex;
  return std::memcmp(k.table.octets + apex, target.octets.data() + at, k.found.apex_size) == 0;
}

// Whether the RRset at `ref` may depend on the client: it is steered, or it has address hints.
bool is_tailored(const Kernel& k, Ref ref) noexcept {
  constexpr uint32_t either =
      static_cast<uint32_t>(RRsetFlag::Steered) | static_cast<uint32_t>(RRsetFlag::Hints);
  return (k.table.at<RRsetRef>(ref).flags & either) != 0;
}

// Copies the static RRset found into the answer section; false if it does not fit.
bool answer_static(Kernel& k) noexcept {
  const uint32_t owner = k.name->label_pos[0];
  const uint32_t apex = apex_pos_of(*k.name, k.found);
  uint32_t count = 0;
  if (k.question->type != type_rrsig) {
    count = copy_signed(k, k.found.rrset, k.found.shard, owner, apex);
  } else {
    const Ref rrset = signatures_at(k.table, k.found.shard + data_of(k, k.found.rrset));
    count = copy_rrset(k.out, k.table, rrset, owner, apex);
  }
  k.out.answers += count;
  return count != 0;
}

// Writes the picked endpoints into the answer section; false if they do not fit.
bool answer_steered(Kernel& k, uint32_t type) noexcept {
  const uint32_t owner = k.name->label_pos[0];
  const uint32_t before = k.out.at;
  // A name has one CNAME (RFC 2181 §10.1), however many a policy would pick.
  const uint32_t wanted = type == type_cname ? 1 : k.picked.count;
  uint32_t count = 0;
  // Two endpoints may have the same address. `seen` is a quick filter: each address sets
  // one of its 32 bits, chosen by the last octet. Only a repeated bit needs the full comparison.
  uint32_t seen = 0;

  for (uint32_t i = 0; i < wanted; i += 1) {
    const auto& endpoint = k.table.at<Endpoint>(k.picked.endpoints[i]);
    const uint8_t* from = type == type_a ? endpoint.v4 : endpoint.v6;
    uint32_t size = type == type_a ? sizeof endpoint.v4 : sizeof endpoint.v6;
    if (type == type_cname) {
      from = k.table.octets + k.remembered.steering + endpoint.target;
      size = endpoint.target_size;
    }

    const uint32_t bit = 1u << (from[size - 1] & 31);
    if ((seen & bit) != 0 && repeats_address(k, i, type)) continue;
    seen |= bit;

    uint8_t* data = begin_rr(k.out, owner, type, k.picked.ttl, size);
    if (data == nullptr) {
      k.out.at = before;
      return false;
    }
    std::memcpy(data, from, size);
    count += 1;
  }

  k.out.answers += count;
  return true;
}

// Whether picked endpoint `i` has the A or AAAA of one before it: an RRset is a set (RFC 2181 §5).
bool repeats_address(const Kernel& k, uint32_t i, uint32_t type) noexcept {
  const auto& endpoint = k.table.at<Endpoint>(k.picked.endpoints[i]);
  for (uint32_t earlier = 0; earlier < i; earlier += 1) {
    const auto& other = k.table.at<Endpoint>(k.picked.endpoints[earlier]);
    const bool same = type == type_a ? std::memcmp(endpoint.v4, other.v4, sizeof endpoint.v4) == 0
                                     : std::memcmp(endpoint.v6, other.v6, sizeof endpoint.v6) == 0;
    if (same) return true;
  }
  return false;
}

// Answers an ANY query with a synthesized HINFO record (RFC 8482 §4.2).
bool answer_any(Kernel& k) noexcept {
  constexpr uint32_t size = sizeof hinfo_rfc8482;
  uint8_t* data = begin_rr(k.out, k.name->label_pos[0], type_hinfo, hinfo_ttl, size);
  if (data == nullptr) return false;
  std::memcpy(data, hinfo_rfc8482, size);
  k.out.answers += 1;
  return true;
}

// Writes the SOA of a negative answer, with its signatures if the client set DO. Returns false if
// they do not fit.
bool authority_soa(Kernel& k) noexcept {
  const Ref zone = k.found.zone;
  const Ref soa = zone + k.table.segment<Zone>(zone).negative_soa;
  const uint32_t apex = apex_pos_of(*k.name, k.found);
  const uint32_t count = copy_rrset(k.out, k.table, soa, apex, apex);
  if (count == 0) return false;
  k.out.authorities += count;

  if (k.question->dnssec_ok == 0 || !is_signed_zone(k, zone)) return true;
  const uint32_t signatures = copy_rrset(k.out, k.table, signatures_at(k.table, soa), apex, apex);
  k.out.authorities += signatures;
  return signatures != 0;
}

// negative_ttl_secs of the policy that was picked from.
uint32_t negative_ttl_of(const Kernel& k) noexcept {
  return policy_at(k, k.picked.policy).negative_ttl_secs;
}

// Writes the NS RRset of a zone cut with its glue. Returns false if the NS or required glue does
// not fit.
bool authority_referral(Kernel& k) noexcept {
  const Ref ns = find_rrset(k.table, k.found.node, type_ns);
  if (ns == 0) return true;

  const uint32_t owner = k.name->label_pos[k.found.label];
  const Ref rrset = k.found.shard + data_of(k, ns);
  const uint32_t from = k.out.at;
  const uint32_t count = copy_rrset(k.out, k.table, rrset, owner, apex_pos_of(*k.name, k.found));
  if (count == 0) return false;
  k.out.authorities += count;
  shorten_servers(k.out, from, *k.name);
  const uint32_t to = k.out.at;

  if (k.question->dnssec_ok != 0 && !authority_ds_or_proof(k, owner)) return false;

  // Required glue goes first, so that optional sibling glue cannot take its space. `target_at` is
  // 0, because the RDATA of an NS record begins with the name.
  const Added glue = add_addresses(k, from, to, 0, k.found.label, Targets::glue);
  if (glue == Added::some) add_addresses(k, from, to, 0, k.found.label, Targets::siblings);
  return glue != Added::glue_lost;
}

// Adds the addresses of the target names in the RRset copied to `from`, if its type calls for them.
void additional_of(Kernel& k, uint32_t from) noexcept {
  if (!has(k.table.at<RRsetRef>(k.found.rrset).flags, RRsetFlag::Additional)) return;
  if (k.question->type == type_rrsig) return;
  const auto& rrset = k.table.at<RRset>(k.found.shard + data_of(k, k.found.rrset));
  // The length excludes the signatures that follow the RRset.
  add_addresses(k, from, from + rrset.length, rrset.target_at, 0, Targets::all);
}

void additional_in(Kernel& k, uint32_t from, uint32_t to, uint32_t target_at) noexcept {
  add_addresses(k, from, to, target_at, 0, Targets::all);
}

// Writes a DNAME and the CNAME synthesized from it (RFC 6672 §3.1). The CNAME's target is the
// labels in front of the DNAME's owner, followed by a pointer to the DNAME's target. A DNAME that
// is already in the answer is not repeated (RFC 2181 §5).
Synthesis answer_subtree(Kernel& k, uint32_t dname_pos) noexcept {
  Writer& out = k.out;
  const NameScratch& name = *k.name;
  // `dname_pos` is the DNAME's message offset. At the write position, it is still to be written.
  if (dname_pos == out.at) {
    const uint32_t owner = name.label_pos[k.found.label];
    const uint32_t count =
        copy_signed(k, k.found.rrset, k.found.shard, owner, apex_pos_of(name, k.found));
    if (count == 0) return Synthesis::full;
    out.answers += count;
  }

  const uint32_t target_pos = dname_pos + rr_head_size;
  load_name(out, target_pos, k.target);
  // The octets of the labels in front of the DNAME's owner.
  const uint32_t prefix = name.label_at[k.found.label];
  // RFC 6672 §2.2: YXDOMAIN.
  if (prefix + k.target.size > name_size_max) return Synthesis::too_long;

  const uint32_t ttl = ttl_at(out, dname_pos);
  uint8_t* data = begin_rr(out, name.label_pos[0], type_cname, ttl, prefix + 2);
  if (data == nullptr) return Synthesis::full;

  // Copy the labels from the message, so that the letter case of the query is kept.
  for (uint32_t label = 0; label < k.found.label; label += 1) {
    const uint32_t to = name.label_at[label];
    std::memcpy(data + to, out.message + name.label_pos[label], name.octets[to] + 1u);
  }
  write_pointer(data + prefix, target_pos);

  out.answers += 1;
  return Synthesis::ok;
}

}  // namespace azimuth
