// SPDX-License-Identifier: Apache-2.0
//
// Writes the wire format of an answer over its request, after the question: records copied from the
// table, then OPT, then the header. A "pos" is an offset from the start of the message. Twin of
// src/serving/answer/writer.ts, whose invariants W1 to W3 hold here too.
#include <cstring>

#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

constexpr uint32_t pointer = 0xc000;
constexpr uint32_t pointer_max = 0x3fff;
constexpr uint32_t opt_head_size = 11;
// Octets of the client subnet option in front of its address.
constexpr uint32_t ecs_size = 8;

// Makes the owner of each RR in [from, end) a pointer to `owner_pos`.
void patch_owners(uint8_t* from, const uint8_t* end, uint32_t owner_pos) noexcept {
  for (uint8_t* at = from; at < end; at += rr_head_size + read_u16(at + 10)) {
    write_pointer(at, owner_pos);
  }
}

// In an RR whose owner is a pointer, the type is at octet 2, the class at 4, the TTL at 6 and
// RDLENGTH at 10.
uint32_t next_rr(const uint8_t* message, uint32_t rr) noexcept {
  return rr + rr_head_size + read_u16(message + rr + 10);
}

// For the RR at `rr`, whose RDATA is one name: returns the offset of the pointer or root label that
// ends the name, or 0 if the RDATA does not end with it.
uint32_t end_of_labels(const uint8_t* message, uint32_t rr) noexcept {
  const uint32_t next = next_rr(message, rr);
  for (uint32_t at = rr + rr_head_size; at < next; at += 1u + message[at]) {
    if (message[at] == 0) return at + 1 == next ? at : 0;
    if (message[at] >= 0xc0) return at + 2 == next ? at : 0;
  }
  return 0;
}

bool same_labels(const uint8_t* a, const uint8_t* b, uint32_t size) noexcept {
  for (uint32_t i = 0; i < size; i += 1) {
    if (lower[a[i]] != lower[b[i]]) return false;
  }
  return true;
}

// Replaces the name's suffix at offset `at`, in the RR at `rr`, by a pointer to `pos`. Later RRs
// move up, and their pointers are corrected.
void replace_end(Writer& out, uint32_t rr, uint32_t at, uint32_t pos) noexcept {
  uint8_t* m = out.message;
  const uint32_t next = next_rr(m, rr);
  const uint32_t saved = next - (at + 2);

  for (uint32_t later = next; later < out.at; later = next_rr(m, later)) {
    const uint32_t end = end_of_labels(m, later);
    if (end == 0 || m[end] == 0) continue;
    const uint32_t to = read_u16(m + end) & pointer_max;
    // A pointer into the replaced labels now leads to the same labels at `pos`. One to a later RR
    // moves with that RR.
    if (to >= at) write_pointer(m + end, to < next ? pos + to - at : to - saved);
  }

  write_pointer(m + at, pos);
  write_u16(m + rr + 10, at + 2 - (rr + rr_head_size));
  std::memmove(m + at + 2, m + next, out.at - next);
  out.at -= saved;
}

}  // namespace

// Begins an answer after the question, which ends at `end`.
void begin(Writer& out, uint8_t* message, uint32_t end) noexcept {
  out.message = message;
  out.at = end;
  out.answers = 0;
  out.authorities = 0;
  out.additionals = 0;
  out.truncated = 0;
  out.rcode = 0;
  out.aa = 0;
}

// Removes all records, and keeps only the question.
void clear(Writer& out, uint32_t end) noexcept {
  out.at = end;
  out.answers = 0;
  out.authorities = 0;
  out.additionals = 0;
}

// Octets of OPT with nothing but the client subnet; 0 without EDNS.
uint32_t opt_size(const Question& q) noexcept {
  if (q.edns == 0) return 0;
  return q.ecs_family == 0 ? opt_head_size : opt_head_size + ecs_size + ((q.ecs_source + 7) >> 3);
}

bool fits(const Writer& out, uint32_t size) noexcept {
  return out.at + size + out.reserve <= out.limit;
}

