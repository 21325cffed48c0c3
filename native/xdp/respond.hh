// SPDX-License-Identifier: Apache-2.0
//
// Builds the sections of an answer in the lane, in the XDP program: it follows aliases, and writes
// data, a denial or a referral. Start at `resolve`, at the end. The "current name" is the queried
// name, and then each alias's target; `lane->depth` counts the aliases before it. A function
// returns `go_on`, `is_full` if records do not fit, or the reason to pass the query to the sockets.
// Twin of src/serving/answer/answer.ts and respond.ts.
//
//   resolve ► answer_name: find_answer, then steer or answer_static ► answer_hinted, write_servers or write_soa
//      ▲ enter_target ◄──┘ once more for each alias                   ► proofs ► add_addresses
//
// eBPF allows a call depth of eight, and a pick needs five. So `resolve` calls the steps one after
// the other instead of nesting them, and `lane->task` holds what is to be written next.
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
// Values of `lane->task`, which is what to write for the current name: nothing, a denial, a
// referral, or SVCB or HTTPS records whose address hints must be filled in.
constexpr uint32_t task_none = 0;
constexpr uint32_t task_deny = 1;
constexpr uint32_t task_refer = 2;
constexpr uint32_t task_hints = 3;
// A static RRset, or a steered one. Only these two may write an alias.
constexpr uint32_t task_copy = 4;
constexpr uint32_t task_steer = 5;

// Values of `selection`, which says whose addresses are added: those of all targets, of the targets
// at or below the cut (glue), or of the others (siblings). The last two equal the results of
// is_glue.
constexpr uint32_t targets_all = 2;
constexpr uint32_t targets_glue = 1;
constexpr uint32_t targets_siblings = 0;

// Writes the SOA of the zone. `has_cap` means that a policy had nothing for this client; the policy
// then caps the TTL.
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

// Adds a node's static A or AAAA RRset. `owner` is the message offset of its name.
AZIMUTH_INLINE Reason add_family(Lane* lane, uint32_t node, uint32_t type, uint32_t owner) {
  if (table_at<Node>(node).rrset_count > rrsets_max) return passed_answer;
  const uint32_t found = find_rrset_inline(node, type);
  if (found == 0) return go_on;
  const auto& ref = table_at<RRsetRef>(found);
  if (has(ref.flags, RRsetFlag::Steered)) return go_on;
  const Reason copied = copy_records(lane, lane->shard + ref.data, ref.flags, owner, 0);
  if (copied == go_on) lane->additionals += lane->copied;
  return copied;
}

// Whether the addresses of this node were already added.
AZIMUTH_INLINE uint32_t is_seen(Lane* lane, uint32_t node) {
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < additional_names_max; i += 1) {
    if (i >= lane->seen_count) break;
    if (lane->seen[i] == node) return 1;
  }
  return 0;
}

// Whether the RR is SVCB or HTTPS in ServiceMode, where the target `.` means the owner (RFC 9460
// §2.5.2).
AZIMUTH_INLINE bool targets_owner(Lane* lane, uint32_t at) {
  // SVCB is type 64 and HTTPS 65, so the mask matches both. ServiceMode is any priority but 0.
  return (message_u16(lane, at + 2) & ~1u) == type_svcb &&
         message_u16(lane, at + rr_head_size) != 0;
}

// Adds the addresses of the target name at `pos` of the RR at `at`, if that name is in the zone.
// `owner` is the message offset of the answered name.
AZIMUTH_STEP add_target(Lane* lane, uint32_t at, uint32_t pos, uint32_t owner, uint32_t selection) {
  if (lane == nullptr) return passed_answer;
  // The target `.` stands for the answered name, whose node is known. Any other target must be in
  // the zone and match `selection`, and is looked up.
  const bool is_owner = message_u8(lane, pos) == 0 && targets_owner(lane, at);
  uint32_t node = lane->node;
  if (is_owner) {
    lane->shard = lane->home;
  } else {
    const Reason loaded = load_name(lane, pos);
    if (loaded != go_on) return loaded;
    if (is_in_zone(lane) == 0 || (selection != targets_all && is_glue(lane) != selection))
      return go_on;
    node = probe_node(lane, 0, 0);
  }

  if (node == 0 || is_seen(lane, node) != 0) return go_on;
  lane->seen[below<additional_names_max>(lane->seen_count)] = node;
  lane->seen_count += 1;

  const uint32_t name = is_owner ? owner : pos;
  Reason added = add_family(lane, node, type_a, name);
  if (added == go_on) added = add_family(lane, node, type_aaaa, name);
  // Addresses that do not fit are left out. Only missing glue truncates the answer (RFC 9471 §3.1).
  return added == is_full && selection != targets_glue ? go_on : added;
}

