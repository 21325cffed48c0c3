// SPDX-License-Identifier: Apache-2.0
//
// The basics of the XDP program: access to eBPF maps and helper functions, and reads of memory in a
// form that the Linux verifier accepts. The verifier must prove every access in bounds, and walks
// every path. A "step" is a function that it verifies separately (AZIMUTH_STEP). A lane is the
// scratch memory of one processor.
//
// Invariants
//   V1  A ref is masked to the size of its map by one `and`, right before the read. The table was
//       verified, so the mask changes no ref. A wrong ref could only read other octets of the
//       table.
//   V2  The mask is written in `asm`. Otherwise the compiler would omit an `and` that it can prove
//       needless, though the verifier cannot.
//   V3  The program uses no helper that is reserved for programs under the GPL.
//   V4  A loop has no branches except its exits, or else its body is a step. The verifier of Linux
//       6.1 walks both paths in each iteration, and gives up after a million instructions. That of
//       Linux 7 does not, so the count that a test sees there does not apply to older versions.
//   V5  The usual answer calls few steps. Where Linux guards returns against speculation, each
//       return is mispredicted. If other paths need such a step too, its body is in a function
//       named `…_inline`.
//   V6  A masked access takes five instructions. So adjacent fields are read through one masked
//       pointer. Every map has room for that behind its last offset.
#pragma once
#include "gen/layout.hh"
#include "gen/limits.hh"
#include "src/xdp_maps.hh"

// The XDP context. It has the name that Linux gives it, because the verifier recognizes it by name.
struct xdp_md {
  uint32_t data;
  uint32_t data_end;
  uint32_t data_meta;
  uint32_t ingress_ifindex;
  uint32_t rx_queue_index;
  uint32_t egress_ifindex;
};

// Forces inlining. In eBPF a real function can have at most five arguments.
#define AZIMUTH_INLINE static inline __attribute__((always_inline))

