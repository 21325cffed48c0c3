// SPDX-License-Identifier: Apache-2.0
//
// Fuzz target for the cache of forwarded zones. It fills cache entries with arbitrary octets, as a
// reader may see them while they are overwritten. It checks that the kernel stays within its
// buffers, and that a request which it passes on to the slow path is unchanged.
//
// Input: a Choice, a rule, the request, and the message of the entry for that request.
#include "src/kernel/cached.hh"

#include "fuzz/subject.hh"

namespace {

using namespace azimuth;

struct Choice {
  uint8_t bits;  // Buffer size, family and transport, as in respond.cc.
  uint8_t request_size;
  uint16_t more_data;  // Octets that the entry's head claims beyond its data.
  uint32_t position;   // Position of the entry in the ring.
  uint32_t oldest;
  uint32_t age_ms;
  uint32_t ttl_secs;
  ForwardRule rule;
};

// Returns a golden image with forwarding on, and with every zone marked as expired.
Subject& forwarding_subject() {
  static Subject subject("/zones.bin");
  static std::vector<uint8_t> cache(forward_memory_size);
  if (!subject.kernel.forwarded.empty()) return subject;
  subject.kernel.forwarded = cache;
  subject.image.tell_all(static_cast<uint32_t>(SettingsFlag::Forward));
  for (const std::span<uint8_t> octets : subject.segments) {
    const auto& segment = *reinterpret_cast<const Segment*>(octets.data());
    if (segment.kind != static_cast<uint32_t>(SegmentKind::Zone)) continue;
    reinterpret_cast<Zone*>(&octets[segment_size])->flags |=
        static_cast<uint16_t>(ZoneFlag::Expired);
  }
  return subject;
}

// Writes a cache entry at `position`, and points way `number` of the key's set to it.
void put_entry(std::span<uint8_t> cache, const EntryKey& key, uint32_t number, uint32_t position,
               ForwardEntry head, std::span<const uint8_t> data) {
  head.question = key.question;
  head.variant = key.variant;
  head.name_size = static_cast<uint8_t>(key.name.size());

  uint8_t* to = &cache[forward_entries_at + (position & (forward_octets - 4))];
  std::memcpy(to, &head, sizeof head);
  std::ranges::copy(data, std::ranges::copy(key.name, to + sizeof head).out);

  const uint32_t hash = hash_of(cache, key);
  auto* ways = reinterpret_cast<ForwardWay*>(&cache[sizeof(ForwardRing)]);
  ForwardWay& way = ways[(hash & (forward_sets - 1)) * forward_ways + number];
  way.place = position | 1;
  way.tag = static_cast<uint16_t>(hash >> 16);
}

// Stores the rule and the message under the keys that the kernel will look up for `request`.
void fill_cache(Subject& subject, const Choice& choice, std::span<const uint8_t> request,
                std::span<const uint8_t> message) {
  Kernel& k = subject.kernel;

  NameScratch name;
  Question q;
  if (parse(request, name, q) != Verdict::Ok) return;
  hash_name(name);
  const Ref zone = find_zone(k.table, subject.image.root, name, q.type);
  if (zone == 0) return;

  const uint32_t apex_labels = k.table.segment<Zone>(zone).apex_labels;
  const auto whole = std::span(name.octets).first(name.size);
  reinterpret_cast<ForwardRing*>(k.forwarded.data())->oldest = choice.oldest;

  ForwardEntry head = {};
  head.data_size = sizeof choice.rule;
  const auto apex = whole.subspan(name.label_at[name.label_count - apex_labels]);
  put_entry(k.forwarded, {apex, 0, static_cast<uint32_t>(ForwardFlag::Rules)}, 0,
            choice.position + 8192, head,
            {reinterpret_cast<const uint8_t*>(&choice.rule), sizeof choice.rule});

  head.data_size = static_cast<uint16_t>(message.size() + choice.more_data);
  head.stored_ms = WrappedMs(0 - choice.age_ms);
  head.ttl_secs = choice.ttl_secs;
  uint32_t variant = apex_labels << 8;
  if (q.dnssec_ok != 0) variant |= static_cast<uint32_t>(ForwardFlag::DnssecOk);
  if ((request[3] & 0x10) != 0) variant |= static_cast<uint32_t>(ForwardFlag::CheckingDisabled);
  put_entry(k.forwarded, {whole, q.type << 16 | q.class_, variant}, 1, choice.position, head,
            message);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  Choice choice;
  if (size < sizeof choice) return 0;
  std::memcpy(&choice, data, sizeof choice);
  const std::span rest(data + sizeof choice, std::min(size - sizeof choice, size_t{udp_size_max}));
  if (rest.size() < choice.request_size) return 0;
  const auto request = rest.first(choice.request_size);

  Subject& subject = forwarding_subject();
  fill_cache(subject, choice, request, rest.subspan(request.size()));

  static OneSlot stream_slot(tcp_size_max);
  const auto transport = static_cast<uint8_t>(choice.bits & 3);
  OneSlot& buffer = transport == 0 ? slot_of((choice.bits & 0x20) != 0) : stream_slot;
  PacketSlot& slot = buffer.slot();
  slot.family = (choice.bits & 0x40) != 0 ? 6 : 4;
  slot.transport = transport;
  buffer.put(request);

  answer_batch(subject.kernel, subject.image.root, buffer.slab(), 0, buffer.slab().size(), 1);
  require(slot.size_out <= (transport == 0 ? std::min(slot.room, 1232u) : slot.room));
  if (slot.verdict != static_cast<uint8_t>(Verdict::Slow)) return 0;
  require(slot.size_out == 0 && std::equal(request.begin(), request.end(), buffer.message()));
  return 0;
}