// Adds the addresses of the targets of the found RRset, which was copied to `from`. `owner` is the
// message offset of its owner name.
AZIMUTH_STEP add_addresses(Lane* lane, uint32_t from, uint32_t owner, uint32_t selection) {
  if (lane == nullptr) return passed_answer;
  const auto& head = table_at<RRset>(lane->home + table_at<RRsetRef>(lane->found).data);
  const uint32_t count = head.count;
  const uint32_t target_at = rr_head_size + head.target_at;
  uint32_t at = from;
  lane->seen_count = 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < records_max; i += 1) {
    if (i >= count || lane->seen_count >= additional_names_max) break;
    const Reason added = add_target(lane, at, at + target_at, owner, selection);
    if (added != go_on) return added;
    at = next_record(lane, at);
  }
  return go_on;
}

// Copies the static RRset that was found.
AZIMUTH_INLINE uint32_t answer_static(Lane* lane) {
  const uint32_t apex = label_pos(lane, lane->apex_label);
  const Reason copied = copy_records(lane, lane->home + lane->found_data, lane->found_flags,
                                     label_pos(lane, 0), apex);
  if (copied == go_on) lane->answers += lane->copied;
  // If a later alias of the chain does not fit, the query is passed and not truncated. It may be a
  // loop of aliases, which the other kernels stop before the answer is full.
  return copied == is_full && lane->is_alias != 0 && lane->depth != 0 ? passed_name : copied;
}

// Notes the subject of the answer for the rate limiter. A wildcard answer is counted for its
// closest encloser.
AZIMUTH_INLINE void note_subject(Lane* lane) {
  lane->about_kind = lane->is_made != 0 ? class_wildcard : class_positive;
  lane->about_name = lane->hash[below<32>(lane->encloser)];
  lane->about_apex = lane->hash[below<32>(lane->apex_label)];
}

// Sets the task for the RRset that was found. `is_alias` is 1 if it is a CNAME to follow.
AZIMUTH_INLINE Reason take_answer(Lane* lane, uint32_t found, uint32_t is_alias) {
  const auto& ref = table_at<RRsetRef>(found);
  const uint32_t flags = lane->found_flags = ref.flags;
  lane->found_data = ref.data;
  const bool tailored = has(flags, RRsetFlag::Steered) || has(flags, RRsetFlag::Hints);
  // A tailored RRset (steered, or with hints) is left out after an alias if the query has a client
  // subnet. One ECS scope cannot hold for a whole chain, so the resolver must query that target
  // separately (RFC 7871 §7.2.1).
  const bool is_omitted = tailored && lane->depth != 0 && lane->ecs_family != 0;
  lane->result = offsetof(Counters, hit);
  // `made` counts the names answered from a wildcard (`is_made`). An omitted alias does not count.
  if (is_alias == 0 || !is_omitted) lane->made += lane->is_made;
  lane->task = task_none;
  if (is_omitted) return go_on;

  lane->aliases += is_alias;
  lane->is_alias = is_alias;
  lane->found = found;
  lane->task = has(flags, RRsetFlag::Steered) ? task_steer : tailored ? task_hints : task_copy;
  return go_on;
}

// Sets the task for a delegated name. After an alias, the query is passed instead.
AZIMUTH_INLINE Reason take_referral(Lane* lane) {
  if (lane->depth != 0) return passed_name;
  lane->task = task_refer;
  // A referral has no AA.
  lane->flags = 0;
  lane->result = offsetof(Counters, referral);
  lane->about_kind = class_referral;
  return go_on;
}

// Whether the node has a REFLECT record, which only the other kernels answer
// (src/serving/answer/reflect.ts). RRsets are sorted by type and few types are higher, so the last
// RRset rules out nearly all nodes.
AZIMUTH_INLINE bool has_reflect(uint32_t node) {
  const uint32_t count = table_at<Node>(node).rrset_count;
  if (count == 0) return false;
  const uint32_t last = node + sizeof(Node) + (count - 1) * uint32_t{sizeof(RRsetRef)};
  return table_at<RRsetRef>(last).type >= type_reflect && find_rrset(node, type_reflect) != 0;
}

