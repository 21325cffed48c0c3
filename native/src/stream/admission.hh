// SPDX-License-Identifier: Apache-2.0
//
// Enforces the connection limits per client address and per client network. It counts connections
// in hash tables of a fixed size, with linear probing.
//
// Each stream thread writes only its own table, and sums over all tables when it checks a limit.
// There is no lock, because a thread could die while holding it. So connections that arrive in
// several threads at once may exceed a limit by one for each further thread.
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
  uint32_t prefix_v4 = 32;  // Prefix length that defines a client's network.
  uint32_t prefix_v6 = 128;
  uint32_t seed = 0;  // Secret, since clients choose their addresses.
  uint32_t threads = 1;
  uint32_t thread = 0;
};

class Admission {
 public:
  // The connection count of one address or network. The entry is free while `count` is 0.
  struct Entry {
    // The address, cut to the prefix for a network.
    uint32_t words[4];
    // Twice the family, plus 1 for a network.
    uint32_t kind;
    uint32_t count;
  };

  // Returns the size of one thread's table, in entries. The first entry holds the thread's total.
  // The number of the others is a power of two, and at most half of them are in use.
  static uint32_t entries_for(uint32_t connections) noexcept;

  // `tables` holds the tables of all threads, and outlives this object. This thread's must be
  // zeroed.
  Admission(std::span<Entry> tables, const AdmissionLimits& limits) noexcept
      : tables_(tables), limits_(limits), entries_(entries_of(limits.thread)) {}

  // Whether both the client and its network are below their limits.
  bool has_room(const Address& client) const noexcept;
  // Connections from the client's network, in all threads.
  uint32_t of_network(const Address& client) const noexcept;
  // Connections of the other threads.
  uint32_t elsewhere() const noexcept;
  // Counts a connection, whatever the limits are. False if the table is full.
  bool enter(const Address& client) noexcept;
  // Removes a connection from the counts. Call it once for each successful `enter`.
  void leave(const Address& client) noexcept;

 private:
  Entry key_of(const Address& client, bool is_network) const noexcept;
  // The index at which the search for a key starts.
  uint32_t home_of(const Entry& key) const noexcept;
  std::span<Entry> entries_of(uint32_t thread) const noexcept;
  uint32_t& connections_of(uint32_t thread) const noexcept;
  // Sums the key's count over all threads.
  uint32_t count_of(const Entry& key) const noexcept;
  // Returns the index of the key, or of the free entry that it would get.
  uint32_t find(std::span<Entry> entries, const Entry& key) const noexcept;
  void remove(uint32_t place) noexcept;
  uint32_t mask() const noexcept { return static_cast<uint32_t>(entries_.size() - 1); }

  std::span<Entry> tables_;
  AdmissionLimits limits_;
  std::span<Entry> entries_;
  uint32_t used_ = 0;
};

}  // namespace azimuth
