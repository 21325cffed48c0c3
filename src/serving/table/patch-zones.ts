// SPDX-License-Identifier: Apache-2.0
/**
 * Puts the zones of a change into the next table, and takes removed ones out (patch.ts, which also
 * explains the words). It writes their headers; patch-segments.ts places what is below them.
 */
import type { Ref } from "../../base/common/units.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { allocateExtent, releaseExtent } from "./arena.ts";
import {
  buildZoneHeader,
  type PlacedSegment,
  type ZoneHeaderInput,
} from "./build/build-directory.ts";
import { type BuiltZone, buildEmptyZone } from "./build/build-zone.ts";
import type { BuiltSegment } from "./build/writer.ts";
import { equalDigests } from "./digest.ts";
import { apexAt, forEachChild, sourceAt } from "./find-zone.ts";
import { addHeader, dropHeader, findDraftHeader } from "./index-draft.ts";
import { builtZoneFromTable } from "./kept-zone.ts";
import { PackedZone, type ReadyZone, unpackZone } from "./packed-zone.ts";
import {
  allocateOrRefuse,
  type Draft,
  extentAt,
  placeSegment,
  retireSegment,
  sameDigest,
} from "./patch-draft.ts";
import { renumberPolicies } from "./patch-policies.ts";
import { placeParts } from "./patch-segments.ts";
import {
  apexKey,
  factsAt,
  nameHashOf,
  placedAt,
  policiesAt,
  readZoneHeader,
  segmentRefs,
  sourceOf,
} from "./table-image.ts";
import { hasAccess, PUBLIC_ACCESS } from "./zone-access.ts";

/** Removes, adds and replaces zones, and rebuilds the headers whose access list or policy numbers change. */
export function placeZones(draft: Draft): void {
  const { image, change } = draft;
  for (const apex of change.remove ?? []) removeZone(draft, apex);

  // A packed zone is copied as it is, unless it is private: its header has no room for a list of
  // clients. Then it is unpacked and placed like any other.
  const isCopied = (zone: ReadyZone): zone is PackedZone =>
    zone instanceof PackedZone &&
    (!change.access?.size || wantedAccess(draft, apexAt(zone.pack, zone.at)).length === 0);
  const others: ReadyZone[] = [];
  for (const zone of change.put ?? []) {
    if (isCopied(zone)) putPacked(draft, zone);
    else others.push(zone);
  }
  releaseRoom(draft);
  for (const zone of others) putZone(draft, unpackZone(zone));

  for (const apex of change.hold ?? []) {
    if (findDraftHeader(draft.zones, apex) === 0)
      putZone(draft, buildEmptyZone(apex, change.digest));
  }
  for (const { apex, list } of change.access?.values() ?? []) changeAccess(draft, apex, list);
  // The lists are compared by identity: `placeSteering` keeps the old one if it is equal.
  if (draft.steering?.policyIds !== image.steering?.policyIds) renumberPolicies(draft);
}

/** Index in `u16` of the tally of the header at `zone`. */
const tallyAt = (zone: number): number => (zone + layout.SEGMENT_SIZE + layout.ZONE_TALLY) >> 1;

function removeZone(draft: Draft, apex: Uint8Array): void {
  const hash = nameHashOf(apex);
  const zone = findDraftHeader(draft.zones, apex, hash);
  if (zone === 0) return;
  const tally = draft.image.views.u16[tallyAt(zone)]!;
  if (tally !== 0) draft.change.tallies?.leave(tally);
  dropZone(draft, zone, hash);
}

/**
 * Retires the header at `zone` and all its segments. Unlike `removeZone`, it does not free the
 * zone's counter.
 */
function dropZone(draft: Draft, zone: number, hash: number): void {
  const { views } = draft.image;
  forEachChild(views, zone, (word) => retireSegment(draft, views.u32[word]!));
  retireSegment(draft, zone);
  dropHeader(draft.zones, zone, hash);
}

/**
 * Copies a packed zone into the arena. It is [at, end) of its pack, and begins with its header. It
 * is small, so it is replaced as a whole.
 */
function putPacked(draft: Draft, { pack, at, end }: PackedZone): void {
  const { views } = draft.image;
  const apex = apexAt(pack, at);
  const hash = nameHashOf(apex);
  const old = findDraftHeader(draft.zones, apex, hash);
  // A zone keeps its counter. A new zone, or one that has none, asks for one.
  const tally = (old && views.u16[tallyAt(old)]) || (draft.change.tallies?.take(apex) ?? 0);

  if (old !== 0) {
    const digestOffset = layout.SEGMENT_DIGEST;
    const isSame = equalDigests(views.u8, old + digestOffset, pack.u8, at + digestOffset);
    if (isSame && views.u16[tallyAt(old)] === tally) return;
    dropZone(draft, old, hash);
  }

  const zone = takeRoom(draft, end - at, pack.u8.length - at);
  views.u8.set(pack.u8.subarray(at, end), zone);
  views.u16[tallyAt(zone)] = tally;
  draft.placed.push(extentAt(draft, zone));
  // The refs in the header count from the start of the pack, and are moved to the new place.
  forEachChild(views, zone, (word) => {
    views.u32[word]! += zone - at;
    draft.placed.push(extentAt(draft, views.u32[word]!));
  });

  addHeader(draft.zones, zone, hash);
}

