// SPDX-License-Identifier: Apache-2.0
//
// Answers queries for forwarded zones from their cache. The transfer thread may overwrite an entry
// while it is read. So its header is copied once, and no answer is sent until `is_intact` has
// confirmed the entry. An entry holds a whole answer, or the access rules of a zone. Its key is a
// name, a `question` (type and class), and a `variant` (flags that tell entries of one question
// apart). Twin of src/serving/answer/cached.ts and src/serving/table/cache-entries.ts.
#include "src/kernel/cached.hh"

#include <algorithm>
#include <cstring>

#include "src/hash.hh"

namespace azimuth {

namespace {

// Header flags in the fourth octet of a message.
constexpr uint32_t flag_ra = 0x80;
constexpr uint32_t flag_cd = 0x10;

struct Entry {
  uint32_t place;  // 0 if there is none.
  ForwardEntry head;
  const uint8_t* data;
};

template <typename T>
T load(T& word, std::memory_order order = std::memory_order_relaxed) noexcept {
  return std::atomic_ref(word).load(order);
}

// The index is set-associative: the hash selects a set of ways. A way has a tag, the top 16 bits of
// the hash, and a place, the position of its entry in a ring of octets.
Entry find_entry(std::span<uint8_t> cache, const EntryKey& key) noexcept {
  const uint32_t hash = hash_of(cache, key);
  auto* ways = reinterpret_cast<ForwardWay*>(&cache[sizeof(ForwardRing)]);
  for (ForwardWay& way :
       std::span(ways + (hash & (forward_sets - 1)) * forward_ways, forward_ways)) {
    if (load(way.tag) != hash >> 16) continue;
    const uint32_t place = load(way.place, std::memory_order_acquire);
    if (place == 0) continue;

    // The mask turns the place into an offset within the ring, aligned to 4 octets.
    const uint8_t* at = &cache[forward_entries_at + (place & (forward_octets - 4))];
    ForwardEntry head;
    std::memcpy(&head, at, sizeof head);
    const uint8_t* name = at + sizeof head;
    if (head.question != key.question || head.variant != key.variant) continue;
    if (head.name_size != key.name.size()) continue;
    if (std::memcmp(name, key.name.data(), key.name.size()) != 0) continue;

    // Store only if needed: a store for each query would bounce the cache line between processors.
    if (load(way.used) == 0) std::atomic_ref(way.used).store(1, std::memory_order_relaxed);
    return {place, head, name + key.name.size()};
  }
  return {};
}

// Whether the entry was not overwritten while it was read. The writer advances `oldest` past an
// entry before it reuses its space.
bool is_intact(std::span<uint8_t> cache, const Entry& entry) noexcept {
  std::atomic_thread_fence(std::memory_order_acquire);
  const uint32_t oldest = load(reinterpret_cast<ForwardRing*>(cache.data())->oldest);
  // Places grow and wrap around, so they are compared by their signed difference.
  return static_cast<int32_t>(entry.place - oldest) > 0;
}

bool matches_rule(const ForwardRule& rule, const PacketSlot& slot) noexcept {
  // Family 0 matches both IPv4 and IPv6.
  if (rule.family != 0 && rule.family != slot.family) return false;
  if (rule.tls != 0 && slot.transport != static_cast<uint8_t>(Transport::Tls)) return false;
  const int bits = std::min<int>(rule.bits, 128);
  for (int i = 0; i * 8 < bits; i += 1) {
    // In the last octet of the prefix, the shift drops the host bits.
    if ((rule.address[i] ^ slot.client[i]) >> std::max(i * 8 + 8 - bits, 0) != 0) return false;
  }
  return true;
}

std::span<const uint8_t> name_from(const NameScratch& name, uint32_t label) noexcept {
  return std::span(name.octets).first(name.size).subspan(name.label_at[label]);
}

// Whether the client matches an access rule of the forwarded zone. The rules are a cache entry too.
bool is_allowed(Kernel& k) noexcept {
  const auto apex = name_from(*k.name, k.name->label_count - k.found.apex_labels);
  const Entry rules = find_entry(k.forwarded, {apex, 0, static_cast<uint32_t>(ForwardFlag::Rules)});
  for (size_t i = 0; i < rules.head.data_size / sizeof(ForwardRule); i += 1) {
    ForwardRule rule;
    std::memcpy(&rule, rules.data + i * sizeof rule, sizeof rule);
    if (matches_rule(rule, *k.slot)) return is_intact(k.forwarded, rules);
  }
  return false;
}

// Returns the cached answer to the query, with place 0 if there is none. `cd` is the query's CD
// flag.
Entry find_answer(Kernel& k, uint32_t cd) noexcept {
  const Question& q = *k.question;
  // Answers are cached separately for each zone and for each combination of DO and CD.
  uint32_t variant = k.found.apex_labels << 8;
  if (q.dnssec_ok != 0) variant |= static_cast<uint32_t>(ForwardFlag::DnssecOk);
  if (cd != 0) variant |= static_cast<uint32_t>(ForwardFlag::CheckingDisabled);
  return find_entry(k.forwarded, {name_from(*k.name, 0), q.type << 16 | q.class_, variant});
}

// Subtracts `age_secs` from the TTL of each record. Returns false if the number of records differs
// from the counts in `out`.
bool lower_ttls(const Writer& out, std::span<uint8_t> records, uint32_t age_secs) noexcept {
  uint32_t at = 0;
  for (uint32_t left = out.answers + out.authorities + out.additionals; left > 0; left -= 1) {
    at = skip_name(records, at);
    // After the owner: type (2 octets), class (2), TTL (4), RDLENGTH (2).
    if (at == 0 || at + 10 > records.size()) return false;
    const uint32_t ttl = std::max(read_u32(&records[at + 4]), age_secs) - age_secs;
    write_u16(&records[at + 4], ttl >> 16);
    write_u16(&records[at + 6], ttl);
    at += 10 + read_u16(&records[at + 8]);
  }
  return at == records.size();
}

// Writes the records of a fresh entry after the question, or sets TC if they do not fit. Returns
// false if the entry cannot be used.
bool copy_answer(Kernel& k, Question& q, const Entry& entry) noexcept {
  Writer& out = k.out;
  const PacketSlot& slot = *k.slot;
  const uint32_t age_secs = slot.now_ms.since(entry.head.stored_ms) / 1000;
  if (entry.head.data_size < q.end || age_secs >= entry.head.ttl_secs) return false;

  // The entry is a whole message with the same question, so its records begin at `q.end` too.
  const uint32_t size = entry.head.data_size - q.end;
  // The RCODE is the low four bits of octet 3. The header's record counts are at 6, 8 and 10.
  out.rcode = entry.data[3] & 15u;
  if (q.edns != 0) {
    // Only our own zones have these options, so no space is reserved for them.
    q.options &= ~(has_zoneversion | has_expire);
    out.reserve = reserve_opt(k);
  }

  if (!fits(out, size)) {
    clear(out, q.end);
    out.truncated = 1;
    return is_intact(k.forwarded, entry);
  }

  if (slot.size_in + size > slot.room) return false;
  // Copy behind the request first: if the entry turns out to be overwritten, the slow path needs
  // the request intact.
  uint8_t* draft = out.message + slot.size_in;
  std::memcpy(draft, entry.data + q.end, size);
  out.answers = read_u16(entry.data + 6);
  out.authorities = read_u16(entry.data + 8);
  out.additionals = read_u16(entry.data + 10);

  if (!is_intact(k.forwarded, entry) || !lower_ttls(out, {draft, size}, age_secs)) return false;
  std::memmove(out.message + q.end, draft, size);
  out.at = q.end + size;
  return true;
}

}  // namespace

uint32_t hash_of(std::span<const uint8_t> cache, const EntryKey& key) noexcept {
  const uint32_t seed = reinterpret_cast<const ForwardRing*>(cache.data())->seed;
  return mix_hash(mix_hash(hash_label(seed, key.name) ^ key.question) ^ key.variant);
}

bool answer_cached(Kernel& k, Question& q) noexcept {
  if (k.forwarded.size() < forward_memory_size || !is_allowed(k)) return false;

  Writer& out = k.out;
  const uint32_t cd = out.message[3] & flag_cd;
  const Entry entry = find_answer(k, cd);
  if (entry.place == 0 || !copy_answer(k, q, entry)) return false;

  const bool udp = k.slot->transport == static_cast<uint8_t>(Transport::Udp);
  if (is_large(out, *k.slot) && udp) throttle_large(k);
  if (q.edns != 0) {
    k.opt.error = ExtendedError::none;
    // Neither an extended RCODE nor an ECS scope, hence the two zeros.
    write_opt(out, q, 0, k.answer_size_max, 0);
    append_options(k);
  }

  k.slot->size_out = finish(out, q);
  // `finish` writes the header of an authoritative server. A forwarded answer has RA and CD.
  out.message[3] = static_cast<uint8_t>(flag_ra | cd | out.rcode);
  k.slot->verdict = static_cast<uint8_t>(Verdict::Ok);
  k.count(offsetof(Counters, forward_cached));
  return true;
}

}  // namespace azimuth
