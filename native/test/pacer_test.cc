// SPDX-License-Identifier: Apache-2.0
//
// When the pacer runs, and when it does not. Work is measured in processor time, so load does not matter.
#include "src/addon/pacer.hh"

#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <numeric>
#include <string>
#include <thread>
#include <vector>

#include "src/udp/cpus.hh"
#include "test/check.hh"

namespace azimuth {
namespace {

void work(int64_t ns) {
  const auto spent = [] {
    timespec time = {};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
  };
  for (const int64_t end = spent() + ns; spent() < end;) continue;
}

// How often each thread of that name has slept.
std::vector<long> sleeps_of_pacer() {
  std::vector<long> counts;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::ifstream status(task.path() / "status");
    std::string word;
    if (!(status >> word >> word) || word != "pacer") continue;
    while (status >> word && word != "voluntary_ctxt_switches:") continue;
    long count = 0;
    status >> count;
    counts.push_back(count);
  }
  return counts;
}

// A batch that takes the pump `own` nanoseconds, beside other work. Gives the beats that are left.
uint32_t batch(Pacer& pacer, int64_t own, int64_t others) {
  static uint64_t now = 0;
  if (others > 0) std::thread(work, others).join();
  work(own);
  pacer.note(now += sample_ns);
  return pacer.beats_left();
}

void with_a_second_processor_it_never_starts() {
  if (cpu_count() < 2) return;
  Pacer pacer;
  for (int i = 0; i < 5; i += 1) CHECK(batch(pacer, sample_ns, 2 * long_turn_ns) == 0);
  CHECK(sleeps_of_pacer().empty());
}

void a_pump_alone_needs_none() {
  Pacer pacer;
  for (int i = 0; i < 5; i += 1) CHECK(batch(pacer, 20 * sample_ns, 0) == 0);
  CHECK(sleeps_of_pacer().empty());
}

void short_turns_of_others_need_none() {
  // One thread for all turns, since starting one can take as long as a long turn.
  std::atomic<int> turns = 1;
  std::thread other([&] {
    for (; turns >= 0; turns.wait(0)) {
      work(long_turn_ns / 10);
      turns = 0;
      turns.notify_one();
    }
  });
  Pacer pacer;
  for (int i = 0; i < 5; i += 1) {
    turns.wait(1);
    CHECK(batch(pacer, sample_ns, 0) == 0);
    turns = i < 4 ? 1 : -1;
    turns.notify_one();
  }
  other.join();
}

void it_wakes_while_others_work_and_then_rests() {
  Pacer pacer;
  batch(pacer, sample_ns, 0);
  for (int round = 1; round <= 2; round += 1) {
    batch(pacer, sample_ns, 2 * long_turn_ns);
    while (pacer.beats_left() > 0) std::this_thread::yield();
    const std::vector<long> sleeps = sleeps_of_pacer();
    CHECK(sleeps.size() == 2);
    CHECK(std::reduce(sleeps.begin(), sleeps.end()) >= round * static_cast<long>(beats_more) / 2);
    // Its own work is no reason to go on.
    CHECK(batch(pacer, 4 * sample_ns, 0) == 0);
  }
  for (int i = 0; i < 40; i += 1) CHECK(batch(pacer, sample_ns, long_turn_ns) <= beats_max);
}

// The slice of this thread; 0 before Linux 6.12.
uint64_t own_slice_ns() {
  // The fourth word of struct sched_attr is the slice.
  uint64_t words[6] = {};
  CHECK(syscall(SYS_sched_getattr, 0, words, sizeof words, 0) == 0);
  return words[3];
}

}  // namespace
}  // namespace azimuth

int main() {
  using namespace azimuth;
  with_a_second_processor_it_never_starts();
  CHECK(pin_thread(cpu_at(0)) == 0);
  a_pump_alone_needs_none();
  short_turns_of_others_need_none();
  const uint64_t usual_slice_ns = own_slice_ns();
  it_wakes_while_others_work_and_then_rests();
  // A pacer has run, and has shortened the slices of the other threads.
  CHECK(own_slice_ns() == std::min(usual_slice_ns, other_slice_ns));
  std::puts("pacer: all holds");
  return 0;
}
