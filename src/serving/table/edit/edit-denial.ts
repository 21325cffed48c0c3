// SPDX-License-Identifier: Apache-2.0
/**
 * Applies changed NSEC or NSEC3 records ("links") to the denial segments of a zone in the table.
 * The result equals what build-denial.ts would build, but only the segments that contain a changed
 * link are written.
 *
 * A denial segment has a part of the zone's chain, sorted by "key": the hash for NSEC3, the encoded
 * owner for NSEC. The changed links are built as a small chain of their own. Its entries are
 * spliced between runs of the published entries. The result is split at the same keys as a whole
 * chain, since the hash of a key alone decides whether it begins a segment.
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
import {
  bodyAt,
  denialEntryAt,
  denialEntryCount,
  denialEntryKey,
  locateDenialKey,
} from "../denial-entries.ts";
import { DIGEST_SIZE, type Digest } from "../digest.ts";
import { type TableViews, viewsOf } from "../reader.ts";
import type { ZoneHeader } from "../table-image.ts";

export interface DenialEditInput {
  readonly views: TableViews;
  /** The header of a zone that has a chain. */
  readonly header: ZoneHeader;
  /**
   * The NSEC or NSEC3 of each changed link, with its signatures. `before` is removed from the
   * chain, and `after` is inserted.
   */
  readonly before: readonly RRset[];
  readonly after: readonly RRset[];
  readonly digest: Digest;
}

/**
 * The entries [from, to) of the segment at offset `ref` in `views`. That is a published segment, or
 * one of the small chain.
 */
interface Run {
  readonly views: TableViews;
  readonly ref: number;
  readonly from: number;
  readonly to: number;
}

/** Inserts `link` in front of `entry` of a segment. With a null `link`, that entry is removed. */
interface Change {
  readonly entry: number;
  readonly link: Run | null;
}

/** The octets of a segment that stays in the table as it is. */
const UNCHANGED = new Uint8Array(0);

export function denialFormOf({ denialFlag, nsec3 }: ZoneHeader): DenialForm {
  return { ...nsec3, kind: denialFlag === ZONE_FLAG_NSEC ? "nsec" : "nsec3" };
}

/**
 * Returns the chain after the edit. Unchanged segments have their digest and no octets. Returns
 * null if the zone must be built as a whole: the changes do not apply, or no link is left.
 */
export function editDenial(input: DenialEditInput): BuiltDenial | null {
  const { views, header, digest } = input;
  const { denialRefs: refs, denialDigests } = header;
  const changes = groupChangesBySegment(input);
  if (changes === null) return null;

  const segments: BuiltSegment[] = [];
  let runs: Run[] = [];
  for (const [i, ref] of refs.entries()) {
    const segmentChanges = changes.get(i);
    if (segmentChanges === undefined) {
      const kept = denialDigests.subarray(i * DIGEST_SIZE, (i + 1) * DIGEST_SIZE);
      segments.push({ octets: UNCHANGED, digest: kept });
      continue;
    }

    // `runs` collects the entries of adjacent changed segments.
    runs = runs.concat(applyChanges(views, ref, segmentChanges));
    // Adjacent changed segments are split anew together, since their borders may move.
    if (changes.has(i + 1)) continue;
    segments.push(
      ...splitIntoSegments(runs).map((segmentRuns) => writeSegment(segmentRuns, digest)),
    );
    runs = [];
  }
  return segments.length === 0 ? null : { flag: header.denialFlag, segments, ...header.nsec3 };
}

/**
 * The changes by the index of their segment. Null if a link is too large, or one of `before` is not
 * in the chain.
 */
function groupChangesBySegment(input: DenialEditInput): Map<number, Change[]> | null {
  const { views, header } = input;
  const removed = buildLinkRuns(input, input.before);
  const added = buildLinkRuns(input, input.after);
  if (removed === null || added === null) return null;

  const changes = new Map<number, Change[]>();
  const ensureChanges = (segment: number): Change[] => {
    if (!changes.has(segment)) changes.set(segment, []);
    return changes.get(segment)!;
  };
  // Additions go first, so that each precedes the removal of the entry at the same position.
  for (const link of added) {
    const { segment, entry } = locateDenialKey(views, header.denialRefs, firstKeyOf(link));
    ensureChanges(segment).push({ entry, link });
  }
  for (const link of removed) {
    const { segment, entry, isThere } = locateDenialKey(views, header.denialRefs, firstKeyOf(link));
    if (!isThere) return null;
    ensureChanges(segment).push({ entry, link: null });
    // Without its first key a segment joins the one before it. So that one counts as changed too,
    // even with an empty list.
    if (segment > 0 && entry === 0) ensureChanges(segment - 1);
  }
  return changes;
}

