// SPDX-License-Identifier: Apache-2.0
//
// Reads a run of usual records from a message of an AXFR, straight into the input of the compiler and into
// the lines of the zone's file. It stops in front of any other record, which the reference then reads.
//
// The reference is src/dns/protocol/message.ts, src/serving/transfer/receive.ts, and line-writer.ts and received.ts in src/dns/zone.
// Other side: src/runtime/dataplane/native-runs.ts.
//
// Invariants
//   same-octets  A record is taken only if the reference accepts it without a finding, and then gives the
//                same octets (test/parity/record-runs.test.ts). So all messages come from the reference.
//   untrusted    The message may be any octets. Each read and each write is checked against its span.
#pragma once
#include <cstdint>
#include <span>

namespace azimuth::run {

// As in src/dns/zone/value.ts.
struct Record {
  uint32_t owner;
  uint32_t owner_size_and_type;
  uint32_t ttl;
  uint32_t rdata;
  uint32_t rdata_size;
  uint32_t line;
};
static_assert(sizeof(Record) == 6 * sizeof(uint32_t));

// Moves with each record that is taken.
struct Place {
  uint32_t message_at;
  uint32_t records_left;
  uint32_t text_size;
  uint32_t text_stop;  // No line begins at or after it.
  uint32_t octets_size;
  uint32_t record_count;
};
static_assert(sizeof(Place) == 6 * sizeof(uint32_t));

// Holds the earlier records, and the room for more.
struct Zone {
  std::span<const uint8_t> apex;  // Lower case.
  std::span<uint8_t> text;
  std::span<uint8_t> octets;
  std::span<Record> records;
};

void read_records(std::span<const uint8_t> message, const Zone& zone, Place& place) noexcept;

}  // namespace azimuth::run
