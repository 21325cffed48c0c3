// SPDX-License-Identifier: Apache-2.0
//
// Read this first: how a DNS request becomes an answer. The answer overwrites the request in its
// slot, the buffer of one packet. A lane holds one parsed request, and its verdict is the outcome
// so far. The verdict Slow (the slow path) leaves the request to the transfer thread. An RRset is
// "steered" if a policy picks its endpoints for each client, and "tailored" if it is steered or has
// address hints (SVCB, HTTPS). A chain is the aliases that one query follows, and the conclude_
// functions write its end. Twin of src/serving/answer/answer.ts, whose invariants E1 to E3 hold
// here too, and of resolve.ts, alias.ts, conclude.ts and count.ts beside it. Callees come first, so
// start at `answer` at the end.
//
// One difference from the twin: `accept` is called separately, so that several requests can
// be parsed before the first is answered. It changes only its own lane, the counters and the
// remembered zone, so the answers do not depend on the order.
#include <algorithm>

#include "src/kernel/cached.hh"
#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

// Counters by RCODE.
constexpr std::array<size_t, 7> rcode_counters = {
    offsetof(Counters, noerror),    offsetof(Counters, formerr), offsetof(Counters, servfail),
    offsetof(Counters, name_error), offsetof(Counters, notimp),  offsetof(Counters, refused),
    offsetof(Counters, yxdomain),
};
static_assert(rcode_counters[rcode_yxdomain] == offsetof(Counters, yxdomain));

// How an alias chain continues. `pos` is the message offset of the next name.
enum class Step : uint32_t { next, ended, concluded };
struct Followed {
  Step step;
  uint32_t pos;
};
// The chain ends here, and the records written so far are the answer.
constexpr Followed ended = {Step::ended, 0};
// The chain has ended in a negative answer or an error, which is already counted.
constexpr Followed concluded = {Step::concluded, 0};

// The low four bits of the RCODE, for the header. Those of BADVERS (16) are 0. Probe is a valid
// request without a question, which only asks for a cookie.
uint32_t rcode_of(Verdict verdict) noexcept {
  if (verdict == Verdict::Notimp) return rcode_notimp;
  if (verdict == Verdict::Badcookie) return rcode_badcookie;
  return verdict == Verdict::Badvers || verdict == Verdict::Probe ? rcode_noerror : rcode_formerr;
}

// Sets the size limit of the answer. For UDP it is the client's payload size, capped by ours, or
// 512 without EDNS (RFC 6891 §6.2.3).
void set_limit(Kernel& k, bool udp, uint32_t room) noexcept {
  const Question& q = *k.question;
  uint32_t limit = room;
  if (udp) {
    limit = q.edns == 0 ? udp_plain_size_max : std::min(q.payload_size, k.answer_size_max);
    limit = std::min(limit, room);
  }
  k.out.limit = limit;
  k.out.reserve = q.edns == 0 ? 0 : reserve_opt(k);
}

void count_answer(Kernel& k, Verdict verdict, uint32_t size_out) noexcept {
  const Question& q = *k.question;
  if (verdict == Verdict::Badvers) {
    k.count(offsetof(Counters, badvers));
  } else if (verdict == Verdict::Badcookie) {
    k.count(offsetof(Counters, badcookie));
  } else {
    k.count(rcode_counters[k.out.rcode]);
  }

  k.count(offsetof(Counters, octets_out), size_out);
  if (q.edns != 0) k.count(offsetof(Counters, edns));
  if (q.ecs_family != 0) {
    k.count(offsetof(Counters, ecs));
    if (k.picked.scope != 0) k.count(offsetof(Counters, ecs_used));
  }
  if (k.out.truncated != 0) k.count(offsetof(Counters, truncated));
}

// Counts the answer for the zone of the question.
void count_zone(Kernel& k) noexcept {
  const size_t counter = zone_tallies_at + k.table.segment<Zone>(k.found.zone).tally;
  if (counter < k.counters.size()) k.counters[counter] += 1;
}

