// SPDX-License-Identifier: Apache-2.0
/** The rows of src/state/merge/records/past.ts for the exports among the versions of a zone's file. */

import { rmSync } from "node:fs";
import type { RRset } from "../../../dns/zone/records.ts";
import { serialNewer } from "../../../dns/zone/serial.ts";
import { fetchZone } from "../../../reconciler/compile/revision-files.ts";
import { digestOfZoneFile, scanZoneFile } from "../../../reconciler/compile/zone.ts";
import { zoneExportOf } from "../../../state/merge/records/export-line.ts";
import {
  rrsetsAt,
  rrsetText,
  type ScannedFile,
  serialIn,
} from "../../../state/merge/records/judge.ts";
import { isChange } from "../../../state/merge/records/judge-rrset.ts";
import {
  decodeTaken,
  encodeTaken,
  putApplied,
  putKnownFile,
  putTaken,
  putTtls,
  readZonePast,
} from "../../../state/merge/records/past.ts";
import type { Taken } from "../../../state/merge/records/seen.ts";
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
import { zoneAt } from "../../../steering/resource/changes.ts";
import { hasOwnFile } from "../../../steering/resource/roles.ts";
import { type Ancestor, firstWith } from "./ancestry.ts";
import { isEarlierExport, isExportedPath, mayBeWritten, writtenSoa } from "./recognition.ts";
import { deletedAt } from "./traces.ts";

interface FileVersion {
  readonly revision: Ancestor;
  readonly path: string;
}

/** Null while the rows belong to another file than that in force. */
export async function recordRows(
  reader: StoreReader,
  last: Ancestor,
  apex: string,
  doubt: AddDoubt,
): Promise<Put[] | null> {
  const scope = zoneScope(apex);
  const head = readZoneHead(reader, scope);
  const versions = await versionsOf(last, apex);
  const newest = versions.at(-1);
  const digest = newest && digestOfZoneFile(await fetchZone(last, newest.path));
  if (!newest || !digest || digest !== head.file?.digest) return null;
  const past = readZonePast(reader, scope, { digest });
  const lacks = past.known?.lacks ?? [];
  const stored = new Map(Array.from(past.taken(), ({ key, text }) => [key, text]));
  const taken = new Map<string, Taken[]>();
  const ttls = new Set<number>();
  let after: ScannedFile | null | undefined;
  for (const [i, version] of versions.entries()) {
    const before = after;
    after = await scan(version, apex);
    const isExported = await isExport(reader, versions[i - 1], version);
    if (before === null || after === null || !(before || isExported)) continue;
    const origin = {
      serial: serialIn(after)!,
      replaced: before ? serialIn(before) : null,
      version: head.fileVersion - (versions.length - i),
    };
    // Only of the last merge is it known which rows it has deleted.
    const isExact = version === newest && version.revision.number === head.file.revision;
    const since = isExact ? head.fileVersion - 1 : deletedAt(reader, apex);
    for (const key of reader.keysBetween(scope, RRSET_KEYS, since)) {
      const base = rrsetIn(before, key);
      const row = { ...rrsetIn(after, key), base: baseOf(base) };
      if (!isChange(row)) continue;
      const known = taken.get(key) ?? decodeTaken(key, stored.get(key) ?? null, lacks);
      const isRecorded = known.some(
        ({ serial }) => serial === null || !serialNewer(origin.serial, serial),
      );
      if (isRecorded && (isExported || stored.has(key))) continue;
      doubt(version.revision.digest, isExported ? "kept" : "reverted", rrsetText(row));
      if (!isExported) continue;
      taken.set(key, [...known, { ...origin, row }]);
      ttls.add(base.ttl);
    }
  }
  return [
    putKnownFile(scope, past, digest, lacks),
    ...putApplied(reader, scope, zoneExportOf(last.octetsOf(newest.path))),
    ...putTtls(reader, scope, ttls),
    ...Array.from(taken, ([key, all]) => putTaken(scope, key, encodeTaken(all, lacks))),
  ];
}

/** The oldest first. `path`: that of the next version. An export may move a file. */
async function versionsOf(last: Ancestor | null, apex: string, path = ""): Promise<FileVersion[]> {
  const own = last?.tree.has(path) ? path : last && (await pathIn(last, apex));
  if (!last || !own) return [];
  const revision = firstWith(last, own);
  return [...(await versionsOf(revision.parent(), apex, own)), { revision, path: own }];
}

async function pathIn(revision: Ancestor, apex: string): Promise<string | null> {
  const config = await revision.config();
  const zone = config && zoneAt(config.state, apex);
  return zone && hasOwnFile(zone) ? config.pathOf(zone) : null;
}

/** In doubt it is an edit, which a rollback takes back as version 0.3.0 did. */
async function isExport(
  reader: StoreReader,
  earlier: FileVersion | undefined,
  { revision, path }: FileVersion,
): Promise<boolean> {
  if (earlier === undefined) return isExportedPath(path);
  const [before, after] = [earlier.revision.octetsOf(earlier.path), revision.octetsOf(path)];
  const point = zoneExportOf(after)?.point;
  if (point !== undefined) return point !== zoneExportOf(before)?.point;
  const had = writtenSoa(before);
  if (!mayBeWritten(reader, after) || had?.serial === writtenSoa(after)?.serial) return false;
  return (had === null && earlier.path !== path) || isEarlierExport(reader, revision);
}

/** The disk need not have room for all versions. */
async function scan({ revision, path }: FileVersion, apex: string): Promise<ScannedFile | null> {
  const file = await fetchZone(revision, path);
  const scanned = scanZoneFile(apex, file);
  rmSync(file, { force: true });
  return scanned;
}

function rrsetIn(file: ScannedFile | undefined, key: string): RRset {
  const { owner, type } = nameOfKey(key);
  const found = file && rrsetsAt(file, owner).find((one) => one.type === type);
  return { ttl: 0, rdatas: [], ...found, owner, type };
}
