// SPDX-License-Identifier: Apache-2.0
//
// Drops queries of unknown clients while a processor gets more than it can answer, so that the
// queue of the network card has room for the others. Also takes samples, as
// native/src/udp/sampler.hh does: it copies the source network and name of an occasional query into
// a ring in shared memory.
//
// An XDP program sees no queue and cannot put a frame aside. So each processor has a budget of
// queries per second, which src/runtime/dataplane/xdp/budget.ts sets. All queries are charged to
// it. Unknown clients get what is left, clients with a valid cookie may overdraw it further, and
// regular networks (known resolvers, kept in a Bloom filter) are never dropped.
#pragma once
#include "src/overload.hh"
#include "xdp/bpf.hh"

namespace azimuth::xdp {

// Queries by which a processor may be ahead of its budget before it drops those of unknown clients,
// and those with a valid cookie. The queue of a card has 512 frames or more.
constexpr uint64_t ahead_unknown_max = 128;
constexpr uint64_t ahead_cookie_max = 256;
// Regular networks cause no more debt than this, so it is paid soon after they pause.
constexpr uint64_t ahead_max = 384;

constexpr uint32_t sample_gap_max = 63;

static_assert(overload_size <= overload_octets && overload_size > overload_octets / 2);

template <typename T>
AZIMUTH_INLINE T& overload_at(uint32_t at) {
  return load<T>(octets_at<MapNumber::overload, overload_octets>(at));
}

AZIMUTH_INLINE const volatile OverloadHead& overload_head() {
  return load<const volatile OverloadHead>(value_of<MapNumber::overload>());
}

// Charges the current query to the budget. Returns 1 if it must be dropped. Its cookie must already
// be checked.
AZIMUTH_STEP shed(Lane* lane) {
  if (lane == nullptr) return 0;
  // Each query costs `interval`, and the budget is spent until `budget_ns`. So `ahead` is the debt,
  // as a time.
  const uint64_t interval = overload_head().xdp_interval_ns;
  const uint64_t now = fine_clock_ns();
  uint64_t ahead = lane->budget_ns > now ? lane->budget_ns - now : 0;

  if (ahead >= ahead_unknown_max * interval) {
    const uint32_t hash =
        network_hash(overload_head().key, network_of(lane->family, lane->asker_high));
    if (is_in_filter(overload_at<const volatile uint32_t>(filter_word_at(hash)), hash)) {
      lane->counters[offsetof(Counters, first_regular) / sizeof(double)] += 1;
    } else if (lane->is_proved != 0 && ahead < ahead_cookie_max * interval) {
      lane->counters[offsetof(Counters, first_cookie) / sizeof(double)] += 1;
    } else {
      lane->counters[offsetof(Counters, dropped_late) / sizeof(double)] += 1;
      return 1;
    }
  }

  if (ahead > ahead_max * interval) ahead = ahead_max * interval;
  lane->budget_ns = now + ahead + interval;
  return 0;
}

// Takes a sample of the current query, if one is due. Two processors that write at once spoil the
// sample, which is not worth a locked instruction. The clock is too slow to read for each query, so
// a processor that finds no sample due skips more queries before the next check. `queries` is 0 for
// a passed query, since the thread that receives it samples too.
AZIMUTH_STEP sample(Lane* lane, uint32_t is_answered, uint32_t queries) {
  if (lane == nullptr) return 0;
  const uint32_t at = ring_at(load<const Constants>(value_of<MapNumber::constants>()).worker);
  auto& ring = overload_at<volatile SampleRing>(at);

  // Time is divided into steps of about 2 ms, with at most one sample each. If this step has its
  // sample, the gap until the next check doubles. Otherwise it shrinks, the more so the more steps
  // have gone by.
  const uint32_t step = sample_step(clock_ns());
  const uint32_t steps = step - ring.taken_at;
  const uint32_t gap = steps == 0 ? lane->sample_gap * 2 + 1 : lane->sample_gap / steps / 2;
  lane->sample_gap = lane->unsampled = gap < sample_gap_max ? gap : sample_gap_max;
  if (steps == 0 || lane->size <= header_size) return 0;

  ring.taken_at = step;
  const uint32_t taken = ring.count;
  auto& entry = overload_at<volatile QuerySample>(at + sample_at(taken));
  const Network network = network_of(lane->family, lane->asker_high);
  const uint8_t* message = message_of(lane);
  entry.high = network.high;
  entry.low = network.low;
  entry.queries = queries;
  entry.is_noerror = is_answered != 0 && is_noerror(message[2], message[3]) ? 1 : 0;

  const auto* name = reinterpret_cast<const uint64_t*>(message + header_size);
  AZIMUTH_ROLLED
  for (uint32_t i = 0; i < sizeof entry.name / 8; i += 1) {
    reinterpret_cast<volatile uint64_t*>(entry.name)[i] = name[i];
  }
  ring.count = taken + 1;
  return 0;
}

}  // namespace azimuth::xdp
