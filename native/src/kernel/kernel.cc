// SPDX-License-Identifier: Apache-2.0
//
// The entry point of the kernel for the pumps, the loops that receive and send packets. One call
// answers a batch of slots, each of which holds one request. Twin of src/serving/answer/kernel.ts.
//
// Requests are handled in groups of up to `lanes_max`, each in a lane. A lookup in a large table
// misses the CPU cache three or four times in a row: at the shard (a part of the zone's hash
// table), the hash slot, the node and the RRset. Each miss waits for the one before. In a group the
// misses overlap: all requests are parsed, then the next cache line of each is prefetched, and so
// on. The two misses of the client's map overlap with them. The fetch_ functions do that, and change
// no answer.
#include "src/kernel/kernel.hh"

#include <utility>

namespace azimuth {

namespace {

// The smallest buffer of a slot. A question and an OPT fit into it, so that an error can always be
// answered within the slot.
constexpr uint32_t room_min = udp_plain_size_max;
static_assert(header_size + name_size_max + 4 + opt_size_max <= room_min);

// Returns the slot at offset `at`, or null if it exceeds the slab or its sizes are inconsistent.
PacketSlot* slot_at(std::span<uint8_t> slab, size_t at) noexcept {
  if (slab.size() < sizeof(PacketSlot) || at > slab.size() - sizeof(PacketSlot)) return nullptr;
  auto* slot = reinterpret_cast<PacketSlot*>(slab.data() + at);
  const size_t left = slab.size() - at - sizeof(PacketSlot);
  if (slot->room < room_min || slot->room > left || slot->size_in > slot->room) return nullptr;
  return slot;
}

// Reads the lists of the table, and forgets the zone: a later table may have the same root.
Remembered remember_table(const Table& table, Ref root) noexcept {
  if (root == 0) return {};
  const auto& directory = table.segment<Directory>(root);
  const Ref steering = directory.steering;
  if (steering == 0) return {};

  const auto& head = table.segment<Steering>(steering);
  return {.maps = root + directory.maps,
          .plan_rows = root + directory.plan_rows,
          .steering = steering,
          .policies = steering + head.policies,
          .endpoints = steering + head.endpoints,
          .endpoint_count = head.endpoint_count,
          .zone = 0,
          .apex_hash = 0};
}

// For names that have no node, prefetches the first step of the walk from the apex.
void fetch_ancestors(const Table& table, std::span<Lane> lanes) noexcept {
  std::array<Lane*, lanes_max> storage;
  size_t count = 0;
  for (Lane& lane : lanes) {
    if (fetch_ancestor_shard(table, lane)) storage[count++] = &lane;
  }

  const std::span<Lane*> missed(storage.data(), count);
  for (const Lane* lane : missed) fetch_slot(table, *lane);
  for (Lane* lane : missed) fetch_node(table, *lane);
}

// Returns the map in which the clients of the next lanes will probably be located: the one that the
// previous lanes used, or 0. Most policies share one, and a name's own map is known only after the
// cache misses of the name.
Ref guess_map(Kernel& k) noexcept {
  const uint32_t number = std::exchange(k.last_map, 0);
  if (number == 0 || k.root == 0) return 0;
  const auto& directory = k.table.segment<Directory>(k.root);
  return number > directory.map_count ? 0 : k.table.word(k.root + directory.maps, number - 1);
}

void answer_group(Kernel& k, uint32_t count) noexcept {
  if (count == 0) return;
  const std::span<Lane> lanes(k.lanes.data(), count);
  const Ref map = guess_map(k);
  const std::span<Lane> located = lanes.first(map == 0 ? 0 : count);

  for (Lane& lane : lanes) accept(k, lane);
  for (Lane& lane : lanes) fetch_shard(k.table, lane);
  for (Lane& lane : located) fetch_counts(k.table, map, lane);
  for (const Lane& lane : lanes) fetch_slot(k.table, lane);
  for (Lane& lane : lanes) fetch_node(k.table, lane);
  for (const Lane& lane : located) fetch_network(k.table, map, lane);
  fetch_ancestors(k.table, lanes);
  for (const Lane& lane : lanes) fetch_rrset(k.table, lane);
  for (Lane& lane : lanes) answer(k, lane);
}

}  // namespace

Kernel::Kernel(const KernelMemory& memory, uint32_t udp_answer_max, uint32_t worker_number) noexcept
    : table{memory.table.data()},
      plans(memory.plans),
      counters(memory.counters),
      cursors(memory.cursors),
      shared_settings(memory.settings),
      limits(memory.limits),
      forwarded(memory.forwarded),
      answer_size_max(udp_answer_max),
      worker(worker_number) {}

void answer_batch(Kernel& k, Ref root, std::span<uint8_t> slab, size_t first, size_t stride,
                  uint32_t count) noexcept {
  k.root = root;
  k.remembered = remember_table(k.table, root);
  observe_settings(k);

  uint32_t filled = 0;
  for (uint32_t i = 0; i < count; i += 1) {
    PacketSlot* slot = slot_at(slab, first + i * stride);
    if (slot == nullptr) continue;

    Lane& lane = k.lanes[filled];
    lane.slot = slot;
    lane.message = reinterpret_cast<uint8_t*>(slot) + sizeof(PacketSlot);
    filled += 1;
    if (filled < lanes_max) continue;
    answer_group(k, filled);
    filled = 0;
  }

  answer_group(k, filled);
}

}  // namespace azimuth
