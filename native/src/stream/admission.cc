// SPDX-License-Identifier: Apache-2.0
#include "src/stream/admission.hh"

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstring>

#include "src/mix.hh"

namespace azimuth {

namespace {

// Room for new connections that have arrived but have not yet displaced an old one.
constexpr uint32_t spare_connections = 8;

// Atomic access, because other threads read these words.
uint32_t load(uint32_t& word) noexcept {
  return std::atomic_ref(word).load(std::memory_order_relaxed);
}

void store(uint32_t& word, uint32_t value) noexcept {
  std::atomic_ref(word).store(value, std::memory_order_relaxed);
}

void store(Admission::Entry& entry, const Admission::Entry& value) noexcept {
  for (uint32_t i = 0; i < 4; i += 1) store(entry.words[i], value.words[i]);
  store(entry.kind, value.kind);
  store(entry.count, value.count);
}

bool is_same(Admission::Entry& entry, const Admission::Entry& key) noexcept {
  for (uint32_t i = 0; i < 4; i += 1) {
    if (load(entry.words[i]) != key.words[i]) return false;
  }
  return load(entry.kind) == key.kind;
}

}  // namespace

// A connection needs at most two entries, for its address and its network, and the table stays half
// empty. The extra entry holds the thread's total.
uint32_t Admission::entries_for(uint32_t connections) noexcept {
  return 1 + std::bit_ceil(4 * (connections + spare_connections));
}

bool Admission::has_room(const Address& client) const noexcept {
  return count_of(key_of(client, false)) < limits_.per_client_max &&
         of_network(client) < limits_.per_prefix_max;
}

uint32_t Admission::of_network(const Address& client) const noexcept {
  return count_of(key_of(client, true));
}

uint32_t Admission::elsewhere() const noexcept {
  uint32_t sum = 0;
  for (uint32_t thread = 0; thread < limits_.threads; thread += 1) {
    if (thread != limits_.thread) sum += load(connections_of(thread));
  }
  return sum;
}

bool Admission::enter(const Address& client) noexcept {
  // A search ends at a free entry, so one must always remain.
  if (used_ + 2 >= entries_.size()) return false;

  uint32_t& connections = connections_of(limits_.thread);
  store(connections, connections + 1);
  // A connection is counted twice: for the client's address, and for its network.
  for (const bool is_network : {false, true}) {
    const Entry key = key_of(client, is_network);
    Entry& entry = entries_[find(entries_, key)];
    if (entry.count == 0) {
      store(entry, key);
      used_ += 1;
    }
    store(entry.count, entry.count + 1);
  }
  return true;
}

void Admission::leave(const Address& client) noexcept {
  for (const bool is_network : {false, true}) {
    const uint32_t place = find(entries_, key_of(client, is_network));
    if (entries_[place].count == 0) return;
    store(entries_[place].count, entries_[place].count - 1);
    if (entries_[place].count == 0) remove(place);
  }
  uint32_t& connections = connections_of(limits_.thread);
  store(connections, connections - 1);
}

// The hash table of a thread. It follows one entry whose count is the thread's total
// (`connections_of`).
std::span<Admission::Entry> Admission::entries_of(uint32_t thread) const noexcept {
  const size_t size = tables_.size() / limits_.threads;
  return tables_.subspan(thread * size + 1, size - 1);
}

uint32_t& Admission::connections_of(uint32_t thread) const noexcept {
  return tables_[thread * (entries_.size() + 1)].count;
}

uint32_t Admission::count_of(const Entry& key) const noexcept {
  uint32_t sum = 0;
  for (uint32_t thread = 0; thread < limits_.threads; thread += 1) {
    const std::span<Entry> entries = entries_of(thread);
    Entry& entry = entries[find(entries, key)];
    // Compare the key again, because the owning thread may have filled a free entry meanwhile.
    if (const uint32_t count = load(entry.count); is_same(entry, key)) sum += count;
  }
  return sum;
}

Admission::Entry Admission::key_of(const Address& client, bool is_network) const noexcept {
  const bool v4 = client.family == 4;
  const uint32_t address_bits = v4 ? 32 : 128;
  const uint32_t prefix = v4 ? limits_.prefix_v4 : limits_.prefix_v6;
  const uint32_t bits = is_network ? std::min(prefix, address_bits) : address_bits;

  uint8_t octets[16] = {};
  std::memcpy(octets, client.octets, bits / 8);
  if (bits % 8 != 0) {
    // Keeps the top `bits % 8` bits of the last octet.
    octets[bits / 8] = static_cast<uint8_t>(client.octets[bits / 8] & (0xff00u >> (bits % 8)));
  }

  Entry key = {{}, 2u * client.family + is_network, 0};
  std::memcpy(key.words, octets, sizeof octets);
  return key;
}

// The index at which the search for a key starts.
uint32_t Admission::home_of(const Entry& key) const noexcept {
  uint32_t h = limits_.seed ^ key.kind;
  for (const uint32_t word : key.words) h = mix_hash(h ^ word);
  return h & mask();
}

uint32_t Admission::find(std::span<Entry> entries, const Entry& key) const noexcept {
  uint32_t place = home_of(key);
  while (load(entries[place].count) != 0 && !is_same(entries[place], key)) {
    place = (place + 1) & mask();
  }
  return place;
}

// Closes the gap of a freed entry by moving later entries back, so that no search ends too early.
void Admission::remove(uint32_t place) noexcept {
  used_ -= 1;
  for (uint32_t at = (place + 1) & mask(); entries_[at].count != 0; at = (at + 1) & mask()) {
    // An entry stays if its home lies after the gap, because a search for it never passes the gap.
    // Both sides are distances back from `at`, around the end of the table.
    if (((at - home_of(entries_[at])) & mask()) < ((at - place) & mask())) continue;
    store(entries_[place], entries_[at]);
    store(entries_[at].count, 0);
    place = at;
  }
}

}  // namespace azimuth
