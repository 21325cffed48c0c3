// SPDX-License-Identifier: Apache-2.0
//
// The ground that the program stands on: maps, helpers of the system, and octets that a verifier lets
// us read. Nothing here knows DNS.
//
// Invariants
//   V1  A ref is cut to the size of its map by one `and`, right before the read. The table was verified,
//       so no ref is changed by that; a wrong one reads other octets of the table and nothing else.
//   V2  The compiler must not see through it: it would leave an `and` out that it can prove needless,
//       which the verifier cannot. Hence the `asm`.
//   V3  No helper is for programs under the GPL alone.
//   V4  A loop has no branch but its exits, or its body is a step. The verifier of Linux 6.1 walks both
//       ways in each round, and gives up after a million instructions. That of Linux 7 does not, so the
//       count that a test sees there says nothing about older ones.
//   V5  The usual answer calls few steps. Where Linux guards returns against speculation, each one is
//       mispredicted. A step that others need, too, has its body in a function named `…_inline`.
#pragma once
#include "gen/layout.hh"
#include "gen/limits.hh"
#include "src/xdp_maps.hh"

// As the system names it: the verifier knows the context of a program by it.
struct xdp_md {
  uint32_t data;
  uint32_t data_end;
  uint32_t data_meta;
  uint32_t ingress_ifindex;
  uint32_t rx_queue_index;
  uint32_t egress_ifindex;
};

// Part of its caller: a function of its own can have no more than five arguments here.
#define AZIMUTH_INLINE static inline __attribute__((always_inline))

