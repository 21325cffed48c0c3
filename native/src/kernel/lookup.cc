// SPDX-License-Identifier: Apache-2.0
//
// Finds the node (an owner name with its RRsets) that answers a query: the zone, and then a cut,
// the name itself, its closest encloser or a wildcard. Zones and nodes are in hash tables that are
// split into shards. The top bits of a name's `mixed` hash select the shard, and its low bits the
// first `Slot` to try. A `label` is an index into the name: 0 is the whole name, and each higher
// one a shorter suffix. A `Lane` is one parsed request. Twin of src/serving/answer/lookup.ts, whose
// invariants L1 to L4 hold here too. The fetch_ functions at the end have no twin. They prefetch
// memory, and keep the node that they find, so that the lookup need not search for it again.
#include <cstring>
#include <utility>

#include "src/hash.hh"
#include "src/kernel/kernel.hh"

namespace azimuth {

namespace {

constexpr uint8_t star[] = {0x2a};

// Where the slots of a shard begin.
constexpr uint32_t slots_of_index = segment_size + sizeof(IndexShard);
constexpr uint32_t slots_of_zone = segment_size + sizeof(ZoneShard);
constexpr uint32_t slot_size = sizeof(Slot);

// The top `bits` of a mixed hash.
uint32_t shard_number(uint32_t mixed, uint32_t bits) noexcept {
  return bits == 0 ? 0 : mixed >> (32 - bits);
}

bool equal(const Table& table, Ref ref, const NameScratch& name, uint32_t name_at,
           uint32_t size) noexcept {
  const uint8_t* stored = table.octets + ref;
  const uint8_t* asked = name.octets.data() + name_at;
  if (size < 8 || size > 16) return std::memcmp(stored, asked, size) == 0;
  // Two words, which may overlap, need no call.
  return std::memcmp(stored, asked, 8) == 0 &&
         std::memcmp(stored + size - 8, asked + size - 8, 8) == 0;
}

// The ref of a node's owner name, which follows the node and its RRsetRefs.
Ref owner_of(Ref at, const Node& node) noexcept {
  return at + static_cast<uint32_t>(sizeof(Node)) +
         node.rrset_count * static_cast<uint32_t>(sizeof(RRsetRef));
}

// Whether the apex of the zone at `ref` is the suffix that begins at octet `name_at` of `name`.
bool has_apex(const Table& table, Ref ref, const NameScratch& name, uint32_t name_at) noexcept {
  const auto& zone = table.segment<Zone>(ref);
  const uint32_t size = name.size - name_at;
  return zone.apex_size == size && equal(table, ref + zone.apex, name, name_at, size);
}

// Searches one shard of the zone index for the apex that begins at octet `name_at` of `name`.
// Returns the zone, or 0.
Ref probe_zone(const Table& table, Ref shard, uint32_t hash, uint32_t mixed,
               const NameScratch& name, uint32_t name_at) noexcept {
  const auto& index = table.segment<IndexShard>(shard);
  const uint32_t mask = index.slot_count - 1;
  for (uint32_t i = 0; i < index.probe_max; i += 1) {
    const auto& slot = table.at<Slot>(shard + slots_of_index + ((mixed + i) & mask) * slot_size);
    if (slot.target == 0) return 0;
    if (slot.hash == hash && has_apex(table, slot.target, name, name_at)) return slot.target;
  }
  return 0;
}

// The label at which the apex of `zone` begins in `name`. It is 0 unless the name is below that apex,
// and no other apex has a number of labels that lies between the two.
uint32_t find_apex_label(const Table& table, Ref root, Ref zone, const NameScratch& name) noexcept {
  const uint32_t labels = table.segment<Zone>(zone).apex_labels;
  if (name.label_count <= labels || name.label_count >= 32) return 0;

  const uint32_t label = name.label_count - labels;
  const uint32_t deeper = table.segment<Directory>(root).apex_depths0 >> (labels + 1);
  if ((deeper & ((1u << label) - 1)) != 0) return 0;
  return has_apex(table, zone, name, name.label_at[label]) ? label : 0;
}

void enter_zone(const Table& table, Ref ref, Found& found) noexcept {
  const auto& zone = table.segment<Zone>(ref);
  found.zone = ref;
  found.apex_size = zone.apex_size;
  found.apex_labels = zone.apex_labels;
}

Ref shard_of(const Table& table, Ref zone, uint32_t mixed) noexcept {
  const auto& header = table.segment<Zone>(zone);
  return table.word(zone + header.shards, shard_number(mixed, header.shard_bits));
}

// Returns the node of the suffix that begins at octet `name_at` of `name`, or 0, and sets
// `found.shard`. If `stars` is 1, it looks for the wildcard below that suffix.
Ref probe_node(const Table& table, Found& found, uint32_t hash, const NameScratch& name,
               uint32_t name_at, uint32_t stars) noexcept {
  const uint32_t mixed = mix_hash(hash);
  const Ref shard = shard_of(table, found.zone, mixed);
  const auto& header = table.segment<ZoneShard>(shard);
  const uint32_t mask = header.slot_count - 1;
  const uint32_t size = name.size - found.apex_size - name_at;

  for (uint32_t i = 0; i < header.probe_max; i += 1) {
    const auto& slot = table.at<Slot>(shard + slots_of_zone + ((mixed + i) & mask) * slot_size);
    if (slot.target == 0) return 0;
    if (slot.hash != hash) continue;

    const Ref at = shard + slot.target;
    const auto& node = table.at<Node>(at);
    // A node stores its owner without the apex. A wildcard's has two more octets: 1 and `*`.
    if (node.owner_size != size + stars * 2) continue;
    Ref owner = owner_of(at, node);
    if (stars != 0) {
      if (table.octets[owner] != 1 || table.octets[owner + 1] != star[0]) continue;
      owner += 2;
    }
    if (equal(table, owner, name, name_at, size)) {
      found.shard = shard;
      return at;
    }
  }
  return 0;
}

// Returns the node of the whole name, or 0. It uses up `found.guess`.
Ref find_own_node(const Table& table, Found& found, const NameScratch& name) noexcept {
  const Ref guess = std::exchange(found.guess, 0);
  if (guess != 0) {
    const auto& node = table.at<Node>(guess);
    const uint32_t size = name.size - found.apex_size;
    if (node.owner_size == size && equal(table, owner_of(guess, node), name, 0, size)) return guess;
  }
  return find_node(table, found, name, 0);
}

// Looks in the final node for an RRset of `type`, or else for a CNAME. Of the node's `flags` only
// Alias (it has a CNAME) is read, so 0 ignores any CNAME.
Lookup answer_from(const Table& table, Ref node, uint32_t flags, uint32_t type,
                   Found& found) noexcept {
  if (type == type_any) {
    // One RRset is enough (RFC 8482 §4): the CNAME if there is one. Otherwise respond.cc writes
    // HINFO.
    found.rrset = has(flags, NodeFlag::Alias) ? find_rrset(table, node, type_cname) : 0;
    return table.at<Node>(node).rrset_count == 0 ? Lookup::nodata : Lookup::hit;
  }

  found.rrset = find_rrset(table, node, type);
  if (found.rrset != 0) return Lookup::hit;
  if (type == type_rrsig) {
    // As ANY (RFC 8482 §4): the signatures of one RRset are enough.
    found.rrset = find_signed(table, node, 0);
    return found.rrset == 0 ? Lookup::nodata : Lookup::hit;
  }

  // A type that may exist beside a CNAME does not follow it (RFC 2181 §10.1, RFC 4035 §2.5).
  if (!has(flags, NodeFlag::Alias) || type == type_nsec) return Lookup::nodata;
  found.rrset = find_rrset(table, node, type_cname);
  return found.rrset == 0 ? Lookup::nodata : Lookup::alias;
}

// For a name that does not exist: answers from the wildcard below its closest encloser, if there is
// one.
Lookup from_wildcard(const Table& table, const NameScratch& name, uint32_t type, uint32_t flags,
                     Found& found) noexcept {
  if (!has(flags, NodeFlag::WildcardChild)) return Lookup::nxdomain;

  const uint32_t hash = hash_label(name.hash[found.label], star);
  const Ref source = probe_node(table, found, hash, name, name.label_at[found.label], 1);
  if (source == 0) return Lookup::nxdomain;

  found.node = source;
  found.synthesized = 1;
  return answer_from(table, source, table.at<Node>(source).flags, type, found);
}

// Walks from the apex towards the name, until the first cut, DNAME or missing label.
Lookup walk_from_apex(const Table& table, const NameScratch& name, uint32_t type,
                      Found& found) noexcept {
  // `label` is the index of the first label of the node's name. It falls to 0, the whole name.
  uint32_t label = name.label_count - found.apex_labels;
  Ref node = find_node(table, found, name, label);
  for (;;) {
    found.node = node;
    found.label = label;
    const uint32_t flags = table.at<Node>(node).flags;
    if (has(flags, NodeFlag::Cut)) return Lookup::referral;
    if (has(flags, NodeFlag::Dname) && label > 0) {
      found.rrset = find_rrset(table, node, type_dname);
      return Lookup::subtree_alias;
    }

    if (label == 0) return answer_from(table, node, flags, type, found);
    const Ref next = find_node(table, found, name, label - 1);
    if (next == 0) return from_wildcard(table, name, type, flags, found);
    node = next;
    label -= 1;
  }
}

Lookup lookup_in_zone(const Table& table, const NameScratch& name, uint32_t type,
                      Found& found) noexcept {
  found.rrset = 0;
  found.synthesized = 0;
  if (has(table.segment<Zone>(found.zone).flags, ZoneFlag::Expired)) return Lookup::expired;

  // Try the whole name first. The walk is needed only if it is missing or occluded: below a cut or
  // a DNAME.
  const Ref node = find_own_node(table, found, name);
  if (node != 0) {
    found.node = node;
    found.label = 0;
    const uint32_t flags = table.at<Node>(node).flags;
    if (!has(flags, NodeFlag::Occluded)) {
      if (!has(flags, NodeFlag::Cut)) return answer_from(table, node, flags, type, found);
      // The name is a zone cut. The parent has only the delegation and the DS (RFC 4035 §3.1.4.1).
      return type == type_ds ? answer_from(table, node, 0, type, found) : Lookup::referral;
    }
  }

  return walk_from_apex(table, name, type, found);
}

// Prefetches the shard of the name's suffix that begins with label `label`.
void fetch_shard_of(const Table& table, Lane& lane, uint32_t label) noexcept {
  lane.hash = lane.name.hash[label];
  lane.mixed = mix_hash(lane.hash);
  lane.shard = shard_of(table, lane.zone, lane.mixed);
  __builtin_prefetch(table.octets + lane.shard + segment_size);
}

}  // namespace

// Returns the zone with the longest apex that `name` ends in, or 0. DS belongs to the parent, so a
// DS query skips the zone whose apex is the name itself, if we also serve an enclosing one.
Ref find_zone(const Table& table, Ref root, const NameScratch& name, uint32_t type) noexcept {
  if (root == 0) return 0;
  const auto& directory = table.segment<Directory>(root);
  const Ref depths = root + segment_size + static_cast<uint32_t>(offsetof(Directory, apex_depths0));

  Ref best_zone = 0;
  for (uint32_t label = 0; label <= name.label_count; label += 1) {
    const uint32_t depth = name.label_count - label;
    // The directory has one bit for each number of labels that some apex has. Skip the others.
    if ((table.word(depths, depth >> 5) >> (depth & 31) & 1) == 0) continue;

    const uint32_t hash = name.hash[label];
    const uint32_t mixed = mix_hash(hash);
    const Ref shard =
        table.word(root + directory.index_shards, shard_number(mixed, directory.index_bits));
    const Ref zone = probe_zone(table, shard, hash, mixed, name, name.label_at[label]);
    if (zone == 0) continue;
    best_zone = zone;
    if (type != type_ds || label != 0) break;
  }
  return best_zone;
}

Ref find_question_zone(Kernel& k, NameScratch& name, uint32_t type) noexcept {
  Remembered& last = k.remembered;
  const uint32_t label = last.zone == 0 ? 0 : find_apex_label(k.table, k.root, last.zone, name);
  if (label != 0) {
    hash_below(name, label, last.apex_hash);
    return last.zone;
  }

  hash_name(name);
  const Ref zone = find_zone(k.table, k.root, name, type);
  if (zone == 0) return 0;
  last.zone = zone;
  last.apex_hash = name.hash[name.label_count - k.table.segment<Zone>(zone).apex_labels];
  return zone;
}

Lookup lookup(const Table& table, Ref root, Ref zone, const NameScratch& name, uint32_t type,
              Found& found) noexcept {
  if (zone == 0) return Lookup::refused;
  enter_zone(table, zone, found);
  const Lookup result = lookup_in_zone(table, name, type, found);
  if (type != type_ds || result != Lookup::referral) return result;

  // A DS query has ended at a cut above the name: we serve an ancestor, but not the parent. If we
  // also serve the zone of the name itself, that zone answers that it has no DS, which is better
  // than a referral towards ourselves (RFC 4035 §3.1.4.1). Type 0 makes find_zone accept that zone.
  enter_zone(table, find_zone(table, root, name, 0), found);
  return found.apex_labels == name.label_count ? lookup_in_zone(table, name, type, found) : result;
}

// Returns the node's RRsetRef of `type`, or 0. A node has few, so a linear scan is fastest.
Ref find_rrset(const Table& table, Ref node, uint32_t type) noexcept {
  const Ref end = owner_of(node, table.at<Node>(node));
  for (Ref at = node + static_cast<uint32_t>(sizeof(Node)); at < end;
       at += static_cast<uint32_t>(sizeof(RRsetRef))) {
    if (table.at<RRsetRef>(at).type == type) return at;
  }
  return 0;
}

// Returns the node's next signed RRsetRef after `after`, or 0. If `after` is 0, it starts at the
// first.
Ref find_signed(const Table& table, Ref node, Ref after) noexcept {
  constexpr uint32_t ref_size = sizeof(RRsetRef);
  const Ref end = owner_of(node, table.at<Node>(node));
  const Ref first = after == 0 ? node + uint32_t{sizeof(Node)} : after + ref_size;
  for (Ref at = first; at < end; at += ref_size) {
    const uint32_t flags = table.at<RRsetRef>(at).flags;
    // Variants are the signatures, made in advance, of an RRset that depends on the client.
    if (has(flags, RRsetFlag::Signed) || has(flags, RRsetFlag::Variants)) return at;
  }
  return 0;
}

// Node of the suffix that begins with label `label` of `name`, or 0.
Ref find_node(const Table& table, Found& found, const NameScratch& name, uint32_t label) noexcept {
  return probe_node(table, found, name.hash[label], name, name.label_at[label], 0);
}

// Prefetches the header of the shard that would hold the name. `lane.shard` is 0 if there is nothing
// to prefetch.
void fetch_shard(const Table& table, Lane& lane) noexcept {
  lane.shard = 0;
  lane.target = 0;
  if (lane.verdict == Verdict::Ok && lane.zone != 0) fetch_shard_of(table, lane, 0);
}

// A name without a node is looked up from the apex down. This prefetches the shard of the first
// step, which in a zone of delegations is the delegation. Returns false if there is no such step.
bool fetch_ancestor_shard(const Table& table, Lane& lane) noexcept {
  if (lane.shard == 0 || lane.target != 0) return false;
  const uint32_t labels = lane.name.label_count - table.segment<Zone>(lane.zone).apex_labels;
  if (labels < 2) return false;

  fetch_shard_of(table, lane, labels - 1);
  return true;
}

void fetch_slot(const Table& table, const Lane& lane) noexcept {
  if (lane.shard == 0) return;
  const uint32_t mask = table.segment<ZoneShard>(lane.shard).slot_count - 1;
  __builtin_prefetch(table.octets + lane.shard + slots_of_zone + (lane.mixed & mask) * slot_size);
}

// Sets `lane.target` to the first node with the name's hash, or to 0, and prefetches it.
void fetch_node(const Table& table, Lane& lane) noexcept {
  if (lane.shard == 0) return;
  const auto& header = table.segment<ZoneShard>(lane.shard);
  const uint32_t mask = header.slot_count - 1;

  for (uint32_t i = 0; i < header.probe_max; i += 1) {
    const auto& slot =
        table.at<Slot>(lane.shard + slots_of_zone + ((lane.mixed + i) & mask) * slot_size);
    if (slot.target == 0) return;
    if (slot.hash != lane.hash) continue;

    lane.target = lane.shard + slot.target;
    // Its RRsetRefs and its owner often reach into the next line.
    __builtin_prefetch(table.octets + lane.target);
    __builtin_prefetch(table.octets + lane.target + cache_line_size - 1);
    return;
  }
}

// Prefetches the RRset that will probably answer.
void fetch_rrset(const Table& table, const Lane& lane) noexcept {
  if (lane.shard == 0 || lane.target == 0) return;
  const Ref found = find_rrset(table, lane.target, lane.question.type);

  // If the node lacks the type, an alias or a delegation may answer. That is usually its first
  // RRset.
  if (found == 0 && table.at<Node>(lane.target).rrset_count == 0) return;
  const auto& ref = table.at<RRsetRef>(found != 0 ? found : lane.target + uint32_t{sizeof(Node)});
  if (!has(ref.flags, RRsetFlag::Steered)) __builtin_prefetch(table.octets + lane.shard + ref.data);
}

}  // namespace azimuth
