// SPDX-License-Identifier: Apache-2.0
//
// Any octets as the records of a transfer: what is taken lies within the message and the room. The kept
// inputs are compared with the reference by test/parity/record-runs.test.ts.
#include <algorithm>
#include <cstdlib>
#include <vector>

#include "src/zones/record_run.hh"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace azimuth;
  // Each has exactly its size, so that a sanitizer sees every access beside it.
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
