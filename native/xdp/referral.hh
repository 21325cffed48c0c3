// SPDX-License-Identifier: Apache-2.0
//
// Writes the authority section of a referral, in the XDP program: the NS records, with their names
// compressed against the question, and the DS or the proof that there is none. respond.hh adds the
// glue. Twin of authority_referral of src/kernel/respond.cc, and of shorten_servers of
// src/kernel/writer.cc.
#pragma once
#include "xdp/denial.hh"

namespace azimuth::xdp {

constexpr uint32_t servers_max = 16;

// Returns the message offset of the pointer or root label that ends the name in the RDATA of the RR
// at `record`. Returns 0 if the name does not end with the RR.
AZIMUTH_STEP end_of_labels(Lane* lane, uint32_t record) {
  if (lane == nullptr) return 0;
  const uint32_t next = next_record(lane, record);
  uint32_t at = record + rr_head_size;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i <= name_size_max / 2; i += 1) {
    const uint32_t length = message_u8(lane, at);
    // Length 0 wraps around, so this is true for the root label and for a pointer.
    if (length - 1 >= label_size_max) return at + (length == 0 ? 1 : 2) == next ? at : 0;
    at += 1 + length;
  }
  return 0;
}

// Whether the `size` octets at the message offsets `a` and `b` are equal, ignoring case.
AZIMUTH_STEP same_labels(Lane* lane, uint32_t a, uint32_t b, uint32_t size) {
  if (lane == nullptr) return 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 256; i += 8) {
    if (i >= size) break;
    const uint64_t ours = lower_eight(load<uint64_t>(message_at(lane, a + i)));
    const uint64_t theirs = lower_eight(load<uint64_t>(message_at(lane, b + i)));
    if (((ours ^ theirs) & first_octets(size - i)) != 0) return 0;
  }
  return 1;
}

// Corrects the compression pointer in the RDATA of the RR at `later`, before replace_end shortens
// the earlier RR that ends at `next`. The octets from `server_at` to `next` will become one pointer
// of 2 octets.
AZIMUTH_STEP move_pointer(Lane* lane, uint32_t later, uint32_t next) {
  if (lane == nullptr) return 0;
  const uint32_t end = end_of_labels(lane, later);
  if (end == 0 || message_u8(lane, end) == 0) return 0;
  const uint32_t at = lane->server_at;
  const uint32_t to = message_u16(lane, end) & pointer_max;
  if (to < at) return 0;
  // A pointer into the replaced labels now leads to the same labels in the question. One to a later
  // RR moves with that RR.
  write_u16(lane, end, pointer | (to < next ? lane->question_at + to - at : to - (next - at - 2)));
  return 0;
}

// Replaces the name's suffix at `server_at`, in the RR at `record`, by a pointer to `question_at`.
// Later RRs move up.
AZIMUTH_STEP replace_end(Lane* lane, uint32_t record) {
  if (lane == nullptr) return 0;
  const uint32_t next = next_record(lane, record);
  uint32_t later = next;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < servers_max; i += 1, later = next_record(lane, later)) {
    if (later >= lane->at) break;
    move_pointer(lane, later, next);
  }

  const uint32_t to = lane->server_at + 2;
  const uint32_t size = lane->at - next;
  write_u16(lane, lane->server_at, pointer | lane->question_at);
  // RDLENGTH is at octet 10.
  write_u16(lane, record + 10, to - record - rr_head_size);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < answer_size_max; i += 8) {
    if (i >= size) break;
    load<uint64_t>(message_at(lane, to + i)) = load<uint64_t>(message_at(lane, next + i));
  }
  lane->at = to + size;
  return 0;
}

// One step of the search for a common suffix. Returns 1 if the server's labels from `server_at` to
// `end` equal the question's from `question_at` to `rest`. Otherwise it skips the first label of
// the longer run, or of both if their sizes are equal, and returns 0.
AZIMUTH_STEP compare_ends(Lane* lane, uint32_t end, uint32_t rest) {
  if (lane == nullptr) return 0;
  const uint32_t server_size = end - lane->server_at;
  const uint32_t query_size = rest - lane->question_at;
  if (server_size == query_size &&
      same_labels(lane, lane->server_at, lane->question_at, server_size) != 0)
    return 1;
  if (server_size >= query_size) lane->server_at += 1 + message_u8(lane, lane->server_at);
  if (server_size <= query_size) lane->question_at += 1 + message_u8(lane, lane->question_at);
  return 0;
}

