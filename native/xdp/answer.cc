// SPDX-License-Identifier: Apache-2.0
//
// The entry point of the XDP program, an eBPF program that answers ordinary UDP queries inside
// Linux, before they reach a socket. It reads the same table as the TypeScript and C++ kernels. A
// lane is the scratch memory of one processor. Start at `serve`, at the end.
//
//   serve ► open_frame ► read_question ► check_cookie ► shed ► find_zone ► find_route
//         ► resolve (respond.hh) ► finish ► throttle ► send
//
// It is only an accelerator. A query that it cannot answer is "passed": it goes on, unchanged, to
// the sockets. Most functions return a Reason: `go_on`, or why the query is passed. A query is
// "shed" if it is dropped because of overload. `below<n>` masks an index for the verifier (bpf.hh).
//
// Invariants
//   X1  The frame stays unchanged until the last step that can fail. The answer is built in the
//       lane.
//   X2  A query is counted once: here if it is answered here, else by the worker that gets it.
//   X3  The root is read once, at the start (K2 of src/kernel/kernel.hh). So once Linux reports
//       that all runs begun before some moment have ended, no run uses an older table (P3).
//   X4  Every loop has a constant bound. Beyond it the query is passed.
//   X5  The server renews a lease while it runs. Without one, the program reads nothing of the
//       table and drops nothing.
//
// Compiled for target bpf by `npm run build:xdp`; the result is native/gen/xdp.hh.
#include "xdp/cookie.hh"
#include "xdp/frame.hh"
#include "xdp/limit.hh"
#include "xdp/opt.hh"
#include "xdp/route.hh"
#include "xdp/triage.hh"
#include "xdp/unusual.hh"

