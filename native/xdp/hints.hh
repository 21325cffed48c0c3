// SPDX-License-Identifier: Apache-2.0
//
// Fills in the address hints of SVCB and HTTPS records, in the XDP program. A "hint" is a parameter
// `ipv4hint=auto` or `ipv6hint=auto`. It gets the addresses that this client would get for the
// record's target; if that name is steered, they need a "pick" of endpoints. A "piece" is one
// parameter, or a record up to its parameters. If the RRset does not fit, the query is passed to
// the sockets. Start at `answer_hinted`, at the end. Twin of src/serving/answer/hints.ts.
//
// The writer is a state machine in `lane->hints`, which returns to `answer_hinted` after each piece.
// eBPF limits the depth of calls, and this way a pick has as much depth left as for an address
// query. `from` is the table offset of the next piece, `end` the end of its record there, `record`
// that record's message offset (0 before the first), and `left` the number of records not yet begun.
#pragma once
#include "xdp/lookup.hh"
#include "xdp/steer.hh"

namespace azimuth::xdp {

// Octets of a parameter in front of its value, and of RDATA in front of the target.
constexpr uint32_t param_head_size = 4;
constexpr uint32_t service_target_at = 2;
// The most pieces of one RRset: record headers and parameters.
constexpr uint32_t pieces_max = 128;
// Not a reason to pass: the current hint needs a pick.
constexpr Reason wants_pick = 4;

AZIMUTH_INLINE uint32_t table_u16(uint32_t ref) { return swap16(table_at<uint16_t>(ref)); }
// The family of the current hint, numbered like `lane->kind`: 0 for A, 1 for AAAA.
AZIMUTH_INLINE uint32_t hint_kind(Lane* lane) { return lane->hints.key == key_ipv4hint ? 0 : 1; }
AZIMUTH_INLINE uint32_t hint_width(Lane* lane) { return lane->hints.key == key_ipv4hint ? 4 : 16; }

// `wire` is a TTL in wire order.
AZIMUTH_INLINE void lower_hint_ttl(Lane* lane, uint32_t wire) {
  if (swap32(wire) < lane->hints.ttl) lane->hints.ttl = swap32(wire);
}

// Whether the SVCB or HTTPS RRset is signed in advance.
AZIMUTH_INLINE bool has_variants(Lane* lane) { return has(lane->found_flags, RRsetFlag::Variants); }

// Writes the key and length of the current hint. Returns false if it does not fit with `count`
// addresses.
AZIMUTH_INLINE bool put_hint_head(Lane* lane, uint32_t count) {
  const uint32_t size = count * hint_width(lane);
  if (!fits(lane, param_head_size + size)) return false;
  load<uint32_t>(message_at(lane, lane->at)) = swap32(lane->hints.key << 16 | size);
  lane->at += param_head_size;
  return true;
}

// Writes the addresses of the picked endpoints as the current hint.
AZIMUTH_INLINE Reason put_endpoints(Lane* lane) {
  if (!put_hint_head(lane, lane->picked_count)) return passed_answer;
  const uint32_t field = hint_kind(lane) == 0 ? offsetof(Endpoint, v4) : offsetof(Endpoint, v6);
  const uint32_t width = hint_width(lane);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answers_max; i += 1) {
    if (i >= lane->picked_count) break;
    append_short(lane, lane->picked[i] + field, width);
  }
  return go_on;
}

// An RRset that is signed in advance has one endpoint in all its hints. Writes that endpoint,
// unless the pick for this family did not include it (H4 of src/serving/answer/hints.ts).
AZIMUTH_INLINE Reason put_single(Lane* lane) {
  if ((lane->hints.given >> hint_kind(lane) & 1) == 0) return go_on;
  lane->picked[0] = lane->hints.endpoint;
  lane->picked_count = 1;
  return put_endpoints(lane);
}

// Writes the addresses of the RRset at absolute ref `rrset` as the current hint.
AZIMUTH_STEP put_static_hint(Lane* lane, uint32_t rrset) {
  if (lane == nullptr) return passed_answer;
  const uint32_t count = table_at<RRset>(rrset).count;
  const uint32_t width = hint_width(lane);
  uint32_t record = rrset + sizeof(RRset);
  // The TTL is at octet 6 of a record.
  lower_hint_ttl(lane, table_at<uint32_t>(record + 6));
  if (count > records_max || !put_hint_head(lane, count)) return passed_answer;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < records_max; i += 1, record += rr_head_size + width) {
    if (i >= count) break;
    append_short(lane, record + rr_head_size, width);
  }
  return go_on;
}

