// SPDX-License-Identifier: Apache-2.0
//
// From the question to the whole answer, in the lane: src/serving/answer/answer.ts and respond.ts.
//
//   resolve ► answer_name: find_answer, then steer or answer_static ► answer_hinted, write_servers or write_soa
//      ▲ load_name ◄──┘ once more for each alias                      ► proofs ► add_addresses
//
// Eight functions may call one another, and picking needs five of them: so steps stand side by side in
// resolve, and tell each other in the lane what is to be done.
#pragma once
#include "xdp/hints.hh"
#include "xdp/limit.hh"
#include "xdp/referral.hh"
#include "xdp/variants.hh"

namespace azimuth::xdp {

// Aliases that are followed. Longer chains, and those that never end, are passed.
constexpr uint32_t aliases_max = 8;
// Each name of a chain may need a proof, and the last one two more.
static_assert(aliases_max + 3 <= proofs_max);
// What is to be written for a name.
constexpr uint32_t task_none = 0;
constexpr uint32_t task_deny = 1;
constexpr uint32_t task_refer = 2;
constexpr uint32_t task_hints = 3;
// These may give an alias.
constexpr uint32_t task_copy = 4;
constexpr uint32_t task_steer = 5;

// Which targets get addresses: all; those at or below the cut; those that are not.
constexpr uint32_t targets_all = 2;
constexpr uint32_t targets_glue = 1;
constexpr uint32_t targets_siblings = 0;

// The SOA of the zone, its TTL capped by the policy if the name is steered.
AZIMUTH_STEP write_soa(Lane* lane) {
  if (lane == nullptr) return passed_answer;
  const uint32_t to = lane->at;
  const uint32_t apex = label_pos(lane, lane->apex_label);
  const uint32_t soa = lane->zone + segment_at<Zone>(lane->zone).negative_soa;
  const Reason copied =
      copy_records(lane, soa, static_cast<uint32_t>(RRsetFlag::Signed), apex, apex);
  if (copied != go_on) return copied;
  lane->authorities = lane->copied;
  if (lane->has_cap != 0) cap_ttls(lane, to, table_at<Policy>(lane->policy).negative_ttl_secs);
  return go_on;
}

// Adds the static addresses of one family of a node, whose name stands at `owner`.
AZIMUTH_STEP add_family(Lane* lane, uint32_t node, uint32_t type, uint32_t owner) {
  if (lane == nullptr) return passed_answer;
  if (table_at<Node>(node).rrset_count > rrsets_max) return passed_answer;
  const uint32_t found = find_rrset(node, type);
  if (found == 0) return go_on;
  const auto& ref = table_at<RRsetRef>(found);
  if (has(ref.flags, RRsetFlag::Steered)) return go_on;
  const Reason copied = copy_records(lane, lane->shard + ref.data, ref.flags, owner, 0);
  if (copied == go_on) lane->additionals += lane->copied;
  return copied;
}

AZIMUTH_STEP is_seen(Lane* lane, uint32_t node) {
  if (lane == nullptr) return 1;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < additional_names_max; i += 1) {
    if (i >= lane->seen_count) break;
    if (lane->seen[i] == node) return 1;
  }
  return 0;
}

// SVCB or HTTPS in ServiceMode, whose target `.` is the owner (RFC 9460 §2.5.2).
AZIMUTH_INLINE bool names_owner(Lane* lane, uint32_t at) {
  return (message_u16(lane, at + 2) & ~1u) == type_svcb &&
         message_u16(lane, at + rr_head_size) != 0;
}

// Adds the addresses of the name at `pos`, which the RR at `at` has, if it is in the zone. `owner` is
// where the name stands that was answered.
AZIMUTH_STEP add_target(Lane* lane, uint32_t at, uint32_t pos, uint32_t owner, uint32_t which) {
  if (lane == nullptr) return passed_answer;
  const Reason loaded = load_name(lane, pos);
  if (loaded != go_on) return loaded;
  const bool own = lane->label_count == 0 && names_owner(lane, at);
  uint32_t node = lane->node;
  if (own) {
    lane->shard = lane->home;
  } else {
    if (is_in_zone(lane) == 0 || (which != targets_all && is_glue(lane) != which)) return go_on;
    node = probe_node(lane, 0, 0);
  }
  if (node == 0 || is_seen(lane, node) != 0) return go_on;
  lane->seen[below<additional_names_max>(lane->seen_count)] = node;
  lane->seen_count += 1;
  const uint32_t name = own ? owner : pos;
  Reason added = add_family(lane, node, type_a, name);
  if (added == go_on) added = add_family(lane, node, type_aaaa, name);
  // Only glue must not be left out (RFC 9471 §3.1).
  return added == is_full && which != targets_glue ? go_on : added;
}

