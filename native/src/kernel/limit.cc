// SPDX-License-Identifier: Apache-2.0
//
// Rate limits for requests, answers and the time of stream threads, for each client network. A
// bucket is one word: the time at which it would be empty again (GCRA, the generic cell rate
// algorithm). It is "ahead" by the distance of that time from now. Each answer moves it on by an
// interval, the inverse of the rate, and is refused while it is ahead by more than the window. The
// buckets form a hash table of sets. A set has limit_ways tags, which identify its buckets,
// followed by their times. All threads share the buckets, so each word is loaded and stored
// atomically. Twin of src/serving/answer/limit.ts and limit-time.ts, whose invariants hold here
// too.
#include <algorithm>

#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

// Classes of buckets beside those of answers (kernel.hh): requests by address, requests by network,
// the time of the TCP and TLS threads, and large answers.
constexpr uint32_t class_address = 6;
constexpr uint32_t class_network = 7;
constexpr uint32_t class_stream = 8;
constexpr uint32_t class_large = 9;
// How far beyond its window a bucket of stream time can be filled. DEBT_MICROS_MAX of
// src/serving/answer/limit-time.ts.
constexpr uint32_t debt_micros_max = 30'000'000;
constexpr auto mode_off = static_cast<uint8_t>(LimitMode::Off);
constexpr auto mode_dry = static_cast<uint8_t>(LimitMode::Dry);
constexpr uint32_t set_words = 2 * limit_ways;
constexpr uint32_t set_mask = limit_sets - 1;
static_assert((limit_sets & set_mask) == 0, "sets are found by a mask");
// The largest difference between the clocks of two threads that use one bucket.
constexpr uint32_t skew_micros = 1'000'000;
// 2^32 divided by the golden ratio. It spreads the prefix length over all bits of the hash.
constexpr uint32_t level_spread = 0x9e3779b9;
// The least int32_t, so that a bucket with this rank is replaced first.
constexpr uint32_t idle = 0x80000000u;
// A bucket that seems further ahead than this was idle until the clock wrapped around.
constexpr int32_t stale = 2 * static_cast<int32_t>(limit_window_micros_max);

// A level is one size of network that a client is counted in: its prefix length, and its rate as a
// multiple of the rate of one address. Each level has its own bucket.
struct Level {
  uint32_t bits;
  uint32_t times;
};
constexpr std::array<Level, 4> v4_levels = {{{32, 1}, {24, 32}, {20, 256}, {18, 768}}};
constexpr std::array<Level, 5> v6_levels = {{{128, 1}, {64, 2}, {56, 3}, {48, 4}, {32, 64}}};
static_assert(v6_levels.size() == limit_levels_max);

// The counter of each class_ constant. No class has the number 0.
constexpr std::array<size_t, 10> class_counters = {
    0,
    offsetof(Counters, limited_positive),
    offsetof(Counters, limited_wildcard),
    offsetof(Counters, limited_denial),
    offsetof(Counters, limited_referral),
    offsetof(Counters, limited_error),
    offsetof(Counters, limited_address),
    offsetof(Counters, limited_network),
    offsetof(Counters, limited_stream),
    offsetof(Counters, limited_large),
};

// A step of a hash of 32 bits.
uint32_t mix(uint32_t h, uint32_t word) noexcept {
  uint32_t x = h ^ word;
  x = (x ^ x >> 16) * 0x7feb352du;
  x = (x ^ x >> 15) * 0x846ca68bu;
  return x ^ x >> 16;
}

// The first `bits` bits of a word, with the rest zero. `bits` is at least 1.
uint32_t keep_prefix(uint32_t word, uint32_t bits) noexcept {
  return bits >= 32 ? word : word & ~(0xffffffffu >> bits);
}

uint32_t load(std::span<int32_t> words, uint32_t at) noexcept {
  return static_cast<uint32_t>(std::atomic_ref(words[at]).load(std::memory_order_relaxed));
}

void store(std::span<int32_t> words, uint32_t at, uint32_t value) noexcept {
  std::atomic_ref(words[at]).store(static_cast<int32_t>(value), std::memory_order_relaxed);
}