/**
 * Returns the offset of `size` octets for a packed zone. They come from `draft.room`. If that is
 * too small, it is replaced by `packSize` octets, enough for the rest of the pack. If the arena has
 * no such gap, this zone gets an allocation of its own.
 */
function takeRoom(draft: Draft, size: number, packSize: number): number {
  const { room } = draft;
  if (room.size < size) {
    releaseRoom(draft);
    const ref = allocateExtent(draft.image.arena, packSize);
    if (ref === null) return allocateOrRefuse(draft, size);
    [room.ref, room.size] = [ref, packSize];
  }
  room.ref += size;
  room.size -= size;
  return room.ref - size;
}

export function releaseRoom({ image, room }: Draft): void {
  if (room.size > 0) releaseExtent(image.arena, room.ref as Ref, room.size);
  room.size = 0;
}

/**
 * Places a zone, new or instead of the published one, and keeps the segments that are unchanged.
 * The published and the new zone may each be signed by Azimuth, and then have two sets of segments.
 */
function putZone(draft: Draft, zone: BuiltZone): void {
  const { views } = draft.image;
  const hash = nameHashOf(zone.apex);
  const oldRef = findDraftHeader(draft.zones, zone.apex, hash);
  const old = oldRef === 0 ? null : readZoneHeader(views, oldRef);
  const tally = old?.tally || (draft.change.tallies?.take(zone.apex) ?? 0);
  const oldSourceRef = old === null ? 0 : sourceAt(views, oldRef);

  // The unsigned set comes first. It is the source of a signed zone, and otherwise the zone itself.
  // That holds for the old zone too, so equal shards stay when signing begins or ends.
  const unsigned = placeParts(draft, zone.signing?.source ?? zone, old && sourceOf(old));
  const oldSigned = oldSourceRef === 0 ? null : old;
  let input: ZoneHeaderInput = { ...unsigned, tally };
  // Then the signed set. If signing has ended, the old signed set and the source's header are
  // retired.
  if (zone.signing !== undefined) {
    const source = placeSource(draft, unsigned, oldSourceRef);
    const signedFrom = { source, facts: zone.signing.facts };
    input = { ...placeParts(draft, zone, oldSigned), tally, signedFrom };
  } else if (oldSigned !== null) {
    for (const ref of [...segmentRefs(oldSigned), oldSourceRef]) retireSegment(draft, ref);
  }

  const built = buildZoneHeader(
    { ...input, access: wantedAccess(draft, zone.apex) },
    draft.change.digest,
  );
  const isSame =
    old?.tally === tally && equalDigests(views.u8, oldRef + layout.SEGMENT_DIGEST, built.digest, 0);
  // An equal header is kept. Its policy numbers are then right for the new steering already, so
  // `renumberPolicies` must leave it alone.
  if (isSame) draft.confirmed.add(oldRef);
  else replaceHeader(draft, oldRef, built, hash);
}

/** The list of clients that may query the zone after the change; empty for a public zone. */
function wantedAccess({ change: { access } }: Draft, apex: Uint8Array): Uint8Array {
  return (access?.size && access.get(apexKey(apex))?.list) || PUBLIC_ACCESS;
}

/**
 * Changes the access list of a zone by replacing only its header. Zones that this change has put
 * already have theirs.
 */
function changeAccess(draft: Draft, apex: Uint8Array, list: Uint8Array): void {
  const { image } = draft;
  const zone = findDraftHeader(draft.zones, apex);
  if (zone === 0 || hasAccess(image.views, zone, list)) return;

  // The zone is read back without the octets of its segments, so `putZone` keeps them all.
  const readBuiltZone = (headerRef: number): BuiltZone => {
    const header = readZoneHeader(image.views, headerRef);
    return builtZoneFromTable({
      views: image.views,
      header,
      policies: policiesAt(image, headerRef),
    });
  };
  // What the zone was signed with, if Azimuth has signed it.
  const facts = factsAt(image.views, zone);
  const signing = facts && { source: readBuiltZone(sourceAt(image.views, zone)), facts };
  putZone(draft, { ...readBuiltZone(zone), ...(signing && { signing }) });
}

/** Places the header of the source of a signed zone. `before` is the published one, or 0. */
function placeSource(draft: Draft, input: ZoneHeaderInput, before: number): PlacedSegment {
  const built = buildZoneHeader(input, draft.change.digest);
  const old = before === 0 ? null : placedAt(draft.image.views, before);
  if (old !== null && sameDigest(old, built)) return old;
  if (old !== null) retireSegment(draft, before);
  return placeSegment(draft, built);
}

/** `before` is 0 for a new zone. */
function replaceHeader(draft: Draft, before: number, built: BuiltSegment, hash: number): void {
  if (before !== 0) {
    retireSegment(draft, before);
    dropHeader(draft.zones, before, hash);
  }
  addHeader(draft.zones, placeSegment(draft, built).ref, hash);
}
