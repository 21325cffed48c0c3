// SPDX-License-Identifier: Apache-2.0
//
// Rate limits for requests and answers in the XDP program. It uses the same buckets as the socket
// threads, so a network has one limit for both. A bucket is the time at which it would be empty
// again (GCRA), and is "ahead" by the distance of that time from now. Each answer moves it on by an
// interval, and is refused while it is ahead by more than the window. A level is one prefix length
// of the client's address. Twin of src/serving/answer/limit.ts and throttle.ts.
//
// A query is checked only when its answer is complete and fits the frame, so that a passed query is
// not charged twice. A query over the limit is dropped before it reaches a socket.
#pragma once
#include "src/codes.hh"
#include "src/large_answers.hh"
#include "src/private_address.hh"
#include "xdp/pick.hh"

namespace azimuth::xdp {

// The hash table is divided into sets. A set has limit_ways tags, which identify its buckets, and
// then their times.
constexpr uint32_t set_words = 2 * limit_ways;
// The largest difference between the clocks of two users of a bucket.
constexpr uint32_t skew_micros = 1'000'000;
// A bucket that seems further ahead than this was idle until the clock wrapped around.
constexpr int32_t stale = 2 * static_cast<int32_t>(limit_window_micros_max);
constexpr auto mode_on = static_cast<uint32_t>(LimitMode::On);

// Classes of answers, of requests, and that of large answers. Each has its own buckets.
constexpr uint32_t class_positive = 1;
constexpr uint32_t class_wildcard = 2;
constexpr uint32_t class_denial = 3;
constexpr uint32_t class_referral = 4;
constexpr uint32_t class_error = 5;
constexpr uint32_t class_address = 6;
constexpr uint32_t class_network = 7;
constexpr uint32_t class_large = 9;

AZIMUTH_INLINE volatile uint32_t& bucket_word(uint32_t at) {
  return load<volatile uint32_t>(octets_at<MapNumber::limits, limits_octets>(uint64_t{at} * 4));
}

// A step of a hash of 32 bits.
AZIMUTH_INLINE uint32_t mix(uint32_t h, uint32_t word) {
  uint32_t x = h ^ word;
  x = (x ^ x >> 16) * 0x7feb352du;
  x = (x ^ x >> 15) * 0x846ca68bu;
  return x ^ x >> 16;
}

// The first `bits` bits of a word, the rest zero.
AZIMUTH_INLINE uint32_t keep_prefix(uint32_t word, uint32_t bits) {
  return bits >= 32 ? word : word & ~(0xffffffffu >> (bits & 31));
}

// Returns the index of the time word of the bucket with `tag` in the set at `base`. If there is
// none, it replaces the idlest bucket. The verifier forbids passing a class by value to a step, so
// the time is a plain word.
AZIMUTH_STEP find_bucket(uint32_t base, uint32_t tag, uint32_t now_word) {
  const WrappedMicros now(now_word);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < limit_ways; i += 1) {
    if (bucket_word(base + i) == tag) return base + limit_ways + i;
  }

  uint64_t idlest = base;
  int64_t least = 0x7fffffff;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < limit_ways; i += 1) {
    int64_t ahead = now.until(bucket_word(base + limit_ways + i));
    // An unused or wrapped bucket gets the lowest rank, so it is replaced first.
    if (bucket_word(base + i) == 0 || ahead > stale) ahead = -0x80000000ll;
    // `mask` is all ones if ahead < least, because the signed shift spreads the sign. It selects
    // the new or the old values: with a branch, the verifier would walk 256 paths.
    const uint64_t mask = static_cast<uint64_t>((ahead - least) >> 63);
    idlest = ((base + i) & mask) | (idlest & ~mask);
    least = static_cast<int64_t>((static_cast<uint64_t>(ahead) & mask) |
                                 (static_cast<uint64_t>(least) & ~mask));
  }

  const auto word = static_cast<uint32_t>(idlest);
  bucket_word(word) = tag;
  bucket_word(word + limit_ways) = now_word;
  return word + limit_ways;
}

// Word `index` of the query's source address.
AZIMUTH_INLINE uint32_t asker_word(Lane* lane, uint32_t index) {
  const uint64_t half = index < 2 ? lane->asker_high : lane->asker_low;
  return static_cast<uint32_t>((index & 1) == 0 ? half >> 32 : half);
}

