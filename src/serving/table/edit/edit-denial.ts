// SPDX-License-Identifier: Apache-2.0
/**
 * The denial segments of a zone in the table, and changed links of its chain → the segments as
 * build-denial.ts would build them. Only those in which a link falls are written.
 *
 * The changed links are built as a small chain of their own. Its entries are spliced between runs of
 * the entries in force, and the result is cut at the same keys as a whole chain (DN1).
 */
import { SEGMENT_KIND_DENIAL, ZONE_FLAG_NSEC } from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { indexZone } from "../../../dns/zone/owner-index.ts";
import { type RRset, zoneOfRRsets } from "../../../dns/zone/records.ts";
import type { DenialForm } from "../../../dns/zone/signed.ts";
import { type BuiltDenial, beginsSegment, buildChain } from "../build/build-denial.ts";
import {
  type BuiltSegment,
  beginSegment,
  createWriter,
  endSegment,
  put32,
  putOctets,
  sealLeaf,
  skip,
} from "../build/writer.ts";
import { bodyAt, entryAt, entryCount, entryKey, placeOfKey } from "../denial-entries.ts";
import { DIGEST_SIZE, type Digest } from "../digest.ts";
import { type TableViews, viewsOf } from "../reader.ts";
import type { ZoneHeader } from "../table-image.ts";

export interface DenialEditInput {
  readonly views: TableViews;
  /** Of a zone with a chain. */
  readonly header: ZoneHeader;
  /** The NSEC or NSEC3 of each changed link as it is, and as it is to be, with its signatures. */
  readonly before: readonly RRset[];
  readonly after: readonly RRset[];
  readonly digest: Digest;
}

/** The entries [from, to) of a segment. */
interface Run {
  readonly views: TableViews;
  readonly ref: number;
  readonly from: number;
  readonly to: number;
}

/** In front of `entry` of a segment a link comes; or, without one, that entry goes. */
interface Change {
  readonly entry: number;
  readonly link: Run | null;
}

const UNCHANGED = new Uint8Array(0);

export function denialFormOf({ denialFlag, nsec3 }: ZoneHeader): DenialForm {
  return { ...nsec3, kind: denialFlag === ZONE_FLAG_NSEC ? "nsec" : "nsec3" };
}

/** Segments that stay have their digest and no octets. Null if the zone must be built as a whole. */
export function editDenial(input: DenialEditInput): BuiltDenial | null {
  const { views, header, digest } = input;
  const { denialRefs: refs, denialDigests } = header;
  const changes = changesBySegment(input);
  if (changes === null) return null;
  const segments: BuiltSegment[] = [];
  let runs: Run[] = [];
  for (const [i, ref] of refs.entries()) {
    const own = changes.get(i);
    if (own === undefined) {
      const kept = denialDigests.subarray(i * DIGEST_SIZE, (i + 1) * DIGEST_SIZE);
      segments.push({ octets: UNCHANGED, digest: kept });
      continue;
    }
    runs = runs.concat(spliced(views, ref, own));
    if (changes.has(i + 1)) continue;
    segments.push(...cut(runs).map((one) => writeSegment(one, digest)));
    runs = [];
  }
  return segments.length === 0 ? null : { flag: header.denialFlag, segments, ...header.nsec3 };
}

function changesBySegment(input: DenialEditInput): Map<number, Change[]> | null {
  const { views, header } = input;
  const gone = linksOf(input, input.before);
  const come = linksOf(input, input.after);
  if (gone === null || come === null) return null;
  const changes = new Map<number, Change[]>();
  const of = (segment: number): Change[] => {
    if (!changes.has(segment)) changes.set(segment, []);
    return changes.get(segment)!;
  };
  // Those that come are first, so that each stands in front of an entry that goes at its place.
  for (const link of come) {
    const { segment, entry } = placeOfKey(views, header.denialRefs, keyOf(link));
    of(segment).push({ entry, link });
  }
  for (const link of gone) {
    const { segment, entry, isThere } = placeOfKey(views, header.denialRefs, keyOf(link));
    if (!isThere) return null;
    of(segment).push({ entry, link: null });
    // Without its first key a segment joins the one before it.
    if (segment > 0 && entry === 0) of(segment - 1);
  }
  return changes;
}

function keyOf({ views, ref, from }: Run): Uint8Array {
  return entryKey(views, ref, from);
}

/** A run for each link, by their keys. Null if one of them is too large. */
function linksOf({ header, digest }: DenialEditInput, rrsets: readonly RRset[]): Run[] | null {
  if (rrsets.length === 0) return [];
  const zone = zoneOfRRsets(header.apex, rrsets);
  const built = buildChain(zone, indexZone(zone), denialFormOf(header), digest);
  if ("key" in built) return null;
  return built.flatMap(({ octets }) => {
    const views = viewsOf(octets);
    const length = entryCount(views, 0);
    return Array.from({ length }, (_, from) => ({ views, ref: 0, from, to: from + 1 }));
  });
}

/** The entries of a segment after its changes. */
function spliced(views: TableViews, ref: number, changes: readonly Change[]): Run[] {
  const runs: Run[] = [];
  let from = 0;
  for (const { entry, link } of changes.toSorted((a, b) => a.entry - b.entry)) {
    runs.push({ views, ref, from, to: entry });
    if (link !== null) runs.push(link);
    from = link === null ? entry + 1 : entry;
  }
  runs.push({ views, ref, from, to: entryCount(views, ref) });
  return runs.filter((run) => run.from < run.to);
}

/** The runs of each segment. A key inside a run begins none, or it would have done so before. */
function cut(runs: readonly Run[]): Run[][] {
  const segments: Run[][] = [];
  for (const run of runs) {
    const key = keyOf(run);
    if (segments.length === 0 || beginsSegment(key, 0, key.length)) segments.push([]);
    segments.at(-1)!.push(run);
  }
  return segments;
}

function writeSegment(runs: readonly Run[], digest: Digest): BuiltSegment {
  const count = runs.reduce((sum, { from, to }) => sum + to - from, 0);
  const w = createWriter(count * 256);
  beginSegment(w, SEGMENT_KIND_DENIAL, layout.DENIAL_SIZE);
  put32(w, layout.SEGMENT_SIZE + layout.DENIAL_ENTRY_COUNT, count);
  let here = skip(w, count * layout.DENIAL_ENTRY_SIZE);
  for (const { views, ref, from, to } of runs) {
    const { u8, u32 } = views;
    const start = bodyAt(views, ref, from);
    const shift = putOctets(w, u8.subarray(ref + start, ref + bodyAt(views, ref, to))) - start;
    const end = entryAt(ref, to);
    w.octets.set(u8.subarray(entryAt(ref, from), end), here);
    for (let at = entryAt(ref, from); at < end; at += layout.DENIAL_ENTRY_SIZE) {
      const data = u32[(at + layout.DENIAL_ENTRY_DATA) >> 2]!;
      put32(w, here + layout.DENIAL_ENTRY_KEY, u32[(at + layout.DENIAL_ENTRY_KEY) >> 2]! + shift);
      if (data !== 0) put32(w, here + layout.DENIAL_ENTRY_DATA, data + shift);
      here += layout.DENIAL_ENTRY_SIZE;
    }
  }
  endSegment(w, 0);
  return sealLeaf(w, digest);
}
