// SPDX-License-Identifier: Apache-2.0
//
// Fills in the address hints of SVCB and HTTPS records with the addresses that an A or AAAA query
// for the target would return to this client. If those are steered, a pick (pick.cc) chooses their
// endpoints. `key` is the key of a parameter, ipv4hint or ipv6hint. `k.hints` holds the state of
// one answer: `home` is the shard of the SVCB or HTTPS RRset, and `node` and `shard` are those of
// the current target. Twin of src/serving/answer/hints.ts, whose invariants H1 to H4 hold here too.
#include <algorithm>
#include <cstring>

#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

// Octets of a parameter in front of its value.
constexpr uint32_t param_head_size = 4;

constexpr uint32_t width_of(uint32_t key) noexcept { return key == key_ipv4hint ? 4 : 16; }

// Writes the key and length of a parameter. Returns false if it does not fit with `size` octets of
// value.
bool put_head(Kernel& k, uint32_t key, uint32_t size) noexcept {
  if (!fits(k.out, param_head_size + size)) return false;
  write_u16(k.out.message + k.out.at, key);
  write_u16(k.out.message + k.out.at + 2, size);
  k.out.at += param_head_size;
  return true;
}

// Copies octets of the table into the answer. The caller has checked the space.
void put_octets(Kernel& k, const uint8_t* from, uint32_t size) noexcept {
  std::memcpy(k.out.message + k.out.at, from, size);
  k.out.at += size;
}

// Like `put_octets`, but returns false if they do not fit.
bool copy(Kernel& k, const uint8_t* from, uint32_t size) noexcept {
  if (!fits(k.out, size)) return false;
  put_octets(k, from, size);
  return true;
}

// Sets `hints.node` to the node of the target name at message offset `pos`. The target `.` means
// the owner (RFC 9460 §2.5.2).
void find_target(Kernel& k, uint32_t pos) noexcept {
  Hints& hints = k.hints;
  hints.known = true;
  hints.node = k.found.node;
  hints.shard = hints.home;
  hints.name = k.name->hash[0];
  if (k.out.message[pos] == 0) return;

  load_name(k.out, pos, k.target);
  hints.name = k.target.hash[0];
  hints.node = ends_in_apex(k) ? find_node(k.table, k.found, k.target, 0) : 0;
  // find_node has overwritten `found.shard`. Keep the target's, and restore that of the RRset.
  hints.shard = k.found.shard;
  k.found.shard = hints.home;
  if (hints.node == 0) return;

  // Data at or below a zone cut is glue or occluded, so no query would return it.
  const uint32_t flags = k.table.at<Node>(hints.node).flags;
  if (has(flags, NodeFlag::Cut) || has(flags, NodeFlag::Occluded)) hints.node = 0;
}

// Writes a hint with all addresses of the static RRsetRef at `ref`; false if it does not fit.
bool put_static(Kernel& k, Ref ref, uint32_t key) noexcept {
  const Ref rrset = k.hints.shard + k.table.at<RRsetRef>(ref).data;
  const uint32_t count = k.table.at<RRset>(rrset).count;
  const uint8_t* rr = k.table.octets + rrset + sizeof(RRset);
  // The TTL is at octet 6 of an RR.
  k.hints.ttl = std::min(k.hints.ttl, read_u32(rr + 6));

  if (!put_head(k, key, count * width_of(key))) return false;
  for (uint32_t i = 0; i < count; i += 1) {
    put_octets(k, rr + rr_head_size, width_of(key));
    rr += rr_head_size + width_of(key);
  }
  return true;
}

// Picks for the steered RRsetRef at `ref`. The answer gets the lowest TTL and the longest ECS scope
// of all picks. `is_single` means that only one endpoint will be used.
Pick pick_for(Kernel& k, Ref ref, uint32_t type, bool is_single) noexcept {
  Hints& hints = k.hints;
  const Picked& picked = k.picked;
  const Pick outcome = pick(k, k.table.at<RRsetRef>(ref).data, type, is_single);

  hints.picks += 1;
  hints.scope = std::max(hints.scope, picked.scope);
  if (picked.all_down != 0) hints.all_down = true;
  // `picked.ttl` has its octets in wire order.
  uint8_t ttl[4];
  std::memcpy(ttl, &picked.ttl, sizeof ttl);
  hints.ttl = std::min(hints.ttl, read_u32(ttl));
  return outcome;
}

// Writes the address of an endpoint for the hint `key`. The caller has checked the space.
void put_endpoint(Kernel& k, Ref at, uint32_t key) noexcept {
  const auto& endpoint = k.table.at<Endpoint>(at);
  put_octets(k, key == key_ipv4hint ? endpoint.v4 : endpoint.v6, width_of(key));
}

// Writes a hint with the distinct addresses of a pick, if it has any; false if it does not fit.
bool put_picked(Kernel& k, Ref ref, uint32_t key) noexcept {
  const Picked& picked = k.picked;
  const uint32_t type = key == key_ipv4hint ? type_a : type_aaaa;
  if (pick_for(k, ref, type, false) != Pick::ok) return true;

  uint32_t count = 0;
  for (uint32_t i = 0; i < picked.count; i += 1) {
    if (!repeats_address(k, i, type)) count += 1;
  }
  if (!put_head(k, key, count * width_of(key))) return false;
  for (uint32_t i = 0; i < picked.count; i += 1) {
    if (!repeats_address(k, i, type)) put_endpoint(k, picked.endpoints[i], key);
  }
  return true;
}

