// SPDX-License-Identifier: Apache-2.0
//
// Keeps query latency low when the process has only one processor, by cutting short the time slices
// ("turns") of the threads that compete with a busy pump (the loop that answers UDP).
//
// Linux ends a turn when a thread wakes up, or at the next scheduler tick, which is up to 4 ms
// away. A preempted pump is still runnable, so arriving datagrams wake no thread and wait for the
// tick. The pacer only wakes up at short intervals ("beats"). It changes no thread's share of the
// processor, only the length of the turns (docs/internals/decisions/0025-one-processor.md).
//
// The scheduler sometimes passes a waking thread over, which then cannot sleep and wake again until
// the next tick. So the pacer has two threads, which take the beats in turn.
//
// Invariants
//   C1  The pacer sleeps unless the process has one processor, the pump has work, and another thread
//       has had a long turn. Its threads are started when that first happens.
//   C2  If no thread can be created, the pump works without it.
#pragma once
#include <pthread.h>

#include <array>
#include <atomic>
#include <cstdint>

namespace azimuth {

// The interval between two beats, and so the longest turn of another thread.
constexpr uint64_t beat_ns = 250'000;
// The slice of the other threads, so that a beat ends their turn even if the pacer is passed over. It
// is longer than the pump's, so that the pump preempts them.
constexpr uint64_t other_slice_ns = 200'000;
// Each sample that finds other threads busy adds `beats_more` beats, up to `beats_max`. The beats
// must last while the pump catches up, because no other thread runs then. After much work they also
// outlast its pauses, such as for the disk, since the first turn without them ends only at a tick.
constexpr uint32_t beats_more = 32;
constexpr uint32_t beats_max = 1024;
// How often processor times are read. Well below a tick.
constexpr uint64_t sample_ns = 500'000;
// A pump that ran for less than this between two samples is far below its share, and needs no
// pacer.
constexpr int64_t busy_ns = sample_ns / 4;
// Other threads count as busy if they ran this long between two samples. Probes and ticks end
// sooner, and beats after them would only interrupt the pump.
constexpr int64_t long_turn_ns = 1'000'000;
// The same threshold while the pacer runs, when turns last about one beat.
constexpr int64_t paced_turn_ns = beat_ns / 2;
// How often the processors are counted: taskset and cpusets change them at any time.
constexpr uint64_t count_ns = 1'000'000'000;

class Pacer {
 public:
  Pacer() = default;
  Pacer(const Pacer&) = delete;
  Pacer& operator=(const Pacer&) = delete;
  ~Pacer();

  // Called by the pump's thread after each batch. `now` comes from monotonic_ns.
  void note(uint64_t now) noexcept;

  // How many more times the pacer will wake up, unless beats are added.
  uint32_t beats_left() const noexcept { return beats_; }

 private:
  // Samples the processor times. True if both the pump and other threads were busy.
  bool is_crowded() noexcept;
  bool start() noexcept;
  void run() noexcept;

  // When the processors are next counted, and when the next sample is due.
  uint64_t count_at_ = 0;
  uint64_t sample_at_ = 0;
  // Whether the process may use only one processor.
  bool is_confined_ = false;
  // Processor times at the last sample: of the pump, and of all threads but pump and pacer.
  int64_t own_ns_ = 0;
  int64_t others_ns_ = 0;

  std::array<pthread_t, 2> threads_ = {};
  uint32_t started_count_ = 0;
  // The threads number themselves by this.
  std::atomic<uint32_t> running_count_ = 0;
  std::atomic<uint32_t> beats_ = 0;
  std::atomic<bool> is_ending_ = false;
};

}  // namespace azimuth