function firstKeyOf({ views, ref, from }: Run): Uint8Array {
  return denialEntryKey(views, ref, from);
}

/** Builds a run of one entry for each link, sorted by key. Null if one of them is too large. */
function buildLinkRuns(
  { header, digest }: DenialEditInput,
  rrsets: readonly RRset[],
): Run[] | null {
  if (rrsets.length === 0) return [];
  const zone = zoneOfRRsets(header.apex, rrsets);
  const built = buildChain(zone, indexZone(zone), denialFormOf(header), digest);
  // This `key` is the field by which a fault is recognized.
  if ("key" in built) return null;
  return built.flatMap(({ octets }) => {
    const views = viewsOf(octets);
    const length = denialEntryCount(views, 0);
    return Array.from({ length }, (_, from) => ({ views, ref: 0, from, to: from + 1 }));
  });
}

/** The entries of a segment after its changes. */
function applyChanges(views: TableViews, ref: number, changes: readonly Change[]): Run[] {
  const runs: Run[] = [];
  // The first published entry that is neither copied nor removed yet.
  let from = 0;
  for (const { entry, link } of changes.toSorted((a, b) => a.entry - b.entry)) {
    runs.push({ views, ref, from, to: entry });
    if (link !== null) runs.push(link);
    from = link === null ? entry + 1 : entry;
  }
  runs.push({ views, ref, from, to: denialEntryCount(views, ref) });
  return runs.filter((run) => run.from < run.to);
}

/**
 * Groups the runs into segments. Only the first key of a run can begin one: a later key of the run
 * was inside a segment before, so its hash does not.
 */
function splitIntoSegments(runs: readonly Run[]): Run[][] {
  const segments: Run[][] = [];
  for (const run of runs) {
    const key = firstKeyOf(run);
    if (segments.length === 0 || beginsSegment(key, 0, key.length)) segments.push([]);
    segments.at(-1)!.push(run);
  }
  return segments;
}

/**
 * A segment has a list of fixed-size entries, and behind it their bodies: key and data. Both parts
 * of each run are copied, and the offsets in its entries are moved by as much as the bodies have
 * moved.
 */
function writeSegment(runs: readonly Run[], digest: Digest): BuiltSegment {
  const count = runs.reduce((sum, { from, to }) => sum + to - from, 0);
  // 256 octets for each entry is only an estimate: the writer grows.
  const w = createWriter(count * 256);
  beginSegment(w, SEGMENT_KIND_DENIAL, layout.DENIAL_SIZE);
  put32(w, layout.SEGMENT_SIZE + layout.DENIAL_ENTRY_COUNT, count);

  let writeAt = skip(w, count * layout.DENIAL_ENTRY_SIZE);
  for (const { views, ref, from, to } of runs) {
    const { u8, u32 } = views;
    const start = bodyAt(views, ref, from);
    const shift = putOctets(w, u8.subarray(ref + start, ref + bodyAt(views, ref, to))) - start;
    const end = denialEntryAt(ref, to);
    w.octets.set(u8.subarray(denialEntryAt(ref, from), end), writeAt);
    for (let entry = denialEntryAt(ref, from); entry < end; entry += layout.DENIAL_ENTRY_SIZE) {
      const data = u32[(entry + layout.DENIAL_ENTRY_DATA) >> 2]!;
      put32(
        w,
        writeAt + layout.DENIAL_ENTRY_KEY,
        u32[(entry + layout.DENIAL_ENTRY_KEY) >> 2]! + shift,
      );
      // An entry of NSEC has no data, and keeps its 0.
      if (data !== 0) put32(w, writeAt + layout.DENIAL_ENTRY_DATA, data + shift);
      writeAt += layout.DENIAL_ENTRY_SIZE;
    }
  }
  // The segment begins at offset 0 of the writer.
  endSegment(w, 0);
  return sealLeaf(w, digest);
}
