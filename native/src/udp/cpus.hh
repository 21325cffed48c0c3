// SPDX-License-Identifier: Apache-2.0
//
// Processor affinity and scheduling: listing the processors that a thread may use, pinning it to
// one, and steering each packet to the thread on the processor that received it.
#pragma once
#include <cstdint>

namespace azimuth {

// Returns the number of the index-th processor that this thread may use, wrapping around if there
// are fewer; -1 if unknown.
int cpu_at(uint32_t index) noexcept;
// How many processors this thread may use; 0 if unknown.
uint32_t cpu_count() noexcept;

// Keeps this thread on one processor. 0 or an errno.
int pin_thread(int cpu) noexcept;

// The shortest time slice that Linux grants.
constexpr uint64_t slice_ns = 100'000;

// Requests short time slices, which does not reduce the thread's share of the processor. Since
// Linux 6.12, a waking thread with shorter slices preempts one with longer slices, instead of
// waiting some milliseconds. Older systems ignore the request. Returns 0 or an errno.
// `thread` is an id of the system, or 0 for this thread. A slice that is shorter already stays.
int shorten_slice(int thread = 0, uint64_t ns = slice_ns) noexcept;

// Attaches a classic BPF program to the reuseport group of a bound socket
// (SO_ATTACH_REUSEPORT_CBPF). Packets received by processor cpu_at(i) go to the i-th socket of the
// group, for i below `workers`. Other packets, and those for a closed socket, are spread by hash.
// Returns 0 or an errno.
//
// Any member may attach the program, and the last one applies to all. Sockets are numbered in the
// order of binding, and the last one takes the number of a closed one. So after a thread restarts,
// two sockets may stay swapped until the process restarts. That affects only speed.
int attach_spread(int fd, uint32_t workers) noexcept;

}  // namespace azimuth
