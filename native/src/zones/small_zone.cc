// SPDX-License-Identifier: Apache-2.0
//
// The entry point of the fast compiler for small zones (small_zone.hh). It runs the steps in order,
// and verifies their output.
#include "src/zones/small_zone.hh"

#include <bit>

#include "src/image/image_part.hh"

namespace azimuth::small {

namespace {

// Checks the compiled segments, so that a defect of this compiler never reaches the kernel.
bool verify(const Draft& draft, Octets segments, Ref base) noexcept {
  const Part header = trusted_part(segments, 0);
  if (!sound(check_zone(header))) return false;

  ZoneContext zone = {
      .apex_hash = draft.apex_hash,
      .apex_size = static_cast<uint32_t>(draft.apex.size()),
      .shard_bits = half(header, segment_size + offsetof(Zone, shard_bits)),
  };
  for (; zone.shard < 1u << zone.shard_bits; zone.shard += 1) {
    const Ref ref = word(header, field(header, offsetof(Zone, shards)) + zone.shard * 4);
    if (!sound(check_shard(trusted_part(segments, ref - base), zone))) return false;
  }
  return true;
}

Compiled compile_scanned(Draft& draft, Ref base) noexcept {
  if (!gather_nodes(draft) || !has_no_finding(draft)) return {};

  const Octets segments = Octets(draft.out).first(build(draft, base));
  if (segments.empty()) return {};
  if (!verify(draft, segments, base)) return {.octets = {}, .is_unsound = true};
  return {.octets = segments};
}

}  // namespace

Compiled compile(Draft& draft, Octets apex, Octets text, Ref base) noexcept {
  return scan(draft, apex, text) ? compile_scanned(draft, base) : Compiled();
}

Compiled compile_wire(Draft& draft, Octets apex, Octets wire, Ref base) noexcept {
  return scan_wire(draft, apex, wire) ? compile_scanned(draft, base) : Compiled();
}

size_t write_text_facts(const Draft& draft, std::span<uint8_t> to) noexcept {
  size_t size = 0;
  const auto put = [&](Octets octets) {
    if (size + octets.size() <= to.size()) std::ranges::copy(octets, to.subspan(size).begin());
    size += octets.size();
  };
  const auto put_word = [&](size_t number) {
    put(std::bit_cast<std::array<uint8_t, 4>>(static_cast<uint32_t>(number)));
  };

  size_t record_count = 0;
  for (const DraftNode& node : draft.nodes) record_count += node.records.size();
  put_word(record_count);
  put_word(draft.checkpoint_count);
  for (const Checkpoint& checkpoint : draft.checkpoints.first(draft.checkpoint_count)) {
    for (const uint32_t word : {checkpoint.at, checkpoint.ttl_default, checkpoint.ttl_last})
      put_word(word);
    put(checkpoint.origin);
    put(checkpoint.owner);
  }
  for (const DraftNode& node : draft.nodes) {
    if (node.is_server) put(node.owner);
  }
  return size <= to.size() ? size : 0;
}

}  // namespace azimuth::small
