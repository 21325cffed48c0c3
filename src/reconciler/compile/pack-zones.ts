// SPDX-License-Identifier: Apache-2.0
/**
 * The compiler job "packed". It compiles many small zones into one buffer (a pack), which the
 * control thread copies into the table. A compiled zone consists of segments: a header, shards with
 * its names, and denial segments with its NSEC or NSEC3 chain. A "ref" is the offset of a segment.
 * The C++ addon compiles the ordinary zones (native-zones.ts), and zone.ts all others.
 *
 * Invariants
 *   P1  A packed zone has the same octets, warnings and basis as one that `compileZone` builds and
 *       src/serving/table/patch.ts puts into the table.
 *   P2  A zone that has an error, includes other files, or may take long is not packed. The caller
 *       compiles it by itself, and gets the reason then.
 *   P3  A zone with ALIAS records has policies, which only the table can number. It is returned in
 *       `more` instead of the buffer. So is one with a ZONEMD, whose digest the signer may have to
 *       compute again.
 */

import { SEGMENT_SIZE, ZONE_DENIALS, ZONE_SHARDS } from "../../base/layout/gen/table.ts";
import { SEGMENT_ALIGN } from "../../base/layout/limits.ts";
import { sha256 } from "../../base/system/digest.ts";
import { sizeOf } from "../../base/system/file.ts";
import { hasZonemd } from "../../serving/sign/source.ts";
import { buildZoneHeader } from "../../serving/table/build/build-directory.ts";
import { type BuiltZone, shardOctets } from "../../serving/table/build/build-zone.ts";
import {
  align,
  createWriter,
  put32,
  putOctets,
  skip,
  type Writer,
} from "../../serving/table/build/writer.ts";
import { joinDigests } from "../../serving/table/digest.ts";
import { verifySegment } from "../../serving/table/open/open.ts";
import { viewsOf } from "../../serving/table/reader.ts";
import { loadNativeZones, type NativeZones } from "./native-zones.ts";
import type { StoreJob } from "./stored-rows.ts";
import { readStoredTexts, type StoredText } from "./stored-texts.ts";
import { compileQuick, type ZoneResult } from "./zone.ts";
import { QUICK_SIZE_MAX } from "./zone-job.ts";

/** Zones without steered names. The job ignores `strict`, and only a zone with rows gets a basis. */
export interface PackJob {
  /** In text form with a trailing dot. */
  readonly apexes: readonly string[];
  /** "" for a zone whose records are all in the store. */
  readonly files: readonly string[];
  readonly store?: StoreJob | undefined;
  /** The size of the table, which limits that of a zone. */
  readonly tableOctets?: number;
  /** The zones that the addon declines are not packed. */
  readonly isAddonOnly?: boolean;
}

export interface PackedZones {
  /**
   * For each zone its finished header, then its shards and denial segments. Each segment is
   * verified, and begins at a multiple of SEGMENT_ALIGN; the first at SEGMENT_ALIGN itself. The
   * refs in a header are offsets in `octets`. A header has no policies, and its statistics counter
   * (`tally`) is 0.
   */
  readonly octets: Uint8Array;
  /** Zone i takes [at[i], at[i + 1]), a multiple of SEGMENT_ALIGN; nothing if it is not packed. */
  readonly at: Uint32Array;
  /**
   * The stamp of each zone's file, taken from the open file. It is "" without a file, and for a
   * zone that is not packed.
   */
  readonly stamps: readonly string[];
  /** Whether each zone's file ends with a line end: 0 no, 1 yes, 2 not checked. */
  readonly endsLine: Uint8Array;
  /** Further results by zone index, only for the zones that have any. */
  readonly more: ReadonlyMap<number, ZoneExtras>;
}

interface ZoneExtras extends Pick<ZoneResult, "faults" | "basis" | "overridden"> {
  /** A zone that is not put into the buffer (P3). */
  readonly built?: BuiltZone;
}

const NOT_CHECKED = 2;

interface Packing extends Omit<PackedZones, "octets" | "stamps" | "more"> {
  readonly job: PackJob;
  readonly w: Writer;
  readonly stamps: string[];
  readonly more: Map<number, ZoneExtras>;
}

/**
 * The cleared writer of the last job. It is reused, because fresh pages cost as much as writing the
 * zones to them.
 */
let spareWriter: Writer | null = null;
const SPARE_SIZE_MAX = 8 * 1024 * 1024;

/**
 * Never throws because of the contents of a file or of the store. With `native` null, the addon is
 * not used.
 */
export function packZones(
  job: PackJob,
  native: NativeZones | null = loadNativeZones(),
): PackedZones {
  const count = job.apexes.length;
  const stored = readStoredZones(job);
  if (stored === null) return createEmptyPack(count);

  // The addon accepts zones up to `zoneSizeMax`. With a smaller table it might accept one that must
  // be refused for its size, so it is not used.
  const usableNative =
    native !== null && native.zoneSizeMax <= (job.tableOctets ?? Infinity) ? native : null;

  const w = spareWriter ?? createWriter();
  spareWriter = null;
  // Offset 0 is not used for a segment.
  skip(w, SEGMENT_ALIGN);
  const { at, endsLine } = createEmptyPack(count);
  const packing: Packing = {
    job,
    w,
    at,
    endsLine,
    stamps: new Array(count).fill(""),
    more: new Map(),
  };

  // The addon gets each zone first, and TypeScript takes those that it declines. If both decline,
  // nothing is written, and the zone's range in `at` is empty.
  for (let i = 0; i < count; i += 1) {
    const storedText = stored.get(i);
    const isPacked = usableNative !== null && packWithAddon(packing, i, usableNative, storedText);
    if (!isPacked && !job.isAddonOnly) packWithTypeScript(packing, i, storedText !== undefined);
    at[i + 1] = w.at;
  }

  const octets = w.octets.slice(0, w.at);
  rewind(w, 0);
  if (w.octets.length <= SPARE_SIZE_MAX) spareWriter = w;
  return { octets, at, stamps: packing.stamps, endsLine, more: packing.more };
}

