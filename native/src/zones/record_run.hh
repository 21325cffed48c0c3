// SPDX-License-Identifier: Apache-2.0
//
// The fast path for incoming zone transfers. It reads a run of consecutive records of common types
// from an AXFR message. Each record is appended both to the zone compiler's input and to the text
// of the zone file. It stops before any other record, which the TypeScript code (the reference)
// then reads.
//
// The reference is src/dns/protocol/message.ts, src/serving/transfer/receive.ts, and line-writer.ts and received.ts in src/dns/zone.
// Other side: src/runtime/dataplane/native-runs.ts.
//
// Invariants
//   same-octets  A record is accepted only if the reference accepts it without an error or warning,
//                and the output is then identical (test/parity/record-runs.test.ts). So all error
//                messages come from the reference.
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

// The progress through the message and the output. It advances with each accepted record.
struct Place {
  uint32_t message_at;
  uint32_t records_left;
  uint32_t text_size;
  uint32_t text_stop;  // No line begins at or after it.
  uint32_t octets_size;
  uint32_t record_count;
};
static_assert(sizeof(Place) == 6 * sizeof(uint32_t));

// The output buffers, with the earlier records and room for more.
struct Zone {
  std::span<const uint8_t> apex;  // Lower case.
  std::span<uint8_t> text;
  std::span<uint8_t> octets;
  std::span<Record> records;
};

void read_records(std::span<const uint8_t> message, const Zone& zone, Place& place) noexcept;

}  // namespace azimuth::run
