// SPDX-License-Identifier: Apache-2.0
#include "src/zones/record_run.hh"

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>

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
  std::string_view text;
  size_t numbers;
  LastField last;
};

// No DNSSEC type is listed, so a zone that drops its signatures keeps every record of a run.
constexpr std::array<TypeRow, 8> type_rows = {{
    {type_a, " IN A ", 0, LastField::ipv4},
    {type_aaaa, " IN AAAA ", 0, LastField::ipv6},
    {type_ns, " IN NS ", 0, LastField::name},
    {type_cname, " IN CNAME ", 0, LastField::name},
    // PTR is type 12, MX 15 and SRV 33.
    {12, " IN PTR ", 0, LastField::name},
    {15, " IN MX ", 1, LastField::name},
    {type_txt, " IN TXT ", 0, LastField::strings},
    {33, " IN SRV ", 3, LastField::name},
}};

// The octets of a label that need no escape, as in octetText of src/dns/protocol/names.ts.
constexpr std::array<bool, 256> is_plain = [] {
  std::array<bool, 256> plain = {};
  for (size_t octet = 0x21; octet < 0x7f; octet += 1) plain[octet] = true;
  for (const char special : std::string_view(".\\\"();@$"))
    plain[static_cast<uint8_t>(special)] = false;
  return plain;
}();

// Appends to a span. Octets that do not fit are counted but not written.
struct Output {
  std::span<uint8_t> room;
  size_t size;

  bool fits() const noexcept { return size <= room.size(); }

  void put(uint8_t octet) noexcept {
    if (size < room.size()) room[size] = octet;
    size += 1;
  }

  void put_all(const auto& octets) noexcept {
    if (size + octets.size() <= room.size()) std::ranges::copy(octets, room.data() + size);
    size += octets.size();
  }

  void put_number(uint32_t number, int base = 10) noexcept {
    std::array<char, 10> digits;
    char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), number, base).ptr;
    for (const char digit : std::span(digits.data(), end)) put(static_cast<uint8_t>(digit));
  }
};

// An uncompressed name, including its root label.
struct Name {
  std::array<uint8_t, name_size_max> room;
  size_t size = 0;

  Octets octets() const noexcept { return Octets(room).first(size); }
};

// Decompresses the name at `at`, and moves `at` past it. False if it is malformed, or if its text
// form would need an escape.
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
    name.room[name.size++] = message[from++];
    for (const uint8_t octet : message.subspan(from, length)) {
      if (!is_plain[octet]) return false;
      name.room[name.size++] = octet;
    }
    from += length;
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

bool is_in_zone(Octets name, Octets apex) noexcept {
  while (name.size() > apex.size()) name = name.subspan(1u + name[0]);
  return std::ranges::equal(name, apex);
}

void put_name(Output& text, Octets name) noexcept {
  if (name[0] == 0) text.put('.');
  for (; name[0] != 0; name = name.subspan(1u + name[0])) {
    text.put_all(name.subspan(1, name[0]));
    text.put('.');
  }
}

void put_ipv4(Output& text, Octets address) noexcept {
  for (size_t i = 0; i < 4; i += 1) {
    if (i > 0) text.put('.');
    text.put_number(address[i]);
  }
}

// Writes the text form of RFC 5952, like ipv6Text of src/base/common/address.ts.
void put_ipv6(Output& text, Octets address) noexcept {
  constexpr size_t groups = 8;
  // The gap is the first longest run of zero groups, which is written as "::". It needs at least
  // two groups. Without one, `gap_at` stays past the last group.
  size_t gap_at = groups;
  size_t gap_size = 1;
  for (size_t i = 0, zeros = 0; i < groups; i += 1) {
    zeros = read_u16(&address[2 * i]) == 0 ? zeros + 1 : 0;
    if (zeros <= gap_size) continue;
    gap_at = i + 1 - zeros;
    gap_size = zeros;
  }

  // An IPv4-mapped address.
  if (gap_at == 0 && gap_size == 5 && read_u16(&address[10]) == 0xffff) {
    text.put_all(std::string_view("::ffff:"));
    return put_ipv4(text, address.subspan(12));
  }
  for (size_t i = 0; i < groups; i += 1) {
    if (i == gap_at) text.put_all(std::string_view("::"));
    if (i >= gap_at && i < gap_at + gap_size) continue;
    if (i > 0 && i != gap_at + gap_size) text.put(':');
    text.put_number(read_u16(&address[2 * i]), 16);
  }
}

