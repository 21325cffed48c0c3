// SPDX-License-Identifier: Apache-2.0
//
// Finds the NSEC or NSEC3 record that matches or covers a name. A zone's records are sorted by key
// and split into segments. The search selects a segment, and then an entry in it. The key is the
// hash of the owner for NSEC3 (`proof.hashed`), and its labels from the apex outwards for NSEC. A
// prefix is the start of a key as a 32-bit number. Twin of src/serving/answer/denial-search.ts,
// whose invariants DS1 and DS2 hold here too.
#include <algorithm>
#include <cstring>

#include "src/kernel/denial_key.hh"
#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

// The key to search for, with its prefix.
struct Key {
  std::span<const uint8_t> octets;
  uint32_t prefix;
};

// Compares the key of entry `i` of the segment with `sought`. Usually their prefixes decide, which
// saves reading the key.
int compare_entry(const Kernel& k, uint32_t i, const Key& sought) noexcept {
  const DenialEntry& entry = denial_entry(k, k.proof.segment, i);
  if (entry.prefix != sought.prefix) return entry.prefix < sought.prefix ? -1 : 1;
  const auto key = sought.octets;
  const uint8_t* octets = k.table.octets + k.proof.segment + entry.key;
  const int order = std::memcmp(octets, key.data(), std::min<size_t>(entry.key_size, key.size()));
  if (order != 0) return order;
  return static_cast<int>(entry.key_size) - static_cast<int>(key.size());
}

// Returns the number of segments whose first key is at most `sought`. Hashes are evenly
// distributed, so the first steps interpolate. The rest is a binary search.
uint32_t search_segments(Kernel& k, const Key& sought) noexcept {
  Proof& p = k.proof;
  const auto& zone = k.table.segment<Zone>(p.found.zone);
  const Ref list = p.found.zone + zone.denials;

  uint32_t low = 0;
  uint32_t high = zone.denial_count;
  // No prefix before `low` is greater than `from`, none from `high` on is less than `to`.
  uint64_t from = 0;
  uint64_t to = uint64_t{1} << 32;
  for (uint32_t step = 0; step < denial_search_steps_max && low < high; step += 1) {
    uint32_t middle = (low + high) >> 1;
    if (p.hashed && step < denial_guesses_max && to > from) {
      const uint64_t guess = low + (sought.prefix - from) * (high - low) / (to - from);
      middle = static_cast<uint32_t>(std::min<uint64_t>(guess, high - 1));
    }

    p.segment = k.table.word(list, middle);
    const uint32_t prefix = denial_entry(k, p.segment, 0).prefix;
    if (compare_entry(k, 0, sought) <= 0) {
      low = middle + 1;
      from = prefix;
    } else {
      high = middle;
      to = prefix;
    }
  }
  return low;
}

}  // namespace

// Finds the last entry whose key is at most `key`. If there is none, it takes the last entry of the
// zone, because the chain is a ring.
void search_denial(Kernel& k, std::span<const uint8_t> key) noexcept {
  Proof& p = k.proof;
  const Key sought = {key, key_prefix(key)};
  uint32_t low = search_segments(k, sought);
  const auto& zone = k.table.segment<Zone>(p.found.zone);
  const Ref list = p.found.zone + zone.denials;
  const bool wraps_around = low == 0;
  p.segment = k.table.word(list, (wraps_around ? zone.denial_count : low) - 1);

  const uint32_t entries = k.table.segment<Denial>(p.segment).entry_count;
  // From here on, `low` counts the entries of the segment whose key is at most `key`. The first is
  // known to be one. After a wrap-around the search is skipped, which leaves the last entry.
  low = wraps_around ? entries : 1;
  uint32_t high = entries;
  for (uint32_t step = 0; step < denial_search_steps_max && low < high; step += 1) {
    const uint32_t middle = (low + high) >> 1;
    if (compare_entry(k, middle, sought) <= 0) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }

  p.entry = low - 1;
  p.exact = compare_entry(k, p.entry, sought) == 0;
}

}  // namespace azimuth
