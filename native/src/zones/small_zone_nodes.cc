// SPDX-License-Identifier: Apache-2.0
//
// The step of the small zone compiler (small_zone.hh) that groups records into nodes, one per owner
// name. It needs no hash table: one sort by hash gives the order of the table, and names are then
// found by binary search. Twin of src/dns/zone/owner-index.ts and
// src/serving/table/build/zone-nodes.ts.
#include <numeric>

#include "src/hash.hh"
#include "src/zones/small_zone.hh"

namespace azimuth::small {

namespace {

constexpr uint32_t flag(NodeFlag node_flag) noexcept { return static_cast<uint32_t>(node_flag); }

// Orders by hash, owner, type, then canonical RDATA (RFC 4034 §6.3). All octets from the first name
// on are lowered. Only SOA has numbers after its names, and a zone with two is declined. The target
// of SVCB and HTTPS keeps its case (RFC 3597 §7).
bool is_before(const Record& a, const Record& b) noexcept {
  if (a.mixed != b.mixed) return a.mixed < b.mixed;
  if (!std::ranges::equal(a.owner, b.owner))
    return std::ranges::lexicographical_compare(a.owner, b.owner);
  if (a.type != b.type || a.type == 0) return a.type < b.type;

  const size_t size = std::min(a.rdata.size(), b.rdata.size());
  const size_t names_at = a.row->name_count > 0 && !a.row->is_service() ? a.row->name_at : size;
  for (size_t i = 0; i < size; i += 1) {
    const uint8_t left = i < names_at ? a.rdata[i] : lowered(a.rdata[i]);
    const uint8_t right = i < names_at ? b.rdata[i] : lowered(b.rdata[i]);
    if (left != right) return left < right;
  }
  return a.rdata.size() < b.rdata.size();
}

// Sorts records whose mixed hashes have the same first `known_bits`. Many are first dealt into piles
// by the next bits, in place, which spares most comparisons.
void sort_records(std::span<Record> records, uint32_t known_bits = 0) noexcept {
  constexpr uint32_t pile_bits = 8;
  constexpr uint32_t pile_count = 1 << pile_bits;
  if (records.size() < pile_count || known_bits == 32) {
    std::sort(records.begin(), records.end(),
              [](const Record& a, const Record& b) { return is_before(a, b); });
    return;
  }

  const auto pile_of = [&](const Record& record) {
    return (record.mixed << known_bits) >> (32 - pile_bits);
  };
  std::array<uint32_t, pile_count + 1> starts = {};
  for (const Record& record : records) starts[pile_of(record) + 1] += 1;
  std::partial_sum(starts.begin(), starts.end(), starts.begin());

  // The first place of each pile that does not have its final record yet.
  auto next = starts;
  for (uint32_t pile = 0; pile < pile_count; pile += 1) {
    while (next[pile] < starts[pile + 1]) {
      Record& record = records[next[pile]];
      const size_t to = next[pile_of(record)]++;
      __builtin_prefetch(&records[std::min(to + 2, records.size() - 1)]);
      std::swap(record, records[to]);
    }
    sort_records(records.subspan(starts[pile], starts[pile + 1] - starts[pile]),
                 known_bits + pile_bits);
  }
}

bool has_same_owner(const Record& a, const Record& b) noexcept {
  return a.mixed == b.mixed && std::ranges::equal(a.owner, b.owner);
}

// Builds a node from all records of one owner. False for a duplicate record.
bool make_node(const Draft& draft, std::span<const Record> records, DraftNode& node) noexcept {
  const Record& first = records.front();
  const bool is_apex = first.owner.size() == draft.apex.size();
  node = {first.hash,  first.mixed, is_apex ? flag(NodeFlag::Apex) : 0, false, false,
          first.owner, records};

  const Record* previous = nullptr;
  for (const Record& record : records) {
    if (record.type == 0) {
      node.records = node.records.subspan(1);
      continue;
    }

    if (previous != nullptr && !is_before(*previous, record)) return false;
    previous = &record;
    if (record.type == type_a || record.type == type_aaaa) node.has_address = true;
    if (record.type == type_cname) node.flags |= flag(NodeFlag::Alias);
    if (record.type == type_ns && !is_apex) node.flags |= flag(NodeFlag::Cut);
  }
  return true;
}

// Sets WildcardChild and Occluded, which depend on other nodes. Every ancestor in the zone is a
// node.
void mark_wildcards_and_occlusion(Draft& draft) noexcept {
  const bool has_cut = std::ranges::any_of(
      draft.nodes, [](const DraftNode& node) { return has(node.flags, NodeFlag::Cut); });
  for (DraftNode& node : draft.nodes) {
    if (has(node.flags, NodeFlag::Apex)) continue;
    Octets ancestor = parent_of(node.owner);
    if (is_wildcard(node.owner)) find_node(draft, ancestor)->flags |= flag(NodeFlag::WildcardChild);
    for (; has_cut && ancestor.size() > draft.apex.size(); ancestor = parent_of(ancestor)) {
      if (has(find_node(draft, ancestor)->flags, NodeFlag::Cut))
        node.flags |= flag(NodeFlag::Occluded);
    }
  }
}

}  // namespace

uint32_t hash_name(Octets name, size_t known, uint32_t parent) noexcept {
  if (name.size() == known) return parent;
  std::array<uint8_t, label_size_max> label;
  std::ranges::transform(name.subspan(1, name[0]), label.begin(), lowered);
  return hash_label(hash_name(parent_of(name), known, parent), Octets(label).first(name[0]));
}

DraftNode* find_node(const Draft& draft, Octets name) noexcept {
  const uint32_t mixed = mix_hash(hash_name(name, draft.apex.size(), draft.apex_hash));
  auto node = std::ranges::lower_bound(draft.nodes, mixed, {}, &DraftNode::mixed);
  // Among a million names, a hundred pairs have the same hash.
  for (; node != draft.nodes.end() && node->mixed == mixed; ++node) {
    if (equal_folded(node->owner, name)) return &*node;
  }
  return nullptr;
}

bool gather_nodes(Draft& draft) noexcept {
  std::span<Record> records = draft.records.first(draft.record_count);
  sort_records(records);

  size_t count = 0;
  for (; !records.empty(); count += 1) {
    size_t size = 1;
    while (size < records.size() && has_same_owner(records[0], records[size])) size += 1;
    if (!make_node(draft, records.first(size), draft.node_room[count])) return false;
    records = records.subspan(size);
  }

  draft.nodes = draft.node_room.first(count);
  if (find_node(draft, draft.apex) == nullptr) return false;
  mark_wildcards_and_occlusion(draft);
  return true;
}

}  // namespace azimuth::small