// Finds the bucket of the client's network of prefix length `bits`, and notes in the lane, at index
// `level`, its time after one more `interval`. Returns 0 if it is over its limit, else 1. The time
// is stored only by fill_buckets, once all levels conform.
AZIMUTH_STEP inspect_bucket(Lane* lane, uint32_t level, uint32_t bits, uint32_t interval,
                            uint32_t window) {
  if (lane == nullptr) return 0;
  uint32_t h = lane->limit_seed ^ bits * golden;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 4; i += 1) {
    if (i * 32 >= bits) break;
    h = mix(h, keep_prefix(asker_word(lane, i), bits - i * 32));
  }

  const WrappedMicros now = lane->now_micros;
  const uint32_t base = (h & (limit_sets - 1)) * set_words;
  // The low bit of the tag is set because 0 marks an unused bucket.
  const uint32_t place =
      find_bucket(base, mix(h, settings_now().limit_key1) | 1, now.word_after(0));
  int32_t ahead = now.until(bucket_word(place));
  // A time in the past is an empty bucket. So is one that is further ahead than a bucket can get,
  // since the clock has then wrapped around.
  if (ahead < 0 || ahead > static_cast<int32_t>(window + interval + skew_micros)) ahead = 0;

  lane->limit_places[below<8>(level)] = place;
  lane->limit_times[below<8>(level)] = now.word_after(static_cast<uint32_t>(ahead) + interval);
  return ahead <= static_cast<int32_t>(window) ? 1 : 0;
}

// Writes the values that inspect_bucket has noted. Returns 0, which its callers pass on as "not
// over the limit".
AZIMUTH_STEP fill_buckets(Lane* lane, uint32_t levels) {
  if (lane == nullptr) return 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < limit_levels_max; i += 1) {
    if (i < levels) bucket_word(lane->limit_places[i]) = lane->limit_times[i];
  }
  return 0;
}

// Whether the source address matches row `number` of the allow list. The list of resolvers follows
// it, so its rows have the numbers from limit_allow_max on.
AZIMUTH_STEP is_in_row(Lane* lane, uint32_t number) {
  if (lane == nullptr) return 0;
  static_assert(offsetof(Settings, resolvers) ==
                offsetof(Settings, allow) + limit_allow_max * sizeof(AllowRow));
  const uint64_t at = below<2 * limit_allow_max>(number) * sizeof(AllowRow);
  const auto* row = value_of<MapNumber::settings>() + offsetof(Settings, allow) + at;
  const uint32_t bits = row[offsetof(AllowRow, bits)];
  if (row[offsetof(AllowRow, family)] != lane->family) return 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < 4; i += 1) {
    if (i * 32 >= bits) break;
    const uint32_t word = swap32(*reinterpret_cast<const uint32_t*>(row + i * 4));
    // The XOR is 0 where the two addresses agree.
    if (keep_prefix(word ^ asker_word(lane, i), bits - i * 32) != 0) return 0;
  }
  return 1;
}

// Whether the source address matches one of `count` rows, from number `first` on.
AZIMUTH_STEP is_listed(Lane* lane, uint32_t first, uint32_t count) {
  if (lane == nullptr) return 0;
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < limit_allow_max; i += 1) {
    if (i >= count) break;
    if (is_in_row(lane, first + i) != 0) return 1;
  }
  return 0;
}

// Counts an exceeded limit. Returns 1 to enforce it, or 0 for an allowed client or a dry run.
AZIMUTH_STEP note_over(Lane* lane, uint32_t kind, uint32_t mode) {
  if (lane == nullptr || is_listed(lane, 0, settings_now().allow_count) != 0) return 0;
  // The counters are in the order of the classes, so `first + kind` is that of the class `kind`.
  const uint32_t first = offsetof(Counters, limited_positive) / sizeof(double) - class_positive;
  static_assert(offsetof(Counters, limited_large) - offsetof(Counters, limited_positive) ==
                (class_large - class_positive) * sizeof(double));
  lane->counters[below<counter_places>(first + kind)] += 1;
  if (mode == mode_on) return 1;
  lane->counters[offsetof(Counters, limited_dry) / sizeof(double)] += 1;
  return 0;
}

