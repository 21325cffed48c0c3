// SPDX-License-Identifier: Apache-2.0
//
// The fast compiler for zones with common record types. It compiles a text, or the wire form of a
// secondary, to table segments. It declines any other zone, which the TypeScript compiler then
// takes.
//
//   scan ──► gather_nodes ──► has_no_finding ──► build ──► verify         read small_zone.cc first
//
// That compiler, in src/dns/zone and src/serving/table, is the reference, and the only source of
// findings (errors and warnings). Its set-up alone takes ten times as long as a zone of five
// records takes here.
//
// Invariants
//   Z1  A text is compiled only if the reference has no finding for it, and then to the same octets
//       (test/parity/small-zones.test.ts). So each new check in src/dns/zone needs a matching rule
//       here.
//   Z2  Any text may be declined. Rare cases are not worth code here.
//   Z3  Nothing allocates or throws. `size_bound` is checked after each record, and keeps all writes
//       within the spans of the Draft.
#pragma once
#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <string_view>

#include "src/kernel/kernel.hh"

namespace azimuth::small {

using Octets = std::span<const uint8_t>;

// The longest text of a small zone, and the longest entry of any: QUICK_SIZE_MAX of
// src/reconciler/compile/zone-job.ts.
constexpr size_t text_size_max = 64 * 1024;
// The pool's limit is checked only after a record is written, which is shorter than this.
constexpr size_t pool_spare = 2 * text_size_max;
// The octets of a text between two checkpoints: PIECE_SIZE of src/dns/zone/chunks.ts.
constexpr size_t checkpoint_distance = 8 * 1024;
// The most octets that a small zone may take, in the table and in the reference while it is read.
constexpr size_t zone_size_max = 256 * 1024;
// An upper bound for a record's overhead beyond owner and RDATA, even with its own node and RRset.
constexpr size_t record_room = 96;
// An upper bound for two copies of a small zone's header, plus the headers of all its shards. In a
// large zone, each further shard has a hundred records with more than enough to spare.
constexpr size_t zone_room = 4096;
constexpr size_t records_max = zone_size_max / record_room;

// The kinds of RDATA field, as in src/dns/protocol/fields.ts.
enum class Field : uint8_t {
  none,
  ipv4,
  ipv6,
  name,
  u8,
  u16,
  u32,
  // A time in seconds, which may be written with units, as in 1h30m.
  period,
  // One or more character-strings, as in TXT.
  strings,
  // The tag of CAA: one string of letters and digits.
  tag,
  // The remaining octets, without a length.
  rest,
  hex,
  // The parameters of SVCB and HTTPS.
  params
};

// Describes one record type, like RDATA_ROWS of src/dns/protocol/rdata-rows.ts.
struct TypeRow {
  std::string_view mnemonic;
  uint16_t type = 0;
  std::array<Field, 7> fields = {};
  // The RDATA has `name_count` consecutive names, starting at offset `name_at`.
  uint8_t name_count = 0;
  uint8_t name_at = 0;
  bool is_compressible = false;
  bool is_followed = false;  // The addresses of its name go into the additional section.

