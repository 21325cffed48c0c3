// SPDX-License-Identifier: Apache-2.0
//
// Parses and validates the parameters of SVCB and HTTPS records (RFC 9460 §2) for the small zone
// compiler (small_zone.hh). It supports the common keys, written by name and without escapes. The
// hint value `auto` is declined like any other invalid address. Twin: src/dns/protocol/svcb.ts.
#include "src/zones/small_zone_text.hh"

namespace azimuth::small {

namespace {

// Indexed by ParamKey.
constexpr std::array<std::string_view, 9> key_names = {"mandatory", "alpn",     "no-default-alpn",
                                                       "port",      "ipv4hint", "ech",
                                                       "ipv6hint",  "dohpath",  "ohttp"};

// Key and length.
constexpr size_t param_head_size = 4;
// The longest text of one value. A value grows less than sixfold in wire form: at worst three
// characters, "::,", become sixteen octets. Each key occurs once, so a record stays within the
// spare room of the pool (Z3).
constexpr size_t value_text_max = 1024;
static_assert(key_names.size() * 6 * value_text_max < text_size_max);

std::optional<uint32_t> key_of(Octets word) noexcept {
  for (uint32_t key = 0; key < key_names.size(); key += 1) {
    if (is_word(word, key_names[key])) return key;
  }
  return {};
}

// Calls `read` for each item of a comma-separated list, even for an empty one.
template <typename Read>
bool read_items(Octets text, Read read) noexcept {
  for (;; text = text.subspan(1)) {
    if (!read(take_part(text, ','))) return false;
    if (text.empty()) return true;
  }
}

// Writes the keys that `mandatory` lists, in ascending order. False for an unknown or repeated one.
bool read_mandatory(Draft& draft, Octets text) noexcept {
  ParamKeys keys;
  const bool is_read = read_items(text, [&](Octets item) {
    const std::optional<uint32_t> key = key_of(item);
    return key && keys.add(*key);
  });
  for (uint32_t key = 0; key < key_names.size(); key += 1) {
    if (keys.has(key)) put_number(draft, key, 2);
  }
  return is_read;
}

bool read_protocol(Draft& draft, Octets name) noexcept {
  if (name.size() > 0xff) return false;
  put_number(draft, static_cast<uint32_t>(name.size()), 1);
  put_all(draft, name);
  return true;
}

// RFC 4648 §4, with padding.
bool read_base64(Draft& draft, Octets text) noexcept {
  constexpr std::string_view digits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  if (text.empty() || text.size() % 4 != 0) return false;
  for (int pads = 0; pads < 2 && text.back() == '='; pads += 1) text = text.first(text.size() - 1);

  uint32_t bits = 0;
  uint32_t count = 0;
  for (const uint8_t octet : text) {
    const size_t digit = digits.find(static_cast<char>(octet));
    if (digit == digits.npos) return false;
    bits = bits << 6 | static_cast<uint32_t>(digit);
    count += 6;
    if (count < 8) continue;
    count -= 8;
    put_number(draft, bits >> count, 1);
  }
  return true;
}

bool read_value(Draft& draft, uint32_t key, Octets text) noexcept {
  if (text.size() > value_text_max || std::ranges::count(text, '\\') > 0) return false;
  switch (key) {
    case key_mandatory:
      return read_mandatory(draft, text);
    case key_alpn:
      return read_items(text, [&](Octets item) { return read_protocol(draft, item); });
    case key_port:
      return text.size() <= 5 && put_number(draft, number_of(text, 0xffff), 2);
    case key_ipv4hint:
      return read_items(text, [&](Octets item) { return read_ipv4(draft, item); });
    case key_ech:
      return read_base64(draft, text);
    case key_ipv6hint:
      return read_items(text, [&](Octets item) { return read_ipv6(draft, item); });
    default:
      put_all(draft, text);
      return true;
  }
}

// Moves the newest parameter, at `last`, to its position among the sorted ones from `first` on.
void insert_sorted(Draft& draft, size_t first, size_t last) noexcept {
  uint8_t* const pool = draft.pool.data();
  size_t at = first;
  // Stops at `last` at the latest, where the keys are equal.
  while (read_u16(pool + at) < read_u16(pool + last))
    at += param_head_size + read_u16(pool + at + 2);
  std::rotate(pool + at, pool + last, pool + draft.pool_size);
}

bool is_valid_value(uint32_t key, Octets value) noexcept {
  switch (key) {
    case key_mandatory:
    case key_ech:
    case key_dohpath:
      return !value.empty();
    case key_alpn: {
      size_t at = 0;
      while (at < value.size() && value[at] > 0) at += 1u + value[at];
      return at > 0 && at == value.size();
    }
    case key_no_default_alpn:
    case key_ohttp:
      return value.empty();
    case key_port:
      return value.size() == 2;
    case key_ipv4hint:
      return !value.empty() && value.size() % 4 == 0;
    case key_ipv6hint:
      return !value.empty() && value.size() % 16 == 0;
    default:
      return false;
  }
}

// The value of `mandatory` must list keys that are present, in ascending order, and not itself
// (§8).
bool is_valid_mandatory(Octets value, ParamKeys keys) noexcept {
  for (uint32_t previous_key = key_mandatory; value.size() >= 2; value = value.subspan(2)) {
    const uint32_t key = read_u16(value.data());
    if (key <= previous_key || key >= key_names.size() || !keys.has(key)) return false;
    previous_key = key;
  }
  return value.empty();
}

}  // namespace

bool read_params(Draft& draft, Tokens& tokens) noexcept {
  const size_t first = draft.pool_size;
  ParamKeys keys;
  while (tokens.has_token()) {
    Octets text = tokens.take_word();
    const std::optional<uint32_t> key = key_of(take_part(text, '='));
    if (!key || !keys.add(*key)) return false;

    // `text` is now empty, or begins with "=". A lone "=" directly before a quote is key="value",
    // which is two tokens.
    if (text.size() == 1 && !tokens.is_at_end() && tokens.peek() == '"') {
      text = tokens.take().text;
    } else if (!text.empty()) {
      text = text.subspan(1);
    }

    const size_t head = draft.pool_size;
    // The key, and a length of 0 that is filled in below.
    put_number(draft, *key << 16, param_head_size);
    if (!read_value(draft, *key, text)) return false;
    write_u16(&draft.pool[head + 2],
              static_cast<uint32_t>(draft.pool_size - head - param_head_size));
    insert_sorted(draft, first, head);
  }
  return true;
}

std::optional<ParamKeys> keys_of(Octets params) noexcept {
  ParamKeys keys;
  Octets mandatory;
  for (uint32_t key_min = 0; !params.empty();) {
    if (params.size() < param_head_size) return {};
    const uint32_t key = read_u16(&params[0]);
    const size_t size = read_u16(&params[2]);
    if (key < key_min || param_head_size + size > params.size()) return {};

    const Octets value = params.subspan(param_head_size, size);
    if (!is_valid_value(key, value)) return {};
    if (key == key_mandatory) mandatory = value;
    keys.add(key);
    key_min = key + 1;
    params = params.subspan(param_head_size + size);
  }

  if (!is_valid_mandatory(mandatory, keys)) return {};
  return keys;
}

}  // namespace azimuth::small