namespace azimuth::xdp {

constexpr int action_drop = 1;
constexpr int action_pass = 2;
constexpr int action_send = 3;

// Helpers by their numbers.
#define AZIMUTH_HELPER(name, number, result, ...) \
  static result (*const name)(__VA_ARGS__) = reinterpret_cast<result (*)(__VA_ARGS__)>(number)
AZIMUTH_HELPER(map_lookup, 1, void*, const void* map, const void* key);
AZIMUTH_HELPER(fine_clock, 5, uint64_t);
AZIMUTH_HELPER(coarse_clock, 160, uint64_t);
AZIMUTH_HELPER(processor_id, 8, uint32_t);
AZIMUTH_HELPER(checksum, 28, int64_t, const void* from, uint32_t from_size, const void* to,
               uint32_t to_size, uint32_t seed);
AZIMUTH_HELPER(adjust_head, 44, int64_t, xdp_md* context, int32_t by);
AZIMUTH_HELPER(adjust_tail, 65, int64_t, xdp_md* context, int32_t by);
#undef AZIMUTH_HELPER

// scripts/xdp/object.ts makes references to maps of constants with these marks in their upper half.
constexpr uint64_t mark_map = 0x617a6d01;
constexpr uint64_t mark_value = 0x617a6d02;

// The map itself, for helpers.
template <MapNumber map>
AZIMUTH_INLINE const void* map_of() {
  const void* pointer;
  asm("%0 = %1 ll" : "=r"(pointer) : "i"(mark_map << 32 | static_cast<uint64_t>(map)));
  return pointer;
}

// The one element of a map.
template <MapNumber map>
AZIMUTH_INLINE uint8_t* value_of() {
  uint8_t* pointer;
  asm("%0 = %1 ll" : "=r"(pointer) : "i"(mark_value << 32 | static_cast<uint64_t>(map)));
  return pointer;
}

// V1. `octets` is a power of two; for the table the loader puts its true size in.
template <MapNumber map, uint32_t octets>
AZIMUTH_INLINE uint8_t* octets_at(uint64_t at) {
  asm volatile("%0 &= %1" : "+r"(at) : "i"(octets - 1));
  return value_of<map>() + at;
}

template <typename T>
AZIMUTH_INLINE const T& table_at(uint32_t ref) {
  return *reinterpret_cast<const T*>(octets_at<MapNumber::table, table_octets_max>(ref));
}

template <typename T>
AZIMUTH_INLINE const T& segment_at(uint32_t ref) {
  return table_at<T>(ref + static_cast<uint32_t>(sizeof(Segment)));
}

AZIMUTH_INLINE uint32_t table_word(uint32_t list, uint32_t index) {
  return table_at<uint32_t>(list + index * 4);
}

// A program cannot prefetch. But the processor goes on behind a load whose result nobody needs.
AZIMUTH_INLINE void fetch_word(uint32_t list, uint32_t index) {
  [[maybe_unused]] const uint32_t word = table_at<volatile uint32_t>(list + index * 4);
}

// Other threads store these words one by one: each is loaded once and whole.
AZIMUTH_INLINE uint32_t plan_word(uint32_t at) {
  const auto* word = octets_at<MapNumber::plans, plans_octets>(uint64_t{at} * 4);
  return *reinterpret_cast<const volatile uint32_t*>(word);
}

// An index below `size`, a power of two, whatever the compiler thinks it knows (V2).
template <uint32_t size>
AZIMUTH_INLINE uint64_t below(uint64_t index) {
  static_assert((size & (size - 1)) == 0);
  asm volatile("%0 &= %1" : "+r"(index) : "i"(size - 1));
  return index;
}

// 1 if a <= b, else 0, without a branch that the compiler could see (V2).
AZIMUTH_INLINE uint64_t at_most(uint64_t a, uint64_t b) {
  uint64_t less = b - a;
  asm volatile("" : "+r"(less));
  less >>= 63;
  asm volatile("" : "+r"(less));
  return less ^ 1;
}

// One step of the search in [low, high]: `begins` is 1 if the entry in the middle is not behind
// what is searched.
AZIMUTH_INLINE void narrow(uint64_t* low, uint64_t* high, uint64_t middle, uint64_t begins) {
  const uint64_t mask = 0 - begins;
  *low = (middle & mask) | (*low & ~mask);
  *high = ((middle - 1) & ~mask) | (*high & mask);
}

// A mask of the first `count` octets of a word in memory, at least one; without a branch.
AZIMUTH_INLINE uint64_t first_octets(uint32_t count) {
  const uint64_t beyond = (64 - uint64_t{count} * 8) & (0 - at_most(count, 8));
  return ~uint64_t{0} >> (beyond & 63);
}

template <typename T>
AZIMUTH_INLINE T& load(void* at) {
  return *static_cast<T*>(at);
}

AZIMUTH_INLINE uint32_t swap16(uint32_t value) { return __builtin_bswap16(value); }
AZIMUTH_INLINE uint32_t swap32(uint32_t value) { return __builtin_bswap32(value); }
AZIMUTH_INLINE uint64_t swap64(uint64_t value) { return __builtin_bswap64(value); }

template <typename Flag>
AZIMUTH_INLINE bool has(uint32_t flags, Flag flag) {
  return (flags & static_cast<uint32_t>(flag)) != 0;
}

// The message. Words are copied from behind its header, so that is where they are aligned.
AZIMUTH_INLINE uint8_t* message_of(Lane* lane) { return lane->message + 4; }
AZIMUTH_INLINE uint8_t* message_at(Lane* lane, uint64_t at) {
  return message_of(lane) + below<2048>(at);
}

// Steps of picker `wrr` for a plan row.
AZIMUTH_INLINE uint32_t& cursor_of(uint32_t row) {
  return load<uint32_t>(octets_at<MapNumber::cursors, cursors_octets>(uint64_t{row} * 4));
}

// Nanoseconds of the clock that the pumps read, too.
AZIMUTH_INLINE uint64_t clock_ns() {
  const auto& constants = load<const volatile Constants>(value_of<MapNumber::constants>());
  return (coarse_clock() & constants.clock_mask) + constants.clock_ns;
}

// The same without steps of milliseconds; it takes longer to read.
AZIMUTH_INLINE uint64_t fine_clock_ns() {
  const auto& constants = load<const volatile Constants>(value_of<MapNumber::constants>());
  return (fine_clock() & constants.clock_mask) + constants.clock_ns;
}

AZIMUTH_INLINE const volatile Settings& settings_now() {
  return load<const volatile Settings>(value_of<MapNumber::settings>());
}

constexpr uint32_t flag_authoritative = 4;
constexpr uint32_t flag_truncated = 2;

// What a step gives: 0 to go on, or the counter of the reason why the query is passed.
using Reason = uint32_t;
constexpr Reason go_on = 0;
#define AZIMUTH_REASON(name) constexpr Reason name = offsetof(Counters, xdp_##name) / sizeof(double)
AZIMUTH_REASON(passed_settings);
AZIMUTH_REASON(passed_message);
AZIMUTH_REASON(passed_option);
AZIMUTH_REASON(passed_type);
AZIMUTH_REASON(passed_zone);
AZIMUTH_REASON(passed_signed);
AZIMUTH_REASON(passed_name);
AZIMUTH_REASON(passed_answer);
AZIMUTH_REASON(passed_steering);
AZIMUTH_REASON(passed_room);
AZIMUTH_REASON(passed_frame);
AZIMUTH_REASON(passed_route);
#undef AZIMUTH_REASON
// No reason to pass: the records do not fit into what the asker takes.
constexpr Reason is_full = 1;
// Nor is this one: the query is dropped in an overload.
constexpr Reason is_shed = 2;

// Counts a frame as passed for a reason, or as answered: `first_outcome`.
AZIMUTH_INLINE void count_outcome(Lane* lane, Reason reason) {
  const uint32_t place = lane->interface * outcomes_max + reason - first_outcome;
  lane->outcomes[below<interfaces_max * outcomes_max>(place)] += 1;
}

// A step is a global function, which the verifier proves once and not for each call. Those that stand in
// the way of every answer are inline all the same, as far as the verifier's patience goes. It must look at
// its pointer; C linkage gives it the name that errors show.
#define AZIMUTH_STEP extern "C" __attribute__((noinline)) uint32_t

#define AZIMUTH_ROLLED _Pragma("clang loop unroll(disable)")

}  // namespace azimuth::xdp
