// SPDX-License-Identifier: Apache-2.0
//
// Fuzz target for `read_records`. It reads arbitrary octets as the records of a zone transfer, and
// checks that the results fit the message and the output buffers. test/parity/record-runs.test.ts
// compares the saved inputs with the TypeScript reference.
#include <algorithm>
#include <cstdlib>
#include <vector>

#include "src/zones/record_run.hh"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace azimuth;
  // Each buffer has its exact size, so that a sanitizer sees every access out of bounds.
  const std::vector<uint8_t> message(data, data + size);
  const std::vector<uint8_t> root = {0};
  for (const size_t room : {size / 2, 8 * size}) {
    std::vector<uint8_t> text(room);
    std::vector<uint8_t> octets(size);
    std::vector<run::Record> records(room / 16);
    // The first answer follows the header of a message without a question.
    run::Place place = {12, UINT32_MAX, 0, UINT32_MAX, 0, 0};
    run::read_records(message, {root, text, octets, records}, place);

    if (place.text_size > text.size() || place.octets_size > octets.size()) std::abort();
    if (place.record_count > 0 && place.message_at > size) std::abort();
    if (std::count(text.begin(), text.begin() + place.text_size, '\n') != place.record_count)
      std::abort();
  }
  return 0;
}
