// SPDX-License-Identifier: Apache-2.0
/**
 * Writes and reads the export line: the comment at the top of a zone file that `azimuth export` has
 * written. It names the last change in the store that the export contains. When the file comes into
 * force, later changes by API are therefore kept, and an edit of the exported ones takes effect.
 *
 * An edited file keeps the line. So the line is trusted only if the zone's rows in the store still
 * belong to one of its `sources`: the files that the export was made from.
 */
import { nameToText } from "../../../dns/protocol/names.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import {
  hasGapAfter,
  isOwnPoint,
  readHistory,
  rrsetFromFormerSet,
  type StorePoint,
  versionAt,
} from "../../store/history-rows.ts";
import type { StoreReader } from "../../store/reader.ts";
import { apexOfScope, NO_FILE, RRSET_KEYS, readZoneHead } from "../../store/zone-rows.ts";

export interface ZoneExport {
  /** The state of the store when the export was written. */
  readonly point: StorePoint;
  /** Short digests of the file that it replaces, and of those that earlier exports have replaced. */
  readonly sources: readonly string[];
}

/**
 * The folder for exported zones that have no file, or whose file cannot keep its path. No zone
 * folder may list it.
 */
export const EXPORTED_FOLDER = "exported-zones";

const EXPORT_LINE = /^; azimuth export of ([0-9a-z,]+) with the changes up to (\d[\d.a-f]{0,24}):/m;
/** The line is searched for in this many bytes, because it may be below a title. */
const HEAD_SIZE = 4096;
/** An export line names at most this many files that it was made from. */
const SOURCES_MAX = 4;

/** Shortens the digest of a zone file. A zone without a file has "api". */
export const shortDigest = (digest: string): string =>
  digest === NO_FILE ? "api" : digest.slice(0, 12);

/** An export leaves out the challenges of ACME. */
export const isChallengeName = (owner: Uint8Array): boolean =>
  nameToText(owner).startsWith("_acme-challenge.");

/** Reads the export line of a zone file. */
export function readZoneExportLine(text: Uint8Array): ZoneExport | undefined {
  const match = EXPORT_LINE.exec(Buffer.from(text.subarray(0, HEAD_SIZE)).toString("latin1"));
  return match ? { sources: match[1]!.split(","), point: match[2]! } : undefined;
}

/**
 * Returns the export line, or "" for a zone without rows. `from` describes the zone file that the
 * export is made from: its digest, and its own export line (`earlier`), if any. The rows may still
 * belong to the file before it, so both count as sources.
 */
export function formatZoneExportLine(
  reader: StoreReader,
  scope: string,
  point: StorePoint,
  from: { readonly digest: string | undefined; readonly earlier: ZoneExport | undefined },
): string {
  const { file } = readZoneHead(reader, scope);
  if (file === null) return "";

  const digests = new Set([from.digest ?? file.digest, file.digest].map(shortDigest));
  const sources = [...digests, ...(from.earlier?.sources ?? [])].slice(0, SOURCES_MAX);
  return `; azimuth export of ${sources} with the changes up to ${point}: keep this line.\n`;
}

/** How the rows of a zone relate to an export that comes into force. */
export interface BesideExport {
  /**
   * The RRsets that were changed or deleted after the export, by key. The value is the RRset as the
   * export had it, or undefined if that is unknown.
   */
  readonly later: ReadonlyMap<string, RRset | undefined>;
  /**
   * True if the export was written with all other rows, those that are not in `later`, and has not
   * been in force yet.
   */
  readonly hasOthers: boolean;
  /** The zone may have changes after the export that `later` lacks, so the merge is not exact. */
  readonly isStale: boolean;
  /**
   * It is not known which rows the export was written with. If it lacks a row, an editor may have
   * removed that.
   */
  readonly mayBeEdited?: boolean;
  /**
   * The version of the store that the file contains, if it is known to be an export of this store.
   */
  readonly version?: number | undefined;
}

export const NO_EXPORT: BesideExport = { later: new Map(), hasOthers: false, isStale: false };

export const staleExportText = (subject: string): string =>
  `${subject} cannot be merged exactly with the changes made at run time: items deleted since the export may return, and items that you removed from it may stay. Export again`;

/**
 * Compares a zone's rows with the export line `mark` of its new file. `applied` lists the exports
 * that have been in force. Edits of those are treated like edits of any file.
 */
export function compareRowsWithExport(
  reader: StoreReader,
  scope: string,
  mark: ZoneExport | undefined,
  applied: readonly StorePoint[],
): BesideExport {
  // `file` is the zone file that the rows belong to, and `fileVersion` the version of the store
  // when they were rebased onto it.
  const { file, fileVersion } = readZoneHead(reader, scope);
  if (!mark || !file) return NO_EXPORT;

  const version = versionAt(mark.point);
  if (applied.includes(mark.point)) return { ...NO_EXPORT, version };

  // Whether the export was made from this store. A version of another store means nothing here.
  const isOwn = isOwnPoint(reader, mark.point);
  const versionField = isOwn ? { version } : {};
  // Another file has come into force since the export, so the rows no longer show what has changed after it.
  if (!mark.sources.includes(shortDigest(file.digest))) {
    const isChanged =
      isOwn && readHistory(reader, version).some(({ apex }) => apex === apexOfScope(scope));
    return { ...NO_EXPORT, ...versionField, isStale: isChanged || hasGapAfter(reader, version) };
  }

  // The RRset rows that were written after the export, and after the last rebase.
  const keys = reader.keysBetween(scope, RRSET_KEYS, Math.max(version, fileVersion));
  const later = new Map<string, RRset | undefined>(keys.map((key) => [key, undefined]));
  // A rebase after the export has rewritten rows, so it is then unknown which ones the export
  // contains.
  const hasOthers = fileVersion <= version && isOwn;

  // The history is newest first, so the oldest change is applied last. It has replaced what the
  // export had.
  const history = hasOthers && keys.length > 0 ? readHistory(reader, version) : [];
  for (const { apex, sets } of history) {
    if (apex !== apexOfScope(scope)) continue;
    for (const former of sets ?? []) {
      const [key] = former;
      if (later.has(key)) later.set(key, rrsetFromFormerSet(former));
    }
  }

  const isStale = keys.length > 0 && hasGapAfter(reader, version);
  return { ...versionField, later, hasOthers, isStale, mayBeEdited: !hasOthers };
}