// Compresses the name in the RR at `record` against the question. For the question
// www.a.sub.example and the cut sub.example, `ns.a` and a pointer to the cut become `ns` and a
// pointer to a.sub.example. `server_at` and `question_at` walk along the labels of the two names.
AZIMUTH_STEP shorten_server(Lane* lane, uint32_t record) {
  if (lane == nullptr) return passed_answer;
  const uint32_t end = end_of_labels(lane, record);
  if (end == 0) return go_on;
  // The message offset of the root label of the question.
  const uint32_t root = header_size + lane->name_size - 1;
  // The server's name is the labels up to `end`, and then the suffix at `rest`. That suffix must be
  // part of the question.
  const uint32_t rest = message_u8(lane, end) == 0 ? root : message_u16(lane, end) & pointer_max;
  if (rest > root) return go_on;

  lane->server_at = record + rr_head_size;
  lane->question_at = header_size;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 2 * labels_known; i += 1) {
    if (lane->server_at >= end || lane->question_at >= rest) return go_on;
    if (compare_ends(lane, end, rest) != 0) return replace_end(lane, record);
  }
  return passed_name;
}

// Writes the NS records of the cut that was found, and sets `lane->found` to their RRsetRef.
AZIMUTH_STEP write_servers(Lane* lane) {
  if (lane == nullptr || table_at<Node>(lane->node).rrset_count > rrsets_max) return passed_answer;
  lane->found = find_rrset(lane->node, type_ns);
  if (lane->found == 0) return passed_name;
  const uint32_t rrset = lane->home + table_at<RRsetRef>(lane->found).data;
  const uint32_t count = table_at<RRset>(rrset).count;
  if (count > servers_max) return passed_answer;

  uint32_t record = lane->at;
  lane->targets_at = record;
  const Reason copied =
      copy_rrset(lane, rrset, label_pos(lane, lane->encloser), label_pos(lane, lane->apex_label));
  if (copied != go_on) return copied;
  lane->authorities = count;

  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < servers_max; i += 1, record = next_record(lane, record)) {
    if (record >= lane->at) break;
    if (shorten_server(lane, record) != go_on) return passed_name;
  }
  return go_on;
}

// Writes the signed DS of the cut, or the proof that it has none (RFC 4035 §3.1.4).
AZIMUTH_STEP secure_referral(Lane* lane) {
  if (lane == nullptr) return passed_signed;
  const uint32_t owner = label_pos(lane, lane->encloser);
  const uint32_t found = find_rrset(lane->node, type_ds);
  if (found == 0) {
    if (lane->is_secure == 0) return go_on;
    if (!has_nsec_chain(lane->zone)) return passed_signed;
    const Reason proved = write_nsec(lane, lane->node, owner);
    return proved == is_missing ? go_on : proved;
  }

  const auto& ref = table_at<RRsetRef>(found);
  if (!has(ref.flags, RRsetFlag::Signed)) return go_on;
  const uint32_t apex = label_pos(lane, lane->apex_label);
  const Reason copied = copy_records(lane, lane->home + ref.data, ref.flags, owner, apex);
  if (copied == go_on) lane->authorities += lane->copied;
  return copied;
}

// Whether the current name, which is in the zone, is at or below the cut.
AZIMUTH_STEP is_glue(Lane* lane) {
  if (lane == nullptr) return 0;
  const auto& cut = table_at<Node>(lane->node);
  // Both names are compared without the apex.
  const uint32_t size = lane->name_size - lane->facts.apex_size;
  if (size < cut.owner_size) return 0;
  const uint32_t owner = lane->node + sizeof(Node) + cut.rrset_count * uint32_t{sizeof(RRsetRef)};
  return is_equal(lane, owner, size - cut.owner_size, cut.owner_size);
}

}  // namespace azimuth::xdp
