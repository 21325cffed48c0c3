// SPDX-License-Identifier: Apache-2.0
//
// Counts the connections of each client address and of its network, in tables of a fixed size.
//
// Each stream thread writes a table of its own, and adds up all of them. There is no lock that a
// thread could hold when it dies. Connections that arrive in several threads at the same moment may
// exceed a limit by one for each further thread.
//
// Twin: src/runtime/dataplane/stream/admission.ts, with the same layout.
#pragma once
#include <cstdint>
#include <span>

#include "src/udp/socket.hh"

namespace azimuth {

struct AdmissionLimits {
  uint32_t per_client_max = 0;
  uint32_t per_prefix_max = 0;
  uint32_t prefix_v4 = 32;  // Bits of an address that are its network.
  uint32_t prefix_v6 = 128;
  uint32_t seed = 0;  // Secret, since clients choose their addresses.
  uint32_t threads = 1;
  uint32_t thread = 0;
};

class Admission {
 public:
  // An address or a network. Free while `count` is 0.
  struct Entry {
    uint32_t words[4];
    uint32_t kind;
    uint32_t count;
  };

  // Entries of one table for so many connections. The first one counts the connections. The others
  // are a power of two, of which at most half are in use.
  static uint32_t entries_for(uint32_t connections) noexcept;

  // `tables` are those of all threads, and outlive this. That of this thread is zero.
  Admission(std::span<Entry> tables, const AdmissionLimits& limits) noexcept
      : tables_(tables), limits_(limits), entries_(entries_of(limits.thread)) {}

  bool has_room(const Address& client) const noexcept;
  uint32_t of_network(const Address& client) const noexcept;
  // Connections of the other threads.
  uint32_t elsewhere() const noexcept;
  // Counts a connection, whatever the limits are. False if the table is full.
  bool enter(const Address& client) noexcept;
  // Once for each that has entered.
  void leave(const Address& client) noexcept;

 private:
  Entry key_of(const Address& client, bool is_network) const noexcept;
  uint32_t home_of(const Entry& key) const noexcept;
  std::span<Entry> entries_of(uint32_t thread) const noexcept;
  uint32_t& connections_of(uint32_t thread) const noexcept;
  // In all threads.
  uint32_t count_of(const Entry& key) const noexcept;
  // The place of the key, or the free one that it would get.
  uint32_t find(std::span<Entry> entries, const Entry& key) const noexcept;
  void remove(uint32_t place) noexcept;
  uint32_t mask() const noexcept { return static_cast<uint32_t>(entries_.size() - 1); }

  std::span<Entry> tables_;
  AdmissionLimits limits_;
  std::span<Entry> entries_;
  uint32_t used_ = 0;
};

}  // namespace azimuth
