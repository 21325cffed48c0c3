// SPDX-License-Identifier: Apache-2.0
#include "src/udp/cpus.hh"

#include <linux/filter.h>
#include <sched.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "gen/limits.hh"

namespace azimuth {

namespace {

bool read_allowed_cpus(cpu_set_t& set) noexcept {
  CPU_ZERO(&set);
  return sched_getaffinity(0, sizeof set, &set) == 0;
}

int nth_cpu(const cpu_set_t& set, uint32_t index) noexcept {
  for (int cpu = 0; cpu < CPU_SETSIZE; cpu += 1) {
    if (!CPU_ISSET(cpu, &set)) continue;
    if (index == 0) return cpu;
    index -= 1;
  }
  return -1;
}

// The first version of struct sched_attr. The C library lacks it, and the Linux header clashes with
// <sched.h>.
struct Schedule {
  uint32_t size = sizeof(Schedule);
  uint32_t policy = 0;
  uint64_t flags = 0;
  int32_t nice = 0;
  uint32_t priority = 0;
  uint64_t runtime = 0;
  uint64_t deadline = 0;
  uint64_t period = 0;
};

constexpr sock_filter statement(int code, uint32_t value) noexcept {
  return {static_cast<uint16_t>(code), 0, 0, value};
}

}  // namespace

uint32_t cpu_count() noexcept {
  cpu_set_t set;
  return read_allowed_cpus(set) ? static_cast<uint32_t>(CPU_COUNT(&set)) : 0;
}

int cpu_at(uint32_t index) noexcept {
  cpu_set_t set;
  if (!read_allowed_cpus(set) || CPU_COUNT(&set) == 0) return -1;
  return nth_cpu(set, index % static_cast<uint32_t>(CPU_COUNT(&set)));
}

int pin_thread(int cpu) noexcept {
  if (cpu < 0 || cpu >= CPU_SETSIZE) return EINVAL;
  cpu_set_t set;
  CPU_ZERO(&set);
  CPU_SET(cpu, &set);
  return sched_setaffinity(0, sizeof set, &set) == 0 ? 0 : errno;
}

int shorten_slice(int thread, uint64_t ns) noexcept {
  Schedule schedule;
  if (syscall(SYS_sched_getattr, thread, &schedule, sizeof schedule, 0) != 0) return errno;
  if (schedule.policy != SCHED_OTHER || schedule.runtime <= ns) return 0;
  schedule.runtime = ns;
  return syscall(SYS_sched_setattr, thread, &schedule, 0) == 0 ? 0 : errno;
}

int attach_spread(int fd, uint32_t workers) noexcept {
  cpu_set_t set;
  if (!read_allowed_cpus(set)) return errno;

  // Threads beyond the number of processors share them, and would get no packets.
  const uint32_t steered_count =
      std::min({workers, workers_max, static_cast<uint32_t>(CPU_COUNT(&set))});
  std::array<sock_filter, 2 * workers_max + 2> program;
  uint32_t size = 0;
  const uint32_t cpu = static_cast<uint32_t>(SKF_AD_OFF + SKF_AD_CPU);
  program[size++] = statement(BPF_LD | BPF_W | BPF_ABS, cpu);
  for (uint32_t i = 0; i < steered_count; i += 1) {
    const auto number = static_cast<uint32_t>(nth_cpu(set, i));
    program[size++] = {BPF_JMP | BPF_JEQ | BPF_K, 0, 1, number};
    program[size++] = statement(BPF_RET | BPF_K, i);
  }
  // An index that no socket has makes the system fall back to its hash.
  program[size++] = statement(BPF_RET | BPF_K, 0xffffffffu);

  const sock_fprog filter = {static_cast<uint16_t>(size), program.data()};
  const int result = setsockopt(fd, SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &filter, sizeof filter);
  return result == 0 ? 0 : errno;
}

}  // namespace azimuth
