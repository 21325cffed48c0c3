// SPDX-License-Identifier: Apache-2.0
/**
 * Writes and reads the export line: the comment at the top of a zone file that `azimuth export` has
 * written. It names the last change in the store that the export contains. When the file comes into
 * force, later changes by API are therefore kept, and an edit of the exported ones takes effect.
 *
 * The line also names the files that the export was made from. If the store knows one of them, the export is taken for its
 * own even when the history is too short to check the hash of the point.
 */

import { nameToText } from "../../../dns/protocol/names.ts";
import type { StorePoint } from "../../store/history-rows.ts";
import type { StoreReader } from "../../store/reader.ts";
import { NO_FILE, readZoneHead } from "../../store/zone-rows.ts";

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
  const { file: fileOfRows } = readZoneHead(reader, scope);
  if (fileOfRows === null) return "";

  const digests = new Set([from.digest ?? fileOfRows.digest, fileOfRows.digest].map(shortDigest));
  const sources = [...digests, ...(from.earlier?.sources ?? [])].slice(0, SOURCES_MAX);
  return `; azimuth export of ${sources} with the changes up to ${point}: keep this line.\n`;
}
