// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the jobs with the rows of the store, which are the record changes made by API or UPDATE.
 * It queues work for each zone whose rows have changed, and gives jobs the facts about the store
 * that they need.
 *
 * Example: a zone is served with version 7 of the store, and version 9 changes one RRset. That row is kept in the
 * zone's work, so an edit can apply it. If the changed rows are not known, as after the store was
 * replaced by a copy, they count as "missed". The zone then needs a build, which reads all rows.
 */

import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import type { Row } from "../../state/store/transaction.ts";
import {
  apexOfRow,
  apexOfScope,
  FILE_KEY,
  ownerKeys,
  readZoneHead,
  SERIAL_KEY,
  ZONE_SCOPES,
  type ZoneHead,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { isRollback } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { restampFiles } from "../compile/stamps.ts";
import type { StoreJob } from "../compile/stored-rows.ts";
import type { ZoneJob } from "../compile/zone-job.ts";
import type { RowFacts } from "../core/next-job.ts";
import { includesRows, sameFiles } from "../core/zone-key.ts";
import type { ControlStore, StoreChanges } from "../desired/store.ts";
import { isInCluster, type LoopParts } from "./parts.ts";
import type { ChangedRows, Work } from "./queue.ts";
import type { ReceivedZones } from "./received-zones.ts";

export interface RowParts extends LoopParts {
  readonly store: Pick<ControlStore, "reader" | "head" | "isHeldBack" | "report">;
  readonly received: Pick<ReceivedZones, "has" | "lagOf" | "obstacleOf">;
  /** By apex: for each change that waits for the basis of its zone, a callback that looks for it again. */
  readonly basisWaiters: Map<string, Set<() => void>>;
  /** By apex: the changes that the zone's last file has overridden, until a reload reports them. */
  readonly overridden: Map<string, readonly string[]>;
}

/** At a start, so many of the latest rows may belong to requests that still wait. */
const LATEST_ROWS = 1000;

/** The first version of the store. As a wanted or missed version, it stands for any rows. */
const ANY_ROWS = 1;
const NONE_MISSED = 0;
/** `rows.attempted` is the version that the last build was made for, so that a failure is not repeated. */
const NOT_ATTEMPTED = -1;

/** Queues the zones whose rows have changed. With null, any row may have changed. */
export function queueStoreChanges(parts: RowParts, changes: StoreChanges): void {
  if (changes === null) queueZonesBehindStore(parts);
  else queueChangedRows(parts, changes);
}

/** Called before these zones are built, so that the request that has created one waits until it is served. */
export function queueRowsOfNewZones(parts: RowParts, zones: readonly Zone[]): void {
  const added = zones.filter(({ apex, isFromStore }) => isFromStore && !isTracked(parts, apex));
  const apexes = added.map(({ apex }) => apex);
  parts.queue.want(apexes, (work) => markRowsWanted(work, ANY_ROWS, ANY_ROWS));
}

/** Called at a start. The latest rows count as not served, so that their requests wait for the builds. */
export function queueLatestRows(parts: RowParts): void {
  try {
    if (!isStoreEmpty(parts)) queueChangedRows(parts, parts.store.reader.latest(LATEST_ROWS));
  } catch {
    // The builds report that the store cannot be read.
  }
}

/** Records that the zone must be served with the rows up to `version`, and that those up to `missed` are missed. */
function markRowsWanted(work: Work, version: number, missed: number): ChangedRows {
  const initial = { version, missed, attempted: NOT_ATTEMPTED, isExhausted: false, failure: null };
  work.rows ??= { ...initial, changed: new Map() };

  const { rows } = work;
  rows.version = Math.max(rows.version, version);
  rows.missed = Math.max(rows.missed, missed);
  // Even if no job was left for the earlier rows, these may get one.
  rows.isExhausted = false;
  return rows;
}

/** Adds the rows to the work of their zones. A row that comes without its value counts as missed. */
export function queueChangedRows(
  parts: RowParts,
  rows: readonly (Row | Omit<Row, "value">)[],
): void {
  const byZone = Map.groupBy(rows, apexOfRow);
  const apexes = [...byZone.keys()].filter((apex) => apex !== null);
  parts.queue.want(apexes, (work) => {
    for (const row of byZone.get(work.apex)!) {
      // The rows of a zone that another server signs are applied there, and not kept here.
      const isKept = "value" in row && !parts.received.has(work.apex);
      const { changed } = markRowsWanted(work, row.version, isKept ? NONE_MISSED : row.version);
      if (isKept) changed.set(row.key, row);
    }
  });
}

/** Compares all zones with the store, and queues those that are behind. */
function queueZonesBehindStore(parts: RowParts): void {
  // The kept rows are dropped, and a zone that an unreadable store has blocked is retried now.
  parts.queue.want([...parts.queue.works.keys()], (work) => {
    work.rows = null;
    if (work.blocked?.by === "store") work.blocked.retryAt = 0;
  });

  const versions = readZoneVersions(parts);
  // A zone is behind if its served basis lacks rows, or if a version waits that may come from the
  // earlier store.
  const behind = [...versions.keys()].filter(
    (apex) =>
      parts.bases.waiting(apex) ||
      !isBasisCurrent(parts, parts.bases.served.get(apex), versions.get(apex)!),
  );

  parts.queue.want(behind, (work) => {
    const version = versions.get(work.apex)!;
    const missed = Math.max(ANY_ROWS, version);
    markRowsWanted(work, version, missed);
  });
}

/** By apex: the version that has last changed each zone that has rows, or has had some. */
function readZoneVersions({ store, bases, core }: RowParts): Map<string, number> {
  // A zone that has a basis, and no rows any more, keeps version 0.
  const versions = new Map(bases.apexes().map((apex) => [apex, 0]));
  try {
    for (const [scope, version] of store.reader.versions(ZONE_SCOPES, [FILE_KEY, SERIAL_KEY])) {
      const apex = apexOfScope(scope);
      if (apex !== null) versions.set(apex, version);
    }
  } catch {
    // All zones count as changed, and their builds report that the store cannot be read.
    for (const apex of core.zones.keys()) versions.set(apex, store.head().version);
  }
  return versions;
}

/** Whether the basis includes the rows up to this version of the present store. */
export function isBasisCurrent(
  { store }: RowParts,
  basis: ZoneBasis | undefined,
  version: number,
): boolean {
  return includesRows(basis, { resets: store.head().resets, version });
}

/** Whether the zone has a basis, or needs one because of changed rows or a waiting change. */
const isTracked = ({ bases, queue, basisWaiters }: RowParts, apex: string): boolean =>
  bases.served.has(apex) ||
  basisWaiters.has(apex) ||
  Boolean(queue.works.get(apex)?.rows) ||
  bases.waiting(apex) !== undefined;

/** A store that cannot be read has -1 resets, and so does not count as empty. */
export function isStoreEmpty({ store }: RowParts): boolean {
  const { version, resets } = store.head();
  return version === 0 && resets === 0;
}

/** Null if the store cannot be read, which the next build reports. */
export function tryReadZoneHead({ store }: RowParts, apex: string): ZoneHead | null {
  try {
    return readZoneHead(store.reader, zoneScope(apex));
  } catch {
    return null;
  }
}

/** Whether the files of a zone are those that its last job has read. */
export function areFilesUnchanged({ filesRead }: LoopParts, apex: string): boolean {
  const files = filesRead.zones.get(apex) ?? [];
  return sameFiles(files, restampFiles(files));
}

/** Creates the answers about rows that next-job.ts needs to choose the job of a zone. */
export function createRowFacts(parts: RowParts): RowFacts {
  const { bases, core } = parts;
  return {
    hasRows(apex, which, version) {
      if (which === "waiting") return isBasisCurrent(parts, bases.waiting(apex), version);
      // A basis is forgotten as soon as a version without rows waits. So a missing basis proves
      // nothing about the served version while another waits.
      const served = bases.served.get(apex);
      if (served === undefined && core.zones.waiting.has(apex)) return false;
      return isBasisCurrent(parts, served, version);
    },
    canEditRows: (apex) => bases.served.get(apex) !== undefined,
    awaitsFile: (apex) => classifyFileOfRows(parts, apex) !== "own",
  };
}

/**
 * In a cluster, compares the file that the zone's rows belong to with the served one.
 *   own    Nothing prevents building, which is always so outside a cluster.
 *   later  The rows belong to a later revision.
 *   other  They belong to another file of the same revision. Servers whose files differ in that
 *          way would replace each other's rows for ever.
 */
export function classifyFileOfRows(parts: RowParts, apex: string): "own" | "later" | "other" {
  const revision = parts.revision?.();
  const served = parts.bases.served.get(apex);
  if (revision === undefined || served === undefined) return "own";

  const fileOfRows = tryReadZoneHead(parts, apex)?.file;
  if (fileOfRows?.revision === undefined || fileOfRows.digest === served.file) return "own";
  const hasUnreadEdit = !areFilesUnchanged(parts, apex);
  if (hasUnreadEdit) return "own";

  // With a rebase, this server is about to move the rows to its own file.
  if (fileOfRows.revision === revision && served.rebase === undefined) return "other";
  return fileOfRows.revision > revision ? "later" : "own";
}

/** The fields that the job of a zone needs to find its rows. `updatable` makes the job compute a basis. */
export function makeStoreJob(parts: RowParts, zone: Zone): Pick<ZoneJob, "store" | "updatable"> {
  if (!isPrimary(zone)) return {};
  const updatable = zone.transfer.allowUpdate.length > 0 || isTracked(parts, zone.apex);
  // A cluster has no floors, because its serials must not depend on what one server has seen.
  const floor = isInCluster(parts) ? undefined : parts.bases.floors.get(zone.apex);
  if (isStoreEmpty(parts) && zone.isFromStore !== true && floor === undefined) return { updatable };

  return { updatable, store: { ...describeStore(parts), floor } };
}

/** Like `makeStoreJob`, but shared by all zones of a pack. */
export function commonStoreJob(parts: RowParts): Pick<ZoneJob, "store"> {
  return isStoreEmpty(parts) ? {} : { store: describeStore(parts) };
}

function describeStore({ stateFolder = "", revision, core }: RowParts): StoreJob {
  return { stateFolder, revision: revision?.(), isRollback: isRollback(core.desired) };
}

/** Whether the zone can be built in a pack, with the fields of `commonStoreJob`. */
export function hasCommonJob(parts: RowParts, { apex, isFromStore }: Zone): boolean {
  // A pack gives a basis only to a zone with rows. So a tracked zone can be packed only if it is
  // sure to have some. A zone with a serial floor needs its own job.
  const getsBasis = isFromStore === true && !isStoreEmpty(parts);
  return (getsBasis || !isTracked(parts, apex)) && parts.bases.floors.get(apex) === undefined;
}

/** False only if the zone is certain to have no rows, and no deleted ones: its version in the store is 0. */
export function mayHaveRows(parts: RowParts, zone: Zone): boolean {
  return (
    isPrimary(zone) && !isStoreEmpty(parts) && tryReadZoneHead(parts, zone.apex)?.version !== 0
  );
}

/**
 * Returns the served basis if an edit of the steered names `owners` may ignore the store: the zone
 * has no unserved rows, failure or rebase, and none of `owners` has a row. Otherwise it returns null,
 * and the zone is built.
 */
export function findSettledBasis(
  parts: RowParts,
  apex: string,
  owners: readonly Uint8Array[],
): ZoneBasis | null {
  const served = parts.bases.served.get(apex);
  const work = parts.queue.works.get(apex);
  if (work?.rows || work?.blocked || !served || served.rebase) return null;

  const head = tryReadZoneHead(parts, apex);
  if (head === null || !isBasisCurrent(parts, served, head.version)) return null;
  try {
    // Rows that a steered name hides are not in the table, so the store must be checked.
    const hasRows = (owner: Uint8Array): boolean =>
      parts.store.reader.list(zoneScope(apex), ownerKeys(owner)).length > 0;
    return owners.some(hasRows) ? null : served;
  } catch {
    // The build reports that the store cannot be read.
    return null;
  }
}