  // SVCB and HTTPS: priority, target, parameters.
  constexpr bool is_service() const noexcept { return fields[2] == Field::params; }
};

struct Record {
  uint32_t hash;  // Hash of the owner.
  // mix_hash of `hash`, which orders the records.
  uint32_t mixed;
  uint32_t ttl;
  // 0 marks a placeholder, which only makes its owner exist. Each ancestor of an owner below the
  // apex gets one.
  uint32_t type;
  // Null in a placeholder.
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

// The scanner's state before the entry at `at`, as in src/dns/zone/checkpoints.ts.
struct Checkpoint {
  uint32_t at;
  // `no_ttl` if there is none.
  uint32_t ttl_default;
  uint32_t ttl_last;
  Octets origin;
  Octets owner;
};
constexpr uint32_t no_ttl = UINT32_MAX;

// The working memory of one compilation, reused from zone to zone.
struct Draft {
  Octets apex;
  uint32_t apex_hash;
  uint32_t apex_labels;
  // An upper bound for the size of the zone so far (Z3).
  size_t size_bound;
  // The octets of `pool` that are in use.
  size_t pool_size;
  size_t record_count;
  std::span<DraftNode> nodes;  // By mixed hash, as in the table.
  // Names and RDATA of a text. It has `pool_spare` octets more than `out`.
  std::span<uint8_t> pool;
  // They are taken as long as there is room.
  std::span<Checkpoint> checkpoints;
  size_t checkpoint_count;
  std::span<Record> records;
  // The storage of `nodes`, as long as `records`.
  std::span<DraftNode> node_room;
  // The compiled segments. Its size is the limit of `size_bound`.
  std::span<uint8_t> out;
};

// A draft with the memory for a small zone.
struct SmallDraft : Draft {
  SmallDraft() noexcept {
    pool = own_pool;
    records = own_records;
    node_room = own_nodes;
    out = own_out;
  }
  SmallDraft(const SmallDraft&) = delete;

  std::array<uint8_t, zone_size_max + pool_spare> own_pool;
  std::array<Record, records_max> own_records;
  std::array<DraftNode, records_max> own_nodes;
  alignas(segment_align) std::array<uint8_t, zone_size_max> own_out;
};

struct Compiled {
  // The header, then the shards, each padded to segment_align. Empty if the text is declined.
  Octets octets;
  // It was declined because the segments failed their verification: a defect of this compiler.
  bool is_unsound = false;
};

// `apex` is in text form. The refs in the header assume that the zone is placed at `base` in the
// table.
Compiled compile(Draft& draft, Octets apex, Octets text, Ref base) noexcept;
// The same for records in the wire form of src/dns/zone/wire-zone.ts, without differences.
Compiled compile_wire(Draft& draft, Octets apex, Octets wire, Ref base) noexcept;
// Writes what an edit of the compiled text needs, and returns its size; 0 if it does not fit.
// `readTextFacts` of src/reconciler/compile/native-zones.ts has the format.
size_t write_text_facts(const Draft& draft, std::span<uint8_t> to) noexcept;

// ---- The steps; each returns false to decline.

// small_zone_scan.cc: sets the apex, and fills pool and records.
bool scan(Draft& draft, Octets apex, Octets text) noexcept;
// The records point into `wire`.
bool scan_wire(Draft& draft, Octets apex, Octets wire) noexcept;
// small_zone_nodes.cc
bool gather_nodes(Draft& draft) noexcept;
// Returns the node of a name at or below the apex, ignoring case; null if there is none.
DraftNode* find_node(const Draft& draft, Octets name) noexcept;
// small_zone_check.cc
bool has_no_finding(Draft& draft) noexcept;
// small_zone_build.cc: returns the size of the segments in `out`, or 0.
size_t build(Draft& draft, Ref base) noexcept;

// ---- Names: well-formed, uncompressed, with their root label.

constexpr uint8_t lowered(uint8_t octet) noexcept {
  return octet >= 'A' && octet <= 'Z' ? static_cast<uint8_t>(octet + 0x20) : octet;
}

// Whether two names are equal, ignoring case.
inline bool equal_folded(Octets a, Octets b) noexcept {
  if (a.size() != b.size()) return false;
  return std::ranges::equal(a, b) || std::ranges::equal(a, b, {}, lowered, lowered);
}

inline Octets parent_of(Octets name) noexcept { return name.subspan(1u + name[0]); }

inline bool is_wildcard(Octets name) noexcept { return name[0] == 1 && name[1] == '*'; }

// Returns the name at the start of `octets`.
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

// Returns the leading records that have the same type.
inline std::span<const Record> first_rrset(std::span<const Record> records) noexcept {
  size_t count = 1;
  while (count < records.size() && records[count].type == records[0].type) count += 1;
  return records.first(count);
}

}  // namespace azimuth::small