// Begins the hash that finds the buckets of a class (`kind`) and a name's hash (`subject`, or 0).
AZIMUTH_INLINE void seed_buckets(Lane* lane, uint32_t kind, uint32_t subject) {
  lane->limit_seed = mix(mix(settings_now().limit_key0, kind << 8 | lane->family), subject);
}

// Whether the request is over the limit of its address or network.
AZIMUTH_STEP limit_request(Lane* lane) {
  if (lane == nullptr) return 0;
  const auto& settings = settings_now();
  const uint32_t window = settings.request_window_micros;
  const bool is_v4 = lane->family == 4;

  // Level 0 is the address (/32, or /64 for IPv6), and level 1 its network (/24 or /48). `address`
  // and `network` are 1 if they are within their limits.
  seed_buckets(lane, class_address, 0);
  const uint32_t address =
      inspect_bucket(lane, 0, is_v4 ? 32 : 64, settings.address_interval_micros, window);
  seed_buckets(lane, class_network, 0);
  const uint32_t network =
      inspect_bucket(lane, 1, is_v4 ? 24 : 48, settings.network_interval_micros, window);

  if ((address & network) != 0) return fill_buckets(lane, 2);
  return note_over(lane, address != 0 ? class_network : class_address, settings.request_mode);
}

// Checks the bucket of the network of `bits`, whose rate is `times` that of one address.
AZIMUTH_INLINE uint32_t look_at_level(Lane* lane, uint32_t level, uint32_t bits, uint32_t times) {
  const auto& settings = settings_now();
  const uint32_t share = settings.answer_interval_micros / times;
  return inspect_bucket(lane, level, bits, share == 0 ? 1 : share, settings.answer_window_micros);
}

// Whether an answer is over the limit of one of the client's networks. `kind` is its class, and
// `subject` the hash of a name.
AZIMUTH_STEP limit_answer(Lane* lane, uint32_t kind, uint32_t subject) {
  if (lane == nullptr) return 0;
  seed_buckets(lane, kind, subject);
  uint32_t conforms = 1;
  uint32_t levels = 4;
  // The numbers are: level, prefix length, and how many times the rate of one address it may have.
  if (lane->family == 4) {
    conforms &= look_at_level(lane, 0, 32, 1);
    conforms &= look_at_level(lane, 1, 24, 32);
    conforms &= look_at_level(lane, 2, 20, 256);
    conforms &= look_at_level(lane, 3, 18, 768);
  } else {
    levels = 5;
    conforms &= look_at_level(lane, 0, 128, 1);
    conforms &= look_at_level(lane, 1, 64, 2);
    conforms &= look_at_level(lane, 2, 56, 3);
    conforms &= look_at_level(lane, 3, 48, 4);
    conforms &= look_at_level(lane, 4, 32, 64);
  }

  if (conforms != 0) return fill_buckets(lane, levels);
  return note_over(lane, kind, settings_now().answer_mode);
}

// Whether the client's network is over its limit of large answers.
AZIMUTH_STEP limit_large(Lane* lane) {
  if (lane == nullptr) return 0;
  const auto& settings = settings_now();
  const uint32_t number = find_large_bucket(lane->family, asker_word(lane, 0), asker_word(lane, 1),
                                            settings.limit_key0);
  auto& bucket = load<volatile uint32_t>(value_of<MapNumber::limits>() + limits_octets +
                                         below<large_buckets>(number) * 4);

  const WrappedMicros now = lane->now_micros;
  const uint32_t interval = settings.large_interval_micros;
  const uint32_t word = bucket;
  const int32_t ahead = now.until(word);
  if (ahead <= static_cast<int32_t>(large_window_micros)) {
    bucket = now.word_after((ahead < 0 ? 0 : static_cast<uint32_t>(ahead)) + interval);
    return 0;
  }

  const auto ahead_max = static_cast<int32_t>(large_window_micros + interval + skew_micros);
  if (word == 0 || ahead > ahead_max || interval == 0) {
    bucket = now.word_after(interval);
    return 0;
  }

  if (is_loopback(lane->family, lane->asker_high, lane->asker_low)) return 0;
  return note_over(lane, class_large, mode_on);
}

