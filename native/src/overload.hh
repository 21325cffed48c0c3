// SPDX-License-Identifier: Apache-2.0
//
// Places in overload memory (src/base/layout/overload.ts), for the pump and for the program at XDP, which
// cannot have the C++ library. Twin: src/runtime/dataplane/overload.ts.
#pragma once
#include <cstdint>

#include "gen/layout.hh"
#include "gen/limits.hh"
#include "src/mix.hh"

namespace azimuth {

constexpr uint32_t filter_at = sizeof(OverloadHead);
constexpr uint32_t ring_size = sizeof(SampleRing) + samples_max * sizeof(QuerySample);

constexpr uint32_t ring_at(uint32_t reader) noexcept {
  return filter_at + regular_filter_words * 4 + reader * ring_size;
}

constexpr uint32_t overload_size = ring_at(workers_max);

// From the start of its ring.
constexpr uint32_t sample_at(uint32_t count) noexcept {
  return uint32_t{sizeof(SampleRing)} + count % samples_max * uint32_t{sizeof(QuerySample)};
}

// A reader takes one sample in each step of 2^21 ns, which about fills its ring between two ticks of
// the control thread.
constexpr uint32_t sample_step(uint64_t ns) noexcept { return static_cast<uint32_t>(ns >> 21); }

// As in a QuerySample. Resolvers send from pools of addresses, so a /24 or /48 counts as one client.
struct Network {
  uint32_t high;
  uint32_t low;
};

// `address` has the first 64 bits; those of IPv4 are in its upper half.
constexpr Network network_of(uint32_t family, uint64_t address) noexcept {
  const auto high = static_cast<uint32_t>(address >> 32);
  if (family == 4) return {high & 0xffffff00, 4};
  return {high, (static_cast<uint32_t>(address) & 0xffff0000) | 6};
}

constexpr uint32_t network_hash(uint32_t key, Network network) noexcept {
  return mix_hash(mix_hash(network.high ^ key) ^ network.low);
}

// The lower half of the hash chooses the word, the upper one three bits in it.
static_assert(regular_filter_words == 1u << 16);

constexpr uint32_t filter_word_at(uint32_t hash) noexcept {
  return filter_at + hash % regular_filter_words * 4;
}

constexpr bool is_in_filter(uint32_t word, uint32_t hash) noexcept {
  return (word >> (hash >> 16 & 31) & word >> (hash >> 21 & 31) & word >> (hash >> 26 & 31) & 1) !=
         0;
}

// From the third and fourth octet of an answer: neither TC nor an RCODE.
constexpr bool is_noerror(uint32_t flags, uint32_t code) noexcept {
  return ((flags & 0x02) | (code & 0x0f)) == 0;
}

}  // namespace azimuth
