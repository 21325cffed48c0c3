// SPDX-License-Identifier: Apache-2.0
/**
 * The part of the walk over a table (open.ts) that is below a zone's header: the shards, the denial
 * segments, and the unsigned source of a signed zone.
 */
import * as enums from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { SIGNING_AT } from "../find-zone.ts";
import { checkNodeParents } from "./open-chain.ts";
import { checkDenial, isDenialBefore } from "./open-denial.ts";
import { checkShard } from "./open-shard.ts";
import { apexHashOf, checkZone, hasSource, isExpired } from "./open-zone.ts";
import { field, half, makeSegmentFault, octet, type Part, word } from "./part.ts";
import { enterSegment, recordFault, type Walk } from "./walk.ts";

/** Walks the shards and denial segments of a zone whose header has passed `checkZone`. */
export function walkZone(walk: Walk, zone: Part, apexHash: number): void {
  const shardBits = half(zone, layout.SEGMENT_SIZE + layout.ZONE_SHARD_BITS);
  const apexSize = octet(zone, layout.SEGMENT_SIZE + layout.ZONE_APEX_SIZE);
  const policyCount = field(zone, layout.ZONE_POLICY_COUNT);
  for (let i = 0; i < policyCount; i += 1) {
    if (word(zone, field(zone, layout.ZONE_POLICIES) + i * 4) >= walk.policyCount) {
      recordFault(
        walk,
        makeSegmentFault("TABLE_REF", zone, 0, "the zone refers to a policy that does not exist"),
      );
      return;
    }
  }

  const list = field(zone, layout.ZONE_SHARDS);
  const shards: Part[] = [];
  let owners = 0;
  for (let shard = 0; shard < 2 ** shardBits; shard += 1) {
    const part = enterSegment(walk, word(zone, list + shard * 4), enums.SEGMENT_KIND_ZONE_SHARD);
    if (part === null) return;
    const context = { apexHash, apexSize, policyCount, shard, shardBits };
    if (recordFault(walk, checkShard(part, context))) return;
    shards.push(part);
    owners += field(part, layout.ZONE_SHARD_NODE_COUNT);
  }

  if (owners !== field(zone, layout.ZONE_OWNER_COUNT)) {
    recordFault(
      walk,
      makeSegmentFault("TABLE_ZONE", zone, 0, `${owners} owners stand in the shards`),
    );
    return;
  }
  // A placeholder has no nodes to check, not even the apex.
  if (isExpired(zone)) return;
  if (recordFault(walk, checkNodeParents(zone, shards, apexHash, shardBits))) return;
  walkDenials(walk, zone);
}

/**
 * Walks the segments of a zone's NSEC or NSEC3 chain. Their keys must ascend from one to the next.
 */
function walkDenials(walk: Walk, zone: Part): void {
  const count = field(zone, layout.ZONE_DENIAL_COUNT);
  const list = field(zone, layout.ZONE_DENIALS);
  const flags = half(zone, layout.SEGMENT_SIZE + layout.ZONE_FLAGS);
  const context = {
    hashed: (flags & enums.ZONE_FLAG_NSEC3) !== 0,
    apexSize: octet(zone, layout.SEGMENT_SIZE + layout.ZONE_APEX_SIZE),
  };

  let previous: Part | null = null;
  for (let i = 0; i < count; i += 1) {
    const part = enterSegment(walk, word(zone, list + i * 4), enums.SEGMENT_KIND_DENIAL);
    if (part === null || recordFault(walk, checkDenial(part, context))) return;
    if (previous !== null && !isDenialBefore(previous, part)) {
      recordFault(
        walk,
        makeSegmentFault("TABLE_DENIAL", part, layout.SEGMENT_SIZE, "the segments ascend"),
      );
      return;
    }
    previous = part;
  }
}

/** Walks the unsigned source that is stored beside a zone that Azimuth has signed. */
export function walkSource(walk: Walk, zone: Part, apexHash: number): void {
  const ref = word(zone, SIGNING_AT + layout.SIGNING_SOURCE);
  const source = enterSegment(walk, ref, enums.SEGMENT_KIND_ZONE);
  if (source === null || recordFault(walk, checkZone(source))) return;

  const isSame = (offset: number): boolean => field(source, offset) === field(zone, offset);
  const hasSameCounts = isSame(layout.ZONE_OWNER_COUNT) && isSame(layout.ZONE_POLICY_COUNT);
  const isSourceOfZone =
    hasSameCounts && !hasSource(source) && !isExpired(source) && apexHashOf(source) === apexHash;
  if (!isSourceOfZone) {
    recordFault(
      walk,
      makeSegmentFault("TABLE_ZONE", source, 0, "it is not the source of its zone"),
    );
    return;
  }
  walkZone(walk, source, apexHash);
}
