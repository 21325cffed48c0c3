// SPDX-License-Identifier: Apache-2.0
//
// Any octets as the text of a small zone: it is declined, or its segments are sound. The kept inputs are
// compared with the reference by test/parity/small-zones.test.ts.
#include <cstdlib>
#include <vector>

#include "src/zones/small_zone.hh"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace azimuth;
  // A copy of exactly that size, so that a sanitizer sees every read beside it.
  const std::vector<uint8_t> text(data, data + size);
  static small::Draft draft;
  for (const std::string_view name : {"example.org.", "."}) {
    const std::vector<uint8_t> apex(name.begin(), name.end());
    const small::Compiled zone = small::compile(draft, apex, text, segment_align);
    if (zone.is_unsound || zone.octets.size() % segment_align != 0) std::abort();
    if (zone.octets.size() > draft.size_bound) std::abort();
  }
  return 0;
}
