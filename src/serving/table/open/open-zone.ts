// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies the header of a zone. open-shard.ts verifies its shards, and open-rrset.ts the RRsets.
 *
 * Everything that the kernel, which answers queries, uses without a check is verified. The data is
 * not trusted even though our own builder wrote it, because the saved table comes from a disk. A
 * `Part` is one segment. `octet`, `half` and `word` read 8, 16 and 32 bits of it, `field` reads a
 * word of its own struct, and `holds(part, at, count, width)` checks that a list lies inside it.
 */
import type { Fault } from "../../../base/common/faults.ts";
import { nameHash } from "../../../base/common/hash.ts";
import * as enums from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import {
  ACCESS_ROWS_MAX,
  NSEC3_ITERATIONS_MAX,
  NSEC3_SALT_SIZE_MAX,
  SHARD_OWNERS_MAX,
  ZONE_TALLIES_MAX,
} from "../../../base/layout/limits.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { labelCount } from "../../../dns/protocol/names.ts";
import { bitsFor } from "../build/writer.ts";
import { SIGNING_AT } from "../find-zone.ts";
import { checkRRset, checkSignatures } from "./open-rrset.ts";
import { field, half, holds, holdsName, makeSegmentFault, octet, type Part, word } from "./part.ts";

/** Verifies a Zone but not its shards. */
export function checkZone(part: Part): Fault | null {
  const bad = (detail: string): Fault =>
    makeSegmentFault("TABLE_ZONE", part, layout.SEGMENT_SIZE, detail);
  const head = layout.SEGMENT_SIZE;
  const bits = half(part, head + layout.ZONE_SHARD_BITS);
  if (bits !== bitsFor(field(part, layout.ZONE_OWNER_COUNT), SHARD_OWNERS_MAX)) {
    return bad(`2^${bits} shards do not fit the number of owners`);
  }
  if (!holds(part, field(part, layout.ZONE_SHARDS), 2 ** bits, 4)) {
    return bad("the list of shards is cut off");
  }
  // The "tally" is the number of the zone's statistics counter.
  if (half(part, head + layout.ZONE_TALLY) >= ZONE_TALLIES_MAX) return bad("no such counter");

  const policyCount = field(part, layout.ZONE_POLICY_COUNT);
  const policies = field(part, layout.ZONE_POLICIES);
  // An empty list must have the offset 0.
  if (policyCount === 0 ? policies !== 0 : !holds(part, policies, policyCount, 4)) {
    return bad("the list of policies is cut off");
  }

  const apex = field(part, layout.ZONE_APEX);
  const apexSize = octet(part, head + layout.ZONE_APEX_SIZE);
  if (!holdsName(part, apex, apexSize)) {
    return makeSegmentFault("TABLE_NAME", part, apex, "the apex is malformed");
  }
  if (labelCount(part.views.u8, part.ref + apex) !== octet(part, head + layout.ZONE_APEX_LABELS)) {
    return bad("the apex has another number of labels");
  }

  const soa = field(part, layout.ZONE_NEGATIVE_SOA);
  const flags = half(part, head + layout.ZONE_FLAGS);
  if ((flags & ~ZONE_FLAGS_ALL) !== 0) return bad("unknown flags");
  if (!areDenialFieldsValid(part, flags)) return bad("the fields on denial contradict each other");
  if (hasSource(part) && !areFactsComplete(part)) return bad("the facts of signing are cut off");
  if ((flags & enums.ZONE_FLAG_PRIVATE) !== 0 && !isAccessListComplete(part, apex + apexSize))
    return bad("the list of clients is cut off");

  // A zone without data is only a placeholder. It has no SOA, names or policies, and can only be
  // private.
  if (isExpired(part)) {
    const isEmpty = soa === 0 && field(part, layout.ZONE_OWNER_COUNT) === 0 && policyCount === 0;
    const hasNoOtherFlags = (flags & ~enums.ZONE_FLAG_PRIVATE) === enums.ZONE_FLAG_EXPIRED;
    return isEmpty && hasNoOtherFlags ? null : bad("a zone without data has some");
  }

  const soaFault = checkRRset(part, soa, Type.SOA, false, apexSize);
  if (soaFault !== null) return soaFault;
  if (half(part, soa + layout.RRSET_COUNT) !== 1) return bad("a zone has one SOA");
  return (flags & enums.ZONE_FLAG_SIGNED) === 0 ? null : checkSignatures(part, soa, apexSize);
}

