// SPDX-License-Identifier: Apache-2.0
/**
 * Rebuilds the record history of one zone (the rows of src/state/merge/records/past.ts), which
 * version 0.3.0 did not keep. It compares each version of the zone's file with the previous one, in
 * the RRsets that the API once changed. A version is either an export, which `azimuth export` wrote
 * from the changes by API, or an edit by hand. A difference in an export is recorded as "taken up"
 * by that file, so that a rollback keeps it. A difference in an edit is not, so a rollback reverts
 * it. Both get a "doubt": a note for the review of a rollback, that the origin of the change was
 * only inferred.
 */

import { rmSync } from "node:fs";
import type { RRset } from "../../../dns/zone/records.ts";
import { serialNewer } from "../../../dns/zone/serial.ts";
import { fetchZone } from "../../../reconciler/compile/revision-files.ts";
import { scanZoneFile } from "../../../reconciler/compile/unbuilt-zone.ts";
import { digestOfZoneFile } from "../../../reconciler/compile/zone-digest.ts";
import { readZoneExportLine } from "../../../state/merge/records/export-line.ts";
import {
  listFileRRsetsAt,
  readFileSerial,
  rrsetText,
  type ScannedFile,
} from "../../../state/merge/records/judge.ts";
import {
  decodeTaken,
  encodeTaken,
  putAppliedExport,
  putKnownFile,
  putTaken,
  putTtls,
  readZonePast,
} from "../../../state/merge/records/past.ts";
import type { Taken } from "../../../state/merge/records/seen.ts";
import { isChange } from "../../../state/merge/records/verdict.ts";
import type { AddDoubt } from "../../../state/store/doubt-rows.ts";
import type { StoreReader } from "../../../state/store/reader.ts";
import type { Put } from "../../../state/store/transaction.ts";
import {
  baseOf,
  nameOfKey,
  RRSET_KEYS,
  readZoneHead,
  zoneScope,
} from "../../../state/store/zone-rows.ts";
import { findZoneByApex } from "../../../steering/resource/changes.ts";
import { hasOwnFile } from "../../../steering/resource/roles.ts";
import { type Ancestor, findFirstWithFile } from "./ancestry.ts";
import {
  isEarlierExport,
  isExportedPath,
  mayBeExportedFile,
  readExportedSoa,
} from "./recognition.ts";
import { findDeletionVersion } from "./traces.ts";

interface FileVersion {
  /**
   * The first revision that had this version. An `Ancestor` is a revision that led to the one in
   * force.
   */
  readonly revision: Ancestor;
  readonly path: string;
}

/** The history of a zone while it is rebuilt. Both maps are by the key of the RRset. */
interface RecordHistory {
  /** The versions of the store whose changes the file in force lacks. */
  readonly lacks: Parameters<typeof decodeTaken>[2];
  /** The encoded changes that the store has already. */
  readonly stored: ReadonlyMap<string, string>;
  /**
   * The changes that exports have taken up, the oldest first. Only RRsets that get a new one are
   * here.
   */
  readonly taken: Map<string, Taken[]>;
  /** The TTLs that those RRsets had before the export. */
  readonly ttls: Set<number>;
  /** Notes a doubt for a revision: whether a rollback keeps or reverts the named change. */
  readonly addDoubt: AddDoubt;
}

/** The step from one version of the file to the next. */
interface FileStep {
  /** Undefined for the first version. */
  readonly before: ScannedFile | undefined;
  readonly after: ScannedFile;
  /**
   * Identifies the file that took a change up: its serial, the serial of the file before it (null
   * without one), and the version of the store that it had seen.
   */
  readonly origin: {
    readonly serial: number;
    readonly replaced: number | null;
    readonly version: number;
  };
  readonly isExported: boolean;
  /** The digest of the revision that made the step. */
  readonly digest: Ancestor["digest"];
}

/**
 * Returns the rows to write, or null while the zone's rows belong to another file than the one in
 * force. `last` is the newest revision to examine.
 */
export async function rebuildRecordRows(
  reader: StoreReader,
  last: Ancestor,
  apex: string,
  addDoubt: AddDoubt,
): Promise<Put[] | null> {
  const scope = zoneScope(apex);
  // `head.file` describes the file that the zone's rows were last merged with, and
  // `head.fileVersion` is the version of the store that recorded it.
  const head = readZoneHead(reader, scope);
  const versions = await listFileVersions(last, apex);
  const newest = versions.at(-1);
  const digest = newest && digestOfZoneFile(await fetchZone(last, newest.path));
  if (!newest || !digest || digest !== head.file?.digest) return null;

  const past = readZonePast(reader, scope, { digest });
  const lacks = past.known?.lacks ?? [];
  const stored = new Map(Array.from(past.taken(), ({ key, text }) => [key, text]));
  const history: RecordHistory = { lacks, stored, taken: new Map(), ttls: new Set(), addDoubt };

  // A scan is undefined before the first version, and null if the file cannot be scanned.
  let after: ScannedFile | null | undefined;
  for (const [i, version] of versions.entries()) {
    const before = after;
    after = await scanFileVersion(version, apex);
    const isExported = await isExport(reader, versions[i - 1], version);
    // Skip a step with an unreadable file. The first version counts only if it is an export.
    if (before === null || after === null || !(before || isExported)) continue;

    // It is unknown which version of the store each file had seen. So the files get consecutive
    // numbers that end just before the last merge: three files and `fileVersion` 50 give 47, 48 and
    // 49.
    const origin = {
      serial: readFileSerial(after)!,
      replaced: before ? readFileSerial(before) : null,
      version: head.fileVersion - (versions.length - i),
    };
    // Find the RRsets that the API may have changed. If this version is the one that was merged
    // last, they are exactly the rows written or deleted since that merge. For earlier versions all
    // rows since the zone was last deleted are candidates.
    const isExact = version === newest && version.revision.number === head.file.revision;
    const since = isExact ? head.fileVersion - 1 : findDeletionVersion(reader, apex);
    const step = { before, after, origin, isExported, digest: version.revision.digest };
    for (const key of reader.keysBetween(scope, RRSET_KEYS, since)) {
      noteRRsetChange(history, step, key);
    }
  }

  const { taken, ttls } = history;
  // The rows: the file in force is now known, and perhaps was an export; the old TTLs; and the
  // changes that were taken up.
  return [
    putKnownFile(scope, past, digest, lacks),
    ...putAppliedExport(reader, scope, readZoneExportLine(last.octetsOf(newest.path))),
    ...putTtls(reader, scope, ttls),
    ...Array.from(taken, ([key, changes]) => putTaken(scope, key, encodeTaken(changes, lacks))),
  ];
}