// Addresses of the names in the RRset found, which was copied to `from` and whose owner stands at `owner`.
AZIMUTH_STEP add_addresses(Lane* lane, uint32_t from, uint32_t owner, uint32_t which) {
  if (lane == nullptr) return passed_answer;
  const auto& head = table_at<RRset>(lane->home + table_at<RRsetRef>(lane->found).data);
  const uint32_t count = head.count;
  const uint32_t target_at = rr_head_size + head.target_at;
  uint32_t at = from;
  lane->seen_count = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < records_max; i += 1) {
    if (i >= count || lane->seen_count >= additional_names_max) break;
    const Reason added = add_target(lane, at, at + target_at, owner, which);
    if (added != go_on) return added;
    at = next_record(lane, at);
  }
  return go_on;
}

// Copies the static RRset of an RRsetRef, in the shard of the node found.
AZIMUTH_INLINE uint32_t answer_static(Lane* lane, uint32_t found) {
  if (lane == nullptr) return passed_answer;
  const auto& ref = table_at<RRsetRef>(found);
  const uint32_t apex = label_pos(lane, lane->apex_label);
  const Reason copied =
      copy_records(lane, lane->home + ref.data, ref.flags, label_pos(lane, 0), apex);
  if (copied == go_on) lane->answers += lane->copied;
  // This may be a loop of aliases, which the other kernels end before the answer is full.
  return copied == is_full && lane->is_alias != 0 && lane->depth != 0 ? passed_name : copied;
}

// What the rate limiter accounts the answer to: what a wildcard makes is about its owner.
AZIMUTH_INLINE void note_subject(Lane* lane) {
  lane->about_kind = lane->is_made != 0 ? class_wildcard : class_positive;
  lane->about_name = lane->hash[below<32>(lane->encloser)];
  lane->about_apex = lane->hash[below<32>(lane->apex_label)];
}

// The RRset that answers is found: data, or with `is_alias` a CNAME in their stead.
AZIMUTH_INLINE Reason take_answer(Lane* lane, uint32_t found, uint32_t is_alias) {
  const uint32_t flags = table_at<RRsetRef>(found).flags;
  const bool tailored = has(flags, RRsetFlag::Steered) || has(flags, RRsetFlag::Hints);
  // One scope cannot hold for a chain, so a tailored end is left to a query of its own
  // (RFC 7871 §7.2.1).
  const bool is_left = tailored && lane->depth != 0 && lane->ecs_family != 0;
  lane->result = offsetof(Counters, hit);
  if (is_alias == 0 || !is_left) lane->made += lane->is_made;
  lane->task = task_none;
  if (is_left) return go_on;
  lane->aliases += is_alias;
  lane->is_alias = is_alias;
  lane->found = found;
  lane->task = has(flags, RRsetFlag::Steered) ? task_steer : tailored ? task_hints : task_copy;
  return go_on;
}

// The name at hand is delegated. Behind an alias that is passed.
AZIMUTH_INLINE Reason take_referral(Lane* lane) {
  if (lane->depth != 0) return passed_name;
  lane->task = task_refer;
  lane->flags = 0;
  lane->result = offsetof(Counters, referral);
  lane->about_kind = class_referral;
  return go_on;
}

// The other kernels answer for such a node (src/serving/answer/reflect.ts). Types ascend and few are higher, so the
// last one rules out nearly all nodes.
AZIMUTH_INLINE bool has_reflect(uint32_t node) {
  const uint32_t count = table_at<Node>(node).rrset_count;
  if (count == 0) return false;
  const uint32_t last = node + sizeof(Node) + (count - 1) * uint32_t{sizeof(RRsetRef)};
  return table_at<RRsetRef>(last).type >= type_reflect && find_rrset(node, type_reflect) != 0;
}

// Zone, node and RRset of the name at hand, and so what is to be written.
AZIMUTH_INLINE uint32_t find_answer(Lane* lane) {
  lane->next = 0;
  lane->task = task_none;
  const Reason known = find_zone(lane);
  // At the end of a chain this only means that the rest is not ours to say.
  if (known == passed_zone && lane->zone == 0 && lane->depth != 0) return go_on;
  if (known != go_on) return known;
  const Reason looked = find_source(lane);
  if (looked != go_on && looked != is_delegated) return looked;
  if (lane->depth == 0) {
    note_subject(lane);
    lane->zone_tally = segment_at<Zone>(lane->zone).tally;
  }
  if (looked == is_delegated) return take_referral(lane);
  const uint32_t node = lane->node;
  lane->task = task_deny;
  if (node == 0) {
    lane->result = offsetof(Counters, nxdomain);
    lane->rcode = rcode_nxdomain;
    return go_on;
  }
  if (table_at<Node>(node).rrset_count > rrsets_max) return passed_answer;
  const uint32_t found = find_rrset_inline(node, lane->type);
  if (found != 0) return take_answer(lane, found, 0);
  if (has(table_at<Node>(node).flags, NodeFlag::Alias)) {
    const uint32_t alias = find_rrset(node, type_cname);
    if (alias != 0) return take_answer(lane, alias, 1);
  }
  if (has_reflect(node)) return passed_steering;
  lane->made += lane->is_made;
  lane->result = offsetof(Counters, nodata);
  return go_on;
}