// Counts a positive answer, or a chain that stops after an alias.
void count_hit(Kernel& k) noexcept { k.count(offsetof(Counters, hit)); }

// Sets TC and removes all records, so that the client retries over TCP (RFC 2181 §9).
void truncate(Kernel& k) noexcept {
  clear(k.out, k.question->end);
  k.out.truncated = 1;
  k.proof.wildcards = 0;
}

// Notes that the answer is synthesized from a wildcard (an expansion), if the client wants DNSSEC
// proofs. `prove_expansions` writes the proof later.
void note_expansion(Kernel& k) noexcept {
  if (k.found.synthesized != 0 && k.question->dnssec_ok != 0) note_wildcard(k);
}

// Writes the proofs for expanded wildcards. If they do not fit, it sets TC and returns false.
bool prove_or_truncate(Kernel& k) noexcept {
  if (prove_wildcards(k)) return true;
  truncate(k);
  return false;
}

// As prove_or_truncate, if there are any expansions.
inline bool prove_expansions(Kernel& k) noexcept {
  if (k.proof.wildcards == 0) [[likely]]
    return true;
  return prove_or_truncate(k);
}

// Writes the proof of a negative answer, if the client set DO. Returns false if it does not fit.
bool prove_if_wanted(Kernel& k, Lookup result) noexcept {
  return k.question->dnssec_ok == 0 || prove_negative(k, result);
}

void conclude_negative(Kernel& k, Lookup result) noexcept {
  k.count(result == Lookup::nxdomain ? offsetof(Counters, nxdomain) : offsetof(Counters, nodata));
  if (!authority_soa(k) || !prove_if_wanted(k, result)) truncate(k);
}

// Makes the answer SERVFAIL and removes all its records.
void fail(Kernel& k) noexcept {
  clear(k.out, k.question->end);
  k.out.aa = 0;
  k.out.rcode = rcode_servfail;
  k.proof.wildcards = 0;
  k.picked.scope = 0;
}

// An answer without signatures would be bogus. After SERVFAIL a resolver asks another server.
void fail_unsigned(Kernel& k) noexcept {
  k.count(offsetof(Counters, variants_missing));
  k.opt.error = ExtendedError::rrsigs_missing;
  fail(k);
}

bool wants_proof(const Kernel& k) noexcept {
  return k.question->dnssec_ok != 0 && is_signed_zone(k, k.found.zone);
}

// Writes NODATA with a TTL of at most `ttl_secs_max`.
inline void negative_capped(Kernel& k, uint32_t ttl_secs_max) noexcept {
  k.count(offsetof(Counters, nodata));
  const uint32_t from = k.out.at;
  const bool fitted = authority_soa(k);
  lower_ttls(k.out, from, ttl_secs_max);
  if (!fitted || !prove_if_wanted(k, Lookup::nodata)) truncate(k);
}

// NODATA for a steered name that has nothing for this client. The policy caps its TTL, so that caches
// see a recovered endpoint soon.
void negative_steered(Kernel& k) noexcept {
  const uint32_t ttl = negative_ttl_of(k);
  if (wants_proof(k)) {
    // The name's usual NSEC or NSEC3 lists the type, so the proof needs a second version without
    // it, which was signed in advance.
    k.proof.nodata = find_nodata(k);
    k.proof.nodata_ttl = ttl;
    if (k.proof.nodata == 0) {
      fail_unsigned(k);
      return;
    }
  }

  negative_capped(k, ttl);
}

// Adds the signatures of the tailored RRset written from message offset `from` on, if any are
// wanted. Each form of it (a variant) was signed in advance. Returns `written` also if none are
// wanted. After `full` the answer is truncated, and after `missing` it is SERVFAIL.
inline Variant sign_tailored(Kernel& k, uint32_t from) noexcept {
  if (k.question->type != type_rrsig && !wants_proof(k)) return Variant::written;
  const Variant outcome = sign_variant(k, from);
  if (outcome == Variant::written) {
    note_expansion(k);
  } else if (outcome == Variant::full) {
    truncate(k);
  } else {
    fail_unsigned(k);
  }
  return outcome;
}