// Looks up the node and RRset of the current name in the zone found, and sets `lane->task`.
AZIMUTH_INLINE uint32_t find_answer(Lane* lane) {
  lane->next = 0;
  lane->task = task_none;
  const Reason node_reason = find_source(lane);
  if (node_reason != go_on && node_reason != is_delegated) return node_reason;
  if (lane->depth == 0) {
    note_subject(lane);
    lane->zone_tally = lane->facts.tally;
  }
  if (node_reason == is_delegated) return take_referral(lane);

  const uint32_t node = lane->node;
  // The task stays a denial unless an RRset is found below.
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

// In a signed zone: adds the signatures of a steered or hinted RRset written at `from`, and notes
// the proofs that the answer needs. The task is a denial here only if a policy had nothing for this
// client.
AZIMUTH_STEP secure_answer(Lane* lane, uint32_t from) {
  if (lane == nullptr) return passed_signed;
  if (lane->task == task_deny) return note_nodata(lane);
  if (lane->is_made != 0) note_wildcard(lane);
  return lane->task != task_copy ? sign_steered(lane, from) : go_on;
}

// Writes the found RRset into the answer section. For an alias, it sets `lane->next` to the message
// offset of the target.
AZIMUTH_INLINE Reason write_answer(Lane* lane) {
  const uint32_t from = lane->at;
  if (lane->task == task_copy) {
    const Reason copied = answer_static(lane);
    if (copied != go_on) return copied;
    if (lane->is_alias != 0) lane->next = from + rr_head_size;
    else if (has(lane->found_flags, RRsetFlag::Additional)) lane->targets_at = from;
  } else {
    const Reason steered = steer(lane, lane->found_data);
    if (steered != go_on) return steered;
    // `has_cap`: the policy has nothing for this client, so the answer is NODATA with a capped TTL.
    // With a client subnet, the answer stops at the first steered CNAME (RFC 7871 §7.2.1).
    if (lane->has_cap != 0) lane->task = task_deny;
    else if (lane->is_alias != 0 && lane->ecs_family == 0) lane->next = from + rr_head_size;
  }
  return lane->is_secure != 0 ? secure_answer(lane, from) : go_on;
}

// Finds and writes the answer for the current name. It is a step, or the verifier would walk it
// once for each alias.
AZIMUTH_STEP answer_name(Lane* lane) {
  if (lane == nullptr) return passed_zone;
  const Reason looked = find_answer(lane);
  // The tasks below task_copy end the chain, and `complete` writes them.
  return looked != go_on || lane->task < task_copy ? looked : write_answer(lane);
}

// Makes the target of an alias the current name, and finds its zone. If that is none of ours, the
// chain ends, and `lane->next` is 0.
AZIMUTH_STEP enter_target(Lane* lane) {
  if (lane == nullptr) return passed_name;
  const Reason loaded = load_name(lane, lane->next);
  if (loaded != go_on) return loaded;
  const Reason zone_reason = find_zone(lane);
  if (lane->zone != 0) return zone_reason;
  lane->next = 0;
  lane->task = task_none;
  return go_on;
}

// Answers the queried name, and then the target of each alias.
AZIMUTH_INLINE Reason follow_chain(Lane* lane) {
  AZIMUTH_ROLLED
  for (uint32_t depth = 0; depth <= aliases_max; depth += 1) {
    lane->depth = depth;
    const Reason written = answer_name(lane);
    if (written != go_on || lane->next == 0) return written;
    if (depth == aliases_max) break;
    const Reason entered = enter_target(lane);
    if (entered != go_on || lane->next == 0) return entered;
  }
  return passed_name;
}

// Writes a referral: NS records, the DS or its denial, and addresses.
AZIMUTH_INLINE Reason refer(Lane* lane) {
  Reason reason = write_servers(lane);
  if (reason == go_on && lane->dnssec_ok != 0) reason = secure_referral(lane);
  // Required glue goes first, so that optional sibling glue cannot take its space.
  if (reason == go_on) reason = add_addresses(lane, lane->targets_at, 0, targets_glue);
  return reason == go_on ? add_addresses(lane, lane->targets_at, 0, targets_siblings) : reason;
}

// Finishes the last name of the chain, and writes the authority and additional sections.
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
  // `targets_at` is the message offset of the RRset whose targets get addresses, or 0 for none.
  return lane->targets_at == 0 ? go_on : add_addresses(lane, lane->targets_at, owner, targets_all);
}

// Sets TC and removes all records, so that the client retries over TCP (RFC 2181 §9).
AZIMUTH_INLINE void truncate(Lane* lane) {
  lane->at = lane->end;
  lane->answers = 0;
  lane->authorities = 0;
  lane->additionals = 0;
  lane->flags |= flag_truncated;
}

// Writes the sections of the answer from the zone found, or returns the reason to pass the query.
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
  lane->located = 0;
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

  Reason reason = follow_chain(lane);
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