// In a signed zone: the signatures of a steered RRset that was written from `from` on, and what will
// need a proof.
AZIMUTH_STEP secure_answer(Lane* lane, uint32_t from) {
  if (lane == nullptr) return passed_signed;
  if (lane->task == task_deny) return note_nodata(lane);
  if (lane->is_made != 0) note_wildcard(lane);
  return lane->task != task_copy ? sign_steered(lane, from) : go_on;
}

// Writes what was found into the answer section; `lane->next` says where the name stands that goes on
// with a chain.
AZIMUTH_INLINE Reason write_answer(Lane* lane) {
  const auto& ref = table_at<RRsetRef>(lane->found);
  const uint32_t from = lane->at;
  if (lane->task == task_copy) {
    const Reason copied = answer_static(lane, lane->found);
    if (copied != go_on) return copied;
    if (lane->is_alias != 0) lane->next = from + rr_head_size;
    else if (has(ref.flags, RRsetFlag::Additional)) lane->targets_at = from;
  } else {
    const Reason steered = steer(lane, ref.data);
    if (steered != go_on) return steered;
    // With a client subnet only the first CNAME of a tailored chain (RFC 7871 §7.2.1).
    if (lane->has_cap != 0) lane->task = task_deny;
    else if (lane->is_alias != 0 && lane->ecs_family == 0) lane->next = from + rr_head_size;
  }
  return lane->is_secure != 0 ? secure_answer(lane, from) : go_on;
}

// Finds and writes the answer for the name at hand. A step, or the verifier would walk it for each alias.
AZIMUTH_STEP answer_name(Lane* lane) {
  if (lane == nullptr) return passed_zone;
  const Reason looked = find_answer(lane);
  return looked != go_on || lane->task < task_copy ? looked : write_answer(lane);
}

// The question, and each alias that answers it.
AZIMUTH_INLINE Reason follow(Lane* lane) {
  AZIMUTH_ROLLED
  for (uint32_t depth = 0; depth <= aliases_max; depth += 1) {
    lane->depth = depth;
    const Reason written = answer_name(lane);
    if (written != go_on || lane->next == 0) return written;
    const Reason loaded = load_name(lane, lane->next);
    if (loaded != go_on) return loaded;
  }
  return passed_name;
}

AZIMUTH_INLINE Reason refer(Lane* lane) {
  Reason reason = write_servers(lane);
  if (reason == go_on && lane->dnssec_ok != 0) reason = secure_referral(lane);
  // What the asker cannot do without goes first, so that no sibling takes its room.
  if (reason == go_on) reason = add_addresses(lane, lane->targets_at, 0, targets_glue);
  return reason == go_on ? add_addresses(lane, lane->targets_at, 0, targets_siblings) : reason;
}

// The end of the chain, and the sections behind the answer section.
AZIMUTH_INLINE Reason complete(Lane* lane) {
  if (lane->task == task_refer) return refer(lane);
  const uint32_t owner = label_pos(lane, 0);
  if (lane->task == task_hints) {
    lane->targets_at = lane->at;
    Reason hinted = answer_hinted(lane);
    if (hinted == go_on && lane->is_secure != 0) hinted = secure_answer(lane, lane->targets_at);
    if (hinted != go_on) return hinted;
  }
  if (lane->task == task_deny) {
    Reason denied = write_soa(lane);
    if (denied == go_on && lane->is_secure != 0) denied = prove_negative(lane);
    if (denied != go_on) return denied;
  }
  if (lane->wildcard_count != 0) {
    const Reason proved = prove_wildcards(lane);
    if (proved != go_on) return proved;
  }
  return lane->targets_at == 0 ? go_on : add_addresses(lane, lane->targets_at, owner, targets_all);
}

// TC, and nothing but the question: the asker comes back over TCP (RFC 2181 §9).
AZIMUTH_INLINE void truncate(Lane* lane) {
  lane->at = lane->end;
  lane->answers = 0;
  lane->authorities = 0;
  lane->additionals = 0;
  lane->flags |= flag_truncated;
}

// Sections of the answer, or why there is none.
AZIMUTH_INLINE uint32_t resolve(Lane* lane) {
  lane->at = lane->end;
  lane->answers = 0;
  lane->authorities = 0;
  lane->additionals = 0;
  lane->flags = flag_authoritative;
  lane->rcode = rcode_noerror;
  lane->aliases = 0;
  lane->made = 0;
  lane->steered = 0;
  lane->stepped = 0;
  lane->all_down = 0;
  lane->has_cap = 0;
  lane->scope = 0;
  lane->tally = 0;
  lane->asked = lane->hash[0];
  lane->targets_at = 0;
  lane->wildcard_count = 0;
  lane->proof_count = 0;
  lane->nodata = 0;
  Reason reason = follow(lane);
  if (reason == go_on) reason = complete(lane);
  if (reason == go_on) return go_on;
  if (reason == is_full) {
    truncate(lane);
    return go_on;
  }
  step_back(lane);
  return reason;
}

}  // namespace azimuth::xdp