// Finds the node of the current record's target. The target `.` means the owner (RFC 9460 §2.5.2).
AZIMUTH_INLINE Reason find_target(Lane* lane) {
  Hints& hints = lane->hints;
  hints.is_known = 1;
  hints.node = lane->node;
  hints.shard = lane->home;
  hints.name = lane->hash[0];

  const uint32_t pos = hints.record + rr_head_size + service_target_at;
  if (message_u8(lane, pos) == 0) return go_on;

  // The lookup of the target overwrites the current name, which is loaded again at the end.
  const uint32_t owner = label_pos(lane, 0);
  if (load_name(lane, pos) != go_on) return passed_name;
  hints.name = lane->hash[0];
  hints.node = is_in_zone(lane) != 0 ? probe_node(lane, 0, 0) : 0;
  hints.shard = lane->shard;
  if (hints.node != 0 && is_below_cut(hints.node)) hints.node = 0;
  return load_name(lane, owner);
}

// Writes the current hint, or returns `wants_pick` if it needs a pick first. A hint without
// addresses is left out, and the result is `go_on`.
AZIMUTH_INLINE Reason put_hint(Lane* lane) {
  Hints& hints = lane->hints;
  if (hints.looked == hints_max) return go_on;
  hints.looked += 1;

  if (hints.is_known == 0 && find_target(lane) != go_on) return passed_name;
  // Priority 0 is AliasMode, which has no parameters (RFC 9460 §2.4.2).
  if (hints.node == 0 || message_u16(lane, hints.record + rr_head_size) == 0) return go_on;

  if (table_at<Node>(hints.node).rrset_count > rrsets_max) return passed_answer;
  const uint32_t found = find_rrset_inline(hints.node, hint_kind(lane) == 0 ? type_a : type_aaaa);
  if (found == 0) return go_on;
  const auto& ref = table_at<RRsetRef>(found);
  if (!has(ref.flags, RRsetFlag::Steered)) return put_static_hint(lane, hints.shard + ref.data);

  hints.policy = ref.data;
  lane->kind = hint_kind(lane);
  if (!has_variants(lane)) return wants_pick;
  // An RRset that is signed in advance has steered hints only for its first steered target, with
  // one endpoint. `asked` has a bit for each family that was picked, and `given` for each whose
  // pick included that endpoint (hints.ts H4).
  if (hints.steered_node == 0) hints.steered_node = hints.node;
  if (hints.node != hints.steered_node) return go_on;
  return (hints.asked >> hint_kind(lane) & 1) == 0 ? wants_pick : put_single(lane);
}

AZIMUTH_INLINE Reason copy_piece(Lane* lane, uint32_t size) {
  if (!fits(lane, size)) return passed_answer;
  if (size <= short_size_max) append_short(lane, lane->hints.from, size);
  else append(lane, lane->hints.from, size);
  lane->hints.from += size;
  return go_on;
}

// Copies the next record up to its parameters.
AZIMUTH_INLINE Reason begin_service(Lane* lane) {
  Hints& hints = lane->hints;
  hints.left -= 1;
  hints.record = lane->at;
  hints.is_known = 0;
  // RDLENGTH is at octet 10 of a record.
  hints.end = hints.from + rr_head_size + table_u16(hints.from + 10);

  // Measure the head, the priority and the target's name, which is not compressed.
  uint32_t size = rr_head_size + service_target_at;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i <= labels_known; i += 1) {
    const uint32_t length = table_at<uint8_t>(hints.from + size);
    size += 1 + length;
    if (length == 0) return copy_piece(lane, size);
  }
  return passed_name;
}

// Sets the owner of the current record, and its RDLENGTH, which the hints have changed.
AZIMUTH_INLINE void end_service(Lane* lane) {
  uint8_t* record = message_at(lane, lane->hints.record);
  load<uint16_t>(record) = swap16(pointer | label_pos(lane, 0));
  load<uint16_t>(record + 10) = swap16(lane->at - lane->hints.record - rr_head_size);
}

