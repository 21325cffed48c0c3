// SPDX-License-Identifier: Apache-2.0
//
// The pipe by which a UDP pump passes slow requests to the transfer thread, without leaving native
// code. A ring in shared memory would need a system call too, to wake that thread.
//
// A record is a packet slot with its request, padded to whole words. The field `room` has the key of
// the socket. Each write is atomic, so a reader that empties the pipe gets only whole records.
//
// Other side: src/runtime/dataplane/slow-datagrams.ts.
#pragma once
#include <cstdint>

#include "gen/layout.hh"

namespace azimuth {

// Shared with the transfer thread. The counts wrap. Twin: `PIPE_WORDS` of slow.ts.
struct PipeWords {
  uint32_t passed;
  uint32_t ended;
  // Set by the side that closes the reading end: the transfer thread, unless it has ended before.
  uint32_t is_taken;
};

class SlowPipe {
 public:
  SlowPipe() noexcept = default;
  SlowPipe(const SlowPipe&) = delete;
  SlowPipe& operator=(const SlowPipe&) = delete;
  ~SlowPipe() { close(); }

  // Replaces the pipe. Returns the reading end, or -1. `words` must live until `close`.
  int open(PipeWords& words, uint32_t waiting_max) noexcept;
  void close() noexcept;
  // The most octets in the pipe.
  int capacity() const noexcept;

  // Writes the request in `slot` without blocking. `others` are pending by another way, and count
  // towards the limit. Returns false if the request must take that way too.
  bool pass(PacketSlot& slot, uint32_t key, uint32_t others) noexcept;

 private:
  int ends_[2] = {-1, -1};
  PipeWords* words_ = nullptr;
  uint32_t waiting_max_ = 0;
};

}  // namespace azimuth
