// SPDX-License-Identifier: Apache-2.0
/**
 * Places the shards and denial segments of one zone in the next table (patch.ts). A segment with
 * the digest of a published one keeps its place.
 */
import * as layout from "../../base/layout/gen/table.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import type { ZoneHeaderInput } from "./build/build-directory.ts";
import { type BuiltZone, shardOctets } from "./build/build-zone.ts";
import { DIGEST_SIZE, equalDigests, joinDigests } from "./digest.ts";
import { type Draft, placeSegment, Refused, retireSegment } from "./patch-draft.ts";
import { lookUpPolicyNumbers } from "./patch-policies.ts";
import type { ZoneHeader } from "./table-image.ts";

/**
 * Places the shards and denial segments that `old` does not have, and retires those that only it
 * has. Returns the fields for the zone's header.
 */
export function placeParts(draft: Draft, zone: BuiltZone, old: ZoneHeader | null): ZoneHeaderInput {
  return {
    ...zone,
    tally: 0,
    shardRefs: placeShards(draft, zone, old),
    shardDigests: zone.shards.digests,
    denialFlag: zone.denial.flag,
    denialRefs: placeDenials(draft, zone, old),
    denialDigests: joinDigests(zone.denial.segments.map((segment) => segment.digest)),
    nsec3: zone.denial,
    policies: lookUpPolicyNumbers(draft, zone.apex, zone.policies),
  };
}

function placeShards(draft: Draft, zone: BuiltZone, old: ZoneHeader | null): Uint32Array {
  const { shards } = zone;
  // Shards can be compared one by one only if their number is the same.
  const isComparable = old !== null && old.shardBits === zone.shardBits;
  const shardRefs = new Uint32Array(2 ** zone.shardBits);
  for (let i = 0; i < shardRefs.length; i += 1) {
    const digestOffset = i * DIGEST_SIZE;
    if (
      isComparable &&
      equalDigests(old.shardDigests, digestOffset, shards.digests, digestOffset)
    ) {
      shardRefs[i] = old.shardRefs[i]!;
      continue;
    }

    const octets = shardOctets(shards, i);
    // The builder has left the shard out, since it equalled the published one. That has changed
    // since.
    if (octets.length === 0) {
      const name = nameToText(zone.apex);
      throw new Refused("TABLE_REFERENCE", `shard ${i} of ${name} was built upon another table`);
    }
    const digest = shards.digests.slice(digestOffset, digestOffset + DIGEST_SIZE);
    const hasRightLength = octets.length === u32At(octets, layout.SEGMENT_LENGTH);
    shardRefs[i] = placeSegment(draft, { octets, digest }, shards.verified && hasRightLength).ref;
    if (isComparable) retireSegment(draft, old.shardRefs[i]!);
  }

  if (old !== null && !isComparable) for (const ref of old.shardRefs) retireSegment(draft, ref);
  return shardRefs;
}

function u32At(octets: Uint8Array, at: number): number {
  return new DataView(octets.buffer, octets.byteOffset + at, 4).getUint32(0, true);
}

/**
 * Places the denial segments of a zone. Unchanged ones are found by their digest at any index,
 * since an edit may add a segment and shift all that follow.
 */
function placeDenials(draft: Draft, zone: BuiltZone, old: ZoneHeader | null): Uint32Array {
  const { segments } = zone.denial;
  const oldRefs = old?.denialRefs ?? new Uint32Array(0);
  // Counted from the end, new segment `i` corresponds to old segment `i + shift`.
  const shift = oldRefs.length - segments.length;
  const equalsOld = (i: number, oldIndex: number): boolean =>
    equalDigests(old!.denialDigests, oldIndex * DIGEST_SIZE, segments[i]!.digest, 0);

  // The equal segments at the start and at the end need no search. What remains is [from, to) of
  // the new list, and [from, to + shift) of the old one.
  let [from, to] = [0, segments.length];
  while (from < Math.min(to, oldRefs.length) && equalsOld(from, from)) from += 1;
  while (from < Math.min(to, to + shift) && equalsOld(to - 1, to - 1 + shift)) to -= 1;

  // The remaining old segments by digest. Those that no new segment takes are retired.
  const unmatched = new Map<string, number>();
  for (let i = from; i < to + shift; i += 1) {
    unmatched.set(digestKey(old!.denialDigests, i * DIGEST_SIZE), oldRefs[i]!);
  }

  const refs = segments.map((segment, i) => {
    if (i < from) return oldRefs[i]!;
    if (i >= to) return oldRefs[i + shift]!;

    const key = digestKey(segment.digest, 0);
    const ref = unmatched.get(key);
    if (ref === undefined && segment.octets.length === 0) {
      const name = nameToText(zone.apex);
      throw new Refused("TABLE_REFERENCE", `the chain of ${name} was built upon another table`);
    }
    if (ref === undefined) return placeSegment(draft, segment).ref;
    unmatched.delete(key);
    return ref;
  });

  for (const ref of unmatched.values()) retireSegment(draft, ref);
  return Uint32Array.from(refs);
}

function digestKey(digests: Uint8Array, at: number): string {
  return Reflect.apply(String.fromCharCode, null, digests.subarray(at, at + DIGEST_SIZE));
}
