// SPDX-License-Identifier: Apache-2.0
#include "src/addon/pacer.hh"

#include <sched.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <ctime>

#include "src/udp/cpus.hh"

namespace azimuth {

namespace {

// Checks the main thread's affinity, because this thread may be pinned while the others are not.
bool has_one_processor() noexcept {
  cpu_set_t set;
  return sched_getaffinity(getpid(), sizeof set, &set) == 0 && CPU_COUNT(&set) == 1;
}

int64_t cpu_time_ns(clockid_t clock) noexcept {
  timespec time = {};
  clock_gettime(clock, &time);
  return int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
}

}  // namespace

Pacer::~Pacer() {
  if (!is_started_) return;
  is_ending_ = true;
  beats_ += 1;
  beats_.notify_one();
  pthread_join(thread_, nullptr);
}

void Pacer::note(uint64_t now) noexcept {
  if (now < sample_at_) return;
  sample_at_ = now + sample_ns;

  if (now >= count_at_) {
    count_at_ = now + count_ns;
    is_confined_ = has_one_processor();
  }

  if (!is_confined_ || !is_crowded()) return;
  if (!is_started_ && !start()) {
    // Do not try again before the processors are next counted.
    is_confined_ = false;
    return;
  }
  if (beats_ + beats_more <= beats_max && beats_.fetch_add(beats_more) == 0) beats_.notify_one();
}

bool Pacer::is_crowded() noexcept {
  const int64_t own_total = cpu_time_ns(CLOCK_THREAD_CPUTIME_ID);
  int64_t others_total = cpu_time_ns(CLOCK_PROCESS_CPUTIME_ID) - own_total;
  clockid_t clock = 0;
  if (is_started_ && pthread_getcpuclockid(thread_, &clock) == 0)
    others_total -= cpu_time_ns(clock);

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
  is_started_ = pthread_create(&thread_, nullptr, enter, this) == 0;
  return is_started_;
}

void Pacer::run() noexcept {
  prctl(PR_SET_NAME, "pacer");
  prctl(PR_SET_TIMERSLACK, 1);
  shorten_slice();
  const timespec beat = {0, beat_ns};
  while (!is_ending_) {
    beats_.wait(0);
    nanosleep(&beat, nullptr);
    beats_ -= 1;
  }
}

}  // namespace azimuth
