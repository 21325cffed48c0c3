// SPDX-License-Identifier: Apache-2.0
#include "src/zones/record_run.hh"

#include <algorithm>
#include <array>

#include "gen/limits.hh"
#include "src/codes.hh"
#include "src/kernel/kernel.hh"

namespace azimuth::run {

namespace {

using Octets = std::span<const uint8_t>;

// RFC 1035 §4.1.3, §4.1.4.
constexpr size_t record_head_size = 10;
constexpr uint8_t pointer_mark = 0xc0;
// RFC 2181 §8.
constexpr uint32_t highest_ttl = 0x7fff'ffff;

enum class LastField : uint8_t { ipv4, ipv6, name, strings };

// The RDATA of each supported type is `numbers` 16-bit numbers and one last field, as in RDATA_ROWS
// of src/dns/protocol/rdata-rows.ts.
struct TypeRow {
  uint32_t type;
  size_t numbers;
  LastField last;
};

// No DNSSEC type is listed, so a zone that drops its signatures keeps every record of a run.
constexpr std::array<TypeRow, 8> type_rows = {{
    {type_a, 0, LastField::ipv4},
    {type_aaaa, 0, LastField::ipv6},
    {type_ns, 0, LastField::name},
    {type_cname, 0, LastField::name},
    // PTR is type 12, MX 15 and SRV 33.
    {12, 0, LastField::name},
    {15, 1, LastField::name},
    {type_txt, 0, LastField::strings},
    {33, 3, LastField::name},
}};

// Appends to a span. Octets that do not fit are counted but not written.
struct Output {
  std::span<uint8_t> room;
  size_t size;

  bool fits() const noexcept { return size <= room.size(); }

  void put_all(const auto& octets) noexcept {
    if (size + octets.size() <= room.size()) std::ranges::copy(octets, room.data() + size);
    size += octets.size();
  }
};

// An uncompressed name, including its root label.
struct Name {
  std::array<uint8_t, name_size_max> room;
  size_t size = 0;

  Octets octets() const noexcept { return Octets(room).first(size); }
};

// Decompresses the name at `at`, and moves `at` past it. False if it is malformed.
bool read_name(Octets message, size_t& at, Name& name) noexcept {
  // `from` is the read position, which follows pointers. `at` stops after the first pointer, or
  // after the root label if there is none.
  size_t from = at;
  size_t lowest = at;
  bool has_jumped = false;
  while (from < message.size()) {
    const size_t length = message[from];
    if (length >= pointer_mark) {
      if (from + 1 >= message.size()) return false;
      if (!has_jumped) at = from + 2;
      has_jumped = true;
      // Each pointer must lead further back, so the loop terminates.
      from = read_u16(&message[from]) & 0x3fff;
      if (from >= lowest) return false;
      lowest = from;
      continue;
    }

    if (length > label_size_max || from + length >= message.size()) return false;
    if (name.size + length >= name_size_max) return false;
    for (const uint8_t octet : message.subspan(from, 1 + length)) name.room[name.size++] = octet;
    from += 1 + length;
    if (length > 0) continue;

    if (!has_jumped) at = from;
    return true;
  }
  return false;
}

// Label lengths are below "A", so they are not affected.
void lower_name(Name& name) noexcept {
  for (uint8_t& octet : std::span(name.room).first(name.size)) {
    if (octet >= 'A' && octet <= 'Z') octet = static_cast<uint8_t>(octet + 0x20);
  }
}

// Writes the RDATA, which runs from `at` to the end of `message`, without compression. False if it
// does not match its type.
bool put_rdata(const TypeRow& row, Octets message, size_t at, Output& wire) noexcept {
  if (at + 2 * row.numbers > message.size()) return false;
  wire.put_all(message.subspan(at, 2 * row.numbers));
  at += 2 * row.numbers;

  if (row.last == LastField::name) {
    Name target;
    if (!read_name(message, at, target) || at != message.size()) return false;
    wire.put_all(target.octets());
    return true;
  }

  const Octets rest = message.subspan(at);
  wire.put_all(rest);
  if (row.last != LastField::strings) return rest.size() == (row.last == LastField::ipv4 ? 4 : 16);

  while (at < message.size()) at += 1u + message[at];
  return !rest.empty() && at == message.size();
}

// Reads one record. On failure `place` is unchanged, but the free space after it may have been
// written.
bool read_record(Octets message, std::span<uint8_t> room, Place& place) noexcept {
  size_t at = place.message_at;
  Name owner;
  if (!read_name(message, at, owner) || at + record_head_size > message.size()) return false;

  // The owner is followed by the type, the class at offset 2, the TTL at 4, and the RDATA's length
  // at 8.
  const auto row = std::ranges::find(type_rows, read_u16(&message[at]), &TypeRow::type);
  if (row == type_rows.end() || read_u16(&message[at + 2]) != class_in) return false;
  const size_t end = at + record_head_size + read_u16(&message[at + 8]);
  if (read_u32(&message[at + 4]) > highest_ttl || end > message.size()) return false;

  Output wire = {room, place.wire_size};
  lower_name(owner);
  wire.put_all(owner.octets());
  wire.put_all(message.subspan(at, record_head_size));
  const size_t rdata_at = wire.size;
  if (!put_rdata(*row, message.first(end), at + record_head_size, wire) || !wire.fits())
    return false;
  write_u16(&room[rdata_at - 2], static_cast<uint32_t>(wire.size - rdata_at));

  place.message_at = static_cast<uint32_t>(end);
  place.records_left -= 1;
  place.wire_size = static_cast<uint32_t>(wire.size);
  return true;
}

}  // namespace

void read_records(Octets message, std::span<uint8_t> wire, Place& place) noexcept {
  while (place.records_left > 0) {
    if (!read_record(message, wire, place)) return;
  }
}

}  // namespace azimuth::run
