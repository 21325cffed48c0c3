// SPDX-License-Identifier: Apache-2.0
//
// Internal header of the small zone compiler (small_zone.hh): the tokenizer for zone files, and the
// functions that parse fields and append their wire form to the pool of the Draft.
#pragma once
#include <optional>

#include "src/zones/small_zone.hh"

namespace azimuth::small {

struct Token {
  Octets text;  // Without its quotes, but with its escapes unresolved.
  bool is_quoted = false;
};

// Twin of src/dns/protocol/tokens.ts. Malformed or non-ASCII input ends the text and marks it as
// broken, so that the zone is declined.
class Tokens {
 public:
  explicit Tokens(Octets text) noexcept : text_(text) {}

  bool is_at_end() const noexcept { return at_ >= text_.size(); }
  // After the last entry it is beyond the text, unless that ends with a newline.
  size_t position() const noexcept { return at_; }
  // The next octet. The text must not be at its end.
  uint8_t peek() const noexcept { return text_[at_]; }
  // Skips blanks, comments and parentheses; false at the end of the entry.
  bool has_token() noexcept;
  // Takes the next token. Call it only after has_token has returned true.
  Token take() noexcept;
  // The next token; empty if there is none, or if it is quoted.
  Octets take_word() noexcept;
  // Goes to the next entry; false if this one has more tokens, or is broken.
  bool end_entry() noexcept;

 private:
  Token give_up() noexcept;

  Octets text_;
  size_t at_ = 0;
  size_t depth_ = 0;
  bool is_broken_ = false;
};

inline bool is_digit(uint8_t octet) noexcept { return octet >= '0' && octet <= '9'; }

// Whether a token is this word, which is given in lower case.
inline bool is_word(Octets token, std::string_view word) noexcept {
  return std::ranges::equal(token, word, [](uint8_t a, char b) { return lowered(a) == b; });
}

// Parses a decimal number of at most `max`.
std::optional<uint32_t> number_of(Octets token, uint32_t max) noexcept;
// Parses a time in seconds, or with units as in 1h30m.
std::optional<uint32_t> period_of(Octets token) noexcept;
// Looks up a mnemonic or TYPEnnn; null for an unsupported type.
const TypeRow* type_of(Octets token) noexcept;
// Returns the row of a type if it is supported and the RDATA is valid for it, else null.
const TypeRow* find_valid_row(uint32_t type, Octets rdata) noexcept;
// Returns the name at the start of any octets; empty if it is malformed or not ASCII.
Octets find_valid_name(Octets octets) noexcept;

// Removes and returns the text before the next `separator`, which stays in `text`.
inline Octets take_part(Octets& text, uint8_t separator) noexcept {
  const Octets part = {text.begin(), std::ranges::find(text, separator)};
  text = text.subspan(part.size());
  return part;
}

inline void put(Draft& draft, uint32_t octet) noexcept {
  draft.pool[draft.pool_size] = static_cast<uint8_t>(octet);
  draft.pool_size += 1;
}

// Appends a big-endian number of `width` octets. False if there is no value.
inline bool put_number(Draft& draft, std::optional<uint32_t> value, uint32_t width) noexcept {
  if (!value) return false;
  for (; width > 0; width -= 1) put(draft, *value >> (8 * (width - 1)));
  return true;
}

inline void put_all(Draft& draft, Octets octets) noexcept {
  std::ranges::copy(octets, draft.pool.subspan(draft.pool_size, octets.size()).begin());
  draft.pool_size += octets.size();
}

// The usual keys of SVCB and HTTPS (RFC 9460 §14.3.2, RFC 9461 §5, RFC 9540 §4).
enum ParamKey : uint32_t {
  key_mandatory,
  key_alpn,
  key_no_default_alpn,
  key_port,
  key_ipv4hint,
  key_ech,
  key_ipv6hint,
  key_dohpath,
  key_ohttp
};

// A set of ParamKey.
struct ParamKeys {
  uint32_t bits = 0;

  bool has(uint32_t key) const noexcept { return (bits >> key & 1) != 0; }
  // False if the key is already in the set.
  bool add(uint32_t key) noexcept {
    const bool is_new = !has(key);
    bits |= 1u << key;
    return is_new;
  }
};

// Validates parameters in wire form and returns their keys; nothing if they are malformed or have
// an unsupported key.
std::optional<ParamKeys> keys_of(Octets params) noexcept;

// These append to the pool, and return false to decline.
bool read_ipv4(Draft& draft, Octets text) noexcept;
bool read_ipv6(Draft& draft, Octets text) noexcept;
// Reads all remaining tokens, if any. `keys_of` validates the result.
bool read_params(Draft& draft, Tokens& tokens) noexcept;

// These append to the pool and return the written octets, or an empty span to decline.
Octets read_name(Draft& draft, Octets token, Octets origin) noexcept;
Octets read_rdata(Draft& draft, const TypeRow& row, Tokens& tokens, Octets origin) noexcept;

}  // namespace azimuth::small