// Copies the RRset at absolute ref `rrset` and patches its compression pointers. `owner_pos` and
// `apex_pos` are the message offsets of its owner and of the zone's apex. Returns the number of
// RRs, or 0 if they do not fit.
uint32_t copy_rrset(Writer& out, const Table& table, Ref rrset, uint32_t owner_pos,
                    uint32_t apex_pos) noexcept {
  const auto& head = table.at<RRset>(rrset);
  const uint32_t size = head.length;
  if (!fits(out, size)) return 0;

  const Ref from = rrset + static_cast<uint32_t>(sizeof(RRset));
  uint8_t* to = out.message + out.at;
  std::memcpy(to, table.octets + from, size);

  // A fixup is the offset of a pointer whose target is the apex, the owner, or a place in the
  // RRset. The list of fixups follows the RRs, at an even offset. The stored pointer holds
  // place_apex, place_owner, or an offset from the start of the RRs.
  const Ref list = from + size + (size & 1);
  for (uint32_t i = 0; i < head.fixup_count; i += 1) {
    uint8_t* at = to + table.at<uint16_t>(list + i * 2);
    const uint32_t place = read_u16(at) & pointer_max;
    const uint32_t pos = place == place_apex    ? apex_pos
                         : place == place_owner ? owner_pos
                                                : out.at + place;
    if (!pointable(pos)) return 0;
    write_pointer(at, pos);
  }

  // The stored owners point at the question's name, which begins right after the header.
  if (owner_pos != header_size) patch_owners(to, to + size, owner_pos);
  out.at += size;
  return head.count;
}

// Compresses the server names of the NS RRset that was just copied to `from` against the question.
// For the question www.a.sub.example and the cut sub.example, `ns.a` and a pointer to the cut
// become `ns` and a pointer to a.sub.example. The saved octets can decide whether glue fits.
void shorten_servers(Writer& out, uint32_t from, const NameScratch& name) noexcept {
  // After an alias, the name is not contiguous in the message. place_max bounds the work.
  if (name.label_pos[0] != header_size || out.at - from > place_max) return;

  const uint8_t* m = out.message;
  const uint32_t root = header_size + name.size - 1;
  for (uint32_t rr = from; rr < out.at; rr = next_rr(m, rr)) {
    uint32_t at = rr + rr_head_size;
    const uint32_t end = end_of_labels(m, rr);
    if (end == 0) continue;
    // The server's name is the labels in [at, end), and then the suffix at `suffix_pos`. That
    // suffix must be part of the question.
    const uint32_t suffix_pos = m[end] == 0 ? root : read_u16(m + end) & pointer_max;
    if (suffix_pos > root) continue;

    // Find the longest suffix that the remaining labels of server and question have in common. Each
    // round drops the first label of the longer one, or of both if they are equally long and
    // differ.
    for (uint32_t pos = header_size; at < end && pos < suffix_pos;) {
      const uint32_t server_size = end - at;
      const uint32_t query_size = suffix_pos - pos;
      if (server_size == query_size && same_labels(m + at, m + pos, server_size)) {
        replace_end(out, rr, at, pos);
        break;
      }
      if (server_size >= query_size) at += 1u + m[at];
      if (server_size <= query_size) pos += 1u + m[pos];
    }
  }
}

void write_pointer(uint8_t* to, uint32_t pos) noexcept { write_u16(to, pointer | pos); }

bool pointable(uint32_t pos) noexcept { return pos <= pointer_max; }

// Writes the head of an RR of class IN with `data_size` octets of RDATA. `ttl` is the four wire
// octets as a word in memory. Returns the address of the RDATA, or null if the RR does not fit.
uint8_t* begin_rr(Writer& out, uint32_t owner_pos, uint32_t type, uint32_t ttl,
                  uint32_t data_size) noexcept {
  if (!fits(out, rr_head_size + data_size)) return nullptr;

  uint8_t* at = out.message + out.at;
  write_pointer(at, owner_pos);
  write_u16(at + 2, type);
  write_u16(at + 4, 1);
  std::memcpy(at + 6, &ttl, sizeof ttl);
  write_u16(at + 10, data_size);
  out.at += rr_head_size + data_size;
  return at + rr_head_size;
}

// TTL word of the RR that begins at message offset `pos`, as begin_rr takes it.
uint32_t ttl_at(const Writer& out, uint32_t pos) noexcept {
  uint32_t ttl = 0;
  std::memcpy(&ttl, out.message + pos + 6, sizeof ttl);
  return ttl;
}

