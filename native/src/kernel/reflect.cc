// SPDX-License-Identifier: Apache-2.0
//
// Answers with the address of the resolver or of the client subnet, like a "whoami" service, at a
// name that has a REFLECT record. That private record has two octets: the mode, which selects the
// address, and a bit for each query type that it answers (A, AAAA, TXT). A signed zone reflects
// nothing, since nothing is signed at query time. Twin of src/serving/answer/reflect.ts, whose
// invariants hold here too.
#include <algorithm>
#include <cstring>

#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

using Octets = std::span<const uint8_t>;

// Octets of the record's data: the mode, and the types.
constexpr uint32_t data_size = 2;
// Where an RR whose owner is a pointer has its TTL.
constexpr uint32_t record_ttl_at = 6;
constexpr std::array<uint8_t, 4> no_subnet = {};

// The data of a TXT record with one address.
struct AddressText {
  // A length octet, and eight groups of four digits with their colons.
  std::array<uint8_t, 40> octets = {};
  uint32_t end = 1;

  void put(uint32_t octet) noexcept { octets[end++] = static_cast<uint8_t>(octet); }
};

void format_number(AddressText& text, uint32_t value, uint32_t base) noexcept {
  uint32_t unit = 1;
  while (value / unit >= base) unit *= base;
  for (; unit != 0; unit /= base) {
    const uint32_t digit = value / unit % base;
    text.put(digit < 10 ? '0' + digit : 'a' + digit - 10);
  }
}

void format_v4(AddressText& text, Octets address) noexcept {
  for (uint32_t i = 0; i < 4; i += 1) {
    if (i > 0) text.put('.');
    format_number(text, address[i], 10);
  }
}

// Like `format_v4`, for IPv6. The first longest run of two or more zero groups becomes `::`
// (RFC 5952 §4). `gap_at` stays 8, past the end, if there is none.
void format_v6(AddressText& text, Octets address) noexcept {
  uint32_t gap_at = 8;
  uint32_t gap_size = 1;
  for (uint32_t i = 0, zeros = 0; i < 8; i += 1) {
    zeros = read_u16(&address[i * 2]) == 0 ? zeros + 1 : 0;
    if (zeros <= gap_size) continue;
    gap_at = i + 1 - zeros;
    gap_size = zeros;
  }

  for (uint32_t i = 0; i < 8; i += 1) {
    if (i == gap_at) {
      text.put(':');
      text.put(':');
    }
    if (i >= gap_at && i < gap_at + gap_size) continue;
    if (i > 0 && i != gap_at + gap_size) text.put(':');
    format_number(text, read_u16(&address[i * 2]), 16);
  }
}

uint32_t find_type_bit(uint32_t type) noexcept {
  if (type == type_a) return reflect_a;
  if (type == type_aaaa) return reflect_aaaa;
  return type == type_txt ? reflect_txt : 0;
}

// The address in the table of the first RR of the RRsetRef at `ref`.
const uint8_t* locate_record(const Kernel& k, Ref ref) noexcept {
  return k.table.octets + k.found.shard + k.table.at<RRsetRef>(ref).data + sizeof(RRset);
}

bool write_reflected_record(Kernel& k, Octets octets) noexcept {
  uint32_t ttl = 0;
  std::memcpy(&ttl, locate_record(k, k.found.rrset) + record_ttl_at, sizeof ttl);

  const auto size = static_cast<uint32_t>(octets.size());
  uint8_t* data = begin_rr(k.out, k.name->label_pos[0], k.question->type, ttl, size);
  if (data == nullptr) return false;
  std::memcpy(data, octets.data(), size);
  k.out.answers += 1;
  return true;
}

// Writes an address as A, AAAA or TXT. An address of the other family is left out. Returns false
// only if the record does not fit.
bool write_address(Kernel& k, Octets address) noexcept {
  const uint32_t type = k.question->type;
  if (type != type_txt)
    return address.size() != (type == type_a ? 4u : 16u) || write_reflected_record(k, address);

  AddressText text;
  if (address.size() == 4) format_v4(text, address);
  else format_v6(text, address);
  text.octets[0] = static_cast<uint8_t>(text.end - 1);
  return write_reflected_record(k, {text.octets.data(), text.end});
}

// The rare part of `find_reflect`. It is not inlined, so that other NODATA answers run only the
// quick test.
[[gnu::cold, gnu::noinline]] bool take_record(Kernel& k) noexcept {
  const Ref ref = find_rrset(k.table, k.found.node, type_reflect);
  if (ref == 0 || is_tailored(k, ref) || is_signed_zone(k, k.found.zone)) return false;

  // The type number of REFLECT is for private use, so the RRset may hold anything and is checked.
  const Ref rrset = k.found.shard + k.table.at<RRsetRef>(ref).data;
  if (k.table.at<RRset>(rrset).length != rr_head_size + data_size) return false;
  const uint32_t mode = locate_record(k, ref)[rr_head_size];
  const uint32_t types = locate_record(k, ref)[rr_head_size + 1];
  if (mode < reflect_client || mode > reflect_both) return false;
  if (types > (reflect_a | reflect_aaaa | reflect_txt)) return false;
  if ((types & find_type_bit(k.question->type)) == 0) return false;

  k.found.rrset = ref;
  return true;
}

}  // namespace

// For a NODATA result: whether the node has a REFLECT record for the queried type. If so, it sets
// `found.rrset` to that record.
bool find_reflect(Kernel& k) noexcept {
  // RRsets are sorted by type and few types are higher, so the last RRset rules out nearly all
  // nodes.
  const uint32_t count = k.table.at<Node>(k.found.node).rrset_count;
  if (count == 0) return false;
  const Ref last = k.found.node + uint32_t{sizeof(Node)} + (count - 1) * uint32_t{sizeof(RRsetRef)};
  return k.table.at<RRsetRef>(last).type >= type_reflect && take_record(k);
}

// The TTL of the REFLECT record that was found.
uint32_t read_reflect_ttl_secs(const Kernel& k) noexcept {
  return read_u32(locate_record(k, k.found.rrset) + record_ttl_at);
}

// Writes the addresses that suit the type of the question, which may be none; false if they do not fit.
bool answer_reflected(Kernel& k) noexcept {
  const Question& q = *k.question;
  const uint32_t mode = locate_record(k, k.found.rrset)[rr_head_size];
  const Octets resolver{k.slot->client, k.slot->family == 4 ? 4u : 16u};
  const Octets subnet{q.ecs_address.data(), q.ecs_family == 1 ? 4u : 16u};
  // A source prefix of 0 is how a client withholds its subnet (RFC 7871 §7.1.2).
  const bool has_subnet = q.ecs_family != 0 && q.ecs_source != 0;
  if (has_subnet) k.picked.scope = q.ecs_source;

  // The mode `subnet` answers with the client subnet, or 0.0.0.0 without one. `resolver` answers
  // with the resolver's address. `client` answers with the subnet, and `both` with both; without a
  // subnet, these two give the resolver's address.
  if (!has_subnet && mode == reflect_subnet) return write_address(k, no_subnet);
  if (!has_subnet || mode == reflect_resolver) return write_address(k, resolver);
  if (mode == reflect_both) {
    // An RRset has no record twice (RFC 2181 §5).
    const bool is_same = std::ranges::equal(resolver, subnet);
    if (!is_same && !write_address(k, resolver)) return false;
  }
  return write_address(k, subnet);
}

}  // namespace azimuth