// As quotedText of src/dns/protocol/fields.ts.
void put_quoted(Output& text, Octets string) noexcept {
  text.put('"');
  for (const uint8_t octet : string) {
    const bool is_printable = octet >= 0x20 && octet < 0x7f;
    if (!is_printable || octet == '"' || octet == '\\') text.put('\\');
    if (is_printable) {
      text.put(octet);
      continue;
    }
    // Three decimal digits, as in \009.
    for (const int unit : {100, 10, 1}) text.put(static_cast<uint8_t>('0' + octet / unit % 10));
  }
  text.put('"');
}

// Writes length-prefixed strings, quoted and separated by spaces. False if there is none, or if one
// is cut off.
bool put_strings(Output& text, Octets strings) noexcept {
  while (!strings.empty() && strings[0] < strings.size()) {
    put_quoted(text, strings.subspan(1, strings[0]));
    strings = strings.subspan(1u + strings[0]);
    if (strings.empty()) return true;
    text.put(' ');
  }
  return false;
}

// Writes the RDATA, which runs from `at` to the end of `message`, as text and as uncompressed
// octets. False if it does not match its type.
bool put_rdata(const TypeRow& row, Octets message, size_t at, Output& text,
               Output& octets) noexcept {
  if (at + 2 * row.numbers > message.size()) return false;
  octets.put_all(message.subspan(at, 2 * row.numbers));
  for (size_t i = 0; i < row.numbers; i += 1, at += 2) {
    text.put_number(read_u16(&message[at]));
    text.put(' ');
  }

  if (row.last == LastField::name) {
    Name target;
    if (!read_name(message, at, target) || at != message.size()) return false;
    octets.put_all(target.octets());
    put_name(text, target.octets());
    return true;
  }

  const Octets rest = message.subspan(at);
  octets.put_all(rest);
  if (row.last == LastField::strings) return put_strings(text, rest);

  const bool is_ipv4 = row.last == LastField::ipv4;
  if (rest.size() != (is_ipv4 ? 4 : 16)) return false;
  if (is_ipv4) put_ipv4(text, rest);
  else put_ipv6(text, rest);
  return true;
}

// Stores the owner and returns its offset. Consecutive records with the same owner share one copy.
uint32_t put_owner(const Zone& zone, size_t record_count, Octets owner, Output& octets) noexcept {
  if (record_count > 0) {
    const Record& last = zone.records[record_count - 1];
    const Octets last_owner = zone.octets.subspan(last.owner, last.owner_size_and_type >> 16);
    if (std::ranges::equal(last_owner, owner)) return last.owner;
  }
  const auto at = static_cast<uint32_t>(octets.size);
  octets.put_all(owner);
  return at;
}

// Reads one record. On failure `place` is unchanged, but the free space after it may have been
// written.
bool read_record(Octets message, const Zone& zone, Place& place) noexcept {
  size_t at = place.message_at;
  Name owner;
  if (!read_name(message, at, owner) || at + record_head_size > message.size()) return false;

  // The owner is followed by the type, the class at offset 2, the TTL at 4, and the RDATA's length
  // at 8.
  const auto row = std::ranges::find(type_rows, read_u16(&message[at]), &TypeRow::type);
  if (row == type_rows.end() || read_u16(&message[at + 2]) != class_in) return false;
  const uint32_t ttl = read_u32(&message[at + 4]);
  const size_t end = at + record_head_size + read_u16(&message[at + 8]);
  lower_name(owner);
  if (ttl > highest_ttl || end > message.size() || !is_in_zone(owner.octets(), zone.apex))
    return false;

  Output text = {zone.text, place.text_size};
  put_name(text, owner.octets());
  text.put(' ');
  text.put_number(ttl);
  text.put_all(row->text);

  Output octets = {zone.octets, place.octets_size};
  const uint32_t owner_at = put_owner(zone, place.record_count, owner.octets(), octets);
  const size_t rdata_at = octets.size;
  if (!put_rdata(*row, message.first(end), at + record_head_size, text, octets)) return false;
  text.put('\n');
  if (!text.fits() || !octets.fits()) return false;

  zone.records[place.record_count] = {
      .owner = owner_at,
      .owner_size_and_type = static_cast<uint32_t>(owner.size) << 16 | row->type,
      .ttl = ttl,
      .rdata = static_cast<uint32_t>(rdata_at),
      .rdata_size = static_cast<uint32_t>(octets.size - rdata_at),
      .line = place.record_count + 1,
  };
  place.message_at = static_cast<uint32_t>(end);
  place.records_left -= 1;
  place.text_size = static_cast<uint32_t>(text.size);
  place.octets_size = static_cast<uint32_t>(octets.size);
  place.record_count += 1;
  return true;
}

}  // namespace

void read_records(Octets message, const Zone& zone, Place& place) noexcept {
  while (place.records_left > 0 && place.text_size < place.text_stop) {
    if (place.record_count >= zone.records.size() || !read_record(message, zone, place)) return;
  }
}

}  // namespace azimuth::run
