// SPDX-License-Identifier: Apache-2.0
#include "src/addon/pacer.hh"

#include <dirent.h>
#include <sched.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>

#include "src/udp/cpus.hh"

namespace azimuth {

namespace {

// Checks the main thread's affinity, because this thread may be pinned while the others are not.
bool has_one_processor() noexcept {
  cpu_set_t set;
  return sched_getaffinity(getpid(), sizeof set, &set) == 0 && CPU_COUNT(&set) == 1;
}

// Threads that start later inherit the slice.
void shorten_other_slices() noexcept {
  static_assert(slice_ns < other_slice_ns && other_slice_ns < beat_ns);
  DIR* threads = opendir("/proc/self/task");
  if (threads == nullptr) return;
  while (const dirent* entry = readdir(threads)) {
    // The entries `.` and `..` give 0, which is this thread.
    shorten_slice(std::atoi(entry->d_name), other_slice_ns);
  }
  closedir(threads);
}

int64_t read_clock_ns(clockid_t clock) noexcept {
  timespec time = {};
  clock_gettime(clock, &time);
  return int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
}

// Sleeps until the next beat of thread `number`. The beats are the multiples of beat_ns on the clock.
void sleep_until_beat(uint32_t number, uint64_t thread_count) noexcept {
  const auto now = static_cast<uint64_t>(read_clock_ns(CLOCK_MONOTONIC));
  const uint64_t round_ns = thread_count * beat_ns;
  const timespec wait = {0, static_cast<long>(round_ns - (now + number * beat_ns) % round_ns)};
  nanosleep(&wait, nullptr);
}

}  // namespace

Pacer::~Pacer() {
  is_ending_ = true;
  // Each thread may still take a beat.
  beats_ += started_count_ + 1;
  beats_.notify_all();
  for (uint32_t i = 0; i < started_count_; i += 1) pthread_join(threads_[i], nullptr);
}

void Pacer::note(uint64_t now) noexcept {
  if (now < sample_at_) return;
  sample_at_ = now + sample_ns;

  if (now >= count_at_) {
    count_at_ = now + count_ns;
    is_confined_ = has_one_processor();
  }

  if (!is_confined_ || !is_crowded()) return;
  if (started_count_ == 0 && !start()) {
    // Do not try again before the processors are next counted.
    is_confined_ = false;
    return;
  }
  if (beats_ + beats_more <= beats_max && beats_.fetch_add(beats_more) == 0) beats_.notify_all();
}

bool Pacer::is_crowded() noexcept {
  const int64_t own_total = read_clock_ns(CLOCK_THREAD_CPUTIME_ID);
  int64_t others_total = read_clock_ns(CLOCK_PROCESS_CPUTIME_ID) - own_total;
  for (uint32_t i = 0; i < started_count_; i += 1) {
    clockid_t clock = 0;
    if (pthread_getcpuclockid(threads_[i], &clock) == 0) others_total -= read_clock_ns(clock);
  }

  const bool is_first = own_ns_ == 0;
  const int64_t own_ran = own_total - own_ns_;
  const int64_t others_ran = others_total - others_ns_;
  own_ns_ = own_total;
  others_ns_ = others_total;
  return !is_first && own_ran >= busy_ns &&
         others_ran >= (beats_ == 0 ? long_turn_ns : paced_turn_ns);
}

bool Pacer::start() noexcept {
  const auto enter = [](void* pacer) -> void* {
    static_cast<Pacer*>(pacer)->run();
    return nullptr;
  };
  while (started_count_ < threads_.size() &&
         pthread_create(&threads_[started_count_], nullptr, enter, this) == 0) {
    started_count_ += 1;
  }
  return started_count_ != 0;
}

void Pacer::run() noexcept {
  prctl(PR_SET_NAME, "pacer");
  prctl(PR_SET_TIMERSLACK, 1);
  shorten_slice();
  const uint32_t number = running_count_++;
  if (number == 0) shorten_other_slices();

  while (!is_ending_) {
    beats_.wait(0);
    sleep_until_beat(number, threads_.size());
    // The other thread may have taken the last beat.
    uint32_t left = beats_;
    while (left != 0 && !beats_.compare_exchange_weak(left, left - 1)) continue;
  }
}

}  // namespace azimuth
