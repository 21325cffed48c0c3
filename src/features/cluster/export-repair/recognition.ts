// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether an old revision came from `azimuth export` of version 0.3.0 (an "earlier"
 * export), or from an edit by hand. Later exports have a mark with a number. Those of 0.3.0 have
 * none, so they are recognized by the form of their files and by traces in the store. In doubt a
 * revision counts as an edit. An `Ancestor` is a revision that led to the one in force, and its
 * `tree` maps paths to digests.
 */

import { serialNewer } from "../../../dns/zone/serial.ts";
import { ZONES_SCOPE } from "../../../reconciler/desired/stored-zone-rows.ts";
import { isSameExport, readExportMark } from "../../../state/config/export-mark.ts";
import { EXPORTED_FOLDER, readZoneExportLine } from "../../../state/merge/records/export-line.ts";
import { diffTrees, SHARED_CONFIG_NAME } from "../../../state/revision/revision.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import {
  hasRRsetRows,
  RRSET_KEYS,
  readZoneHead,
  zoneScope,
} from "../../../state/store/zone-rows.ts";
import { EXPORTED_REMOTES } from "../../../steering/resource/address-remote.ts";
import { findResource } from "../../../steering/resource/changes.ts";
import { type Ancestor, findFirstWithFile } from "./ancestry.ts";

/**
 * Matches comments and empty lines, and then the SOA on one line with absolute names. It captures
 * the apex and the serial.
 */
const FIRST_LINE = /^(?:;[^\n]*\n|\r?\n)*(\S*\.) \d+ IN SOA \S*\. \S*\. (\d+)(?: \d+){4}\r?\n/;
const FIRST_LINE_SIZE_MAX = 4096;

/**
 * Reads the SOA of a zone file that begins as version 0.3.0 exports it, perhaps after added
 * comments. Otherwise returns null.
 */
export function readExportedSoa(octets: Buffer): { apex: string; serial: number } | null {
  const match = FIRST_LINE.exec(octets.toString("latin1", 0, FIRST_LINE_SIZE_MAX));
  return match && { apex: match[1]!.toLowerCase(), serial: Number(match[2]) };
}

/**
 * Whether version 0.3.0 may have exported this zone file. It must begin like such an export, and
 * lack the export line of later versions. The API must have changed records of the zone, because an
 * export rewrites no others. And the store must have a later serial, because an export has one that
 * was served.
 */
export function mayBeExportedFile(reader: StoreReader, octets: Buffer): boolean {
  const soa = readExportedSoa(octets);
  if (soa === null || readZoneExportLine(octets)) return false;

  const scope = zoneScope(soa.apex);
  // The zone has deleted rows of RRsets (0: of any version), or has such rows now.
  const wasChanged = reader.hasDeleted(scope, RRSET_KEYS, 0) || hasRRsetRows(reader, soa.apex);
  return wasChanged && serialNewer(readZoneHead(reader, scope).serial, soa.serial);
}

/** Whether the file begins like an export, and the store has or had settings for its zone. */
function wasApiZone(reader: StoreReader, octets: Buffer): boolean {
  const soa = readExportedSoa(octets);
  return soa !== null && reader.get({ scope: ZONES_SCOPE, key: soa.apex }) !== null;
}

/**
 * Whether this or any older version of the file began like an export. Each step goes to the
 * revision before the one that introduced the version.
 */
function everHadExportedForm(last: Ancestor | null, path: string): boolean {
  if (!last?.tree.has(path)) return false;
  return (
    readExportedSoa(last.octetsOf(path)) !== null ||
    everHadExportedForm(findFirstWithFile(last, path).parent(), path)
  );
}

/** Whether the file is in the folder in which an export puts the zones that were created by API. */
export const isExportedPath = (path: string): boolean => path.startsWith(`${EXPORTED_FOLDER}/`);

/**
 * If this revision brings a new numbered export, returns its export point, the position in the
 * store at which it was made.
 */
export function findNewExportPoint(revision: Ancestor): string | undefined {
  const [before, after] = [revision.parent(), revision].map((ancestor) =>
    ancestor ? readExportMark(ancestor.octetsOf(SHARED_CONFIG_NAME)) : {},
  );
  return isSameExport(before!, after!) ? undefined : after!.exportPoint;
}

/** Caches `isEarlierExport`, which is called for each zone and examines all changed files. */
const earlierExportCache = new WeakMap<Ancestor, Promise<boolean>>();

/** Whether a revision brings something that only an export of version 0.3.0 writes. */
export function isEarlierExport(reader: StoreReader, revision: Ancestor): Promise<boolean> {
  if (!earlierExportCache.has(revision))
    earlierExportCache.set(revision, hasExportTraits(reader, revision));
  return earlierExportCache.get(revision)!;
}

async function hasExportTraits(reader: StoreReader, revision: Ancestor): Promise<boolean> {
  // An export with a mark is from a later version.
  if (findNewExportPoint(revision) !== undefined) return false;

  const parent = revision.parent();
  // A file that existed counts if it has the form of an export for the first time. A new file
  // counts if it is in the folder of exports, and its zone was created by API.
  const isWrittenByExport = (path: string): boolean =>
    parent?.tree.has(path)
      ? mayBeExportedFile(reader, revision.octetsOf(path)) && !everHadExportedForm(parent, path)
      : isExportedPath(path) && wasApiZone(reader, revision.octetsOf(path));

  if (
    diffTrees(parent?.tree ?? new Map(), revision.tree)
      .keys()
      .some(isWrittenByExport)
  )
    return true;

  // An export also adds remotes whose ids have a fixed prefix.
  if (!revision.octetsOf(SHARED_CONFIG_NAME).includes(EXPORTED_REMOTES)) return false;
  const [before, after] = [(await parent?.config())?.state, (await revision.config())?.state];
  if (!after) return false;
  return after.remotes.some(
    ({ id }) => id.startsWith(EXPORTED_REMOTES) && !findResource(before?.remotes ?? [], id),
  );
}
