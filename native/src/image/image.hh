// SPDX-License-Identifier: Apache-2.0
//
// Verifies a table (the compiled zones, maps and steering data) once, so that the kernel may trust
// it afterwards. To "open" a table means to verify it, and an image is a saved table with its plan
// rows. The checks, their order and the verdict are those of src/serving/table/open/open.ts.
//
// The kernel checks no bounds when it reads the table, and relies on this verification. Having it
// in C++ lets a fuzzer test that claim in one process: every accepted image is given to the kernel
// under sanitizers (native/fuzz/image.cc). It is also much faster on millions of records.
//
// Invariants
//   O1  No input makes it read outside the table, loop forever or allocate. It always returns a
//       verdict.
//   O2  An accepted table answers every query without a read out of bounds.
//   O3  Work is linear in the table's size, because a segment that is reached twice is a fault.
//   O4  The verdict is the first fault that src/serving/table/open/open.ts finds, at the same
//       offset. test/fuzz/native checks this.
//
// Digests are not checked. As in the twin, SHA-256 is left to the caller.
//
// Twins: src/serving/table/open/, and readImageHeader of src/serving/table/image.ts.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>

#include "gen/limits.hh"
#include "src/kernel/kernel.hh"

namespace azimuth {

// The kinds of fault, named as in src/base/common/faults.ts.
enum class TableFault : uint32_t {
  none,
  image,
  fingerprint,
  segment,
  directory,
  slots,
  node,
  name,
  ref,
  rrset,
  zone,
  map,
  steering,
  denial,
};

// The verdict: the first fault and its position. `at` is an offset in the segment, or a plan row.
struct Opened {
  TableFault fault = TableFault::none;
  Ref segment = 0;
  uint32_t at = 0;
};

// True if no fault was found.
inline bool sound(const Opened& opened) noexcept { return opened.fault == TableFault::none; }

// The scratch words needed to verify a table and plan memory of these sizes: one bit for each
// possible start of a segment, followed by one for each row where a group may begin.
constexpr size_t seen_segment_words(size_t table_size) noexcept {
  return table_size / segment_align / 64 + 1;
}
constexpr size_t seen_words(size_t table_size, size_t plan_words) noexcept {
  return seen_segment_words(table_size) + plan_words / Plans::row_words / 64 + 1;
}

// A table, its plan memory and the verifier's scratch space. The table is aligned to 4 octets.
struct ImageMemory {
  std::span<const uint8_t> table;
  std::span<const int32_t> plans;
  std::span<uint64_t> seen;  // At least seen_words of both sizes.
};

// Verifies the tree under the Directory at `root`. Policies may use the first `plan_rows` rows.
Opened open_table(const ImageMemory& memory, Ref root, uint32_t plan_rows) noexcept;

// Verifies the plan rows that a table refers to. The table must have passed open_table.
Opened open_plans(const ImageMemory& memory, Ref root) noexcept;

// Runs both checks. A table and plans from disk must pass them before the kernel sees them.
Opened open_image(const ImageMemory& memory, Ref root, uint32_t plan_rows) noexcept;

// The header of a saved table.
struct ImageHeader {
  Ref root = 0;
  uint32_t used = 0;       // Octets of table memory after the header.
  uint32_t plan_rows = 0;  // Rows of plan memory after the table.
};

// IMAGE_HEADER_SIZE of src/serving/table/image.ts.
constexpr size_t image_header_size = 56;

// Reads the header of a saved table from the whole `file`. Increments after the image are not read.
Opened read_image_header(std::span<const uint8_t> file, ImageHeader& header) noexcept;

}  // namespace azimuth
