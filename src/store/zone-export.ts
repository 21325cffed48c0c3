// SPDX-License-Identifier: Apache-2.0
/**
 * The first line of a zone file that `azimuth export` has written. It says which changes the file has seen, so
 * that later ones stay when it comes into force.
 *
 * Edits keep the line. So it counts only while the rows belong to a file that the export was made from.
 */
import type { StoreReader } from "./reader.ts";
import { NO_FILE, RRSET_KEYS, readZoneHead } from "./zone-rows.ts";

export interface ZoneExport {
  /** Of the store, when the export was made. */
  readonly version: number;
  /** Short digests of the file that it replaces, and of those that earlier exports have replaced. */
  readonly sources: readonly string[];
}

const LINE = /^; azimuth export of ([0-9a-z,]+) with the changes up to (\d{1,15})\b/m;
/** The line may stand below a title. Octets. */
const HEAD_SIZE = 4096;
const SOURCES_MAX = 4;

const shortDigest = (digest: string): string => (digest === NO_FILE ? "api" : digest.slice(0, 12));

export function zoneExportOf(text: Uint8Array): ZoneExport | undefined {
  const found = LINE.exec(Buffer.from(text.subarray(0, HEAD_SIZE)).toString("latin1"));
  return found ? { sources: found[1]!.split(","), version: Number(found[2]) } : undefined;
}

/** `earlier`: that of the file in force. Empty for a zone without rows. */
export function zoneExportLine(reader: StoreReader, scope: string, earlier?: ZoneExport): string {
  const { file } = readZoneHead(reader, scope);
  if (file === null) return "";
  const sources = [shortDigest(file.digest), ...(earlier?.sources ?? [])].slice(0, SOURCES_MAX);
  const { version } = reader.head();
  return `; azimuth export of ${sources} with the changes up to ${version}: keep this line.\n`;
}

/** Keys of the RRsets that were changed or deleted after an export. */
export function changedAfter(reader: StoreReader, scope: string, made?: ZoneExport): Set<string> {
  const { file, fileVersion } = readZoneHead(reader, scope);
  if (!made || !file || !made.sources.includes(shortDigest(file.digest))) return new Set();
  const seen = Math.max(made.version, fileVersion);
  return new Set(reader.keysAfter(scope, RRSET_KEYS, seen));
}
