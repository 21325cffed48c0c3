// SPDX-License-Identifier: Apache-2.0
//
// The first step of the small zone compiler (small_zone.hh): it splits the text of a zone file into
// tokens, and reads its entries into records. Twin of src/dns/protocol/tokens.ts, and of scan.ts,
// record.ts and directives.ts in src/dns/zone.
#include <cstring>
#include <utility>

#include "src/mix.hh"
#include "src/zones/small_zone_text.hh"

namespace azimuth::small {

namespace {

constexpr uint32_t ttl_max = 0x7fffffff;

using OctetSet = std::array<bool, 256>;

// With `has_upper_half`, the set also has all octets from 0x80 on, which are not ASCII.
constexpr OctetSet set_of(std::string_view members, bool has_upper_half) noexcept {
  OctetSet set = {};
  for (const char member : members) set[static_cast<uint8_t>(member)] = true;
  std::fill(set.begin() + 0x80, set.end(), has_upper_half);
  return set;
}

constexpr OctetSet ends_token = set_of(" \t\r\n;()\"", false);
// The octets that need special handling inside a token.
constexpr OctetSet special_in_word = set_of(" \t\r\n;()\"\\", true);
constexpr OctetSet special_in_quotes = set_of("\n\"\\", true);

}  // namespace

// Skips blanks, comments and parentheses, and returns whether the entry has another token. `depth_`
// counts the open parentheses, within which a newline does not end the entry.
bool Tokens::has_token() noexcept {
  for (; !is_at_end(); at_ += 1) {
    const uint8_t octet = peek();
    if (!ends_token[octet] || octet == '"') return true;
    if (octet == '\n' && depth_ == 0) return false;

    if (octet == '(') depth_ += 1;
    if (octet == ')') {
      if (depth_ == 0) give_up();
      else depth_ -= 1;
    }
    if (octet == ';') {
      while (at_ + 1 < text_.size() && text_[at_ + 1] != '\n') at_ += 1;
    }
  }
  return false;
}

Token Tokens::take() noexcept {
  const bool is_quoted = peek() == '"';
  const size_t from = at_ + (is_quoted ? 1 : 0);
  const OctetSet& special = is_quoted ? special_in_quotes : special_in_word;

  size_t at = from;
  // Finds the end of the token. An escaped character never ends it. A newline inside it, an escaped
  // CR, or an octet that is not ASCII makes the tokenizer give up.
  for (; at < text_.size(); at += 1) {
    uint8_t octet = text_[at];
    if (!special[octet]) continue;
    if (is_quoted ? octet == '"' : ends_token[octet]) break;
    if (octet == '\\') {
      at += 1;
      if (at == text_.size() || text_[at] == '\r') return give_up();
      octet = text_[at];
    }
    if (octet >= 0x80 || octet == '\n') return give_up();
  }

  if (is_quoted && at == text_.size()) return give_up();
  // src/dns/zone/ahead.ts would read this as a directive, even within parentheses.
  if (!is_quoted && depth_ > 0 && text_[from] == '$') return give_up();

  at_ = at + (is_quoted ? 1 : 0);
  return {text_.subspan(from, at - from), is_quoted};
}

Octets Tokens::take_word() noexcept {
  if (!has_token()) return {};
  const Token token = take();
  return token.is_quoted ? Octets() : token.text;
}

bool Tokens::end_entry() noexcept {
  if (has_token() || is_broken_ || depth_ > 0) return false;
  at_ += 1;
  return true;
}

// Marks the text as broken and skips the rest of it, so that the zone is declined.
Token Tokens::give_up() noexcept {
  is_broken_ = true;
  at_ = text_.size();
  return {};
}

namespace {

// The scanner's state, with the values that an entry inherits from earlier ones.
struct Scanner {
  Draft& draft;
  Tokens tokens;
  Octets origin;
  Octets owner = {};
  uint32_t owner_hash = 0;
  std::optional<uint32_t> ttl_default = {};
  uint32_t ttl_last = no_ttl;
};

// Adds `size` and a record's overhead to the zone's size bound; false if it gets too large (Z3).
bool reserve_room(Draft& draft, size_t size) noexcept {
  draft.size_bound += record_room + size;
  return draft.size_bound <= draft.out.size();
}

bool add_record(Draft& draft, Record record) noexcept {
  if (draft.record_count == draft.records.size()) return false;
  if (!reserve_room(draft, record.owner.size() + record.rdata.size())) return false;
  record.mixed = mix_hash(record.hash);
  draft.records[draft.record_count] = record;
  draft.record_count += 1;
  return true;
}

// Converts the name at the end of the pool to lower case.
void lower_last(Draft& draft, Octets name) noexcept {
  for (uint8_t& octet : draft.pool.subspan(draft.pool_size - name.size(), name.size())) {
    octet = lowered(octet);
  }
}

uint32_t hash_owner(const Draft& draft, Octets owner) noexcept {
  return hash_name(owner, draft.apex.size(), draft.apex_hash);
}

// Adds a placeholder record for each ancestor of an owner below the apex. Those that it shares
// with the `previous` owner exist already.
bool add_ancestors(Draft& draft, Octets owner, Octets previous) noexcept {
  if (owner.size() == draft.apex.size()) return true;
  for (Octets ancestor = parent_of(owner); ancestor.size() > draft.apex.size();
       ancestor = parent_of(ancestor)) {
    while (previous.size() > ancestor.size()) previous = parent_of(previous);
    if (std::ranges::equal(previous, ancestor)) break;
    // A placeholder has type 0 and no RDATA. It makes an empty non-terminal exist.
    if (!add_record(draft, {hash_owner(draft, ancestor), 0, 0, 0, nullptr, ancestor, {}}))
      return false;
  }
  return true;
}

// Sets the current owner.
bool read_owner(Scanner& scanner, Octets token) noexcept {
  Draft& draft = scanner.draft;
  const Octets owner = read_name(draft, token, scanner.origin);
  if (owner.empty() || !is_in_zone(draft, owner)) return false;
  lower_last(draft, owner);

  scanner.owner_hash = hash_owner(draft, owner);
  return add_ancestors(draft, owner, std::exchange(scanner.owner, owner));
}

// Reads the rest of a record after the owner: TTL and class in either order, type and RDATA.
bool read_record(Scanner& scanner) noexcept {
  std::optional<uint32_t> ttl;
  bool has_class = false;
  Octets token = scanner.tokens.take_word();
  for (; !token.empty(); token = scanner.tokens.take_word()) {
    if (is_digit(token[0]) && !ttl) {
      ttl = period_of(token);
      if (!ttl) return false;
      scanner.ttl_last = *ttl;
    } else if (!has_class && is_word(token, "in")) {
      has_class = true;
    } else {
      break;
    }
  }

  if (!ttl) ttl = scanner.ttl_default;
  const TypeRow* row = type_of(token);
  if (row == nullptr || !ttl || *ttl > ttl_max || scanner.owner.empty()) return false;

  const Octets rdata = read_rdata(scanner.draft, *row, scanner.tokens, scanner.origin);
  // The 0 is the mixed hash, which `add_record` fills in.
  return !rdata.empty() && add_record(scanner.draft, {scanner.owner_hash, 0, *ttl, row->type, row,
                                                      scanner.owner, rdata});
}

bool read_directive(Scanner& scanner, Octets directive) noexcept {
  const Octets argument = scanner.tokens.take_word();
  if (is_word(directive, "$ttl")) {
    scanner.ttl_default = period_of(argument);
    return scanner.ttl_default.has_value();
  }

  if (!is_word(directive, "$origin")) return false;
  scanner.origin = read_name(scanner.draft, argument, scanner.origin);
  return !scanner.origin.empty() && reserve_room(scanner.draft, scanner.origin.size());
}

bool read_entry(Scanner& scanner) noexcept {
  // A line that begins with a blank keeps the previous owner.
  const bool has_owner = scanner.tokens.peek() != ' ' && scanner.tokens.peek() != '\t';
  if (!scanner.tokens.has_token()) return true;
  if (!has_owner) return read_record(scanner);

  const Octets first = scanner.tokens.take_word();
  if (!first.empty() && first[0] == '$') return read_directive(scanner, first);
  return read_owner(scanner, first) && read_record(scanner);
}

bool begins_with(Octets text, std::string_view start) noexcept {
  return text.size() >= start.size() && std::memcmp(text.data(), start.data(), start.size()) == 0;
}

// Whether this may be a plain zone file. The other formats that src/dns/zone/encoding.ts detects
// begin with a token that is declined anyway.
bool is_master_text(Octets text) noexcept {
  if (text.empty()) return false;
  return std::memchr(text.data(), 0, text.size()) == nullptr && !begins_with(text, ";BIND LOG");
}

bool begin_zone(Draft& draft, Octets apex) noexcept {
  static constexpr std::array<uint8_t, 1> root = {0};
  draft.pool_size = 0;
  draft.record_count = 0;
  draft.checkpoint_count = 0;
  draft.size_bound = zone_room;

  draft.apex = read_name(draft, apex, root);
  if (draft.apex.empty()) return false;

  lower_last(draft, draft.apex);
  draft.apex_hash = hash_name(draft.apex, root.size(), name_hash_root);
  draft.apex_labels = 0;
  for (Octets name = draft.apex; name[0] != 0; name = parent_of(name)) draft.apex_labels += 1;
  return true;
}

// Takes a checkpoint if the last one is far enough behind. The start of a text needs none.
void note_checkpoint(const Scanner& scanner, size_t at) noexcept {
  Draft& draft = scanner.draft;
  const size_t count = draft.checkpoint_count;
  if (count == draft.checkpoints.size() || scanner.owner.empty()) return;
  if (at < (count == 0 ? 0 : draft.checkpoints[count - 1].at) + checkpoint_distance) return;

  draft.checkpoints[count] = {static_cast<uint32_t>(at), scanner.ttl_default.value_or(no_ttl),
                              scanner.ttl_last, scanner.origin, scanner.owner};
  draft.checkpoint_count += 1;
}

}  // namespace

bool scan(Draft& draft, Octets apex, Octets text) noexcept {
  if (!is_master_text(text) || !begin_zone(draft, apex)) return false;

  constexpr std::string_view byte_order_mark = "\xef\xbb\xbf";
  Scanner scanner = {.draft = draft, .tokens = Tokens({}), .origin = draft.apex};
  for (size_t at = begins_with(text, byte_order_mark) ? byte_order_mark.size() : 0;
       at < text.size(); at += scanner.tokens.position()) {
    note_checkpoint(scanner, at);
    // An entry sees only so much of the text, which bounds what it adds to the pool (Z3).
    const size_t size = std::min(text.size() - at, text_size_max);
    scanner.tokens = Tokens(text.subspan(at, size));
    if (!read_entry(scanner) || !scanner.tokens.end_entry()) return false;
    if (scanner.tokens.position() > size && at + size < text.size()) return false;
  }
  return true;
}

bool scan_wire(Draft& draft, Octets apex, Octets wire) noexcept {
  // Type, class, TTL and the length of the RDATA.
  constexpr size_t head_size = 10;
  if (!begin_zone(draft, apex)) return false;

  for (Octets previous; !wire.empty();) {
    const Octets owner = find_valid_name(wire);
    if (owner.empty() || wire.size() < owner.size() + head_size) return false;
    const uint8_t* const head = &wire[owner.size()];
    wire = wire.subspan(owner.size() + head_size);
    if (wire.size() < read_u16(head + 8)) return false;
    const Octets rdata = wire.first(read_u16(head + 8));
    wire = wire.subspan(rdata.size());

    const TypeRow* const row = find_valid_row(read_u16(head), rdata);
    const uint32_t ttl = read_u32(head + 4);
    if (row == nullptr || read_u16(head + 2) != class_in || ttl > ttl_max) return false;

    if (!std::ranges::equal(owner, previous)) {
      const bool is_lower = std::ranges::equal(owner, owner, {}, {}, lowered);
      if (!is_lower || !is_in_zone(draft, owner) || !add_ancestors(draft, owner, previous))
        return false;
      previous = owner;
    }
    if (!add_record(draft, {hash_owner(draft, owner), 0, ttl, row->type, row, owner, rdata}))
      return false;
  }
  return true;
}

}  // namespace azimuth::small