// 1 if the finished answer is large, else 0.
AZIMUTH_INLINE uint64_t is_large(Lane* lane) {
  return at_most(lane->at, small_answer_size_max(lane->size)) ^ 1;
}

// Results of `throttle`: send the answer, send it without records, or drop it.
constexpr uint32_t send_whole = 0;
constexpr uint32_t send_short = 1;
constexpr uint32_t send_none = 2;

// Removes all records from the answer, and sets its flags and RCODE.
AZIMUTH_INLINE void shorten(Lane* lane, uint32_t flags, uint32_t rcode) {
  lane->at = lane->end;
  lane->answers = 0;
  lane->authorities = 0;
  lane->additionals = 0;
  lane->flags = flags;
  lane->rcode = rcode;
  lane->scope = 0;
}

// Makes the configured response to a request over its limit.
AZIMUTH_INLINE void refuse(Lane* lane) {
  const auto action = static_cast<RequestAction>(settings_now().request_action);
  if (action == RequestAction::Refuse) return shorten(lane, 0, rcode_refused);
  if (action == RequestAction::Servfail) return shorten(lane, 0, rcode_servfail);
  shorten(lane, flag_truncated, rcode_noerror);
}

// The class_ constant that the answer is counted under.
AZIMUTH_INLINE uint32_t class_of(Lane* lane) {
  if (lane->rcode == rcode_nxdomain) return class_denial;
  if (lane->rcode != rcode_noerror) return class_error;
  // `about_kind` is the class that the lookup noted: positive, wildcard or referral.
  if (lane->answers != 0 || (lane->flags & flag_truncated) != 0) return lane->about_kind;
  // Without answers, the authority section has a referral, or with AA the SOA of a NODATA.
  if (lane->authorities == 0) return class_error;
  return (lane->flags & flag_authoritative) == 0 ? class_referral : class_denial;
}

// Applies the limits of requests and of identical answers. Returns a send_ constant.
AZIMUTH_STEP throttle_by_mode(Lane* lane) {
  if (lane == nullptr) return send_none;
  const auto& settings = settings_now();
  uint32_t outcome = send_whole;
  if (settings.request_mode != 0 && limit_request(lane) != 0) {
    lane->counters[offsetof(Counters, limited_slipped) / sizeof(double)] += 1;
    // The other kernels refuse such a request before the lookup. So undo its round-robin step and
    // its counts.
    step_back(lane);
    lane->result = 0;
    lane->steered = 0;
    lane->aliases = 0;
    lane->made = 0;
    lane->about_kind = class_positive;
    lane->about_name = lane->asked;
    refuse(lane);
    outcome = send_short;
  }

  if (settings.answer_mode == 0) return outcome;
  const uint32_t kind = class_of(lane);
  // Denials count for their zone, errors for no name, and other answers for their own name.
  const uint32_t about = kind == class_denial ? lane->about_apex : lane->about_name;
  if (limit_answer(lane, kind, kind == class_error ? 0 : about) == 0) return outcome;

  // One answer in `slip` is sent without its records, and the others are dropped.
  const uint32_t slip = settings.slip;
  if (slip == 0 || lane->random % slip != 0) {
    lane->counters[offsetof(Counters, dropped_limited) / sizeof(double)] += 1;
    return send_none;
  }

  lane->counters[offsetof(Counters, limited_slipped) / sizeof(double)] += 1;
  // A client that supports cookies is asked to retry with one (RFC 7873 §5.2.3).
  if (lane->cookie_size != 0) shorten(lane, 0, rcode_badcookie);
  else shorten(lane, flag_truncated, rcode_noerror);
  return send_short;
}

// Applies all limits to the finished answer. Returns a send_ constant.
AZIMUTH_STEP throttle(Lane* lane) {
  if (lane == nullptr) return send_none;
  // A valid cookie has proved the client's address.
  if (lane->is_proved != 0) return send_whole;

  lane->now_micros = WrappedMs::from_ns(clock_ns()).to_micros();
  const uint32_t outcome = throttle_by_mode(lane);
  if (outcome != send_whole || is_large(lane) == 0 || limit_large(lane) == 0) return outcome;

  lane->counters[offsetof(Counters, limited_slipped) / sizeof(double)] += 1;
  shorten(lane, flag_truncated, rcode_noerror);
  return send_short;
}

}  // namespace azimuth::xdp
