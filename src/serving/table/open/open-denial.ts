// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies denial segments: ascending keys, within their bounds, and the records of NSEC3.
 *
 * Of an NSEC's key only the bounds are checked, because a kernel ignores a key that is not an
 * owner. The builder ensures that the owner has a node.
 *
 * Twin: native/src/image/image_denial.cc.
 */
import type { Fault } from "../../../base/common/faults.ts";
import { compareOctets } from "../../../base/common/octets.ts";
import { RRSET_FLAG_SIGNED } from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { DENIAL_KEY_SIZE_MAX, NSEC3_HASH_SIZE } from "../../../base/layout/limits.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { keyPrefix } from "../denial-key.ts";
import { checkRRset, checkSignatures } from "./open-rrset.ts";
import { field, half, holds, makeSegmentFault, type Part, word } from "./part.ts";

const ENTRIES = layout.SEGMENT_SIZE + layout.DENIAL_SIZE;

/** What the zone's header provides. Without it, only what the segment alone shows is verified. */
export interface DenialContext {
  /** NSEC3 and not NSEC. */
  readonly hashed: boolean;
  readonly apexSize: number;
}

/** Verifies a Denial. */
export function checkDenial(part: Part, zone: DenialContext | null): Fault | null {
  const bad = (at: number, detail: string): Fault =>
    makeSegmentFault("TABLE_DENIAL", part, at, detail);
  const count = field(part, layout.DENIAL_ENTRY_COUNT);
  if (count === 0) return bad(layout.SEGMENT_SIZE, "no segment is empty");
  if (!holds(part, ENTRIES, count, layout.DENIAL_ENTRY_SIZE)) {
    return bad(layout.SEGMENT_SIZE, "the entries are cut off");
  }

  const hashed = zone?.hashed ?? word(part, ENTRIES + layout.DENIAL_ENTRY_DATA) !== 0;
  for (let i = 0; i < count; i += 1) {
    const entry = ENTRIES + i * layout.DENIAL_ENTRY_SIZE;
    const size = half(part, entry + layout.DENIAL_ENTRY_KEY_SIZE);
    const flags = half(part, entry + layout.DENIAL_ENTRY_FLAGS);
    const data = word(part, entry + layout.DENIAL_ENTRY_DATA);
    if (size > DENIAL_KEY_SIZE_MAX) return bad(entry, "a key is too long");
    if (!holds(part, word(part, entry + layout.DENIAL_ENTRY_KEY), size, 1)) {
      return bad(entry, "a key is cut off");
    }

    const key = part.ref + word(part, entry + layout.DENIAL_ENTRY_KEY);
    if (keyPrefix(part.views.u8, key, size) !== word(part, entry + layout.DENIAL_ENTRY_PREFIX)) {
      return bad(entry, "the prefix is of another key");
    }
    if (i > 0 && compareEntries(part, i - 1, part, i) >= 0) return bad(entry, "the keys ascend");

    if (!hashed) {
      if (flags !== 0 || data !== 0) return bad(entry, "an NSEC stands at its node");
      continue;
    }
    if (size !== NSEC3_HASH_SIZE || (flags & ~RRSET_FLAG_SIGNED) !== 0) {
      return bad(entry, "an NSEC3 has a hash and at most signatures");
    }

    const apexSize = zone?.apexSize ?? 1;
    const rrsetFault = checkRRset(part, data, Type.NSEC3, false, apexSize);
    if (rrsetFault !== null) return rrsetFault;
    const signatureFault = flags === 0 ? null : checkSignatures(part, data, apexSize);
    if (signatureFault !== null) return signatureFault;
  }
  return null;
}

/** Whether the last key of the verified segment `before` sorts before the first key of `part`. */
export function isDenialBefore(before: Part, part: Part): boolean {
  return compareEntries(before, field(before, layout.DENIAL_ENTRY_COUNT) - 1, part, 0) < 0;
}

function compareEntries(a: Part, i: number, b: Part, k: number): number {
  const aAt = ENTRIES + i * layout.DENIAL_ENTRY_SIZE;
  const bAt = ENTRIES + k * layout.DENIAL_ENTRY_SIZE;
  return compareOctets(
    a.views.u8,
    a.ref + word(a, aAt + layout.DENIAL_ENTRY_KEY),
    half(a, aAt + layout.DENIAL_ENTRY_KEY_SIZE),
    b.views.u8,
    b.ref + word(b, bAt + layout.DENIAL_ENTRY_KEY),
    half(b, bAt + layout.DENIAL_ENTRY_KEY_SIZE),
  );
}