// Returns the index of the tag word of the bucket to replace: one that is unused or wrapped around,
// or else the idlest.
uint32_t find_idlest_bucket(std::span<int32_t> words, uint32_t base, WrappedMicros now) noexcept {
  uint32_t idlest = base;
  int32_t least = 0x7fffffff;
  for (uint32_t i = 0; i < limit_ways; i += 1) {
    int32_t ahead = now.until(load(words, base + limit_ways + i));
    if (load(words, base + i) == 0 || ahead > stale) ahead = static_cast<int32_t>(idle);
    idlest = ahead < least ? base + i : idlest;
    least = std::min(least, ahead);
  }
  return idlest;
}

// Returns the index of the time word of the bucket with `tag` in the set at `base`. If there is
// none, it replaces the idlest bucket.
uint32_t claim_bucket(std::span<int32_t> words, uint32_t base, uint32_t tag,
                      WrappedMicros now) noexcept {
  for (uint32_t i = 0; i < limit_ways; i += 1) {
    if (load(words, base + i) == tag) return base + limit_ways + i;
  }

  const uint32_t idlest = find_idlest_bucket(words, base, now);
  store(words, idlest, tag);
  store(words, idlest + limit_ways, now.word_after(0));
  return idlest + limit_ways;
}

void load_address(Kernel& k, const uint8_t* client, uint8_t family) noexcept {
  k.limit_family = family;
  for (uint32_t i = 0; i < (family == 4 ? 1u : 4u); i += 1) {
    k.limit_address[i] = read_u32(client + i * 4);
  }
}

// The set and the tag of a bucket. The places of all levels are computed before the first is read,
// so that their sets are fetched from memory in parallel.
struct Place {
  uint32_t base;
  uint32_t tag;
};

// The hash seed that the buckets of all levels share. `kind` is a class_ constant, and `subject`
// the hash of a name, or 0.
uint32_t seed_of(const Kernel& k, uint32_t kind, uint32_t subject) noexcept {
  return mix(mix(k.settings.limit_key0, kind << 8 | k.limit_family), subject);
}

// Hashes the first `bits` bits of the client's address into the place of its bucket.
Place place_of(const Kernel& k, uint32_t seed, uint32_t bits) noexcept {
  uint32_t h = seed ^ bits * level_spread;
  for (uint32_t i = 0; i * 32 < bits; i += 1) {
    h = mix(h, keep_prefix(k.limit_address[i], bits - i * 32));
  }

  const uint32_t base = (h & set_mask) * set_words;
  __builtin_prefetch(&k.limits[base]);
  // The low bit is set because tag 0 marks an unused bucket.
  return {base, mix(h, k.settings.limit_key1) | 1};
}

// Finds or claims the bucket of one level, notes its index in `k.limit_places`, and returns how
// many microseconds it is ahead. `ahead_max` is the most that it can have been filled.
uint32_t content_of(Kernel& k, uint32_t level, const Place& at, WrappedMicros now,
                    uint32_t ahead_max) noexcept {
  k.limit_places[level] = claim_bucket(k.limits, at.base, at.tag, now);
  const int32_t ahead = now.until(load(k.limits, k.limit_places[level]));
  // A bucket that seems further ahead than possible was idle until the clock nearly wrapped around.
  const bool is_idle = ahead < 0 || ahead > static_cast<int32_t>(ahead_max + skew_micros);
  return is_idle ? 0 : static_cast<uint32_t>(ahead);
}

// Notes the value of one level's bucket after one more `interval`. Returns false if the bucket is
// over its limit.
bool inspect_bucket(Kernel& k, uint32_t level, const Place& at, WrappedMicros now,
                    uint32_t interval, uint32_t window) noexcept {
  const uint32_t ahead = content_of(k, level, at, now, window + interval);
  k.limit_times[level] = now.word_after(ahead + interval);
  return ahead <= window;
}

