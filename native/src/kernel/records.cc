// SPDX-License-Identifier: Apache-2.0
//
// Writes the records of the picked endpoints, for steered answers of all types except A, AAAA and
// CNAME. Twin of src/serving/answer/records.ts, whose invariant N1 holds here too.
#include <cstring>

#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

// Whether a record written at or after message offset `first` has the same RDATA as the table at
// `from` (N1).
bool is_written(const Writer& out, uint32_t first, const uint8_t* from, uint32_t size) noexcept {
  for (uint32_t at = first; at < out.at;) {
    const uint8_t* data = out.message + at + rr_head_size;
    const uint32_t written = read_u16(data - 2);
    if (written == size && std::memcmp(data, from, size) == 0) return true;
    at += rr_head_size + written;
  }
  return false;
}

}  // namespace

// RRsetRef of the records of `type` that an endpoint has, or 0.
Ref find_records(const Table& table, Ref steering, const Endpoint& endpoint,
                 uint32_t type) noexcept {
  if (!has(endpoint.flags, EndpointFlag::Records)) return 0;
  const uint32_t size = (endpoint.target_size + 3u) & ~3u;
  return find_rrset(table, steering + endpoint.target + size, type);
}

// Writes the records of all picked endpoints into the answer section. Each endpoint must have the
// type. Returns the offset, within the RDATA, of the target name that needs additional addresses,
// or `no_target` or `records_full`.
uint32_t answer_records(Kernel& k, uint32_t type) noexcept {
  const Table& table = k.table;
  const Ref steering = k.remembered.steering;
  const uint32_t owner = k.name->label_pos[0];
  const uint32_t before = k.out.at;
  uint32_t target_at = no_target;
  uint32_t count = 0;

  for (uint32_t i = 0; i < k.picked.count; i += 1) {
    const auto& endpoint = table.at<Endpoint>(k.picked.endpoints[i]);
    const auto& ref = table.at<RRsetRef>(find_records(table, steering, endpoint, type));
    const Ref rrset = steering + ref.data;
    const auto& head = table.at<RRset>(rrset);
    if (has(ref.flags, RRsetFlag::Additional)) target_at = head.target_at;

    const uint8_t* from = table.octets + rrset + sizeof(RRset) + rr_head_size;
    for (uint32_t n = 0; n < head.count; n += 1) {
      const uint32_t size = read_u16(from - 2);
      if (i == 0 || !is_written(k.out, before, from, size)) {
        uint8_t* data = begin_rr(k.out, owner, type, k.picked.ttl, size);
        if (data == nullptr) {
          k.out.at = before;
          return records_full;
        }
        std::memcpy(data, from, size);
        count += 1;
      }
      from += size + rr_head_size;
    }
  }

  k.out.answers += count;
  return target_at;
}

}  // namespace azimuth
