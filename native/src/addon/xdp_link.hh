// SPDX-License-Identifier: Apache-2.0
//
// Connects an XDP program with an interface, so that it can be replaced without the driver. Some
// drivers (bnxt, gve) stop the card for every change of the attached program. So the attached one
// is a dispatcher, which only jumps to the entry of a program array. Without an entry it passes
// every frame on.
//
// Linux clears such an array when its last descriptor is closed, although the dispatcher still
// uses it. So that descriptor must go wherever the link's goes.
#pragma once
#include <cstdint>

namespace azimuth {

// The caller owns both descriptors. Twin: XdpLink of src/runtime/dataplane/threads.ts.
struct XdpLink {
  int descriptor = -1;
  // The program array, and Linux's id of the dispatcher that reads it; -1 and 0 without one.
  int array = -1;
  uint32_t dispatcher_id = 0;
};

constexpr int no_program = -1;

// Attaches a new dispatcher that calls `program`, and fills `link`. Returns 0 or an errno.
int open_link(int program, uint32_t interface, bool native, XdpLink& link) noexcept;

// Makes the link call `program`, which may be `no_program`. Only if the link does not run its
// dispatcher, it gets a new one with a new array. Returns 0 or an errno.
int direct_link(XdpLink& link, int program) noexcept;

// Frees the interface and the program at once, although other processes may have the link open.
// Returns 0 or an errno.
int release_link(const XdpLink& link) noexcept;

}  // namespace azimuth
