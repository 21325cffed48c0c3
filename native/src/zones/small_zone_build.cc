// SPDX-License-Identifier: Apache-2.0
//
// The build step of the small zone compiler (small_zone.hh): it writes the nodes as table segments,
// a header followed by the shards. Twin of rrset.ts, name-ends.ts, slots.ts, build-shard.ts and
// buildZoneHeader in src/serving/table, which explain the format.
#include <cstring>
#include <utility>

#include "src/image/image_part.hh"
#include "src/mix.hh"
#include "src/zones/sha256.hh"
#include "src/zones/small_zone.hh"

namespace azimuth::small {

namespace {

constexpr size_t digest_size = sizeof(Segment::digest);

// Appends to `out` of a Draft, which always has room (Z3).
struct Out {
  std::span<uint8_t> octets;
  uint32_t at = 0;

  // Appends `size` zeros, and returns the offset of the first.
  uint32_t skip(size_t size) noexcept {
    std::ranges::fill(octets.subspan(at, size), uint8_t{0});
    return std::exchange(at, at + static_cast<uint32_t>(size));
  }
  void align(uint32_t width) noexcept { skip((width - at % width) % width); }
  uint32_t append(Octets more) noexcept {
    std::ranges::copy(more, octets.subspan(at, more.size()).begin());
    return std::exchange(at, at + static_cast<uint32_t>(more.size()));
  }
  template <typename T>
  void set(size_t offset, const T& value) noexcept {
    std::memcpy(octets.subspan(offset, sizeof value).data(), &value, sizeof value);
  }
  template <typename T>
  T get(size_t offset) const noexcept {
    T value;
    std::memcpy(&value, octets.subspan(offset, sizeof value).data(), sizeof value);
    return value;
  }
};

constexpr uint16_t narrow(size_t value) noexcept { return static_cast<uint16_t>(value); }

// The name compression state of the RRset being written. A "place" is the target of a pointer: an
// offset from the first RR, or place_apex or place_owner. A fix-up is the offset of a pointer,
// which the kernel patches for each response.
struct Template {
  // A name suffix that later names can point to. Its last `tail` octets are the apex or the owner.
  struct End {
    const uint8_t* octets;
    size_t size;
    size_t tail;
    uint32_t place;
  };
  // The offset of the first RR in the output.
  uint32_t first;
  size_t end_count;
  size_t fixup_count;
  std::array<End, 256> ends;
  // One for each record, but two for the SOA, which is alone.
  std::array<uint16_t, rrset_size_max / rr_head_size> fixups;
};

constexpr uint32_t no_place = ~uint32_t{0};

// Returns the place for a name that is the apex or the record's owner, else no_place.
uint32_t find_apex_or_owner_place(const Draft& draft, const Record& record, Octets name) noexcept {
  if (equal_folded(name, draft.apex)) return place_apex;
  return equal_folded(name, record.owner) && !is_wildcard(name) ? place_owner : no_place;
}

// Returns the place of an earlier suffix that equals `name`, else no_place. The labels in front of
// the tail must match in case too.
uint32_t find_earlier_place(const Template& state, Octets name, size_t tail) noexcept {
  for (const Template::End& end : std::span(state.ends).first(state.end_count)) {
    if (end.size != name.size() || end.tail != tail) continue;
    if (std::memcmp(end.octets, name.data(), name.size() - tail) == 0) return end.place;
  }
  return no_place;
}

// Writes a name, compressed against the apex, the owner and the earlier names of the RRset.
void put_name(Out& out, Template& state, const Draft& draft, const Record& record,
              Octets name) noexcept {
  // First finds the longest suffix that is the owner or the apex. Without one, `suffix` ends as the
  // root.
  uint32_t place = no_place;
  Octets suffix = name;
  for (; suffix[0] != 0; suffix = parent_of(suffix)) {
    place = find_apex_or_owner_place(draft, record, suffix);
    if (place != no_place) break;
  }

  const size_t tail = place == no_place ? 0 : suffix.size();
  // Then writes the labels in front of that suffix, until the rest of the name is one that was
  // written before. Each written label is remembered as a target for later names.
  for (; name.size() > suffix.size(); name = parent_of(name)) {
    if (const uint32_t earlier = find_earlier_place(state, name, tail); earlier != no_place) {
      place = earlier;
      break;
    }
    const uint32_t label_at = out.append(name.first(1u + name[0])) - state.first;
    if (state.end_count == state.ends.size() || label_at > place_max) continue;
    state.ends[state.end_count] = {name.data(), name.size(), tail, label_at};
    state.end_count += 1;
  }

  // The name ends with the root's zero octet, or with a pointer to `place`.
  if (place == no_place) {
    out.skip(1);
    return;
  }

  state.fixups[state.fixup_count] = narrow(out.at - state.first);
  state.fixup_count += 1;
  write_u16(&out.octets[out.skip(2)], 0xc000 | place);
}

void put_record(Out& out, Template& state, const Draft& draft, const Record& record,
                uint32_t ttl) noexcept {
  uint8_t* head = &out.octets[out.skip(rr_head_size)];
  const uint32_t start = out.at;
  Octets rest = record.rdata;
  if (record.row->is_compressible) {
    out.append(rest.first(record.row->name_at));
    rest = rest.subspan(record.row->name_at);
    for (uint32_t i = 0; i < record.row->name_count; i += 1) {
      const Octets name = first_name(rest);
      put_name(out, state, draft, record, name);
      rest = rest.subspan(name.size());
    }
  }
  out.append(rest);

  // The RR's head, in 16-bit numbers: the owner as a pointer to the question, type, class, TTL in
  // two halves, and the RDATA's length.
  for (const uint32_t value :
       {0xc00cu, record.type, class_in, ttl >> 16, ttl & 0xffff, out.at - start}) {
    write_u16(head, value);
    head += 2;
  }
}

// Writes the head of an RRset, its RRs and its fix-ups. Returns its offset.
uint32_t put_rrset(Out& out, const Draft& draft, std::span<const Record> rrset,
                   uint32_t ttl) noexcept {
  const uint32_t rrset_at = out.skip(sizeof(RRset));
  Template state;
  state.first = out.at;
  state.end_count = 0;
  state.fixup_count = 0;

  for (const Record& record : rrset) put_record(out, state, draft, record, ttl);
  const TypeRow& row = *rrset.front().row;
  out.set(rrset_at, RRset{narrow(rrset.size()), narrow(out.at - state.first),
                          narrow(state.fixup_count), narrow(row.is_followed ? row.name_at : 0)});

  out.align(2);
  for (const uint16_t fixup : std::span(state.fixups).first(state.fixup_count))
    out.set(out.skip(2), fixup);
  out.align(4);
  return rrset_at;
}

// Writes a Node, its RRsetRefs, the owner's labels in front of the apex, and its RRsets. `shard` is
// the offset of the segment, from which the refs count.
void put_node(Out& out, const Draft& draft, const DraftNode& node, uint32_t shard) noexcept {
  uint8_t count = 0;
  for (auto rest = node.records; !rest.empty(); rest = rest.subspan(first_rrset(rest).size()))
    count += 1;

  const Octets labels = node.owner.first(node.owner.size() - draft.apex.size());
  out.set(out.skip(sizeof(Node)),
          Node{narrow(node.flags), count, static_cast<uint8_t>(labels.size())});
  size_t ref = out.skip(count * sizeof(RRsetRef));
  out.append(labels);
  out.align(4);

  for (auto rest = node.records; !rest.empty(); ref += sizeof(RRsetRef)) {
    const std::span<const Record> rrset = first_rrset(rest);
    const Record& first = rrset.front();
    const uint32_t flags =
        first.row->is_followed ? static_cast<uint32_t>(RRsetFlag::Additional) : 0;
    const uint32_t data = put_rrset(out, draft, rrset, first.ttl) - shard;
    out.set(ref, RRsetRef{narrow(first.type), narrow(flags), data});
    rest = rest.subspan(rrset.size());
  }
}

// Inserts an entry in Robin Hood order. Returns the longest probe length among the entries it
// moved.
uint32_t put_slot(Out& out, size_t slots, uint32_t mask, Slot entry) noexcept {
  uint32_t longest = 0;
  for (uint32_t slot = mix_hash(entry.hash) & mask, distance = 0;;
       slot = (slot + 1) & mask, distance += 1) {
    const Slot occupant = out.get<Slot>(slots + slot * sizeof(Slot));
    const uint32_t occupant_distance = (slot - mix_hash(occupant.hash)) & mask;
    // An entry takes the slot if it is empty, or if its occupant is nearer to its own first slot.
    // The search then goes on for that occupant, until an empty slot is reached.
    if (occupant.target != 0 && occupant_distance >= distance) continue;
    out.set(slots + slot * sizeof(Slot), entry);
    longest = std::max(longest, distance + 1);
    if (occupant.target == 0) return longest;
    entry = occupant;
    distance = occupant_distance;
  }
}

void end_segment(Out& out, uint32_t start, SegmentKind kind) noexcept {
  out.set(start, Segment{static_cast<uint32_t>(kind), out.at - start, {}});
}

// Sets the digest of the segment at `start` to the hash of all octets written from `from` on.
void seal(Out& out, uint32_t start, uint32_t from) noexcept {
  const Sha256 digest = sha256(out.octets.subspan(from, out.at - from));
  std::copy_n(digest.begin(), digest_size, &out.octets[start + offsetof(Segment, digest)]);
}

// Writes one shard. False if its longest probe exceeds probe_max; the reference then takes the
// zone.
bool put_shard(Out& out, const Draft& draft, std::span<const DraftNode> nodes) noexcept {
  ZoneShard head = {
      .slot_count = 1, .probe_max = 0, .node_count = static_cast<uint32_t>(nodes.size())};
  // At most four fifths of the slots are used.
  while (head.slot_count * 4 < head.node_count * 5) head.slot_count *= 2;

  const uint32_t start = out.skip(segment_size + sizeof head);
  const uint32_t slots = out.skip(head.slot_count * sizeof(Slot));
  // The names of a shard are scattered over a large zone, and their data follows them.
  for (const DraftNode& node : nodes) __builtin_prefetch(&node.owner.back());
  for (const DraftNode& node : nodes) {
    const uint32_t probe = put_slot(out, slots, head.slot_count - 1, {node.hash, out.at - start});
    head.probe_max = std::max(head.probe_max, probe);
    put_node(out, draft, node, start);
  }

  out.set(start + segment_size, head);
  end_segment(out, start, SegmentKind::ZoneShard);
  seal(out, start, start);
  return head.probe_max <= probe_max;
}

// Writes the Zone segment, except for the refs of its shards and its digest.
Zone put_header(Out& out, const Draft& draft) noexcept {
  const std::span<const Record> at_apex = find_node(draft, draft.apex)->records;
  const Record& soa = *std::ranges::find(at_apex, type_soa, &Record::type);
  // The last five fields of the SOA, with SERIAL at offset 0 and MINIMUM at 16.
  const Octets numbers = soa.rdata.last(20);

  Zone head = {};
  out.skip(segment_size + sizeof head);
  head.serial = read_u32(&numbers[0]);
  head.owner_count = static_cast<uint32_t>(draft.nodes.size());
  head.shard_bits = narrow(bits_for(head.owner_count, shard_owners_max));
  head.shards = out.skip(sizeof(Ref) << head.shard_bits);
  head.apex_size = static_cast<uint8_t>(draft.apex.size());
  head.apex_labels = static_cast<uint8_t>(draft.apex_labels);
  head.apex = out.append(draft.apex);
  out.align(4);
  head.negative_soa = put_rrset(out, draft, {&soa, 1}, std::min(soa.ttl, read_u32(&numbers[16])));

  out.set(segment_size, head);
  end_segment(out, 0, SegmentKind::Zone);
  return head;
}

}  // namespace

size_t build(Draft& draft, Ref base) noexcept {
  Out out = {.octets = draft.out};
  const Zone head = put_header(out, draft);
  const Octets header = out.octets.first(out.at);

  const uint32_t shard_count = 1u << head.shard_bits;
  const auto ref_at = [&](uint32_t shard) { return head.shards + shard * sizeof(Ref); };
  std::span<const DraftNode> rest = draft.nodes;
  for (uint32_t shard = 0; shard < shard_count; shard += 1) {
    // The nodes are sorted by mixed hash, so those of one shard are consecutive.
    size_t count = 0;
    while (count < rest.size() && shard_of(rest[count].mixed, head.shard_bits) == shard) count += 1;
    out.align(segment_align);
    out.set(ref_at(shard), base + out.at);
    if (!put_shard(out, draft, rest.first(count))) return 0;
    rest = rest.subspan(count);
  }
  out.align(segment_align);

  // The zone's digest covers the header without its refs, and the digests of the shards. These are
  // assembled in the free space after the segments.
  const uint32_t size = out.append(header);
  for (uint32_t shard = 0; shard < shard_count; shard += 1) {
    const uint32_t start = out.get<Ref>(ref_at(shard)) - base;
    out.append(out.octets.subspan(start + offsetof(Segment, digest), digest_size));
    out.set(size + ref_at(shard), Ref{0});
  }
  seal(out, 0, size);
  return size;
}

}  // namespace azimuth::small