/** If the step changes the RRset, notes a doubt. For an export it also records the change as taken up. */
function noteRRsetChange(
  { lacks, stored, taken, ttls, addDoubt }: RecordHistory,
  { before, after, origin, isExported, digest }: FileStep,
  key: string,
): void {
  // Express the step as a change by API: the new RRset, with the digest of the old one as its
  // `base`. `isChange` is false if the two are equal.
  const oldRRset = findRRsetOrEmpty(before, key);
  const row = { ...findRRsetOrEmpty(after, key), base: baseOf(oldRRset) };
  if (!isChange(row)) return;

  const takenChanges = taken.get(key) ?? decodeTaken(key, stored.get(key) ?? null, lacks);
  // A change is recorded already if no file has had it yet (serial null), or if this file or a
  // later one has taken it up.
  const isRecorded = takenChanges.some(
    ({ serial }) => serial === null || !serialNewer(origin.serial, serial),
  );
  // A recorded change needs nothing more, with one exception: an edit still gets its doubt if the
  // store has no record of this RRset, so that only this repair has made one.
  if (isRecorded && (isExported || stored.has(key))) return;

  addDoubt(digest, isExported ? "kept" : "reverted", rrsetText(row));
  if (!isExported) return;
  taken.set(key, [...takenChanges, { ...origin, row }]);
  ttls.add(oldRRset.ttl);
}

/**
 * Lists the versions of a zone's file up to the revision `last`, the oldest first. It finds the
 * revision that introduced the present version, and recurses into that revision's parent, until
 * there is none or the zone has no file. `path` is the file's path in the next newer version. If
 * `last` lacks that path, its configuration gives the right one, since an export may have moved the
 * file.
 */
async function listFileVersions(
  last: Ancestor | null,
  apex: string,
  path = "",
): Promise<FileVersion[]> {
  const zonePath = last?.tree.has(path) ? path : last && (await findZonePath(last, apex));
  if (!last || !zonePath) return [];
  const revision = findFirstWithFile(last, zonePath);
  return [
    ...(await listFileVersions(revision.parent(), apex, zonePath)),
    { revision, path: zonePath },
  ];
}

async function findZonePath(revision: Ancestor, apex: string): Promise<string | null> {
  const config = await revision.config();
  const zone = config && findZoneByApex(config.state, apex);
  return zone && hasOwnFile(zone) ? config.pathOf(zone) : null;
}

/**
 * Whether a version of a file came from an export. In doubt it is an edit, which a rollback reverts
 * as version 0.3.0 did.
 */
async function isExport(
  reader: StoreReader,
  earlier: FileVersion | undefined,
  { revision, path }: FileVersion,
): Promise<boolean> {
  // The first version can be recognised only by its folder.
  if (earlier === undefined) return isExportedPath(path);

  const [before, after] = [earlier.revision.octetsOf(earlier.path), revision.octetsOf(path)];
  // Later releases write a line with the export point, a position in the store. A new point means a
  // new export.
  const point = readZoneExportLine(after)?.point;
  if (point !== undefined) return point !== readZoneExportLine(before)?.point;

  // Version 0.3.0 wrote no such line. The file must have the form of its exports and a new serial.
  const earlierSoa = readExportedSoa(before);
  if (!mayBeExportedFile(reader, after) || earlierSoa?.serial === readExportedSoa(after)?.serial)
    return false;
  // Further evidence is needed: the file got that form and another path in the same step, or the
  // revision has other traits of an export.
  return (earlierSoa === null && earlier.path !== path) || isEarlierExport(reader, revision);
}

/**
 * Parses one version. Its temporary file is removed at once, so that the disk need not have room
 * for all versions.
 */
async function scanFileVersion(
  { revision, path }: FileVersion,
  apex: string,
): Promise<ScannedFile | null> {
  const file = await fetchZone(revision, path);
  const scanned = scanZoneFile(apex, file);
  rmSync(file, { force: true });
  return scanned;
}

function findRRsetOrEmpty(file: ScannedFile | undefined, key: string): RRset {
  const { owner, type } = nameOfKey(key);
  const rrset = file && listFileRRsetsAt(file, owner).find((candidate) => candidate.type === type);
  return { ttl: 0, rdatas: [], ...rrset, owner, type };
}