namespace azimuth::xdp {

// `counter` is an octet offset in Counters, whose fields are doubles.
AZIMUTH_INLINE void count(Lane* lane, uint32_t counter, uint64_t by) {
  lane->counters[counter / sizeof(double)] += by;
}

// The offset of the counter of an RCODE.
AZIMUTH_INLINE uint32_t counter_of(uint32_t rcode) {
  if (rcode == rcode_nxdomain) return offsetof(Counters, name_error);
  if (rcode == rcode_refused) return offsetof(Counters, refused);
  if (rcode == rcode_badcookie) return offsetof(Counters, badcookie);
  return rcode == rcode_servfail ? offsetof(Counters, servfail) : offsetof(Counters, noerror);
}

// Counts the query and the result of its lookup, even if a rate limit drops the answer.
AZIMUTH_INLINE void count_query(Lane* lane, uint32_t size_in) {
  count(lane, offsetof(Counters, queries_udp), 1);
  count(lane, offsetof(Counters, octets_in), size_in);
  // Types beyond the counted range share index 0.
  lane->types[below<type_places>(lane->type < type_words_size ? lane->type : 0)] += 1;

  // `result` is the offset of the counter of the lookup's result, or 0 if there was no lookup.
  if (lane->result != 0) {
    lane->counters[below<counter_places>(lane->result / sizeof(double))] += 1;
    lane->zones[below<zone_tallies_max>(lane->zone_tally)] += 1;
  }
  if (lane->cookie_size != 0) {
    lane->counters[below<counter_places>(lane->cookie_counter / sizeof(double))] += 1;
  }
  // `made` is the number of names answered from a wildcard.
  if ((lane->aliases | lane->made) != 0) {
    count(lane, offsetof(Counters, alias), lane->aliases);
    count(lane, offsetof(Counters, synthesized), lane->made);
  }

  if (lane->steered == 0) return;
  count(lane, offsetof(Counters, steered), 1);
  if (lane->all_down != 0) count(lane, offsetof(Counters, steered_all_down), 1);

  // `tally` is 1 plus the index of the counter of the policy and POP, or 0 for none. All processors
  // share these counters, so the addition is atomic.
  if (lane->tally == 0) return;
  if (lane->tally > lane->tally_end) lane->tally_end = lane->tally;
  auto* tally = octets_at<MapNumber::tallies, tallies_octets>(uint64_t{lane->tally - 1} * 8);
  __sync_fetch_and_add(reinterpret_cast<uint64_t*>(tally), 1);
}

// Counts an answer that is sent.
AZIMUTH_INLINE uint32_t count_answer(Lane* lane, uint32_t size_out) {
  if (lane == nullptr) return 0;
  count_outcome(lane, first_outcome);
  count(lane, offsetof(Counters, octets_out), size_out);
  lane->counters[below<counter_places>(counter_of(lane->rcode) / sizeof(double))] += 1;
  if ((lane->flags & flag_truncated) != 0) count(lane, offsetof(Counters, truncated), 1);
  if (lane->edns != 0) count(lane, offsetof(Counters, edns), 1);

  if (lane->ecs_family == 0) return 0;
  count(lane, offsetof(Counters, ecs), 1);
  if (lane->scope != 0) count(lane, offsetof(Counters, ecs_used), 1);
  return 0;
}

// Passes the query if there is no table, or the settings are being changed. Also passes an EDNS
// query if its answer might need a stale-answer error or a report channel option.
AZIMUTH_INLINE uint32_t read_settings(Lane* lane) {
  const auto& settings = load<const volatile Settings>(value_of<MapNumber::settings>());
  // The sequence number is odd while the settings are being written.
  if (lane->root == 0 || (settings.sequence & 1) != 0) return passed_settings;
  const bool sends_errors = has(settings.flags, SettingsFlag::ExtendedErrors);
  const bool is_stale = sends_errors && settings.stale_since_secs != 0;
  // The agent domain receives error reports (RFC 9567). The root, of 1 octet, counts as none.
  const bool has_agent = settings.agent_size > 1;
  return lane->edns != 0 && (is_stale || has_agent) ? passed_settings : go_on;
}

// Parses the query and checks its cookie. If both the settings and the cookie are a reason to pass,
// the settings count.
AZIMUTH_INLINE Reason read_query(Lane* lane) {
  // A valid cookie will set this: it proves the client's address.
  lane->is_proved = 0;
  const Reason question_reason = read_question(lane);
  if (question_reason != go_on) return question_reason;
  const Reason cookie_reason = lane->cookie_size != 0 ? check_cookie(lane) : go_on;
  const Reason settings_reason = read_settings(lane);
  return settings_reason != go_on ? settings_reason : cookie_reason;
}

// Builds the sections of the answer in the lane. Returns `go_on`, `is_shed`, or a reason to pass.
AZIMUTH_INLINE Reason answer(Lane* lane) {
  const auto& control = load<const volatile ControlBlock>(value_of<MapNumber::control>());
  // The publisher stores the root first, so this root is at least as new as the epoch.
  const uint32_t epoch = control.epoch;
  const uint32_t root = control.root;
  if (((root ^ lane->root) | (epoch ^ lane->epoch)) != 0) enter_table(lane, root, epoch);

  const Reason query_reason = read_query(lane);
  // The interval is 0 unless this processor has a budget (triage.hh). Shed even the queries that
  // would be passed: the way to a socket costs this processor more than an answer.
  if (overload_head().xdp_interval_ns != 0 && shed(lane) != 0) return is_shed;
  lane->taken += 1;

  if (query_reason != go_on) return query_reason;
  // The route and the limit are found while the processor waits for what find_zone prefetches.
  const Reason zone_reason = find_zone(lane);
  if (find_route(lane) != go_on) return passed_route;
  if (zone_reason != go_on) return zone_reason;
  set_limit(lane);
  return resolve(lane);
}

// Makes the frame `more` octets longer, `front` of them at its head. On failure the frame is
// unchanged.
AZIMUTH_INLINE bool grow_both_ends(xdp_md* context, int32_t more, int32_t front) {
  if (adjust_head(context, -front) != 0) return false;
  if (adjust_tail(context, more - front) == 0) return true;
  adjust_head(context, front);
  return false;
}

// Resizes the frame for the answer in the lane. Some drivers have room only at the head, or a
// little at both ends.
AZIMUTH_INLINE bool resize(xdp_md* context, Lane* lane) {
  const uint32_t wanted =
      lane->at + lane->tag_size + (lane->family == 4 ? head_size_of(4) : head_size_of(6));
  const auto more = static_cast<int32_t>(wanted - frame_size(context));
  // Try the head alone, then the tail alone, then both: first with the room that most drivers have
  // at the head, then with the room that all have. `more` is negative if the frame shrinks. The
  // helpers return 0 on success.
  if (more <= front_max && adjust_head(context, -more) == 0) return true;
  if (adjust_tail(context, more) == 0) return true;
  return grow_both_ends(context, more, front_usual) || grow_both_ends(context, more, front_max);
}

// Writes the answer into the frame. Nothing else changes the frame's content.
AZIMUTH_INLINE int send(xdp_md* context, Lane* lane) {
  const uint32_t size = lane->at;
  if (lane->family == 4) put_ipv4(context, lane, size);
  else put_ipv6(context, lane, size);
  count_answer(lane, size);
  return action_send;
}

// Finishes the answer, applies the rate limits, and returns the XDP action.
AZIMUTH_STEP conclude(xdp_md* context, Lane* lane) {
  if (lane == nullptr) return action_pass;
  finish(lane);
  if (!resize(context, lane)) {
    // The sockets will pick again, so undo this answer's round-robin steps.
    step_back(lane);
    count_outcome(lane, passed_room);
    return action_pass;
  }

  const auto& settings = settings_now();
  // A mode is 0 if that rate limit is off.
  if ((settings.answer_mode | settings.request_mode | is_large(lane)) != 0) {
    const uint32_t outcome = throttle(lane);
    // The answer has lost its records, so its header, OPT and size are made again.
    if (outcome == send_short) {
      finish(lane);
      if (!resize(context, lane)) return action_drop;
    }
    count_query(lane, lane->size);
    return outcome == send_none ? action_drop : send(context, lane);
  }

  count_query(lane, lane->size);
  return send(context, lane);
}

// Draws the packet's random number from a full-period linear congruential generator.
AZIMUTH_INLINE void draw(Lane* lane) {
  lane->random = mix_hash(lane->chance);
  lane->chance = lane->chance * 1664525 + 1013904223;
}

AZIMUTH_INLINE bool has_lease() {
  const auto& constants = load<const volatile Constants>(value_of<MapNumber::constants>());
  return coarse_clock() < constants.lease_end_ns;
}

extern "C" __attribute__((section("xdp"))) int serve(xdp_md* context) {
  // This is not checked in `answer`, where it would nearly double the steps of the verifier of
  // Linux 6.1.
  if (!has_lease()) return action_pass;

  const uint32_t processor = processor_id();
  auto* lane = static_cast<Lane*>(map_lookup(map_of<MapNumber::lanes>(), &processor));
  if (lane == nullptr) return action_pass;

  if (!open_frame(context, lane)) {
    count_unusual(context, lane);
    return action_pass;
  }

  draw(lane);
  const Reason reason = answer(lane);
  int action = action_pass;
  if (reason == go_on) action = conclude(context, lane);
  else if (reason == is_shed) action = action_drop;
  else count_outcome(lane, reason);

  // `unsampled` counts down the queries until the next check whether a sample is due. The arguments
  // of `sample` are whether the query was answered, and how many queries it stands for.
  if (lane->unsampled != 0) lane->unsampled -= 1;
  else sample(lane, action == action_send ? 1 : 0, action == action_pass ? 0 : 1);
  return action;
}

}  // namespace azimuth::xdp