// Writes the next parameter, or ends the current record and begins the next one.
AZIMUTH_STEP put_piece(Lane* lane) {
  if (lane == nullptr) return passed_answer;
  Hints& hints = lane->hints;
  if (hints.from >= hints.end) {
    if (hints.record != 0) end_service(lane);
    return begin_service(lane);
  }

  hints.key = table_u16(hints.from);
  const uint32_t size = table_u16(hints.from + 2);
  // The table stores `auto` as a hint with an empty value. Any other parameter is copied.
  if (size != 0 || (hints.key != key_ipv4hint && hints.key != key_ipv6hint)) {
    return copy_piece(lane, param_head_size + size);
  }
  hints.from += param_head_size;
  return put_hint(lane);
}

// Writes the picked endpoints as the current hint. The answer gets the lowest TTL and the longest
// ECS scope of all picks (H2 of src/serving/answer/hints.ts).
AZIMUTH_INLINE Reason put_picked_hint(Lane* lane) {
  Hints& hints = lane->hints;
  hints.picks += 1;
  hints.all_down |= lane->all_down;
  if (lane->scope > hints.scope) hints.scope = lane->scope;
  lower_hint_ttl(lane, lane->ttl);

  if (!has_variants(lane)) {
    if (lane->picked_count > 1) drop_repeated(lane);
    return lane->picked_count == 0 ? go_on : put_endpoints(lane);
  }

  // The RRset is signed in advance, so the first endpoint ever picked is its only one. Note whether
  // this family's pick includes it.
  const uint32_t family = 1u << hint_kind(lane);
  hints.asked |= family;
  if (hints.endpoint == 0 && lane->picked_count != 0) hints.endpoint = lane->picked[0];
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answers_max; i += 1) {
    if (i >= lane->picked_count) break;
    if (lane->picked[i] != hints.endpoint) continue;
    hints.given |= family;
    break;
  }
  return put_single(lane);
}

// Picks the endpoints of the current hint, and writes them.
AZIMUTH_STEP pick_hint(Lane* lane) {
  if (lane == nullptr) return passed_steering;
  // With variants, only one of the picked endpoints will be used.
  const Reason picked = pick(lane, lane->hints.policy, lane->hints.name, has_variants(lane));
  return picked == go_on ? put_picked_hint(lane) : picked;
}

// Starts the state machine at the first record of the RRset that was found.
AZIMUTH_INLINE void begin_hints(Lane* lane) {
  const uint32_t rrset = lane->home + lane->found_data;
  lane->hints = {};
  lane->hints.left = table_at<RRset>(rrset).count;
  lane->hints.from = rrset + sizeof(RRset);
  lane->hints.ttl = swap32(table_at<uint32_t>(lane->hints.from + 6));
  lane->answers += lane->hints.left;
}

// Ends the last record, and applies the TTL and the scope of all hints to the RRset.
AZIMUTH_INLINE Reason end_hints(Lane* lane) {
  const uint32_t from = lane->targets_at;
  end_service(lane);
  const Hints& hints = lane->hints;
  // All records of an RRset have the TTL of the first.
  if (hints.ttl < swap32(load<uint32_t>(message_at(lane, from + 6))))
    cap_ttls(lane, from, hints.ttl);
  if (hints.picks == 0) return go_on;
  // The lane can count only one steered RRset for an answer, as in `steer`.
  if (lane->steered != 0) return passed_steering;
  lane->steered = 1;
  lane->scope = hints.scope;
  lane->all_down = hints.all_down;
  return go_on;
}

// Writes the RRset found with its hints into the answer section, from `lane->targets_at` on.
AZIMUTH_INLINE Reason answer_hinted(Lane* lane) {
  begin_hints(lane);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < pieces_max; i += 1) {
    Reason reason = put_piece(lane);
    if (reason == wants_pick) reason = pick_hint(lane);
    if (reason != go_on) return reason;
    if (lane->hints.from >= lane->hints.end && lane->hints.left == 0) return end_hints(lane);
  }
  return passed_answer;
}

}  // namespace azimuth::xdp