// Charges the buckets of the first `levels` levels: stores the values noted in `k.limit_times`.
void fill_buckets(Kernel& k, uint32_t levels) noexcept {
  for (uint32_t i = 0; i < levels; i += 1) store(k.limits, k.limit_places[i], k.limit_times[i]);
}

// Whether the client is on the allow list. The rate limits check only clients that are over a
// limit, so a linear scan is fast enough.
bool is_allowed(const Kernel& k) noexcept {
  const uint32_t count = std::min<uint32_t>(k.settings.allow_count, limit_allow_max);
  for (uint32_t i = 0; i < count; i += 1) {
    const uint8_t* row = k.settings.allow + i * sizeof(AllowRow);
    if (row[offsetof(AllowRow, family)] != k.limit_family) continue;
    const uint32_t bits = row[offsetof(AllowRow, bits)];
    bool is_in_prefix = true;
    for (uint32_t w = 0; w * 32 < bits && w < 4; w += 1) {
      const uint32_t word = read_u32(row + offsetof(AllowRow, address) + w * 4);
      if (keep_prefix(word ^ k.limit_address[w], bits - w * 32) != 0) is_in_prefix = false;
    }
    if (is_in_prefix) return true;
  }
  return false;
}

// Counts an exceeded limit. Returns `over`, or `pass` if the mode is to count only (a dry run).
Limit count_over_limit(Kernel& k, uint32_t kind, uint8_t mode) noexcept {
  k.count(class_counters[kind]);
  if (mode != mode_dry) return Limit::over;
  k.count(offsetof(Counters, limited_dry));
  return Limit::pass;
}

// Checks an answer against the bucket of each level. It charges all of them if all are within their
// limit, and otherwise none. `subject` is the hash of the name that it is counted for.
template <size_t Count>
Limit limit_levels(Kernel& k, const std::array<Level, Count>& levels, uint32_t kind,
                   uint32_t subject) noexcept {
  const WrappedMicros now = k.slot->now_ms.to_micros();
  std::array<Place, Count> places;
  const uint32_t seed = seed_of(k, kind, subject);
  for (uint32_t i = 0; i < Count; i += 1) places[i] = place_of(k, seed, levels[i].bits);

  bool conforms = true;
  for (uint32_t i = 0; i < Count; i += 1) {
    // The interval of this level. A network with 32 times the rate has 1/32 of the interval.
    const uint32_t share = std::max(1u, k.settings.answer_interval_micros / levels[i].times);
    if (!inspect_bucket(k, i, places[i], now, share, k.settings.answer_window_micros))
      conforms = false;
  }

  if (conforms) {
    fill_buckets(k, Count);
    return Limit::pass;
  }

  if (is_allowed(k)) return Limit::pass;
  return count_over_limit(k, kind, k.settings.answer_mode);
}

// The rest of `limit_large`, for a bucket that seems to be ahead by more than the window.
[[gnu::cold, gnu::noinline]] Limit judge_full_bucket(Kernel& k, uint32_t place) noexcept {
  const WrappedMicros now = k.slot->now_ms.to_micros();
  const uint32_t interval = k.settings.large_interval_micros;
  const uint32_t word = load(k.limits, place);
  const auto ahead_max = static_cast<int32_t>(large_window_micros + interval + skew_micros);
  if (word == 0 || now.until(word) > ahead_max || interval == 0) {
    store(k.limits, place, now.word_after(interval));
    return Limit::pass;
  }

  load_address(k, k.slot->client, k.slot->family);
  if (is_from_loopback(*k.slot) || is_allowed(k)) return Limit::pass;
  return count_over_limit(k, class_large, static_cast<uint8_t>(LimitMode::On));
}

std::span<const Level> levels_of(const Kernel& k) noexcept {
  return k.limit_family == 4 ? std::span<const Level>(v4_levels) : v6_levels;
}

