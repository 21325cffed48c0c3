// SPDX-License-Identifier: Apache-2.0
//
// The fast path for incoming zone transfers. It reads a run of consecutive records of common types
// from an AXFR message, and appends them to the zone in wire form. It stops before any other
// record, which the TypeScript code (the reference) then reads.
//
// The reference is src/dns/protocol/message.ts, src/serving/transfer/receive.ts and
// src/dns/zone/wire-zone.ts. Other side: src/runtime/dataplane/native-runs.ts.
//
// Invariants
//   same-octets  A record is accepted only if the reference accepts it without an error, and the
//                output is then identical (test/parity/record-runs.test.ts). So all error messages
//                come from the reference.
//   untrusted    The message may be any octets. Each read and each write is checked against its span.
#pragma once
#include <cstdint>
#include <span>

namespace azimuth::run {

// The progress through the message and the output. It advances with each accepted record.
struct Place {
  uint32_t message_at;
  uint32_t records_left;
  uint32_t wire_size;
};
static_assert(sizeof(Place) == 3 * sizeof(uint32_t));

// `wire` has the earlier records, and room for more.
void read_records(std::span<const uint8_t> message, std::span<uint8_t> wire, Place& place) noexcept;

}  // namespace azimuth::run