const ZONE_FLAGS_ALL =
  enums.ZONE_FLAG_EXPIRED |
  enums.ZONE_FLAG_SIGNED |
  enums.ZONE_FLAG_NSEC |
  enums.ZONE_FLAG_NSEC3 |
  enums.ZONE_FLAG_HINTS |
  enums.ZONE_FLAG_SOURCE |
  enums.ZONE_FLAG_PRIVATE;

function isAccessListComplete(part: Part, apexEnd: number): boolean {
  // The list begins at the next multiple of 4 behind the apex.
  const access = (apexEnd + 3) & ~3;
  if (!holds(part, access, 1, layout.ACCESS_SIZE)) return false;

  const count = word(part, access + layout.ACCESS_COUNT);
  const size = layout.ACCESS_SIZE + count * layout.ACCESS_ROW_SIZE;
  return count <= ACCESS_ROWS_MAX && holds(part, access, 1, size);
}

/**
 * Whether Azimuth has signed the zone. Its header then refers to the unsigned zone, and has the
 * "facts" that it was signed with.
 */
export function hasSource(part: Part): boolean {
  return (half(part, layout.SEGMENT_SIZE + layout.ZONE_FLAGS) & enums.ZONE_FLAG_SOURCE) !== 0;
}

function areFactsComplete(part: Part): boolean {
  if (!holds(part, SIGNING_AT, 1, layout.SIGNING_SIZE)) return false;
  const size = word(part, SIGNING_AT + layout.SIGNING_FACTS_SIZE);
  return size <= part.length - SIGNING_AT - layout.SIGNING_SIZE;
}

/**
 * Whether the header's fields fit its form of denial. With neither NSEC nor NSEC3, all are 0. Both
 * need at least one denial segment. Only NSEC3 has iterations and a salt, within their bounds.
 */
function areDenialFieldsValid(part: Part, flags: number): boolean {
  const count = field(part, layout.ZONE_DENIAL_COUNT);
  const list = field(part, layout.ZONE_DENIALS);
  const iterations = half(part, layout.SEGMENT_SIZE + layout.ZONE_NSEC3_ITERATIONS);
  const saltSize = half(part, layout.SEGMENT_SIZE + layout.ZONE_NSEC3_SALT_SIZE);
  const salt = field(part, layout.ZONE_NSEC3_SALT);
  const form = flags & (enums.ZONE_FLAG_NSEC | enums.ZONE_FLAG_NSEC3);

  if (form === 0) return count === 0 && list === 0 && iterations + saltSize + salt === 0;
  if (count === 0 || !holds(part, list, count, 4)) return false;
  if (form === enums.ZONE_FLAG_NSEC) return iterations + saltSize + salt === 0;
  if (form !== enums.ZONE_FLAG_NSEC3 || iterations > NSEC3_ITERATIONS_MAX) return false;
  if (saltSize > NSEC3_SALT_SIZE_MAX) return false;
  return saltSize === 0 ? salt === 0 : holds(part, salt, saltSize, 1);
}

/** Whether this is the placeholder of a zone without data. Its shards only have to be empty. */
export function isExpired(part: Part): boolean {
  return (half(part, layout.SEGMENT_SIZE + layout.ZONE_FLAGS) & enums.ZONE_FLAG_EXPIRED) !== 0;
}

/** The hash of the apex of a zone that checkZone has passed. */
export function apexHashOf(part: Part): number {
  const at = part.ref + field(part, layout.ZONE_APEX);
  return nameHash(part.views.u8, at, octet(part, layout.SEGMENT_SIZE + layout.ZONE_APEX_SIZE));
}
