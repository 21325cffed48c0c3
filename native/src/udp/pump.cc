// SPDX-License-Identifier: Apache-2.0
#include "src/udp/pump.hh"

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace azimuth {

Pump::Pump(std::span<uint8_t> slab, ControlWords control, CounterWords counters,
           const PumpSettings& settings) noexcept
    : slab_(slab),
      control_(control),
      counters_(counters),
      settings_(settings),
      chance_(settings.seed),
      triage_(settings.triage, counters, settings.reader) {
  settings_.socket.wait_ms = warm_wait_ms;
  batches_[0].bind(slab_.first(batch_size));
}

OpenFailure Pump::add(const Address& address, uint16_t& bound) noexcept {
  if (socket_count_ == sockets_max) return {ENOBUFS, "sockets_max"};
  const OpenFailure failure = sockets_[socket_count_].open(address, settings_.socket);
  if (failure.error == 0) added(bound);
  return failure;
}

OpenFailure Pump::adopt(int fd, uint16_t& bound) noexcept {
  if (socket_count_ == sockets_max) return {ENOBUFS, "sockets_max"};
  const OpenFailure failure = sockets_[socket_count_].adopt(fd, settings_.socket);
  if (failure.error == 0) added(bound);
  return failure;
}

int Pump::descriptor(uint32_t socket) const noexcept {
  return socket < socket_count_ ? sockets_[socket].fd() : -1;
}

// Adds the socket that was just opened to the poll set, and sets `bound` to its port.
void Pump::added(uint16_t& bound) noexcept {
  const Socket& socket = sockets_[socket_count_];
  bound = socket.port();
  polled_[socket_count_] = {socket.fd(), POLLIN, 0};
  socket_count_ += 1;
  // The event loop comes last. poll ignores a negative descriptor.
  polled_[socket_count_] = {settings_.loop_fd, POLLIN, 0};
}

void Pump::close() noexcept {
  for (uint32_t i = 0; i < socket_count_; i += 1) sockets_[i].close();
  pipe_.close();
  socket_count_ = 0;
  late_count_ = 0;
  is_late_ = false;
}

// Runs one turn. The pump is "warm" while there is traffic, and then waits without watching the
// event loop. It is "late" while it has a backlog. pump.hh describes both states.
Turn Pump::run(const Answerer& answerer, uint32_t wait_ms) noexcept {
  Turn turn;
  if (socket_count_ == 0) return turn;

  const uint64_t start = monotonic_ns();
  uint64_t next_check_ns = start + look_ns;
  for (uint32_t i = 0; i < turn_batches_max; i += 1) {
    uint32_t timeout_ms = i == 0 ? wait_ms : std::min<uint32_t>(wait_ms, warm_wait_ms);
    // A slow request is handed over only at the end of the turn, so the pump must not sleep long.
    if (slow_count_ != 0) timeout_ms = std::min(timeout_ms, is_gathering() ? gather_ms : 0);
    Batch* batch = next(timeout_ms);
    if (batch == nullptr) break;

    const uint32_t root = observe_root(control_, settings_.reader);
    // The number of the batch's first slot in the slab.
    const auto first = static_cast<uint32_t>(batch - batches_.data()) * batch_max;
    turn.received += batch->count();
    const uint32_t slow_before = slow_count_;
    if (!answerer.answer(answerer.context, root, first, batch->count())) {
      turn.breach = true;
      break;
    }

    const uint64_t now = batch->send(counters_);
    sent_ns_ = now;
    pass_slow(slow_before);
    // A late pump samples in `drain` instead, since it answers only a part of what it reads.
    if (!is_late_) triage_.sample(*batch);
    if (const Observer& observer = settings_.observer; observer.sent != nullptr)
      observer.sent(observer.context, now);

    // Otherwise the slow requests of the next batch might find no room.
    if (slow_count_ + batch_max > slow_max) break;
    // The queues were just emptied, so asking for more would only delay the slow requests.
    if (slow_count_ != 0 && wait_ms != 0 && !is_gathering() && !has_backlog()) break;
    // The remaining reasons to end the turn are checked only once per look_ns.
    if (now < next_check_ns) continue;
    if (now >= start + turn_ns_max) break;
    // A turn without waiting may be the last one, so it takes everything that has arrived.
    if (wait_ms != 0 && is_wanted()) break;
    next_check_ns = now + look_ns;
  }

  go_offline(control_, settings_.reader);
  return turn;
}

// Whether the event loop has something to do, or a slow request waits to be handed over.
bool Pump::is_wanted() noexcept {
  return slow_count_ != 0 || poll(&polled_[socket_count_], 1, 0) > 0;
}

// Whether more requests are known to wait.
bool Pump::has_backlog() const noexcept {
  const auto end = ready_.begin() + socket_count_;
  return is_late_ || std::find(ready_.begin(), end, true) != end;
}

// Copies the slow requests of a batch to the slots at slow_at, as far as there is room. The
// originals are marked as dropped, so that nothing is sent for them now.
void Pump::keep_slow(uint32_t first, uint32_t count) noexcept {
  for (uint32_t i = first; i < first + count && slow_count_ < slow_max; i += 1) {
    uint8_t* from = slab_.data() + size_t{i} * slot_stride;
    auto& slot = *reinterpret_cast<PacketSlot*>(from);
    if (slot.verdict != static_cast<uint8_t>(Verdict::Slow)) continue;

    uint8_t* to = slab_.data() + slow_at + size_t{slow_count_} * slot_stride;
    std::memcpy(to, from, sizeof(PacketSlot) + std::min(slot.size_in, udp_size_max));
    slow_sockets_[slow_count_] = socket_of(batches_[i / batch_max]);
    slow_count_ += 1;

    slot.verdict = static_cast<uint8_t>(Verdict::Drop);
    slot.size_out = 0;
  }
}

// Passes the kept requests from `first` on into the pipe, in order, until it refuses one.
void Pump::pass_slow(uint32_t first) noexcept {
  const auto slot_at = [&](uint32_t i) { return slab_.data() + slow_at + size_t{i} * slot_stride; };
  uint32_t next = first;
  for (; next < slow_count_; next += 1) {
    auto& slot = *reinterpret_cast<PacketSlot*>(slot_at(next));
    if (!pipe_.pass(slot, keys_[slow_sockets_[next]], due_ + first)) break;
  }
  if (next == first) return;

  const uint32_t left = slow_count_ - next;
  std::memmove(slot_at(first), slot_at(next), size_t{left} * slot_stride);
  std::memmove(&slow_sockets_[first], slow_sockets_.data() + next, left);
  slow_count_ = first + left;
}

uint32_t Pump::take_slow(std::span<uint8_t> sockets) noexcept {
  const uint32_t count = std::min(slow_count_, static_cast<uint32_t>(sockets.size()));
  std::copy_n(slow_sockets_.begin(), count, sockets.begin());
  slow_count_ = 0;
  return count;
}

int Pump::send(uint32_t socket, const Address& to, std::span<const uint8_t> octets) noexcept {
  if (socket >= socket_count_) return EBADF;
  return sockets_[socket].send(to, octets);
}

uint8_t Pump::socket_of(const Batch& batch) const noexcept {
  for (uint32_t i = 0; i < socket_count_; i += 1) {
    if (sockets_[i].fd() == batch.fd()) return static_cast<uint8_t>(i);
  }
  return 0;
}

// Returns the next batch from any socket; null if nothing arrived in time. It tries the backlog,
// then the sockets known to have data, then busy polling if configured, and then waits.
Batch* Pump::next(uint32_t wait_ms) noexcept {
  if (is_late_) {
    if (Batch* batch = next_late(); batch != nullptr) return batch;
  }
  if (is_finishing_) return nullptr;
  if (Batch* batch = receive_ready(); batch != nullptr) return batch;

  // Releases the table, so that a waiting thread does not hold an old version.
  go_offline(control_, settings_.reader);
  if (settings_.spin_us != 0 && wait_ms != 0) {
    if (Batch* batch = spin(); batch != nullptr) return batch;
  }
  // `due_` counts the replies to slow requests that are expected through the event loop.
  if (warm_ && due_ == 0 && socket_count_ == 1 && wait_ms != 0) return receive_one();
  return sleep(wait_ms);
}

// Receives a batch from one socket; null if it has nothing.
Batch* Pump::receive(uint32_t index, int flags) noexcept {
  current_ = index;
  Batch& batch = batches_[0];
  const int received = batch.receive(sockets_[index].fd(), flags, chance_, counters_);
  // A batch that is not full has emptied the queue.
  ready_[index] = received == static_cast<int>(batch_max);
  if (ready_[index]) {
    note_full(index);
  } else {
    full_count_[index] = 0;
  }
  return batch.count() == 0 ? nullptr : &batch;
}

// Receives from a socket that is known to have data. The sockets take turns.
Batch* Pump::receive_ready() noexcept {
  for (uint32_t i = 1; i <= socket_count_; i += 1) {
    const uint32_t index = (current_ + i) % socket_count_;
    if (!ready_[index]) continue;
    if (Batch* batch = receive(index, MSG_DONTWAIT); batch != nullptr) return batch;
  }
  return nullptr;
}

// The warm wait for a single socket: one blocking call.
Batch* Pump::receive_one() noexcept {
  Batch* batch = receive(0, MSG_WAITFORONE);
  // After a timeout or a signal, go cold, so that the event loop is watched again.
  warm_ = batch != nullptr;
  return batch;
}

Batch* Pump::spin() noexcept {
  const uint64_t end = monotonic_ns() + uint64_t{settings_.spin_us} * 1000;
  do {
    for (uint32_t i = 0; i < socket_count_; i += 1) {
      if (Batch* batch = receive(i, MSG_DONTWAIT); batch != nullptr) return batch;
    }
  } while (monotonic_ns() < end);
  return nullptr;
}

// Waits in poll for the sockets, and for the event loop too if the pump is cold or expects replies.
Batch* Pump::sleep(uint32_t wait_ms) noexcept {
  uint32_t count = socket_count_;
  uint32_t timeout_ms = wait_ms;
  if (is_gathering()) {
    // Leave out the event loop, which would end the wait at the first reply.
    timeout_ms = std::min(wait_ms, gather_ms);
  } else if (warm_ && due_ == 0) {
    timeout_ms = std::min<uint32_t>(wait_ms, warm_wait_ms);
    // Go cold, unless a datagram arrives.
    warm_ = false;
  } else {
    // Includes the event loop's descriptor, which follows those of the sockets.
    count += 1;
  }

  if (poll(polled_.data(), count, static_cast<int>(timeout_ms)) <= 0) return nullptr;
  for (uint32_t i = 0; i < socket_count_; i += 1) ready_[i] = polled_[i].revents != 0;
  Batch* batch = receive_ready();
  warm_ = batch != nullptr;
  return batch;
}

// Counts a full batch. After every full_max in a row, checks whether the socket's queue is long.
void Pump::note_full(uint32_t index) noexcept {
  full_count_[index] += 1;
  if (full_count_[index] % full_max == 0 && sockets_[index].is_behind()) begin_late();
}

// Enters late mode. The batches for requests that are put aside are set up on first use.
void Pump::begin_late() noexcept {
  is_late_ = true;
  begin_round();
  if (late_bound_) return;
  for (uint32_t i = 1; i <= late_max; i += 1) {
    batches_[i].bind(slab_.subspan(i * batch_size, batch_size));
  }
  late_bound_ = true;
}

void Pump::begin_round() noexcept {
  begin_draining(0);
  has_taken_newest_ = false;
  triage_.begin_round();
}

// Makes socket `index` the one being drained. Its requests are put aside in a new batch.
void Pump::begin_draining(uint32_t index) noexcept {
  draining_ = index;
  drains_left_ = drain_max;
  late_room_ = 0;
  has_put_aside_ = false;
}

// Returns the next batch in late mode: requests with priority, or else the newest batch of the
// others. Returns null and leaves late mode when nothing is left.
Batch* Pump::next_late() noexcept {
  // A round drains each socket in turn. A call returns as soon as it has a batch, and the next call
  // continues from `draining_` and `drains_left_`.
  while (draining_ < socket_count_ && !is_finishing_) {
    while (drains_left_ != 0) {
      if (Batch* batch = drain(); batch != nullptr) return batch;
    }

    const bool has_put_aside = has_put_aside_;
    begin_draining(draining_ + 1);
    if (!has_put_aside) continue;
    // Answer it at once, or the batches of the next socket would bury it.
    has_taken_newest_ = true;
    return take_newest();
  }

  if (late_count_ == 0) {
    is_late_ = false;
    return nullptr;
  }

  // The round is over, but older batches wait. If it put nothing aside, there is time for one of
  // them. Otherwise the next round begins at once. That call returns a batch or finds the round
  // idle, so the recursion ends.
  const bool is_round_idle = !has_taken_newest_;
  begin_round();
  return is_round_idle ? take_newest() : next_late();
}

// Removes the newest batch from the ring. It must be answered before another reuses its place.
Batch* Pump::take_newest() noexcept {
  late_count_ -= 1;
  return &late(late_count_);
}

// Receives one batch from the socket being drained. Returns its requests with priority, if any, and
// puts the others aside.
Batch* Pump::drain() noexcept {
  const uint32_t index = draining_;
  Batch& batch = batches_[0];
  const int received = batch.receive(sockets_[index].fd(), MSG_DONTWAIT, chance_, counters_);
  triage_.sample(batch);

  batch.filter([&](uint32_t i) {
    if (triage_.admit(batch.slot(i))) return true;
    put_aside(batch, i);
    return false;
  });

  full_count_[index] = 0;
  ready_[index] = received == static_cast<int>(batch_max);
  // A batch that is not full has emptied the socket, which ends its draining.
  drains_left_ = ready_[index] ? drains_left_ - 1 : 0;
  return batch.count() == 0 ? nullptr : &batch;
}

// Adds a request to the newest waiting batch. If the ring is full, the oldest batch is dropped.
void Pump::put_aside(const Batch& batch, uint32_t index) noexcept {
  if (late_room_ == 0) {
    if (late_count_ == late_max) {
      add_count(counters_, offsetof(Counters, dropped_late), late(0).count());
      late_first_ = (late_first_ + 1) % late_max;
      late_count_ -= 1;
    }
    late(late_count_).begin_like(batch);
    late_count_ += 1;
    late_room_ = batch_max;
  }

  late(late_count_ - 1).append(batch, index);
  late_room_ -= 1;
  has_put_aside_ = true;
}

}  // namespace azimuth