// Picks endpoints for the steered RRset that was found. `none` means NODATA. Such a denial has ECS
// scope 0, unless other clients may get records (`is_withheld`).
Pick steer(Kernel& k, uint32_t type) noexcept {
  k.count(offsetof(Counters, steered));
  // The last argument is `is_single`: this answer may use several endpoints.
  const Pick outcome = pick(k, k.table.at<RRsetRef>(k.found.rrset).data, type, false);
  mark_stage(k, Stage::picked);
  if (k.picked.all_down != 0) k.count(offsetof(Counters, steered_all_down));

  if (outcome == Pick::ok) {
    count_pop(k);
    return outcome;
  }
  if (outcome == Pick::servfail) fail(k);
  else if (!k.picked.is_withheld) k.picked.scope = 0;
  return outcome;
}

// Adds signatures, proofs and additional addresses for the RRset written at message offset `from`.
// `target_at` is the offset in the RDATA of the name that needs addresses, or no_target. Returns
// false if the answer is SERVFAIL; a truncated answer gives true.
inline bool conclude_tailored(Kernel& k, uint32_t from, uint32_t target_at) noexcept {
  const uint32_t to = k.out.at;
  const Variant outcome = sign_tailored(k, from);
  if (outcome != Variant::written) return outcome == Variant::full;
  if (target_at == no_target || k.question->type == type_rrsig) return true;
  if (prove_expansions(k)) additional_in(k, from, to, target_at);
  return true;
}

// Writes an SVCB or HTTPS RRset with its hints. Returns false if the answer is SERVFAIL.
bool conclude_hinted(Kernel& k) noexcept {
  const uint32_t from = k.out.at;
  if (answer_hinted(k)) return conclude_tailored(k, from, service_target_at);
  truncate(k);
  return true;
}

// Writes the records of the picked endpoints. Returns false if the answer is SERVFAIL.
bool conclude_picked(Kernel& k, uint32_t type) noexcept {
  const uint32_t from = k.out.at;
  // `target_at` is the offset in the RDATA of a name whose addresses go into the additional
  // section. It is no_target if there is none, and records_full if the records do not fit.
  uint32_t target_at = no_target;
  if (type != type_a && type != type_aaaa && type != type_cname) {
    target_at = answer_records(k, type);
  } else if (!answer_steered(k, type)) {
    target_at = records_full;
  }
  if (target_at != records_full) return conclude_tailored(k, from, target_at);
  truncate(k);
  return true;
}

// Picks endpoints for a steered RRset and writes the answer. Queries for ANY and RRSIG accept any
// signed RRset, so they skip steered types that have no endpoint for this client. Returns false if
// that leads to an RRset that is not steered, which is then in `found.rrset`.
bool conclude_steered(Kernel& k) noexcept {
  const Question& q = *k.question;
  do {
    const uint32_t type = k.table.at<RRsetRef>(k.found.rrset).type;
    const Pick outcome = steer(k, type);
    if (outcome == Pick::ok && conclude_picked(k, type)) count_hit(k);
    if (outcome != Pick::none) return true;

    const bool takes_any = q.type == type_rrsig || (q.type == type_any && q.dnssec_ok != 0);
    const Ref next = takes_any ? find_signed(k.table, k.found.node, k.found.rrset) : 0;
    if (next == 0) {
      negative_steered(k);
      return true;
    }
    k.found.rrset = next;
  } while (is_steered(k, k.found.rrset));
  return false;
}

// Returns the depth at which the chain has already followed the DNAME of `found.node`, or `depth`
// if it has not.
uint32_t find_earlier_visit(const Kernel& k, uint32_t depth) noexcept {
  uint32_t i = 0;
  while (i < depth && k.visited_nodes[i] != k.found.node) i += 1;
  return i;
}

