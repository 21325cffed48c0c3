// SPDX-License-Identifier: Apache-2.0
// Checks the client of a query against the list of a private zone, and the sender of a private
// client subnet. Twin: src/serving/answer/access.ts.
#include <cstring>

#include "kernel.hh"
#include "src/private_address.hh"

namespace azimuth {

namespace {

template <typename Row>
bool is_in_network(const PacketSlot& slot, const Row& row) noexcept {
  for (uint32_t i = 0; i * 8 < row.bits && i < sizeof(row.address); i += 1) {
    const uint32_t difference = slot.client[i] ^ row.address[i];
    const uint32_t host_bits = (i + 1) * 8 > row.bits ? (i + 1) * 8 - row.bits : 0;
    if (difference >> host_bits != 0) return false;
  }
  return true;
}

uint64_t read_u64(const uint8_t* at) noexcept {
  return uint64_t{read_u32(at)} << 32 | read_u32(at + 4);
}

[[gnu::cold, gnu::noinline]] bool may_send_private_subnet(const Kernel& k) noexcept {
  const PacketSlot& slot = *k.slot;
  if (is_private_address(slot.family, read_u32(slot.client)) || is_from_loopback(slot)) return true;

  for (uint32_t i = 0; i < k.settings.resolver_count && i < limit_allow_max; i += 1) {
    AllowRow row;
    std::memcpy(&row, k.settings.resolvers + i * sizeof row, sizeof row);
    if (row.family == slot.family && is_in_network(slot, row)) return true;
  }
  return false;
}

}  // namespace

bool is_from_loopback(const PacketSlot& slot) noexcept {
  return is_loopback(slot.family, read_u64(slot.client), read_u64(slot.client + 8));
}

bool is_forged_subnet(const Kernel& k) noexcept {
  return is_private_address(k.client.family, k.client.high) && !may_send_private_subnet(k);
}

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