namespace azimuth::xdp {

constexpr int action_drop = 1;
constexpr int action_pass = 2;
constexpr int action_send = 3;

// The eBPF helper functions, which are called by number.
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

// scripts/xdp/object.ts replaces each constant that has one of these marks in its upper half by a
// reference to a map.
constexpr uint64_t mark_map = 0x617a6d01;
constexpr uint64_t mark_value = 0x617a6d02;

// The map itself, for helpers.
template <MapNumber map>
AZIMUTH_INLINE const void* map_of() {
  const void* pointer;
  // `ll` loads a 64-bit constant: the mark in its upper half, and the map's number in the lower.
  asm("%0 = %1 ll" : "=r"(pointer) : "i"(mark_map << 32 | static_cast<uint64_t>(map)));
  return pointer;
}

// The address of a map's only element.
template <MapNumber map>
AZIMUTH_INLINE uint8_t* value_of() {
  uint8_t* pointer;
  asm("%0 = %1 ll" : "=r"(pointer) : "i"(mark_value << 32 | static_cast<uint64_t>(map)));
  return pointer;
}

// The address of offset `at` in a map, masked to its size (V1). `octets` is a power of two. For the
// table and the plans, the loader patches in the real size.
template <MapNumber map, uint32_t octets>
AZIMUTH_INLINE uint8_t* octets_at(uint64_t at) {
  asm volatile("%0 &= %1" : "+r"(at) : "i"(octets - 1));
  return value_of<map>() + at;
}

// The T at offset `ref` of the table.
template <typename T>
AZIMUTH_INLINE const T& table_at(uint32_t ref) {
  return *reinterpret_cast<const T*>(octets_at<MapNumber::table, table_octets_max>(ref));
}

// The fields of the segment at `ref`, which follow the header that all segments have.
template <typename T>
AZIMUTH_INLINE const T& segment_at(uint32_t ref) {
  return *reinterpret_cast<const T*>(&table_at<Segment>(ref) + 1);
}

// Element `index` of the list of words at `list` in the table.
AZIMUTH_INLINE uint32_t table_word(uint32_t list, uint32_t index) {
  return table_at<uint32_t>(list + index * 4);
}

// eBPF has no prefetch instruction. An unused load has the same effect, because the processor does
// not wait for it.
AZIMUTH_INLINE void fetch_word(uint32_t list, uint32_t index) {
  [[maybe_unused]] const uint32_t word = table_at<volatile uint32_t>(list + index * 4);
}

// The words of plan memory from `at` on. Other threads write them, so each is loaded in one access,
// and only once.
using PlanWords = const volatile uint32_t*;
AZIMUTH_INLINE PlanWords plan_words(uint32_t at) {
  return reinterpret_cast<PlanWords>(
      octets_at<MapNumber::plans, plans_octets_max>(uint64_t{at} * 4));
}

AZIMUTH_INLINE uint32_t plan_word(uint32_t at) { return *plan_words(at); }

// Returns its argument, of which the optimiser then knows nothing. It cannot turn arithmetic on the
// result into a branch (V4), or a moving pointer into base and index, which eBPF must add each time.
template <typename T>
AZIMUTH_INLINE T opaque(T value) {
  asm volatile("" : "+r"(value));
  return value;
}

// Masks an index to below `size`, a power of two, in a way that the compiler cannot remove (V2).
template <uint32_t size>
AZIMUTH_INLINE uint64_t below(uint64_t index) {
  static_assert((size & (size - 1)) == 0);
  if (__builtin_constant_p(index)) return index & (size - 1);
  asm volatile("%0 &= %1" : "+r"(index) : "i"(size - 1));
  return index;
}

// 1 if a <= b, else 0, without a branch that the compiler could see (V2). So `at_most(x, 0)` tests
// for 0, `at_most(a, b) ^ 1` is a > b, and `0 - at_most(a, b)` is a mask of all ones or all zeros.
AZIMUTH_INLINE uint64_t at_most(uint64_t a, uint64_t b) {
  // The top bit of the difference is its sign, so both must be below 2^63.
  return opaque(opaque(b - a) >> 63) ^ 1;
}

// All ones if the top bit of `value` is set, else 0.
AZIMUTH_INLINE uint64_t sign_mask(uint64_t value) {
  return opaque(static_cast<uint64_t>(static_cast<int64_t>(opaque(value)) >> 63));
}

// One branch-free step of a binary search for the last entry that is at most the sought key, in
// [low, high]. `begins` is 1 if the middle entry is such an entry: then low = middle. If it is 0,
// high = middle - 1.
AZIMUTH_INLINE void narrow(uint64_t* low, uint64_t* high, uint64_t middle, uint64_t begins) {
  // All ones or all zeros. `(a & mask) | (b & ~mask)` is then a or b.
  const uint64_t mask = 0 - begins;
  *low = (middle & mask) | (*low & ~mask);
  *high = ((middle - 1) & ~mask) | (*high & mask);
}

// A mask of the first `count` octets of a word in memory, which are its low ones: 0xffff for 2, and
// all ones from 8 on. `count` must be at least 1.
AZIMUTH_INLINE uint64_t first_octets(uint32_t count) {
  // The number of bits after those octets. The mask makes it 0 if `count` exceeds 8.
  const uint64_t beyond = (64 - uint64_t{count} * 8) & (0 - at_most(count, 8));
  return ~uint64_t{0} >> (beyond & 63);
}

// A reference to the T at `at`. Despite the name, it is also assigned to.
template <typename T>
AZIMUTH_INLINE T& load(void* at) {
  return *static_cast<T*>(at);
}

AZIMUTH_INLINE uint32_t swap16(uint32_t value) { return __builtin_bswap16(value); }
AZIMUTH_INLINE uint32_t swap32(uint32_t value) { return __builtin_bswap32(value); }
AZIMUTH_INLINE uint64_t swap64(uint64_t value) { return __builtin_bswap64(value); }

// A 16-bit number in wire order.
AZIMUTH_INLINE uint32_t wire16(uint8_t* at) { return swap16(load<uint16_t>(at)); }

template <typename Flag>
AZIMUTH_INLINE bool has(uint32_t flags, Flag flag) {
  return (flags & static_cast<uint32_t>(flag)) != 0;
}

// The DNS message in the lane. It starts at offset 4, so that the words after its 12-octet header
// are aligned.
AZIMUTH_INLINE uint8_t* message_of(Lane* lane) { return lane->message + 4; }
AZIMUTH_INLINE uint8_t* message_at(Lane* lane, uint64_t at) {
  return message_of(lane) + below<2048>(at);
}

// The round-robin cursor of a plan row, for the picker `wrr`.
AZIMUTH_INLINE uint32_t& cursor_of(uint32_t row) {
  return load<uint32_t>(octets_at<MapNumber::cursors, cursors_octets>(uint64_t{row} * 4));
}

// Nanoseconds of the clock that the socket threads use too.
AZIMUTH_INLINE uint64_t clock_ns() {
  const auto& constants = load<const volatile Constants>(value_of<MapNumber::constants>());
  // The mask and the offset let a test replace the clock.
  return (coarse_clock() & constants.clock_mask) + constants.clock_ns;
}

// The same clock with a resolution finer than milliseconds. It takes longer to read.
AZIMUTH_INLINE uint64_t fine_clock_ns() {
  const auto& constants = load<const volatile Constants>(value_of<MapNumber::constants>());
  return (fine_clock() & constants.clock_mask) + constants.clock_ns;
}

AZIMUTH_INLINE const volatile Settings& settings_now() {
  return load<const volatile Settings>(value_of<MapNumber::settings>());
}

// AA and TC, as bits of the third octet of the header.
constexpr uint32_t flag_authoritative = 4;
constexpr uint32_t flag_truncated = 2;

// The result of a step: 0 to continue, or the counter of the reason why the query is passed to the
// sockets.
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
// Not a reason to pass: the records exceed the client's size limit.
constexpr Reason is_full = 1;
// Not a reason to pass: the query is dropped because of overload.
constexpr Reason is_shed = 2;

// Counts a frame as passed for a reason, or as answered: `first_outcome`.
AZIMUTH_INLINE void count_outcome(Lane* lane, Reason reason) {
  // Each interface has a row of outcomes_max counters.
  const uint32_t place = lane->interface * outcomes_max + reason - first_outcome;
  lane->outcomes[below<interfaces_max * outcomes_max>(place)] += 1;
}

// A step is a global function that returns uint32_t, which is 0 if it has no result. The verifier
// checks it once, not for each call, and assumes that its pointer may be null. So a step must test
// for null, though that never happens. Functions that every answer needs are inlined instead, as
// far as the verifier's limit allows. C linkage gives a step a readable name in errors.
#define AZIMUTH_STEP extern "C" __attribute__((noinline)) uint32_t

// Keeps the compiler from unrolling the next loop.
#define AZIMUTH_ROLLED _Pragma("clang loop unroll(disable)")
// Repeats the body of the next loop as often as its bound allows.
#define AZIMUTH_UNROLLED _Pragma("clang loop unroll(full)")
// Repeats the body of the next loop four times, to save most of its counting.
#define AZIMUTH_FOURFOLD _Pragma("clang loop unroll_count(4)")

}  // namespace azimuth::xdp
