// SPDX-License-Identifier: Apache-2.0
//
// Offsets and hashes for overload memory (src/base/layout/overload.ts). It holds a Bloom filter of
// the regular client networks, which have priority in an overload, and one ring of query samples
// per reader. Both the pump and the XDP program use this header, so it avoids the C++ library.
// Twin: src/runtime/dataplane/overload.ts.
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

// Returns the offset of sample number `count` from the start of its ring.
constexpr uint32_t sample_at(uint32_t count) noexcept {
  return uint32_t{sizeof(SampleRing)} + count % samples_max * uint32_t{sizeof(QuerySample)};
}

// A reader takes one sample in each step of 2^21 ns, which about fills its ring between two ticks of
// the control thread.
constexpr uint32_t sample_step(uint64_t ns) noexcept { return static_cast<uint32_t>(ns >> 21); }

// A client network, as stored in a QuerySample. Resolvers send from pools of addresses, so a /24 or
// /48 counts as one client.
struct Network {
  uint32_t high;
  uint32_t low;
};

// `address` holds the first 64 bits of the address. An IPv4 address is in its upper half.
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

// True if a response has neither TC nor an error RCODE. Takes the header's third and fourth octets.
constexpr bool is_noerror(uint32_t flags, uint32_t code) noexcept {
  return ((flags & 0x02) | (code & 0x0f)) == 0;
}

}  // namespace azimuth
