// SPDX-License-Identifier: Apache-2.0
//
// Fuzz target for `read_records`. It reads arbitrary octets as the records of a zone transfer, and
// checks that the results fit the message and the output buffer. test/parity/record-runs.test.ts
// compares the saved inputs with the TypeScript reference.
#include <cstdlib>
#include <vector>

#include "src/zones/record_run.hh"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace azimuth;
  // Each buffer has its exact size, so that a sanitizer sees every access out of bounds.
  const std::vector<uint8_t> message(data, data + size);
  for (const size_t room : {size / 2, 8 * size}) {
    std::vector<uint8_t> wire(room);
    // The first answer follows the header of a message without a question.
    run::Place place = {12, UINT32_MAX, 0};
    run::read_records(message, wire, place);

    if (place.wire_size > wire.size()) std::abort();
    if (place.wire_size > 0 && place.message_at > size) std::abort();
  }
  return 0;
}
