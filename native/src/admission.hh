// SPDX-License-Identifier: Apache-2.0
//
// Counts the connections of each client address and of its network, in a table of a fixed size.
//
// Twin: src/dataplane/stream/admission.ts.
#pragma once
#include <cstdint>
#include <span>

#include "src/socket.hh"

namespace azimuth {

struct AdmissionLimits {
  uint32_t per_client_max = 0;
  uint32_t per_prefix_max = 0;
  uint32_t prefix_v4 = 32;  // Bits of an address that are its network.
  uint32_t prefix_v6 = 128;
  uint32_t seed = 0;  // Secret, since clients choose their addresses.
};

class Admission {
 public:
  // An address or a network. Free while `count` is 0.
  struct Entry {
    uint32_t words[4];
    uint32_t kind;
    uint32_t count;
  };

  // Entries for so many connections: a power of two, of which at most half are in use.
  static uint32_t entries_for(uint32_t connections) noexcept;

  // `entries` are zero, and outlive this.
  Admission(std::span<Entry> entries, const AdmissionLimits& limits) noexcept
      : entries_(entries), limits_(limits) {}

  bool has_room(const Address& client) const noexcept;
  uint32_t of_network(const Address& client) const noexcept;
  // Counts a connection, whatever the limits are. False if the table is full.
  bool enter(const Address& client) noexcept;
  // Once for each that has entered.
  void leave(const Address& client) noexcept;

 private:
  Entry key_of(const Address& client, bool is_network) const noexcept;
  uint32_t home_of(const Entry& key) const noexcept;
  // The place of the key, or the free one that it would get.
  uint32_t find(const Entry& key) const noexcept;
  void remove(uint32_t place) noexcept;
  uint32_t mask() const noexcept { return static_cast<uint32_t>(entries_.size() - 1); }

  std::span<Entry> entries_;
  AdmissionLimits limits_;
  uint32_t used_ = 0;
};

}  // namespace azimuth