// Lowers the TTL of the RRs from message offset `from` on to `secs`. Their owners are pointers.
void lower_ttls(Writer& out, uint32_t from, uint32_t secs) noexcept {
  for (uint32_t at = from; at < out.at; at = next_rr(out.message, at)) {
    uint8_t* ttl = out.message + at + 6;
    if (read_u32(ttl) <= secs) continue;
    write_u16(ttl, secs >> 16);
    write_u16(ttl + 2, secs);
  }
}

// Loads the name at message offset `pos` of our own answer into `name`, following compression
// pointers. It does not compute the hashes. A malformed name is cut off at the first invalid label.
void read_name(const Writer& out, uint32_t pos, NameScratch& name) noexcept {
  uint32_t at = pos;
  uint32_t size = 0;
  uint32_t labels = 0;
  for (uint32_t hops = 0;;) {
    const uint32_t length = out.message[at];
    // Follow a pointer. One that leads out of the answer, or one hop too many, falls through and
    // ends the name as an invalid label.
    if (length >= 0xc0 && hops < labels_max) {
      at = (length & 0x3f) << 8 | out.message[at + 1];
      hops += 1;
      if (at < out.at) continue;
    }

    name.label_at[labels] = static_cast<uint8_t>(size);
    name.label_pos[labels] = static_cast<uint16_t>(at);
    name.octets[size] = static_cast<uint8_t>(length);
    if (length == 0) break;
    if (length > label_size_max || size + length + 1 >= name_size_max || at + length >= out.at) {
      name.octets[size] = 0;
      break;
    }
    fold_case({out.message + at + 1, length}, {name.octets.data() + size + 1, length});
    size += length + 1;
    at += length + 1;
    labels += 1;
  }

  name.size = size + 1;
  name.label_count = labels;
}

void load_name(const Writer& out, uint32_t pos, NameScratch& name) noexcept {
  read_name(out, pos, name);
  hash_name(name);
}

// Message offset of the apex of the zone that `name` was found in.
uint32_t apex_pos_of(const NameScratch& name, const Found& found) noexcept {
  return name.label_pos[name.label_count - found.apex_labels];
}

// Writes OPT with the client subnet (RFC 6891 §6.1, RFC 7871 §7.2.2).
void write_opt(Writer& out, const Question& q, uint32_t extended_rcode, uint32_t udp_size,
               uint32_t scope) noexcept {
  uint8_t* record = out.message + out.at;
  const uint32_t octets = (q.ecs_source + 7) >> 3;
  const uint32_t data_size = q.ecs_family == 0 ? 0 : ecs_size + octets;

  // The root as owner, type 41, our UDP size as class, extended RCODE, version 0, flags, RDLENGTH.
  record[0] = 0;
  write_u16(record + 1, 41);
  write_u16(record + 3, udp_size);
  record[5] = static_cast<uint8_t>(extended_rcode);
  record[6] = 0;
  write_u16(record + 7, q.dnssec_ok);
  write_u16(record + 9, data_size);
  if (data_size != 0) {
    // Option 8: code, length, family, source prefix length, scope, address.
    write_u16(record + 11, 8);
    write_u16(record + 13, 4 + octets);
    write_u16(record + 15, q.ecs_family);
    record[17] = static_cast<uint8_t>(q.ecs_source);
    record[18] = static_cast<uint8_t>(scope);
    std::memcpy(record + 19, q.ecs_address.data(), octets);
  }

  out.at += opt_head_size + data_size;
  out.additionals += 1;
}

// Writes the header. Returns the size of the message.
uint32_t finish(Writer& out, const Question& q) noexcept {
  uint8_t* m = out.message;
  // Set QR (0x80), keep the opcode and RD of the request (0x79), and add AA and TC.
  m[2] = static_cast<uint8_t>(0x80u | (m[2] & 0x79u) | out.aa << 2 | out.truncated << 1);
  m[3] = static_cast<uint8_t>(out.rcode);
  // The question is left in place. QDCOUNT is 0 if it could not be parsed.
  write_u16(m + 4, q.end > header_size ? 1 : 0);
  write_u16(m + 6, out.answers);
  write_u16(m + 8, out.authorities);
  write_u16(m + 10, out.additionals);
  return out.at;
}

}  // namespace azimuth
