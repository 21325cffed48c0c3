// SPDX-License-Identifier: Apache-2.0
//
// Compiles the text of a small, usual zone to its segments, and declines every other text.
//
//   scan ──► gather_nodes ──► has_no_finding ──► build ──► verify         read small_zone.cc first
//
// The compiler in src/dns/zone and src/serving/table is the reference, and the only source of messages. It takes ten
// times as long to set out as a zone of five records takes here.
//
// Invariants
//   Z1  A text is compiled only if the reference has no finding for it, and then to the same octets
//       (test/parity/small-zones.test.ts). So a new check in src/dns/zone needs a reason to decline here.
//   Z2  Any text may be declined. What is rare is not worth code in this place.
//   Z3  Nothing allocates or throws. `size_bound` is checked after each record, and keeps all writes
//       within the arrays of the Draft.
#pragma once
#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <string_view>

#include "src/kernel/kernel.hh"

namespace azimuth::small {

using Octets = std::span<const uint8_t>;

// QUICK_SIZE_MAX of src/reconciler/compile/zone.ts.
constexpr size_t text_size_max = 64 * 1024;
// Octets that a zone may take, in the table and in the reference while it is read.
constexpr size_t zone_size_max = 256 * 1024;
// More than a record takes beside its owner and its RDATA, with a node, slots and an RRset of its own.
constexpr size_t record_room = 96;
// More than the header takes, twice, and the heads of all shards.
constexpr size_t zone_room = 4096;
constexpr size_t records_max = zone_size_max / record_room;

// As in src/dns/protocol/fields.ts.
enum class Field : uint8_t {
  none,
  ipv4,
  ipv6,
  name,
  u8,
  u16,
  u32,
  period,
  strings,
  tag,
  rest,
  hex,
  params
};

// As RDATA_ROWS of src/dns/protocol/rdata.ts.
struct TypeRow {
  std::string_view mnemonic;
  uint16_t type = 0;
  std::array<Field, 7> fields = {};
  // The names of an RDATA stand next to each other, from this offset on.
  uint8_t name_count = 0;
  uint8_t name_at = 0;
  bool is_compressible = false;
  bool is_followed = false;  // The addresses of its name belong into ADDITIONAL.

  // SVCB and HTTPS: priority, target, parameters.
  constexpr bool is_service() const noexcept { return fields[2] == Field::params; }
};

struct Record {
  uint32_t hash;  // Of the owner.
  uint32_t mixed;
  uint32_t ttl;
  // 0 only says that the owner exists, as it does above every other owner.
  uint32_t type;
  const TypeRow* row;
  Octets owner;  // Lower case.
  Octets rdata;
};

struct DraftNode {
  uint32_t hash;
  uint32_t mixed;
  uint32_t flags;  // NodeFlag.
  bool has_address;
  bool is_server;  // An NS of this zone points at it.
  Octets owner;
  std::span<const Record> records;  // By type, then by canonical RDATA.
};

// The memory of one compilation; it serves for one zone after the other.
struct Draft {
  Octets apex;
  uint32_t apex_hash;
  uint32_t apex_labels;
  size_t size_bound;
  size_t pool_size;
  size_t record_count;
  std::span<DraftNode> nodes;  // By mixed hash, as in the table.
  // Names and RDATA. A record is measured after it was written, and is less than twice the largest text.
  std::array<uint8_t, zone_size_max + 2 * text_size_max> pool;
  std::array<Record, records_max> records;
  std::array<DraftNode, records_max> node_room;
  alignas(segment_align) std::array<uint8_t, zone_size_max> out;
};

struct Compiled {
  // The header, then the shards, each padded to segment_align. Empty if the text is declined.
  Octets octets;
  // It was declined because the segments failed their verification: a defect of this compiler.
  bool is_unsound = false;
};

// `apex` is in text form. The header's refs are those of a zone that lies at `base`.
Compiled compile(Draft& draft, Octets apex, Octets text, Ref base) noexcept;

// ---- The steps; each gives false to decline.

// small_zone_scan.cc: sets the apex, and fills pool and records.
bool scan(Draft& draft, Octets apex, Octets text) noexcept;
// small_zone_nodes.cc
bool gather_nodes(Draft& draft) noexcept;
// The node of a name at or below the apex, in any case; null if there is none.
DraftNode* find_node(const Draft& draft, Octets name) noexcept;
// small_zone_check.cc
bool has_no_finding(Draft& draft) noexcept;
// small_zone_build.cc: gives the size of the segments in `out`, or 0.
size_t build(Draft& draft, Ref base) noexcept;

// ---- Names: well-formed, uncompressed, with their root label.

constexpr uint8_t lowered(uint8_t octet) noexcept {
  return octet >= 'A' && octet <= 'Z' ? static_cast<uint8_t>(octet + 0x20) : octet;
}

inline bool equal_folded(Octets a, Octets b) noexcept {
  if (a.size() != b.size()) return false;
  return std::ranges::equal(a, b) || std::ranges::equal(a, b, {}, lowered, lowered);
}

inline Octets parent_of(Octets name) noexcept { return name.subspan(1u + name[0]); }

inline bool is_wildcard(Octets name) noexcept { return name[0] == 1 && name[1] == '*'; }

// The name with which `octets` begin.
inline Octets first_name(Octets octets) noexcept {
  size_t at = 0;
  while (octets[at] != 0) at += 1u + octets[at];
  return octets.first(at + 1);
}

inline bool is_in_zone(const Draft& draft, Octets name) noexcept {
  while (name.size() > draft.apex.size()) name = parent_of(name);
  return equal_folded(name, draft.apex);
}

// The hash of a name whose last `known` octets have the hash `parent`.
uint32_t hash_name(Octets name, size_t known, uint32_t parent) noexcept;

// The first records, as far as they have one type.
inline std::span<const Record> first_rrset(std::span<const Record> records) noexcept {
  size_t count = 1;
  while (count < records.size() && records[count].type == records[0].type) count += 1;
  return records.first(count);
}

}  // namespace azimuth::small
