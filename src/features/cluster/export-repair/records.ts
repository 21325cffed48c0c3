// SPDX-License-Identifier: Apache-2.0
/** The rows of src/store/zone-past.ts for the exports among the versions of a zone's file. */
import { fetchZone } from "../../../compile/revision-files.ts";
import { digestOfZoneFile, scanZoneFile } from "../../../compile/zone.ts";
import { zoneAt } from "../../../resource/changes.ts";
import { hasOwnFile } from "../../../resource/roles.ts";
import type { StoreReader } from "../../../store/reader.ts";
import type { Put } from "../../../store/transaction.ts";
import { zoneExportOf } from "../../../store/zone-export.ts";
import {
  decodeTaken,
  encodeTaken,
  putApplied,
  putKnownFile,
  putTaken,
  putTtls,
  readZonePast,
} from "../../../store/zone-past.ts";
import {
  baseOf,
  nameOfKey,
  RRSET_KEYS,
  readZoneHead,
  zoneScope,
} from "../../../store/zone-rows.ts";
import { isChange, rrsetsAt, type ScannedFile, serialIn } from "../../../store/zone-rule.ts";
import type { Taken } from "../../../store/zone-seen.ts";
import type { RRset } from "../../../zone/records.ts";
import { serialNewer } from "../../../zone/serial.ts";
import { type Ancestor, firstWith, isExportedPath, writtenSerial } from "./ancestry.ts";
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
  /** The version that has deleted the rows of the export before, or a later one. */
  let mergedAt = 0;
  for (const [i, version] of versions.entries()) {
    const earlier = versions[i - 1];
    const isLast = version === newest;
    const likeness = likenessOf(earlier, version, head.serial);
    if (likeness === "edit") continue;
    const [before, after] = [earlier && (await scan(earlier, apex)), await scan(version, apex)];
    if (before === null || after === null) continue;
    const origin = {
      serial: serialIn(after)!,
      replaced: before ? serialIn(before) : null,
      version: head.fileVersion - (versions.length - i),
    };
    // Only of the last merge is it known which rows it has deleted.
    const isExact = isLast && version.revision.number === head.file.revision;
    const since = isExact ? head.fileVersion - 1 : deletedAt(reader, apex);
    let oldest: number | undefined;
    for (const key of reader.keysBetween(scope, RRSET_KEYS, since)) {
      const base = rrsetIn(before, key);
      const row = { ...rrsetIn(after, key), base: baseOf(base) };
      if (!isChange(row)) continue;
      const writtenAt = reader.get({ scope, key })?.version ?? 0;
      const isSure = likeness === "export" || isExact || row.base === "";
      if (!isSure && writtenAt <= mergedAt) continue;
      oldest = Math.min(writtenAt, oldest ?? writtenAt);
      const known = taken.get(key) ?? decodeTaken(key, stored.get(key) ?? null, lacks);
      if (known.some(({ serial }) => serial === null || !serialNewer(origin.serial, serial)))
        continue;
      taken.set(key, [...known, { ...origin, row }]);
      ttls.add(base.ttl);
    }
    mergedAt = Math.max(mergedAt, oldest ?? 0);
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

/** `served`: the serial by now. */
function likenessOf(
  earlier: FileVersion | undefined,
  { revision, path }: FileVersion,
  served: number,
): "export" | "maybe" | "edit" {
  if (earlier === undefined) return isExportedPath(path) ? "export" : "edit";
  const [before, after] = [earlier.revision.octetsOf(earlier.path), revision.octetsOf(path)];
  const point = zoneExportOf(after)?.point;
  if (point !== undefined) return point === zoneExportOf(before)?.point ? "edit" : "export";
  const [from, to] = [writtenSerial(before), writtenSerial(after)];
  // An export has a serial that was served, and is served with the next one.
  if (to === null || !serialNewer(served, to)) return "edit";
  if (from === null) return "export";
  // So a second export is two ahead at least, where an editor mostly adds one.
  return serialNewer(to, (from + 1) >>> 0) ? "maybe" : "edit";
}

const scan = async ({ revision, path }: FileVersion, apex: string): Promise<ScannedFile | null> =>
  scanZoneFile(apex, await fetchZone(revision, path));

function rrsetIn(file: ScannedFile | undefined, key: string): RRset {
  const { owner, type } = nameOfKey(key);
  const found = file && rrsetsAt(file, owner).find((one) => one.type === type);
  return { ttl: 0, rdatas: [], ...found, owner, type };
}
