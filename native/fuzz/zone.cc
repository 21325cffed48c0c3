// SPDX-License-Identifier: Apache-2.0
//
// Fuzz target for the compiler of zones. Arbitrary octets as zone text or wire form are either
// declined or compiled to valid segments. test/parity/small-zones.test.ts compares the saved inputs
// with the TypeScript reference.
#include <cstdlib>
#include <vector>

#include "src/zones/small_zone.hh"

namespace {
using namespace azimuth;

// The memory of a large zone follows the size of its input. Here it is so tight that each part
// runs out for some inputs.
struct TightDraft : small::Draft {
  explicit TightDraft(size_t input_size)
      : small::Draft{},
        own_records(1 + input_size / 16),
        own_nodes(own_records.size()),
        own_checkpoints(input_size % 2),
        own_out(small::zone_room + input_size % 64 * segment_align),
        own_pool(own_out.size() + small::pool_spare) {
    records = own_records;
    node_room = own_nodes;
    checkpoints = own_checkpoints;
    out = own_out;
    pool = own_pool;
  }

  std::vector<small::Record> own_records;
  std::vector<small::DraftNode> own_nodes;
  std::vector<small::Checkpoint> own_checkpoints;
  std::vector<uint8_t> own_out;
  std::vector<uint8_t> own_pool;
};

void compile_all_ways(small::Draft& draft, small::Octets input) {
  for (const std::string_view name : {"example.org.", "."}) {
    const std::vector<uint8_t> apex(name.begin(), name.end());
    for (const auto compile : {small::compile, small::compile_wire}) {
      const small::Compiled zone = compile(draft, apex, input, segment_align);
      if (zone.is_unsound || zone.octets.size() % segment_align != 0) std::abort();
      if (zone.octets.size() > draft.size_bound) std::abort();
      if (zone.octets.empty() || compile != small::compile) continue;

      std::vector<uint8_t> facts(input.size() % 128);
      if (small::write_text_facts(draft, facts) > facts.size()) std::abort();
    }
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  // A copy of exactly that size, so that a sanitizer sees every read out of bounds.
  const std::vector<uint8_t> input(data, data + size);
  static small::SmallDraft small_draft;
  compile_all_ways(small_draft, input);
  TightDraft tight_draft(size);
  compile_all_ways(tight_draft, input);
  return 0;
}
