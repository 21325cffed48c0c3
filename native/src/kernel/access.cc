// SPDX-License-Identifier: Apache-2.0
// Checks the client of a query against the list of a private zone. Twin: src/serving/answer/access.ts.
#include "kernel.hh"

namespace azimuth {

namespace {

bool is_in_network(const PacketSlot& slot, const AccessRow& row) noexcept {
  for (uint32_t i = 0; i * 8 < row.bits && i < sizeof(row.address); i += 1) {
    const uint32_t difference = slot.client[i] ^ row.address[i];
    const uint32_t host_bits = (i + 1) * 8 > row.bits ? (i + 1) * 8 - row.bits : 0;
    if (difference >> host_bits != 0) return false;
  }
  return true;
}

}  // namespace

bool may_query(const Kernel& k) noexcept {
  const PacketSlot& slot = *k.slot;
  const auto transport = static_cast<Transport>(slot.transport);
  const bool is_encrypted = transport == Transport::Tls || transport == Transport::Https;

  const auto& zone = k.table.segment<Zone>(k.found.zone);
  const Ref access = k.found.zone + ((zone.apex + zone.apex_size + 3) & ~uint32_t{3});
  const uint32_t count = k.table.at<Access>(access).count;
  for (uint32_t i = 0; i < count; i += 1) {
    const Ref at = access + uint32_t{sizeof(Access)} + i * uint32_t{sizeof(AccessRow)};
    const auto& row = k.table.at<AccessRow>(at);
    if (row.needs_tls != 0 && !is_encrypted) continue;
    if (row.family != 0 && row.family != slot.family) continue;
    if (is_in_network(slot, row)) return true;
  }
  return false;
}

}  // namespace azimuth
