// SPDX-License-Identifier: Apache-2.0
//
// Parses names and RDATA for the small zone compiler (small_zone.hh), and appends their wire form
// to the pool of the Draft. It supports only common types. Twin of names.ts, fields.ts and rdata.ts
// in src/dns/protocol, and of src/base/common/address.ts.
#include "src/zones/small_zone_text.hh"

namespace azimuth::small {

namespace {

using enum Field;

// Columns: mnemonic, type, fields, name_count, name_at, is_compressible, is_followed.
constexpr std::array<TypeRow, 16> type_rows = {{
    {"a", type_a, {ipv4}},
    {"ns", type_ns, {name}, 1, 0, true, true},
    {"cname", type_cname, {name}, 1, 0, true},
    {"soa", type_soa, {name, name, u32, period, period, period, period}, 2, 0, true},
    {"mx", 15, {u16, name}, 1, 2, true, true},
    {"txt", type_txt, {strings}},
    {"aaaa", type_aaaa, {ipv6}},
    {"ptr", 12, {name}, 1, 0, true},
    {"srv", 33, {u16, u16, u16, name}, 1, 6, false, true},
    {"ds", type_ds, {u16, u8, u8, hex}},
    {"sshfp", 44, {u8, u8, hex}},
    {"tlsa", 52, {u8, u8, u8, hex}},
    {"svcb", type_svcb, {u16, name, params}, 1, 2, false, true},
    {"https", 65, {u16, name, params}, 1, 2, false, true},
    {"spf", 99, {strings}},
    {"caa", 257, {u8, tag, rest}},
}};

constexpr size_t string_size_max = 255;

Octets written_since(const Draft& draft, size_t start) noexcept {
  return Octets(draft.pool).subspan(start, draft.pool_size - start);
}

// No octet has this value.
constexpr uint32_t no_stop = 0x100;

// Consumes `text` and writes it with its escapes resolved. Stops before the octet `stop`, or after
// `size_max` octets. False for a malformed escape.
bool put_decoded(Draft& draft, Octets& text, size_t size_max, uint32_t stop = no_stop) noexcept {
  // Each round copies plain text up to the next backslash, and then resolves that escape.
  for (const size_t end = draft.pool_size + size_max;;) {
    const size_t limit = std::min(text.size(), end - draft.pool_size);
    size_t plain_size = 0;
    while (plain_size < limit && text[plain_size] != '\\' && text[plain_size] != stop)
      plain_size += 1;
    put_all(draft, text.first(plain_size));
    text = text.subspan(plain_size);
    if (plain_size == limit || text[0] == stop) return true;

    // An escape is \DDD with three decimal digits, or \X for the character X.
    const size_t size = text.size() > 1 && is_digit(text[1]) ? 4 : 2;
    if (size > text.size()) return false;
    if (!put_number(draft, size == 4 ? number_of(text.subspan(1, 3), 0xff) : text[1], 1))
      return false;
    text = text.subspan(size);
  }
}

std::optional<uint32_t> hex_number(Octets digits) noexcept {
  if (digits.empty() || digits.size() > 4) return {};
  uint32_t value = 0;
  for (const uint8_t octet : digits) {
    // 0 to 5 for a to f. Any octet below `a` wraps to a large number.
    const uint32_t letter = lowered(octet) - uint32_t{'a'};
    if (!is_digit(octet) && letter > 5) return {};
    value = value << 4 | (is_digit(octet) ? octet - uint32_t{'0'} : letter + 10);
  }
  return value;
}

// Reads IPv6 groups separated by single colons. The text may be empty.
bool read_groups(Draft& draft, Octets text) noexcept {
  if (text.empty()) return true;
  for (;; text = text.subspan(1)) {
    if (!put_number(draft, hex_number(take_part(text, ':')), 2)) return false;
    if (text.empty()) return true;
  }
}

// Writes the text as one or more character-strings of up to 255 octets.
bool read_strings(Draft& draft, Octets text) noexcept {
  do {
    const size_t head = draft.pool_size;
    put(draft, 0);
    if (!put_decoded(draft, text, string_size_max)) return false;
    draft.pool[head] = static_cast<uint8_t>(draft.pool_size - head - 1);
  } while (!text.empty());
  return true;
}

// Reads all remaining tokens as hex digits. There must be at least one.
bool read_hex(Draft& draft, Tokens& tokens) noexcept {
  do {
    Octets digits = tokens.take_word();
    if (digits.empty() || digits.size() % 2 != 0) return false;
    for (; !digits.empty(); digits = digits.subspan(2)) {
      if (!put_number(draft, hex_number(digits.first(2)), 1)) return false;
    }
  } while (tokens.has_token());
  return true;
}

// Reads one field from its text, and appends its wire form. `is_valid` checks the result later.
bool read_field(Draft& draft, Field field, Tokens& tokens, Octets origin) noexcept {
  if (field == params) return read_params(draft, tokens);
  if (!tokens.has_token()) return false;
  switch (field) {
    case ipv4:
      return read_ipv4(draft, tokens.take_word());
    case ipv6:
      return read_ipv6(draft, tokens.take_word());
    case name:
      return !read_name(draft, tokens.take_word(), origin).empty();
    case u8:
      return put_number(draft, number_of(tokens.take_word(), 0xff), 1);
    case u16:
      return put_number(draft, number_of(tokens.take_word(), 0xffff), 2);
    case u32:
      return put_number(draft, number_of(tokens.take_word(), 0xffffffff), 4);
    case period:
      return put_number(draft, period_of(tokens.take_word()), 4);
    case strings:
      while (tokens.has_token()) {
        if (!read_strings(draft, tokens.take().text)) return false;
      }
      return true;
    case tag: {
      const Octets text = tokens.take_word();
      return text.size() <= string_size_max && read_strings(draft, text);
    }
    case rest: {
      Octets text = tokens.take().text;
      return put_decoded(draft, text, text.size());
    }
    default:
      return read_hex(draft, tokens);
  }
}

constexpr size_t malformed = ~size_t{0};

// Returns the size of the name at the start of `octets`, or `malformed`. Non-ASCII names are
// declined too, because the reference may warn about them.
size_t name_size(Octets octets) noexcept {
  size_t at = 0;
  while (at < octets.size() && octets[at] != 0) {
    if (octets[at] > label_size_max) return malformed;
    at += 1u + octets[at];
  }
  if (at >= octets.size() || at >= name_size_max) return malformed;

  uint32_t all_bits = 0;
  for (const uint8_t octet : octets.first(at)) all_bits |= octet;
  return all_bits < 0x80 ? at + 1 : malformed;
}

// Returns the size of a CAA tag with its length octet, or `malformed`. A tag has only letters and
// digits.
size_t tag_size(Octets octets) noexcept {
  if (octets.empty() || octets[0] == 0 || octets[0] >= octets.size()) return malformed;
  const bool is_plain = std::ranges::all_of(octets.subspan(1, octets[0]), [](uint8_t c) {
    return is_digit(c) || (lowered(c) >= 'a' && lowered(c) <= 'z');
  });
  return is_plain ? 1u + octets[0] : malformed;
}

// Returns the size of the field at the start of `octets`; more than their size if it is invalid.
size_t field_size(Field field, Octets octets) noexcept {
  switch (field) {
    case none:
      return 0;
    case u8:
      return 1;
    case u16:
      return 2;
    case ipv6:
      return 16;
    case name:
      return name_size(octets);
    case tag:
      return tag_size(octets);
    case rest:
      return octets.size();
    case params:
      return keys_of(octets) ? octets.size() : malformed;
    case hex:
      return std::max<size_t>(octets.size(), 1);
    case strings: {
      size_t at = 0;
      while (at < octets.size()) at += 1u + octets[at];
      return at;
    }
    // ipv4, u32 and period.
    default:
      return 4;
  }
}

bool is_valid(const TypeRow& row, Octets rdata) noexcept {
  for (const Field field : row.fields) {
    const size_t size = field_size(field, rdata);
    if (size > rdata.size()) return false;
    rdata = rdata.subspan(size);
  }
  return rdata.empty();
}

// Takes the `\#` of RFC 3597 §5, if it is next.
bool take_generic_mark(Tokens& tokens) noexcept {
  if (!tokens.has_token() || tokens.peek() != '\\') return false;
  Tokens lookahead = tokens;
  if (!is_word(lookahead.take_word(), "\\#")) return false;
  tokens = lookahead;
  return true;
}

uint32_t unit_secs(uint8_t letter) noexcept {
  switch (lowered(letter)) {
    case 's':
      return 1;
    case 'm':
      return 60;
    case 'h':
      return 3600;
    case 'd':
      return 86'400;
    case 'w':
      return 604'800;
    default:
      return 0;
  }
}

}  // namespace

std::optional<uint32_t> number_of(Octets token, uint32_t max) noexcept {
  if (token.empty()) return {};
  uint64_t value = 0;
  for (const uint8_t octet : token) {
    value = value * 10 + (octet & 0xfu);
    if (!is_digit(octet) || value > max) return {};
  }
  return static_cast<uint32_t>(value);
}

std::optional<uint32_t> period_of(Octets token) noexcept {
  constexpr uint32_t max = 0xffffffff;
  if (token.empty() || is_digit(token.back())) return number_of(token, max);

  uint64_t total = 0;
  while (!token.empty()) {
    const Octets digits = {token.begin(), std::ranges::find_if_not(token, is_digit)};
    const std::optional<uint32_t> count = number_of(digits, max);
    const uint32_t unit = unit_secs(token[digits.size()]);
    if (!count || unit == 0) return {};
    total += uint64_t{*count} * unit;
    if (total > max) return {};
    token = token.subspan(digits.size() + 1);
  }
  return static_cast<uint32_t>(total);
}

const TypeRow* type_of(Octets token) noexcept {
  const bool is_numbered = token.size() > 4 && token.size() <= 9 && is_word(token.first(4), "type");
  // 0 matches no row.
  const uint32_t number = is_numbered ? number_of(token.subspan(4), 0xffff).value_or(0) : 0;
  for (const TypeRow& row : type_rows) {
    if (row.type == number || is_word(token, row.mnemonic)) return &row;
  }
  return nullptr;
}

const TypeRow* find_valid_row(uint32_t type, Octets rdata) noexcept {
  const auto row = std::ranges::find(type_rows, type, &TypeRow::type);
  return row != type_rows.end() && !rdata.empty() && is_valid(*row, rdata) ? &*row : nullptr;
}

Octets find_valid_name(Octets octets) noexcept {
  const size_t size = name_size(octets);
  return size == malformed ? Octets() : octets.first(size);
}

bool read_ipv4(Draft& draft, Octets text) noexcept {
  for (uint32_t i = 0; i < 4; i += 1) {
    if (i > 0 && text.empty()) return false;
    // Skips the dot, which `take_part` has left in the text.
    if (i > 0) text = text.subspan(1);
    const Octets part = take_part(text, '.');
    if (part.size() > 1 && part[0] == '0') return false;
    if (!put_number(draft, number_of(part, 0xff), 1)) return false;
  }
  return text.empty();
}

bool read_ipv6(Draft& draft, Octets text) noexcept {
  constexpr size_t size = 16;
  const size_t start = draft.pool_size;
  const auto gap = std::adjacent_find(text.begin(), text.end(),
                                      [](uint8_t a, uint8_t b) { return a == ':' && b == ':'; });
  if (!read_groups(draft, {text.begin(), gap})) return false;
  if (gap == text.end()) return draft.pool_size == start + size;

  // Read the groups after "::", append the missing zeros, and rotate those into the gap.
  const size_t tail = draft.pool_size;
  if (!read_groups(draft, {gap + 2, text.end()}) || draft.pool_size >= start + size) return false;
  const size_t zeros = draft.pool_size;
  while (draft.pool_size < start + size) put(draft, 0);
  std::rotate(&draft.pool[tail], &draft.pool[zeros], &draft.pool[start + size]);
  return true;
}

Octets read_name(Draft& draft, Octets token, Octets origin) noexcept {
  const size_t start = draft.pool_size;
  // An octet takes at most four characters, as \DDD.
  if (token.empty() || token.size() > 4 * name_size_max) return {};

  bool is_absolute = is_word(token, ".");
  if (is_absolute || is_word(token, "@")) token = {};
  // Each round writes one label, and fills in its length octet afterwards.
  while (!token.empty()) {
    const size_t head = draft.pool_size;
    put(draft, 0);
    if (!put_decoded(draft, token, token.size(), '.')) return {};
    const size_t size = draft.pool_size - head - 1;
    if (size == 0 || size > label_size_max) return {};
    draft.pool[head] = static_cast<uint8_t>(size);
    // What is left begins with a dot. The name is absolute if its last label is followed by one.
    is_absolute = !token.empty();
    if (is_absolute) token = token.subspan(1);
  }

  if (is_absolute) {
    put(draft, 0);
  } else {
    put_all(draft, origin);
  }

  const Octets written = written_since(draft, start);
  return name_size(written) == malformed ? Octets() : written;
}

Octets read_rdata(Draft& draft, const TypeRow& row, Tokens& tokens, Octets origin) noexcept {
  const size_t start = draft.pool_size;
  // The generic form is `\#`, the size, and hex digits.
  if (take_generic_mark(tokens)) {
    const std::optional<uint32_t> size = number_of(tokens.take_word(), 0xffff);
    if (!read_hex(draft, tokens) || size != draft.pool_size - start) return {};
  } else {
    for (const Field field : row.fields) {
      if (field != none && !read_field(draft, field, tokens, origin)) return {};
    }
  }

  const Octets rdata = written_since(draft, start);
  return is_valid(row, rdata) ? rdata : Octets();
}

}  // namespace azimuth::small