// Writes the RRset that was found. A DNAME that the chain has already written is not repeated
// (RFC 2181 §5).
void conclude_hit(Kernel& k, uint32_t depth) noexcept {
  // ANY: a synthesized record cannot be signed, so a signed RRset is returned (RFC 8482 §4.1).
  if (k.found.rrset == 0 && k.question->dnssec_ok != 0) {
    k.found.rrset = find_signed(k.table, k.found.node, 0);
  }
  // The cases, in order: ANY without an RRset gets a synthesized HINFO. A tailored RRset after an
  // alias is left out if the query has a client subnet. A steered RRset is written by
  // conclude_steered; if that moves on to an RRset that is not steered, the later cases apply. A
  // tailored RRset that is left has hints. Any other is static, and is copied unless it is a DNAME
  // that the chain has already written.
  if (k.found.rrset == 0) {
    if (!answer_any(k)) truncate(k);
  } else if (is_tailored(k, k.found.rrset) && depth > 0 && k.question->ecs_family != 0) {
    // Write nothing. One ECS scope cannot hold for a whole chain, so the resolver must query a
    // tailored target separately (RFC 7871 §7.2.1).
  } else if (is_steered(k, k.found.rrset) && conclude_steered(k)) {
    return;
  } else if (is_tailored(k, k.found.rrset)) {
    if (!conclude_hinted(k)) return;
  } else if (k.question->type != type_dname || k.found.synthesized != 0 ||
             find_earlier_visit(k, depth) == depth) {
    const uint32_t from = k.out.at;
    if (!answer_static(k)) {
      truncate(k);
    } else {
      note_expansion(k);
      if (prove_expansions(k)) additional_of(k, from);
    }
  }

  count_hit(k);
}

// Answers with the addresses of the query itself (reflect.ts), or NODATA if they are of the other
// family.
[[gnu::cold, gnu::noinline]] void conclude_reflected(Kernel& k, uint32_t depth) noexcept {
  const uint32_t from = k.out.at;
  // As in conclude_hit: with a client subnet, the resolver must query a tailored target separately.
  const bool is_omitted = depth > 0 && k.question->ecs_family != 0;
  if (!is_omitted && !answer_reflected(k)) truncate(k);
  // If nothing was written, no address is of the queried family, and the answer is NODATA. The next
  // query may come in the other family, so that denial lasts no longer than an answer.
  if (!is_omitted && k.out.truncated == 0 && k.out.at == from)
    negative_capped(k, read_reflect_ttl_secs(k));
  else count_hit(k);
}

// Writes data, NODATA, NXDOMAIN or a referral. `result` comes from `lookup`, and `depth` is the
// number of aliases followed.
void conclude(Kernel& k, Lookup result, uint32_t depth) noexcept {
  if (k.found.synthesized != 0) k.count(offsetof(Counters, synthesized));

  if (result == Lookup::hit) {
    conclude_hit(k, depth);
    return;
  }

  if (result == Lookup::referral) {
    k.count(offsetof(Counters, referral));
    // The proofs must be written before the first record of the additional section.
    if (prove_expansions(k) && !authority_referral(k)) truncate(k);
    return;
  }

  if (result == Lookup::nxdomain) k.out.rcode = rcode_nxdomain;
  if (result == Lookup::nodata && find_reflect(k)) conclude_reflected(k, depth);
  else conclude_negative(k, result);
}

// Picks the target of a steered CNAME, and writes the record.
Followed follow_steered(Kernel& k) noexcept {
  const uint32_t record_at = k.out.at;
  const Pick outcome = steer(k, type_cname);
  if (outcome == Pick::none) negative_steered(k);
  if (outcome != Pick::ok) return concluded;

  if (!answer_steered(k, type_cname)) {
    truncate(k);
    return ended;
  }

  const Variant signing = sign_tailored(k, record_at);
  if (signing == Variant::missing) return concluded;
  // With a client subnet, the answer stops at the first steered CNAME (RFC 7871 §7.2.1).
  if (signing == Variant::full || k.question->ecs_family != 0) return ended;
  return {Step::next, record_at + rr_head_size};
}

