// SPDX-License-Identifier: Apache-2.0
//
// Keeps the turns of other threads short, while they share the only processor with a busy pump.
//
// Linux ends a turn when a thread wakes, or at its next tick, which is up to 4 ms away. A pump that has
// lost the processor is still runnable, so datagrams wake nobody, and all of them wait for the tick.
// The pacer is a thread that does nothing but wake. It changes no thread's share of the processor, only
// the size of the pieces (docs/internals/decisions/0025-one-processor.md).
//
// Invariants
//   C1  The pacer sleeps unless the process has one processor, the pump has work, and another thread
//       has had a long turn. Its thread is started when that first happens.
//   C2  If the system refuses the thread, the pump works as it does without it.
#pragma once
#include <pthread.h>

#include <atomic>
#include <cstdint>

namespace azimuth {

// From one waking to the next: the longest turn of another thread.
constexpr uint64_t beat_ns = 250'000;
// Each sample that finds other threads at work adds so many beats, up to the maximum. They have to last
// while the pump catches up, when no other thread runs.
constexpr uint32_t beats_more = 32;
constexpr uint32_t beats_max = 128;
// How often processor times are read. Well below a tick.
constexpr uint64_t sample_ns = 500'000;
// A pump that has run for less between two samples is far below its share, and is not interrupted.
constexpr int64_t busy_ns = sample_ns / 4;
// The other threads have lasting work if they ran that long between two samples. Probes and ticks are over
// sooner, and beats that follow them would only interrupt the pump.
constexpr int64_t long_turn_ns = 1'000'000;
// While the pacer runs, such work shows as turns of about a beat.
constexpr int64_t paced_turn_ns = beat_ns / 2;
// How often the processors are counted: taskset and cpusets change them at any time.
constexpr uint64_t count_ns = 1'000'000'000;

class Pacer {
 public:
  Pacer() = default;
  Pacer(const Pacer&) = delete;
  Pacer& operator=(const Pacer&) = delete;
  ~Pacer();

  // For the thread of the pump, after each batch. `now` is of monotonic_ns.
  void note(uint64_t now) noexcept;

  // How often the thread will wake before it sleeps for good.
  uint32_t beats_left() const noexcept { return beats_; }

 private:
  bool is_crowded() noexcept;
  bool start() noexcept;
  void run() noexcept;

  uint64_t count_at_ = 0;
  uint64_t sample_at_ = 0;
  bool is_confined_ = false;
  // Processor times at the last sample: of the pump, and of all threads but pump and pacer.
  int64_t own_ns_ = 0;
  int64_t others_ns_ = 0;

  pthread_t thread_ = {};
  bool is_started_ = false;
  std::atomic<uint32_t> beats_ = 0;
  std::atomic<bool> is_ending_ = false;
};

}  // namespace azimuth
