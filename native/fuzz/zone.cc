// SPDX-License-Identifier: Apache-2.0
//
// Fuzz target for the compiler of small zones. Arbitrary octets as zone text or wire form are either
// declined or compiled to valid segments. test/parity/small-zones.test.ts compares the saved inputs
// with the TypeScript reference.
#include <cstdlib>
#include <vector>

#include "src/zones/small_zone.hh"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace azimuth;
  // A copy of exactly that size, so that a sanitizer sees every read out of bounds.
  const std::vector<uint8_t> text(data, data + size);
  static small::SmallDraft draft;
  for (const std::string_view name : {"example.org.", "."}) {
    const std::vector<uint8_t> apex(name.begin(), name.end());
    for (const auto compile : {small::compile, small::compile_wire}) {
      const small::Compiled zone = compile(draft, apex, text, segment_align);
      if (zone.is_unsound || zone.octets.size() % segment_align != 0) std::abort();
      if (zone.octets.size() > draft.size_bound) std::abort();
    }
  }
  return 0;
}