// Writes a DNAME, unless the chain has already written it, and the CNAME synthesized from it.
Followed follow_subtree(Kernel& k, uint32_t depth) noexcept {
  const uint32_t earlier_depth = find_earlier_visit(k, depth);
  k.visited_at[depth] = earlier_depth == depth ? k.out.at : k.visited_at[earlier_depth];
  const Synthesis outcome = answer_subtree(k, k.visited_at[depth]);

  if (outcome == Synthesis::too_long) {
    k.out.rcode = rcode_yxdomain;
    return concluded;
  }
  if (outcome == Synthesis::full) {
    truncate(k);
  } else if (k.question->type != type_cname && k.question->type != type_any) {
    // The next name is the RDATA of the CNAME just written. It ends at the write position, and has
    // the labels in front of the DNAME's owner and a pointer of 2 octets.
    return {Step::next, k.out.at - (k.name->label_at[k.found.label] + 2u)};
  }
  // If the query is for CNAME or ANY, the synthesized CNAME is the final answer.
  return ended;
}

// Writes the alias and returns how the chain continues. A name that was visited before is a loop:
// the records written so far are the answer, without SERVFAIL. Names are compared by node and hash,
// because one wildcard or DNAME may match several names.
Followed follow_alias(Kernel& k, Lookup result, uint32_t depth) noexcept {
  const Question& q = *k.question;
  const bool steered = result == Lookup::alias && is_steered(k, k.found.rrset);
  // As in conclude_hit: with a client subnet, the resolver must query a steered alias separately.
  if (steered && depth > 0 && q.ecs_family != 0) return ended;

  const uint32_t hash = k.name->hash[0];
  for (uint32_t i = 0; i < depth; i += 1) {
    if (k.visited_nodes[i] == k.found.node && k.visited_hashes[i] == hash) return ended;
  }

  k.visited_nodes[depth] = k.found.node;
  k.visited_hashes[depth] = hash;
  k.count(offsetof(Counters, alias));
  if (k.found.synthesized != 0) k.count(offsetof(Counters, synthesized));

  const uint32_t record_at = k.out.at;
  if (result == Lookup::subtree_alias) return follow_subtree(k, depth);
  if (steered) return follow_steered(k);
  if (answer_static(k)) {
    note_expansion(k);
    return {Step::next, record_at + rr_head_size};
  }
  truncate(k);
  return ended;
}

// Handles a query of a class other than IN or ANY, or an AXFR over UDP.
void resolve_foreign(Kernel& k) noexcept {
  const Question& q = *k.question;
  if (q.class_ == class_chaos && q.type != type_axfr) {
    if (answer_chaos(k)) return;
    k.opt.error = ExtendedError::prohibited;
  } else {
    k.opt.error =
        q.type == type_axfr ? ExtendedError::not_supported : ExtendedError::not_authoritative;
  }
  k.out.rcode = rcode_refused;
}

// The name is in none of our zones, or no table is loaded yet.
void refuse(Kernel& k) noexcept {
  k.out.rcode = k.root == 0 ? rcode_servfail : rcode_refused;
  k.opt.error = k.root == 0 ? ExtendedError::not_ready : ExtendedError::not_authoritative;
}

bool is_private_zone(const Kernel& k) noexcept {
  return has(k.table.segment<Zone>(k.found.zone).flags, ZoneFlag::Private);
}

