// SPDX-License-Identifier: Apache-2.0
/**
 * The renewal schedule of signatures: when they are made again, the period in which they are valid
 * (their "window"), and the offset that renewals add to the SOA serial of the source.
 *
 * Each period of `renewSecs` has 16 ticks, shifted by a hash of the apex so that zones do not all
 * renew at once. Ticks are numbered from 1970. A small zone renews at every 16th tick. A large one
 * is divided into up to 16 "slices" of shards, which take turns: with 4 slices, slice 0 renews at
 * the ticks 0, 16, 32 and slice 1 at 4, 20, 36. A record gets the window of its slice, whenever it
 * was edited.
 *
 * Invariants
 *   W1  Windows and offset follow from spec, apex, size and time, so all signers agree on them.
 *   W2  The offset never falls below the published one, and exceeds it whenever signatures are
 *       replaced.
 *
 * Apexes are in wire form and lower case. Times are seconds of UNIX time.
 */

import { mixHash, nameHash } from "../../base/common/hash.ts";
import { SHARD_OWNERS_MAX } from "../../base/layout/limits.ts";
import { serialAdd, serialNewer } from "../../dns/zone/serial.ts";
import { bitsFor } from "../table/build/writer.ts";
import type { SignedFacts, Window } from "../table/signed-facts.ts";
import { textDigest } from "./offers.ts";
import type { Schedule, SigningSpec } from "./types.ts";

const TICKS = 16;
/** A slice has at least this many shards: fewer are signed in less than a second. */
const SLICE_SHARDS_MIN = 16;
/** Signatures begin this much before their renewal, for validators whose clocks are behind. */
const EARLY_SECS = 7200;

/**
 * What a tick, or a change of the signing spec, adds to the serial. It is far more than edits add
 * in the meantime. So a signer that is one edit ahead and a signer that is one renewal ahead do not
 * give the same serial to different contents.
 */
export const SERIAL_STEP = 1009;

/**
 * The number of slices, a power of two from 1 to 16. Slice `i` has the shards, and the hashes of
 * NSEC3, whose top bits are `i`.
 */
function countSlices(ownerCount: number): number {
  return Math.min(TICKS, 2 ** bitsFor(ownerCount, SHARD_OWNERS_MAX * SLICE_SHARDS_MIN));
}

function computeTickShift({ renewSecs }: Schedule, apex: Uint8Array): number {
  return mixHash(nameHash(apex, 0, apex.length)) % renewSecs;
}

function timeOfTick(schedule: Schedule, apex: Uint8Array, tick: number): number {
  return computeTickShift(schedule, apex) + Math.floor((tick * schedule.renewSecs) / TICKS);
}

/** The last tick that is not after `secs`. */
function tickAt(schedule: Schedule, apex: Uint8Array, secs: number): number {
  // The inverse of `timeOfTick`. That rounds down, so this finds the first tick that reaches the
  // next second, and goes back one.
  const passed = Math.floor(secs) + 1 - computeTickShift(schedule, apex);
  return Math.ceil((passed * TICKS) / schedule.renewSecs) - 1;
}

function floorTo(value: number, step: number): number {
  return Math.floor(value / step) * step;
}

/** The validity window of each slice at this time; none without keys. */
export function computeSignatureWindows(
  { keys, schedule, backdatedSecs = 0 }: SigningSpec,
  apex: Uint8Array,
  ownerCount: number,
  nowSecs: number,
): Window[] {
  if (keys.length === 0) return [];

  const length = countSlices(ownerCount);
  const currentTick = tickAt(schedule, apex, nowSecs);
  const backdateSecs = backdatedSecs + Math.min(EARLY_SECS, Math.ceil(schedule.validitySecs / 4));
  return Array.from({ length }, (_, slice) => {
    const firstTick = (slice * TICKS) / length;
    // The slice renews at `firstTick` and every 16 ticks after it. This is the latest of those
    // times.
    const renewed = timeOfTick(schedule, apex, firstTick + floorTo(currentTick - firstTick, TICKS));
    return { inception: renewed - backdateSecs, expiration: renewed + schedule.validitySecs };
  });
}

/** When the next slice is due; infinite without keys. */
export function computeNextRenewal(
  { keys, schedule }: SigningSpec,
  apex: Uint8Array,
  ownerCount: number,
  nowSecs: number,
): number {
  if (keys.length === 0) return Number.POSITIVE_INFINITY;
  const step = TICKS / countSlices(ownerCount);
  return timeOfTick(schedule, apex, floorTo(tickAt(schedule, apex, nowSecs), step) + step);
}

export function sameWindow(a: Window, b: Window | undefined): boolean {
  return a.inception === b?.inception && a.expiration === b.expiration;
}