// Writes a hint for an RRset whose possible forms (variants) are signed in advance. To keep them
// few, only the first steered target gets hints, and both families name one endpoint. Each family
// is picked only once, so that a concurrent change of the plan cannot mix two variants. Returns
// false if the hint does not fit.
bool put_single(Kernel& k, Ref ref, uint32_t key) noexcept {
  Hints& hints = k.hints;
  if (hints.steered_node == 0) hints.steered_node = hints.node;
  if (hints.node != hints.steered_node) return true;

  // The family's bit in `hints.asked` (a pick was made) and in `hints.given` (that pick included
  // `hints.endpoint`, the first endpoint picked for this answer).
  const uint32_t family = key == key_ipv4hint ? 1 : 2;
  if ((hints.asked & family) == 0) {
    hints.asked |= family;
    const Pick outcome = pick_for(k, ref, key == key_ipv4hint ? type_a : type_aaaa, true);
    for (uint32_t i = 0; outcome == Pick::ok && i < k.picked.count; i += 1) {
      if (hints.endpoint == 0) hints.endpoint = k.picked.endpoints[i];
      if (hints.endpoint == k.picked.endpoints[i]) hints.given |= family;
    }
  }

  if ((hints.given & family) == 0) return true;
  if (!put_head(k, key, width_of(key))) return false;
  put_endpoint(k, hints.endpoint, key);
  return true;
}

// Writes the hint `key` of the record at message offset `record_at`, if the target has addresses.
// Returns false if it does not fit.
bool put_hint(Kernel& k, uint32_t record_at, uint32_t key) noexcept {
  Hints& hints = k.hints;
  if (hints.looked == hints_max) return true;
  hints.looked += 1;

  if (!hints.known) find_target(k, record_at + rr_head_size + service_target_at);
  // No hint if the zone lacks the target, or in AliasMode (priority 0), which has no parameters
  // (RFC 9460 §2.4.2).
  if (hints.node == 0 || read_u16(k.out.message + record_at + rr_head_size) == 0) return true;

  const Ref ref = find_rrset(k.table, hints.node, key == key_ipv4hint ? type_a : type_aaaa);
  if (ref == 0) return true;
  if (!is_steered(k, ref)) return put_static(k, ref, key);
  // has_variants: the SVCB or HTTPS RRset is signed in advance.
  return has_variants(k) ? put_single(k, ref, key) : put_picked(k, ref, key);
}

// Writes the RR that the table has in [rr, end), and fills in its hints. The table stores `auto` as
// a hint with an empty value. Returns false if the RR does not fit.
bool put_record(Kernel& k, const uint8_t* rr, const uint8_t* end) noexcept {
  const uint32_t record_at = k.out.at;
  // Copy everything up to the first parameter: the head, the priority and the uncompressed target.
  const uint8_t* from = rr + rr_head_size + service_target_at;
  while (*from != 0) from += 1 + *from;
  from += 1;
  if (!copy(k, rr, static_cast<uint32_t>(from - rr))) return false;

  k.hints.known = false;
  while (from < end) {
    const uint32_t key = read_u16(from);
    const uint32_t size = read_u16(from + 2);
    if (size == 0 && (key == key_ipv4hint || key == key_ipv6hint)) {
      if (!put_hint(k, record_at, key)) return false;
    } else if (!copy(k, from, param_head_size + size)) {
      return false;
    }
    from += param_head_size + size;
  }

  // Set the owner, and the RDLENGTH at octet 10, which the hints have changed.
  uint8_t* written = k.out.message + record_at;
  write_pointer(written, k.name->label_pos[0]);
  write_u16(written + 10, k.out.at - record_at - rr_head_size);
  return true;
}

}  // namespace

// Writes the RRset found with its hints into the answer section; false if it does not fit.
bool answer_hinted(Kernel& k) noexcept {
  Hints& hints = k.hints;
  const Ref rrset = k.found.shard + k.table.at<RRsetRef>(k.found.rrset).data;
  const uint32_t count = k.table.at<RRset>(rrset).count;
  const uint32_t before = k.out.at;
  const uint8_t* rr = k.table.octets + rrset + sizeof(RRset);

  hints.active = true;
  hints.home = k.found.shard;
  hints.looked = 0;
  hints.picks = 0;
  hints.located = 0;
  hints.row_count = 0;
  hints.all_down = false;
  hints.scope = 0;
  hints.steered_node = 0;
  hints.endpoint = 0;
  hints.asked = 0;
  hints.given = 0;
  // In an RR of the table, the TTL is at octet 6 and RDLENGTH at octet 10.
  hints.ttl = read_u32(rr + 6);

  bool has_fitted = true;
  for (uint32_t i = 0; i < count && has_fitted; i += 1) {
    const uint8_t* end = rr + rr_head_size + read_u16(rr + 10);
    has_fitted = put_record(k, rr, end);
    rr = end;
  }

  hints.active = false;
  k.picked.scope = hints.scope;
  if (hints.picks != 0) k.count(offsetof(Counters, steered));
  if (hints.all_down) k.count(offsetof(Counters, steered_all_down));

  if (!has_fitted) {
    k.out.at = before;
    return false;
  }
  lower_ttls(k.out, before, hints.ttl);
  k.out.answers += count;
  return true;
}

}  // namespace azimuth