// Refuses a client that may not query this private zone. A secondary queries the SOA before each
// transfer, so that query is left to the transfer thread, which knows who may transfer.
void prohibit(Kernel& k) noexcept {
  k.out.rcode = rcode_refused;
  k.opt.error = ExtendedError::prohibited;

  const bool asks_for_soa =
      k.question->type == type_soa && k.name->label_count == k.found.apex_labels;
  if (asks_for_soa && has(k.settings.flags, SettingsFlag::SlowPrivateSoa)) {
    k.slot->verdict = static_cast<uint8_t>(Verdict::Slow);
  }
}

// Looks up the name, and then the target of each alias. `depth` counts the aliases followed.
void follow_chain(Kernel& k) noexcept {
  const Question& q = *k.question;
  if ((q.class_ != class_in && q.class_ != class_any) || q.type == type_axfr) {
    resolve_foreign(k);
    return;
  }

  for (uint32_t depth = 0;; depth += 1) {
    // The zone of the question itself was found by `accept`.
    if (depth > 0) k.zone = find_zone(k.table, k.root, *k.name, q.type);
    const Lookup result = lookup(k.table, k.root, k.zone, *k.name, q.type, k.found);
    mark_stage(k, Stage::found);
    if (result != Lookup::refused && is_private_zone(k) && !may_query(k)) [[unlikely]] {
      // A chain stops before a private zone, as it does before a zone that is not ours.
      if (depth == 0) {
        prohibit(k);
      } else {
        count_hit(k);
      }
      return;
    }

    // `expired` is any zone without data. A forwarded zone is in the table as such a zone too.
    if (result == Lookup::expired) {
      if (has(k.settings.flags, SettingsFlag::Forward)) {
        // After an alias, the resolver must query the forwarded target separately. Otherwise
        // nothing is written yet, so the request can take the slow path. The SERVFAIL below is then
        // only set in the writer, and does not reach the packet.
        if (depth > 0) {
          count_hit(k);
          return;
        }
        k.slot->verdict = static_cast<uint8_t>(Verdict::Slow);
      }
      // Another server may have the zone's data. Earlier records of the chain stay in the answer.
      k.out.rcode = rcode_servfail;
      k.opt.error = ExtendedError::invalid_data;
      k.picked.scope = 0;
      return;
    }

    if (result == Lookup::refused) {
      // At the end of a chain this only means that the rest is outside our zones.
      // Before the first table the answer is SERVFAIL, so that clients try another server (RFC 8906 §3).
      if (depth == 0) {
        refuse(k);
      } else {
        count_hit(k);
      }
      return;
    }

    if (depth == 0) {
      count_zone(k);
      k.opt.zone = k.found.zone;
      k.opt.zone_labels = k.found.apex_labels;
      if (is_limited(k)) note_subject(k, result);
    }
    if (depth == 0 && result != Lookup::referral && q.class_ == class_in) k.out.aa = 1;

    // Hit, NODATA, NXDOMAIN and referral end the chain. What is left is a CNAME or a DNAME.
    if (result < Lookup::alias) {
      conclude(k, result, depth);
      return;
    }

    const Followed next = follow_alias(k, result, depth);
    if (next.step == Step::concluded) return;
    if (next.step == Step::ended || depth == alias_depth_max - 1 || k.out.at > alias_size_max) {
      count_hit(k);
      return;
    }
    load_name(k.out, next.pos, *k.name);
  }
}

// Looks the question up and writes the sections of the answer.
void resolve(Kernel& k) noexcept {
  if (k.question->dnssec_ok != 0) {
    k.proof.count = 0;
    k.proof.nodata = 0;
  }
  follow_chain(k);
  prove_expansions(k);
}

}  // namespace

