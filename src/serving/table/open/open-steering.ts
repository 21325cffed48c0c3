// SPDX-License-Identifier: Apache-2.0
/**
 * Verifies a Steering segment, which lists the policies, endpoints and POPs: every entry is
 * complete, every number is within its list, every name is valid. A `Part` is the segment. `octet`,
 * `half` and `word` read 8, 16 and 32 bits of it, and `field` a word of its header. The `holds`
 * functions check that something lies inside it.
 */
import type { Fault } from "../../../base/common/faults.ts";
import * as enums from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import {
  ECS_V4_BITS_MAX,
  ECS_V6_BITS_MAX,
  ENDPOINT_RECORDS_MAX,
  ENDPOINT_RECORDS_SIZE_MAX,
  ENDPOINTS_MAX,
} from "../../../base/layout/limits.ts";
import { textBefore } from "../reader.ts";
import { isDegrees } from "./open-map.ts";
import { checkRRset } from "./open-rrset.ts";
import {
  field,
  half,
  holds,
  holdsName,
  holdsText,
  makeSegmentFault,
  octet,
  type Part,
  word,
} from "./part.ts";

/**
 * The flags that may be set in any combination. Of the other two, IGNORE_ECS and SITE, a policy has
 * at most one.
 */
const POLICY_FLAGS_FREE =
  enums.POLICY_FLAG_BUNDLED_V4 |
  enums.POLICY_FLAG_BUNDLED_V6 |
  enums.POLICY_FLAG_BUNDLED_OTHER |
  enums.POLICY_FLAG_TARGET_HASH;
const ENDPOINT_FLAGS_ALL =
  enums.ENDPOINT_FLAG_V4 |
  enums.ENDPOINT_FLAG_V6 |
  enums.ENDPOINT_FLAG_OTHER |
  enums.ENDPOINT_FLAG_RECORDS;

/**
 * Returns the first fault, or null. `regionCounts` has the number of regions of each map of the
 * table, in order; null if they are not known.
 */
export function checkSteering(part: Part, regionCounts: readonly number[] | null): Fault | null {
  const bad = (detail: string): Fault => makeSegmentFault("TABLE_STEERING", part, 0, detail);
  const policyCount = field(part, layout.STEERING_POLICY_COUNT);
  const endpointCount = field(part, layout.STEERING_ENDPOINT_COUNT);
  const popCount = field(part, layout.STEERING_POP_COUNT);
  const policies = field(part, layout.STEERING_POLICIES);
  const endpoints = field(part, layout.STEERING_ENDPOINTS);
  const pops = field(part, layout.STEERING_POPS);

  if (endpointCount > ENDPOINTS_MAX) return bad(`${endpointCount} endpoints`);
  if (
    !holds(part, policies, policyCount, layout.POLICY_SIZE) ||
    !holds(part, endpoints, endpointCount, layout.ENDPOINT_SIZE) ||
    !holds(part, pops, popCount, layout.POP_SIZE)
  ) {
    return bad("a list is cut off");
  }

  // The offset of the previous policy's id; 0 before the first.
  let previousName = 0;
  for (let i = 0; i < policyCount; i += 1) {
    const policy = policies + i * layout.POLICY_SIZE;
    if (!isPolicy(part, policy, regionCounts)) return bad(`policy ${i} is malformed`);
    const name = part.ref + word(part, policy + layout.POLICY_NAME);
    if (previousName !== 0 && !textBefore(part.views, previousName, name)) {
      return bad("policies are sorted by id");
    }
    previousName = name;
  }

  for (let i = 0; i < endpointCount; i += 1) {
    if (!isEndpoint(part, endpoints + i * layout.ENDPOINT_SIZE, popCount)) {
      return bad(`endpoint ${i} is malformed`);
    }
  }

  for (let i = 0; i < popCount; i += 1) {
    const pop = pops + i * layout.POP_SIZE;
    const latitude = word(part, pop + layout.POP_LATITUDE);
    const longitude = word(part, pop + layout.POP_LONGITUDE);
    if (!isDegrees(latitude, 90) || !isDegrees(longitude, 180)) return bad(`the place of POP ${i}`);
    if (!holdsText(part, word(part, pop + layout.POP_NAME))) return bad(`the name of POP ${i}`);
  }
  return null;
}

