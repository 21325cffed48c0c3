// SPDX-License-Identifier: Apache-2.0
//
// The check step of the small zone compiler (small_zone.hh). It declines every zone for which
// src/dns/zone/check*.ts or fit.ts might report an error or a warning. The comments name the
// findings that each rule excludes. A rule may be stricter than the one there (Z2), but never laxer
// (Z1).
#include "src/zones/small_zone_text.hh"

namespace azimuth::small {

namespace {

// ZONE_DOT_MISSING: the name ends in the apex twice, as when a final dot was forgotten.
bool ends_in_apex_twice(const Draft& draft, Octets name) noexcept {
  const Octets labels = draft.apex.first(draft.apex.size() - 1);
  const size_t size = labels.size() + draft.apex.size();
  if (draft.apex_labels < 2 || name.size() < size) return false;
  return equal_folded(name.last(size).first(labels.size()), labels) && is_in_zone(draft, name);
}

// ZONE_DOT_MISSING, ZONE_SOA_MAILBOX.
bool is_good_soa(const Draft& draft, Octets rdata) noexcept {
  const Octets server = first_name(rdata);
  const Octets mailbox = first_name(rdata.subspan(server.size()));
  if (ends_in_apex_twice(draft, server) || ends_in_apex_twice(draft, mailbox)) return false;
  return std::ranges::count(mailbox.subspan(1, mailbox[0]), '@') == 0;
}

// ZONE_TARGET_CNAME, ZONE_GLUE_MISSING, ZONE_DOT_MISSING. Marks the name servers.
bool is_good_target(Draft& draft, const Record& record) noexcept {
  const Octets target = first_name(record.rdata.subspan(record.row->name_at));
  if (!is_in_zone(draft, target)) return true;

  DraftNode* node = find_node(draft, target);
  if (node == nullptr || node->records.empty()) {
    return record.type != type_ns && parent_of(target).size() <= draft.apex.size();
  }

  if (record.type == type_ns) {
    node->is_server = true;
    return node->has_address;
  }
  return !record.row->is_followed || record.row->is_service() || !has(node->flags, NodeFlag::Alias);
}

// ZONE_ALIAS_PARAMS, ZONE_ALPN_MISSING. Findings about hints arise only with `auto` or a steered
// name, which are declined anyway.
bool is_good_service(Octets rdata) noexcept {
  const Octets params = rdata.subspan(2 + first_name(rdata.subspan(2)).size());
  if (read_u16(rdata.data()) == 0) return params.empty();
  const ParamKeys keys = keys_of(params).value_or(ParamKeys());
  return keys.has(key_alpn) || !keys.has(key_no_default_alpn);
}

bool is_good_rrset(Draft& draft, const DraftNode& node, std::span<const Record> rrset) noexcept {
  const Record& first = rrset.front();
  if (first.type == type_soa) {
    // ZONE_SOA_MANY, ZONE_SOA_NOT_AT_APEX.
    return rrset.size() == 1 && has(node.flags, NodeFlag::Apex) && is_good_soa(draft, first.rdata);
  }

  // ZONE_CNAME_MANY, ZONE_CNAME_NOT_ALONE.
  if (first.type == type_cname && node.records.size() > 1) return false;
  // ZONE_WILDCARD_NS.
  if (first.type == type_ns && is_wildcard(node.owner)) return false;

  size_t size = 0;
  for (const Record& record : rrset) {
    // ZONE_TTL_MIXED.
    if (record.ttl != first.ttl) return false;
    if (record.row->name_count > 0 && !is_good_target(draft, record)) return false;
    if (record.row->is_service() && !is_good_service(record.rdata)) return false;
    size += rr_head_size + record.rdata.size();
  }

  // ZONE_RRSET_CUT.
  return size <= rrset_size_max - name_size_max;
}

bool is_good_node(Draft& draft, const DraftNode& node) noexcept {
  // ZONE_NAME_REMARK.
  if ((node.owner[0] > 0 && node.owner[1] == '#') || ends_in_apex_twice(draft, node.owner))
    return false;
  for (std::span<const Record> rest = node.records; !rest.empty();) {
    const std::span<const Record> rrset = first_rrset(rest);
    if (!is_good_rrset(draft, node, rrset)) return false;
    rest = rest.subspan(rrset.size());
  }
  return true;
}

// ZONE_OCCLUDED: at and below a zone cut, only the delegation, its DS and glue are allowed.
bool is_reachable(const DraftNode& node) noexcept {
  const bool is_below = has(node.flags, NodeFlag::Occluded);
  if (!is_below && !has(node.flags, NodeFlag::Cut)) return true;
  return std::ranges::all_of(node.records, [&](const Record& record) {
    if (record.type == type_a || record.type == type_aaaa) return node.is_server;
    return (record.type == type_ns || record.type == type_ds) && !is_below;
  });
}

}  // namespace

bool has_no_finding(Draft& draft) noexcept {
  // ZONE_NO_SOA, ZONE_NO_NS.
  const std::span<const Record> at_apex = find_node(draft, draft.apex)->records;
  for (const uint32_t type : {type_soa, type_ns}) {
    if (std::ranges::count(at_apex, type, &Record::type) == 0) return false;
  }

  // The names of a large zone are far apart in its memory.
  constexpr size_t prefetch_distance = 16;
  const std::span<const DraftNode> nodes = draft.nodes;
  for (size_t i = 0; i < nodes.size(); i += 1) {
    __builtin_prefetch(nodes[std::min(i + prefetch_distance, nodes.size() - 1)].owner.data());
    if (!is_good_node(draft, nodes[i])) return false;
  }
  return std::ranges::all_of(draft.nodes, is_reachable);
}

}  // namespace azimuth::small