/**
 * Whether a zone must be signed again: it was signed by another spec, or for another time, even a
 * later one.
 */
export function isSigningDue(
  facts: SignedFacts,
  spec: SigningSpec,
  apex: Uint8Array,
  ownerCount: number,
  nowSecs: number,
): boolean {
  if (facts.spec !== specDigest(spec)) return true;
  const windows = computeSignatureWindows(spec, apex, ownerCount, nowSecs);
  if (windows.length !== facts.windows.length) return true;
  return !windows.every((window, i) => sameWindow(window, facts.windows[i]));
}

/**
 * The highest serial offset that the schedule gives at this time, whatever the size of the zone. It
 * is that of a zone with 16 slices.
 */
export function serialOffsetAt(spec: SigningSpec, apex: Uint8Array, nowSecs: number): number {
  return computeScheduledOffset(spec, apex, TICKS, nowSecs);
}

/**
 * The offset at `schedule.since`, plus SERIAL_STEP for each tick from then to the zone's latest
 * renewal.
 */
function computeScheduledOffset(
  { keys, schedule }: SigningSpec,
  apex: Uint8Array,
  slices: number,
  nowSecs: number,
): number {
  if (keys.length === 0) return schedule.serialOffset;
  const renewed = floorTo(tickAt(schedule, apex, nowSecs), TICKS / slices);
  const ticks = Math.max(0, renewed - tickAt(schedule, apex, schedule.since));
  return schedule.serialOffset + ticks * SERIAL_STEP;
}

/**
 * The serial offset of the next version. It is that of the schedule, but never below the published
 * one, and at least 1 above that if signatures or records change (W2). Adding only 1 lets the next
 * tick catch up. `served` describes the published zone: null if there is none, and "plain" if it is
 * served as its source, with no offset. `hasOtherRecords`: secondaries get other records, although
 * the serial of the source may be the same.
 */
export function nextSerialOffset(
  served: SignedFacts | "plain" | null,
  spec: SigningSpec,
  apex: Uint8Array,
  ownerCount: number,
  nowSecs: number,
  hasOtherRecords = false,
): number {
  const scheduled = computeScheduledOffset(spec, apex, countSlices(ownerCount), nowSecs);
  if (served === null) return scheduled;
  if (served === "plain") return Math.max(scheduled, spec.keys.length === 0 ? 0 : 1);
  const mustRise = hasOtherRecords || isSigningDue(served, spec, apex, ownerCount, nowSecs);
  return Math.max(scheduled, served.serialOffset + (mustRise ? 1 : 0));
}

/**
 * The offset that keeps the served serial rising when that of the source falls. With a source that goes
 * from 500 to 100 and an offset of 7, the offset becomes 408, and the served serial goes from 507 to 508.
 */
export function raiseOffsetAfterFall(
  offset: number,
  servedSerial: number,
  sourceSerial: number,
): number {
  const serial = serialAdd(sourceSerial, offset);
  if (serialNewer(serial, servedSerial)) return offset;

  // The gain puts the serial just above the served one. If it were a multiple of SERIAL_STEP, it
  // would look like a renewal, and would not be saved with the keys.
  const gain = ((servedSerial - serial) >>> 0) + 1;
  return offset + gain + (gain % SERIAL_STEP === 0 ? 1 : 0);
}

/** For a zone that was never signed, and only gets a ZONEMD. It adds nothing to the serial. */
export const DIGEST_ONLY_SPEC: SigningSpec = {
  step: 0,
  keys: [],
  deletesDs: false,
  dnskeyTtlSecs: 0,
  denial: "nsec",
  schedule: { validitySecs: 0, renewSecs: 0, since: 0, serialOffset: 0 },
};

/** Whether the zone only gets a ZONEMD. For all purposes of DNSSEC it is then unsigned. */
export function isDigestOnly(facts: SignedFacts | null): boolean {
  return facts?.spec === specDigest(DIGEST_ONLY_SPEC);
}

const digests = new WeakMap<SigningSpec, string>();

/** A digest of the spec that does not depend on the order of its keys and fields. */
export function specDigest(spec: SigningSpec): string {
  const cached = digests.get(spec);
  if (cached !== undefined) return cached;

  const { validitySecs, renewSecs, since, serialOffset } = spec.schedule;
  const keys = spec.keys.map((key) =>
    [key.dnskey, key.isPublished, key.signsKeys, key.signsZone, key.isForParent].join(),
  );
  const digest = textDigest([
    [spec.step, spec.deletesDs, spec.dnskeyTtlSecs, spec.denial],
    [validitySecs, renewSecs, since, serialOffset],
    keys.sort(),
  ]);
  digests.set(spec, digest);
  return digest;
}