// Whether a bucket of the client is over its limit. It also notes in `k` their values after
// `micros` of further work, which `fill_buckets` then writes.
bool is_over_time_limit(Kernel& k, WrappedMs now_ms, uint32_t micros) noexcept {
  const std::span<const Level> levels = levels_of(k);
  const WrappedMicros now = now_ms.to_micros();
  const uint64_t rate = std::max(1u, k.settings.stream_micros_per_second);
  const uint32_t ahead_max = k.settings.stream_window_micros + debt_micros_max;
  const uint32_t seed = seed_of(k, class_stream, 0);

  bool is_over = false;
  for (uint32_t i = 0; i < levels.size(); i += 1) {
    const uint32_t ahead = content_of(k, i, place_of(k, seed, levels[i].bits), now, ahead_max);
    // The time in which the level's allowance of work per second pays for `micros`.
    const uint64_t cost = uint64_t{micros} * 1'000'000 / (rate * levels[i].times);
    k.limit_times[i] =
        now.word_after(static_cast<uint32_t>(std::min<uint64_t>(ahead + cost, ahead_max)));
    is_over = is_over || ahead > k.settings.stream_window_micros;
  }
  return is_over;
}

}  // namespace

Limit limit_time(Kernel& k, const uint8_t* client, uint8_t family, WrappedMs now_ms) noexcept {
  if (k.settings.stream_mode == mode_off) return Limit::pass;
  load_address(k, client, family);
  if (!is_over_time_limit(k, now_ms, 0) || is_allowed(k)) return Limit::pass;
  return count_over_limit(k, class_stream, k.settings.stream_mode);
}

bool charge_time(Kernel& k, const uint8_t* client, uint8_t family, WrappedMs now_ms,
                 uint32_t micros) noexcept {
  if (k.settings.stream_mode == mode_off) return false;
  load_address(k, client, family);
  if (is_allowed(k)) return false;
  // Called only for the new values that it notes.
  is_over_time_limit(k, now_ms, micros);
  fill_buckets(k, static_cast<uint32_t>(levels_of(k).size()));
  return true;
}

Limit limit_request(Kernel& k) noexcept {
  const Settings& s = k.settings;
  if (s.request_mode == mode_off) return Limit::pass;

  load_address(k, k.slot->client, k.slot->family);
  const bool v4 = k.slot->family == 4;
  const WrappedMicros now = k.slot->now_ms.to_micros();
  const uint32_t window = s.request_window_micros;

  // The prefix lengths of an address and of its network. A request has no subject, hence the 0.
  const Place address = place_of(k, seed_of(k, class_address, 0), v4 ? 32 : 64);
  const Place network = place_of(k, seed_of(k, class_network, 0), v4 ? 24 : 48);
  const bool address_passes = inspect_bucket(k, 0, address, now, s.address_interval_micros, window);
  const bool network_passes = inspect_bucket(k, 1, network, now, s.network_interval_micros, window);

  if (address_passes && network_passes) {
    fill_buckets(k, 2);
    return Limit::pass;
  }

  if (is_allowed(k)) return Limit::pass;
  return count_over_limit(k, address_passes ? class_network : class_address, s.request_mode);
}

Limit limit_large(Kernel& k) noexcept {
  const PacketSlot& slot = *k.slot;
  const uint32_t place =
      large_buckets_at + find_large_bucket(slot.family, read_u32(slot.client),
                                           read_u32(slot.client + 4), k.settings.limit_key0);
  const WrappedMicros now = slot.now_ms.to_micros();
  const int32_t ahead = now.until(load(k.limits, place));
  if (ahead > static_cast<int32_t>(large_window_micros)) [[unlikely]]
    return judge_full_bucket(k, place);

  const auto content = static_cast<uint32_t>(std::max(ahead, 0));
  store(k.limits, place, now.word_after(content + k.settings.large_interval_micros));
  return Limit::pass;
}

Limit limit_answer(Kernel& k, uint32_t kind, uint32_t subject) noexcept {
  if (k.settings.answer_mode == mode_off) return Limit::pass;
  load_address(k, k.slot->client, k.slot->family);
  return k.slot->family == 4 ? limit_levels(k, v4_levels, kind, subject)
                             : limit_levels(k, v6_levels, kind, subject);
}

}  // namespace azimuth