function rewind(w: Writer, to: number): void {
  w.octets.fill(0, to, w.at);
  w.at = to;
}

/**
 * Returns the zones that are in the store, by their index in the job. The value is a zone's rows as
 * text, or null if the addon cannot take it. The whole result is null if the store cannot be read,
 * which the compilation of each zone reports.
 */
function readStoredZones({ store, apexes, files }: PackJob): Map<number, StoredText | null> | null {
  try {
    return store === undefined ? new Map() : readStoredTexts(store, apexes, files);
  } catch {
    return null;
  }
}

const NONE: readonly never[] = [];

/**
 * Returns false if the addon declines the zone. `storedText` is undefined for a zone that is not in
 * the store, and null for one that is in the store but not fit for the addon.
 */
function packWithAddon(
  packing: Packing,
  i: number,
  native: NativeZones,
  storedText: StoredText | null | undefined,
): boolean {
  const apex = packing.job.apexes[i]!;
  if (storedText !== undefined) {
    if (storedText === null || !native.putText(packing.w, apex, storedText.text)) return false;
    packing.more.set(i, { faults: NONE, basis: storedText.basis, overridden: NONE });
    return true;
  }

  const file = native.putFile(packing.w, apex, packing.job.files[i]!);
  if (file === null) return false;
  packing.stamps[i] = file.stamp;
  packing.endsLine[i] = Number(file.endsLine);
  return true;
}

function packWithTypeScript(packing: Packing, i: number, hasRows: boolean): void {
  const result = compileSmall(hasRows ? packing.job : { ...packing.job, store: undefined }, i);
  if (!result?.built) return;

  const { built } = result;
  const unpacked = built.policies.length > 0 || hasZonemd(built, () => null) ? { built } : null;
  if (unpacked === null && !putZone(packing.w, built)) return;

  const { faults, basis, overridden = NONE, files } = result;
  packing.stamps[i] = files[0]?.stamp ?? "";
  packing.endsLine[i] = Number(files[0]?.endsLine ?? NOT_CHECKED);
  if (basis !== undefined) packing.more.set(i, { faults, basis, overridden, ...unpacked });
  else if (faults.length > 0 || unpacked) packing.more.set(i, { faults, ...unpacked });
}

export function createEmptyPack(count: number): PackedZones {
  return {
    octets: new Uint8Array(SEGMENT_ALIGN),
    at: new Uint32Array(count + 1).fill(SEGMENT_ALIGN),
    stamps: new Array(count).fill(""),
    endsLine: new Uint8Array(count).fill(NOT_CHECKED),
    more: new Map(),
  };
}

/** Returns null if the zone is large, may take long, or includes other files (P2). */
function compileSmall({ apexes, files, ...shared }: PackJob, i: number): ZoneResult | null {
  const file = files[i]!;
  const isFromStore = file === "";
  if (!isFromStore && sizeOf(file) > QUICK_SIZE_MAX) return null;

  const job = { ...shared, apex: apexes[i]!, file, isFromStore, steered: [], known: null };
  const result = compileQuick(job, QUICK_SIZE_MAX);
  return result !== null && result.files.length <= 1 ? result : null;
}

/**
 * Appends the segments of a zone. If one of them fails verification, it appends nothing and returns
 * false.
 */
function putZone(w: Writer, zone: BuiltZone): boolean {
  const { shards, denial } = zone;
  const shardCount = 2 ** zone.shardBits;

  // The refs are no part of the header's digest, so they can be filled in later.
  const header = buildZoneHeader(
    {
      ...zone,
      tally: 0,
      shardRefs: new Uint32Array(shardCount),
      shardDigests: shards.digests,
      denialFlag: denial.flag,
      denialRefs: new Uint32Array(denial.segments.length),
      denialDigests: joinDigests(denial.segments.map((segment) => segment.digest)),
      nsec3: denial,
      policies: NONE,
    },
    sha256,
  );

  const start = putSegment(w, header.octets);
  const unverified = [start];
  // Appends a shard or denial segment, and writes its ref into entry `i` of a list in the header.
  // `listField` is the place of the header field that holds the offset of that list; the fields
  // begin SEGMENT_SIZE octets after `start`. An entry has 4 octets.
  const putListedSegment = (
    listField: number,
    i: number,
    octets: Uint8Array,
    isVerified: boolean,
  ): void => {
    const ref = putSegment(w, octets);
    put32(w, start + w.view.getUint32(start + SEGMENT_SIZE + listField, true) + 4 * i, ref);
    if (!isVerified) unverified.push(ref);
  };
  for (let i = 0; i < shardCount; i += 1) {
    putListedSegment(ZONE_SHARDS, i, shardOctets(shards, i), shards.verified);
  }
  for (const [i, { octets }] of denial.segments.entries())
    putListedSegment(ZONE_DENIALS, i, octets, false);

  const views = viewsOf(w.octets);
  if (unverified.every((ref) => verifySegment(views, ref) === null)) return true;
  rewind(w, start);
  return false;
}

function putSegment(w: Writer, octets: Uint8Array): number {
  const ref = putOctets(w, octets);
  align(w, SEGMENT_ALIGN);
  return ref;
}