function isPolicy(part: Part, at: number, regionCounts: readonly number[] | null): boolean {
  if (!holdsText(part, word(part, at + layout.POLICY_NAME))) return false;
  // With POLICY_FLAG_TARGET_HASH a kernel reads the word before the name, which must be in the
  // segment.
  if (word(part, at + layout.POLICY_NAME) < layout.SEGMENT_SIZE) return false;
  const clientFlags = half(part, at + layout.POLICY_FLAGS) & ~POLICY_FLAGS_FREE;
  // What remains must be 0, IGNORE_ECS (1) or SITE (2).
  if (clientFlags > enums.POLICY_FLAG_SITE) return false;
  if (octet(part, at + layout.POLICY_STICKY_V4_BITS) > ECS_V4_BITS_MAX) return false;
  if (octet(part, at + layout.POLICY_STICKY_V6_BITS) > ECS_V6_BITS_MAX) return false;

  if (regionCounts === null) return true;
  const regions = regionCounts[half(part, at + layout.POLICY_MAP)];
  if (regions === undefined) return false;
  // With `client: site`, a policy has one more row, for the site of the server.
  const rows = clientFlags === enums.POLICY_FLAG_SITE ? regions + 1 : regions;
  return rows === word(part, at + layout.POLICY_REGION_COUNT);
}

function isEndpoint(part: Part, at: number, popCount: number): boolean {
  const flags = half(part, at + layout.ENDPOINT_FLAGS);
  if (flags === 0 || (flags & ~ENDPOINT_FLAGS_ALL) !== 0) return false;
  if (!holdsText(part, word(part, at + layout.ENDPOINT_NAME))) return false;
  if (half(part, at + layout.ENDPOINT_POP) >= popCount) return false;

  const target = word(part, at + layout.ENDPOINT_TARGET);
  const targetSize = half(part, at + layout.ENDPOINT_TARGET_SIZE);
  const hasRecords = (flags & enums.ENDPOINT_FLAG_RECORDS) !== 0;
  // ENDPOINT_FLAG_OTHER means that the endpoint has a CNAME target, other records, or both.
  if ((flags & enums.ENDPOINT_FLAG_OTHER) === 0)
    return target === 0 && targetSize === 0 && !hasRecords;
  // The target must be a valid name. Only an endpoint with records may have none.
  if ((targetSize !== 0 || !hasRecords) && !holdsName(part, target, targetSize)) return false;
  // The node of the records is at the next multiple of 4 behind the target.
  return !hasRecords || holdsRecords(part, target + Math.ceil(targetSize / 4) * 4);
}

/**
 * Whether an endpoint's records of other types are valid. They are stored at `node` like a zone's
 * node without an owner: an entry for each type in ascending order, each pointing to its RRset.
 */
function holdsRecords(part: Part, node: number): boolean {
  if (!holds(part, node, 1, layout.NODE_SIZE)) return false;
  const count = octet(part, node + layout.NODE_RRSET_COUNT);
  const entries = node + layout.NODE_SIZE;
  if (!holds(part, entries, count, layout.RRSET_REF_SIZE)) return false;

  let lastType = 0;
  for (
    let entry = entries;
    entry < entries + count * layout.RRSET_REF_SIZE;
    entry += layout.RRSET_REF_SIZE
  ) {
    const type = half(part, entry + layout.RRSET_REF_TYPE);
    const flags = half(part, entry + layout.RRSET_REF_FLAGS);
    const data = word(part, entry + layout.RRSET_REF_DATA);
    if (type <= lastType || (flags & ~enums.RRSET_FLAG_ADDITIONAL) !== 0) return false;
    // The only allowed flag says that the RDATA has a target name. The last argument is the size of
    // the apex: the root, since these records belong to no zone.
    if (checkRRset(part, data, type, flags !== 0, 1) !== null) return false;
    // No name may be compressed.
    if (half(part, data + layout.RRSET_FIXUP_COUNT) !== 0) return false;
    if (half(part, data + layout.RRSET_COUNT) > ENDPOINT_RECORDS_MAX) return false;
    if (half(part, data + layout.RRSET_LENGTH) > ENDPOINT_RECORDS_SIZE_MAX) return false;
    lastType = type;
  }
  return count > 0;
}
