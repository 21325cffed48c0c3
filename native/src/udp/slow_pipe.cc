// SPDX-License-Identifier: Apache-2.0
#include "src/udp/slow_pipe.hh"

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <climits>
#include <utility>

namespace azimuth {

int SlowPipe::open(PipeWords& words, uint32_t waiting_max) noexcept {
  close();
  if (pipe2(ends_, O_NONBLOCK | O_CLOEXEC) != 0) return -1;
  words_ = &words;
  waiting_max_ = waiting_max;
  return ends_[0];
}

void SlowPipe::close() noexcept {
  PipeWords* words = std::exchange(words_, nullptr);
  if (words == nullptr) return;
  if (std::atomic_ref(words->is_taken).exchange(1) == 0) ::close(ends_[0]);
  ::close(ends_[1]);
}

int SlowPipe::capacity() const noexcept { return fcntl(ends_[1], F_GETPIPE_SZ); }

bool SlowPipe::pass(PacketSlot& slot, uint32_t key, uint32_t others) noexcept {
  const size_t size = (sizeof slot + slot.size_in + 3) & ~size_t{3};
  if (words_ == nullptr || size > PIPE_BUF) return false;
  const std::atomic_ref passed(words_->passed);
  if (passed.load() - std::atomic_ref(words_->ended).load() + others >= waiting_max_) return false;

  // It is counted first, because it may end before `write` returns. Node.js ignores SIGPIPE.
  passed += 1;
  const uint32_t room = std::exchange(slot.room, key);
  const bool is_written = write(ends_[1], &slot, size) > 0;
  slot.room = room;
  if (!is_written) passed -= 1;
  return is_written;
}

}  // namespace azimuth
