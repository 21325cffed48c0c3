// SPDX-License-Identifier: Apache-2.0
//
// The entry point of the fast compiler for small zones (small_zone.hh). It runs the steps in order,
// and verifies their output.
#include "src/zones/small_zone.hh"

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

}  // namespace azimuth::small