// Counts and parses the request of a lane, and finds its zone.
void accept(Kernel& k, Lane& lane) noexcept {
  const uint32_t size = lane.slot->size_in;
  // One counter for each transport, in the order of transports.
  static_assert(offsetof(Counters, queries_https) == offsetof(Counters, queries_udp) + 3 * 8);
  k.count(offsetof(Counters, queries_udp) + (lane.slot->transport & 3u) * sizeof(double));
  k.count(offsetof(Counters, octets_in), size);

  lane.verdict = parse({lane.message, size}, lane.name, lane.question);
  const uint32_t type = lane.question.type;
  if (lane.question.end > header_size) lane.zone = find_question_zone(k, lane.name, type);
  // `type_words` maps an RR type to its counter. Entry 0 is that of all other types.
  k.counters[type_words[type < type_words_size ? type : 0]] += 1;

  lane.verdict =
      judge(k, lane.question, lane.verdict, static_cast<Transport>(lane.slot->transport));
  lane.slot->verdict = static_cast<uint8_t>(lane.verdict);
  lane.slot->flags = 0;

  if (lane.verdict == Verdict::Slow) k.count(offsetof(Counters, slow));
  if (lane.verdict == Verdict::Drop) {
    k.count(size < header_size ? offsetof(Counters, dropped_short)
                               : offsetof(Counters, dropped_response));
  }
}

// Answers the parsed request of a lane, in its slot. If `size_out` ends up 0, nothing is sent.
void answer(Kernel& k, Lane& lane) noexcept {
  PacketSlot& slot = *lane.slot;
  if (lane.verdict == Verdict::Drop || lane.verdict == Verdict::Slow) {
    slot.size_out = 0;
    return;
  }

  k.name = &lane.name;
  k.zone = lane.zone;
  k.found.shard = lane.shard;
  k.found.guess = lane.target;
  k.question = &lane.question;
  k.slot = &slot;
  begin(k.out, lane.message, lane.question.end);
  k.picked.scope = 0;
  if (lane.question.edns != 0) lane.verdict = begin_opt(k, lane.verdict);
  const bool udp = slot.transport == static_cast<uint8_t>(Transport::Udp);
  set_limit(k, udp, slot.room);

  // `limited` means that rate limits apply, not that one is exceeded. throttle_request returns true
  // if one is, and has then set RCODE or TC, so that no lookup follows. The verdict Slow leaves the
  // request to the transfer thread.
  const bool limited = udp && is_limited(k);
  if (lane.verdict == Verdict::Ok && !(limited && throttle_request(k))) {
    resolve(k);
    if (k.out.rcode == rcode_refused || k.out.rcode == rcode_servfail) [[unlikely]] {
      if (slot.verdict == static_cast<uint8_t>(Verdict::Slow)) {
        // The zone may be a forwarded one. The request is still unchanged.
        if (answer_cached(k, lane.question)) return;
        k.count(offsetof(Counters, slow));
        slot.size_out = 0;
        return;
      }
      const Verdict verdict = k.out.rcode == rcode_refused ? Verdict::Refused : Verdict::Servfail;
      slot.verdict = static_cast<uint8_t>(verdict);
    }
  } else if (lane.verdict != Verdict::Ok) {
    slot.verdict = static_cast<uint8_t>(lane.verdict);
    if (lane.verdict == Verdict::Slow) {
      // The transfer thread answers it, so the request stays unchanged.
      k.count(offsetof(Counters, slow));
      slot.size_out = 0;
      return;
    }
    k.out.rcode = rcode_of(lane.verdict);
  }

  // throttle_answer returns false if the answer is dropped. It may also change the verdict.
  if (limited && !throttle_answer(k, lane.verdict)) {
    slot.verdict = static_cast<uint8_t>(Verdict::Drop);
    slot.size_out = 0;
    return;
  }
  if (is_large(k.out, slot) && udp) throttle_large(k);

  if (lane.question.edns != 0) {
    // Both codes that need more than four bits are between 16 and 31.
    const bool extended = lane.verdict == Verdict::Badvers || lane.verdict == Verdict::Badcookie;
    write_opt(k.out, lane.question, extended ? 1 : 0, k.answer_size_max, k.picked.scope);
    append_options(k);
  }

  const uint32_t size_out = finish(k.out, lane.question);
  count_answer(k, lane.verdict, size_out);
  slot.size_out = size_out;
}

}  // namespace azimuth
