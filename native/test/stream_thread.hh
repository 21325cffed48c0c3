// SPDX-License-Identifier: Apache-2.0
//
// A thread for the pump for streams, in tests and fuzzers. Its answerer echoes.
#pragma once
#include <sys/socket.h>

#include <memory>
#include <vector>

#include "src/stream/stream_pump.hh"

namespace azimuth {

using Octets = std::vector<uint8_t>;

// Up to the end of the stream, or what is there now.
inline void read_into(Octets& octets, int fd, int flags) {
  uint8_t block[4096];
  for (ssize_t size = 0; (size = recv(fd, block, sizeof block, flags)) > 0;) {
    octets.insert(octets.end(), block, block + size);
  }
}

struct EchoThread : StreamHooks {
  static constexpr uint32_t connections_max = 4;
  // A message that begins with it is a slow request.
  static constexpr uint8_t slow_mark = 0xff;
  static constexpr AllowRow everybody[] = {{{}, 4, 0, {}}, {{}, 6, 0, {}}};

  Octets slab = Octets(sizeof(PacketSlot) + tcp_size_max);
  Octets memory = Octets(StreamPump::memory_for(connections_max));
  std::vector<Admission::Entry> admitted{Admission::entries_for(connections_max)};
  std::vector<uint32_t> control = std::vector<uint32_t>(control_words);
  std::vector<uint32_t> overload = std::vector<uint32_t>(ring_at(1) / 4);
  int32_t sequence = 0;
  std::unique_ptr<StreamPump> pump;
  // Of the last handover: the unsent octets, the slow request and the unread ones.
  Octets rest;
  int handed = -1;
  uint32_t follows = 0;

  EchoThread(Kernel& kernel, uint32_t per_client_max) {
    const StreamSettings settings = {.connections_max = connections_max,
                                     .queued_octets_max = 128 * 1024,
                                     .admission = {per_client_max, 100, 24, 48, 7},
                                     .admitted = admitted,
                                     .balancers = everybody,
                                     .settings_sequence = &sequence,
                                     .overload = overload};
    pump = std::make_unique<StreamPump>(kernel, *this, slab, memory, control, settings);
  }
  virtual ~EchoThread() = default;

  PacketSlot& slot() { return *reinterpret_cast<PacketSlot*>(slab.data()); }

  uint32_t pass_slow(uint32_t) noexcept override { return 0; }
  void follow() noexcept override { follows += 1; }
  void answer(uint32_t) noexcept override {
    slot().size_out = slot().size_in;
    if (slab[sizeof(PacketSlot)] == slow_mark) slot().verdict = static_cast<uint8_t>(Verdict::Slow);
  }
  bool is_secondary(const Address&, uint32_t) noexcept override { return false; }
  void make_room() noexcept override { pump->close_idlest(); }
  Session* open_session(Role) noexcept override { return nullptr; }
  void hand_over(const Handover& handover) noexcept override {
    handed = handover.fd;
    rest.assign(handover.unsent.begin(), handover.unsent.end());
    if (handover.is_slow) {
      const uint32_t size = slot().size_in;
      rest.insert(rest.end(), {static_cast<uint8_t>(size >> 8), static_cast<uint8_t>(size)});
      rest.insert(rest.end(), &slab[sizeof(PacketSlot)], &slab[sizeof(PacketSlot)] + size);
    }
    rest.insert(rest.end(), handover.unread.begin(), handover.unread.end());
    if (!awaits_header(handover.role)) pump->leave(handover.client);
    delete handover.session;
  }
};

}  // namespace azimuth
