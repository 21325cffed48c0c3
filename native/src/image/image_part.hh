// SPDX-License-Identifier: Apache-2.0
//
// Internal header of the table verifier. A Part is one segment that is being checked. The functions
// here test whether a range is inside it, and read numbers from it: an octet has 8 bits, a half 16
// and a word 32. Twin: src/serving/table/open/part.ts, whose invariants E1 and E2 hold here too.
//
// A Part spans only its own segment, so a build with checked spans (_GLIBCXX_ASSERTIONS) aborts at
// the first read outside it.
#pragma once
#include <cstring>

#include "src/image/image.hh"

namespace azimuth {

constexpr uint32_t type_nsec3 = 50;

struct Part {
  std::span<const uint8_t> octets;
  // The segment's offset in the table. All offsets named `at` count from the segment's start.
  Ref ref = 0;
};

// True if `count` items of `width` octets fit into the part at `at`, which must be aligned to 4 and
// after the segment's header.
inline bool holds(const Part& part, uint64_t at, uint64_t count, uint64_t width) noexcept {
  return at >= segment_size && at % 4 == 0 && at + count * width <= part.octets.size();
}

inline uint8_t octet(const Part& part, size_t at) noexcept { return part.octets[at]; }

inline uint32_t half(const Part& part, size_t at) noexcept {
  uint16_t value = 0;
  std::memcpy(&value, part.octets.subspan(at, sizeof value).data(), sizeof value);
  return value;
}

inline uint32_t word(const Part& part, size_t at) noexcept {
  uint32_t value = 0;
  std::memcpy(&value, part.octets.subspan(at, sizeof value).data(), sizeof value);
  return value;
}

// Reads a 16-bit number in network byte order.
inline uint32_t wire_u16(const Part& part, size_t at) noexcept {
  return read_u16(part.octets.subspan(at, 2).data());
}

// Reads a 32-bit field of the struct that follows the segment's header.
inline uint32_t field(const Part& part, size_t offset) noexcept {
  return word(part, segment_size + offset);
}

// True if a Text, which is a 32-bit length and that many octets, fits at `at`.
inline bool holds_text(const Part& part, uint32_t at) noexcept {
  return holds(part, at, 1, sizeof(Text)) &&
         holds(part, at, 1, sizeof(Text) + uint64_t{word(part, at)});
}

// Returns a fault at offset `at` of the part. `Opened` is the result of every check, with or
// without a fault.
inline Opened fault_at(TableFault fault, const Part& part, size_t at) noexcept {
  return {fault, part.ref, static_cast<uint32_t>(at)};
}

// The smallest b with count / 2^b <= mean_max.
inline uint32_t bits_for(uint32_t count, uint32_t mean_max) noexcept {
  uint32_t bits = 0;
  while (count > uint64_t{mean_max} << bits) bits += 1;
  return bits;
}

// Returns the shard for a mixed hash: its top `bits` bits.
inline uint32_t shard_of(uint32_t mixed, uint32_t bits) noexcept {
  return bits == 0 ? 0 : mixed >> (32 - bits);
}

// An offset that marks a malformed name.
constexpr size_t nowhere = ~size_t{0};
// Skips the labels at `at`. Returns the offset of the root's zero octet, of a compression pointer,
// or `end`; `nowhere` if they are malformed. Upper case is allowed only with `any_case`.
size_t walk_labels(const Part& part, size_t at, size_t end, bool any_case) noexcept;
// True if there is a complete, uncompressed, lower-case name of `size` octets at `at`.
bool holds_name(const Part& part, uint32_t at, uint32_t size) noexcept;

// The facts about a zone that are needed to check one of its shards.
struct ZoneContext {
  // The hash of the apex, from which the hash of each owner continues.
  uint32_t apex_hash = 0;
  uint32_t apex_size = 0;
  uint32_t policy_count = 0;
  // The number of the shard being checked. The zone has 2^shard_bits of them.
  uint32_t shard = 0;
  uint32_t shard_bits = 0;
};

// Returns the segment at `ref` without checks. It must already be verified.
Part trusted_part(std::span<const uint8_t> table, Ref ref) noexcept;

// image_zone.cc
Opened check_slots(const Part& part, size_t slots, uint32_t slot_count, uint32_t probe) noexcept;
Opened check_shard(const Part& part, const ZoneContext& zone) noexcept;
Opened check_zone(const Part& part) noexcept;
bool is_expired(const Part& part) noexcept;
// True if Azimuth has signed the zone. Its Signing struct is then at `signing_at`.
bool has_source(const Part& part) noexcept;
constexpr uint32_t signing_at = segment_size + sizeof(Zone);
uint32_t apex_hash_of(const Part& part) noexcept;
// The hash of the labels [at, at + size) in front of a name of hash `parent`.
uint32_t hash_owner(const Part& part, size_t at, size_t size, uint32_t parent) noexcept;

// image_chain.cc: checks the parents of all nodes. The shards must have passed check_shard.
Opened check_chains(std::span<const uint8_t> table, const Part& zone, uint32_t apex_hash) noexcept;

// image_zone.cc: `followed` if a kernel reads the names in the RDATA. `owner_size` is the size of
// the longest owner that the RRset has in an answer.
Opened check_rrset(const Part& part, uint32_t at, uint32_t type, bool followed, uint32_t apex_size,
                   uint32_t owner_size) noexcept;
// Checks the RRSIGs that follow the verified RRset at `at` (layout/table.ts T5).
Opened check_signatures(const Part& part, uint32_t at, uint32_t apex_size) noexcept;

// image_variants.cc: checks the variants of RRsetRef `number` of a node. The node's refs and owner
// must be in bounds.
Opened check_variants(const Part& part, uint32_t node, uint32_t number) noexcept;

// image_denial.cc: `hashed` for NSEC3.
Opened check_denial(const Part& part, bool hashed, uint32_t apex_size) noexcept;
// Whether the last key of one verified segment sorts before the first key of the next.
bool denial_before(const Part& before, const Part& part) noexcept;

// image_map.cc
Opened check_map(const Part& part) noexcept;
bool is_degrees(uint32_t value, int64_t degrees_max) noexcept;

// image_steering.cc: the maps of `directory` must already be verified.
Opened check_steering(std::span<const uint8_t> table, const Part& directory,
                      const Part& part) noexcept;
// True if the Text at `at_a` of `a` sorts before the Text at `at_b` of `b`, octet by octet.
bool text_before(const Part& a, uint32_t at_a, const Part& b, uint32_t at_b) noexcept;

}  // namespace azimuth
