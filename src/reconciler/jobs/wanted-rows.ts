// SPDX-License-Identifier: Apache-2.0
/** Tells the queue which rows of zones have changed, and tells jobs what they need to know of the store. */

import { serialNewer } from "../../dns/zone/serial.ts";
import type { ZoneBasis } from "../../runtime/dataplane/transfer-link.ts";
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
import { isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { SettledBasis } from "../compile/steering-edit.ts";
import { stampOf, type ZoneJob } from "../compile/zone.ts";
import type { RowFacts } from "../core/next-job.ts";
import type { ControlStore, StoreChanges } from "../desired/store.ts";
import { type LoopParts, sourceInForce } from "./parts.ts";
import type { ChangedRows, Work } from "./queue.ts";
import type { ReceivedZones } from "./received-zones.ts";

export interface RowParts extends LoopParts {
  readonly store: Pick<ControlStore, "reader" | "head" | "report">;
  readonly received: Pick<ReceivedZones, "has" | "lagOf" | "obstacleOf">;
  /** By apex: the changes that wait for the basis of their zone. Each tries to find it. */
  readonly questions: Map<string, Set<() => void>>;
  /** By apex: the changes that its last file has overridden, until a reload reports them. */
  readonly overridden: Map<string, readonly string[]>;
}

/** At a start, so many of the latest rows may belong to requests that still wait. */
const LATEST_ROWS = 1000;

export function takeChanges(s: RowParts, changes: StoreChanges): void {
  if (changes === null) compareAll(s);
  else takeRows(s, changes);
}

/** These zones are about to be read. Without `isFirst`, a request may wait for a new one. */
export function awaitZones(s: RowParts, zones: readonly Zone[], isFirst: boolean): void {
  if (!isFirst) {
    const added = zones.filter(({ apex, isFromStore }) => isFromStore && !isTracked(s, apex));
    const apexes = added.map(({ apex }) => apex);
    return void s.queue.want(apexes, (work) => want(work, 1, 1));
  }
  try {
    if (!isEmpty(s)) takeRows(s, s.store.reader.latest(LATEST_ROWS));
  } catch {
    // The builds report it.
  }
}

function want(work: Work, version: number, missed: number): ChangedRows {
  const none = { version, missed, attempted: -1, isExhausted: false, failure: null };
  const rows = (work.rows ??= { ...none, changed: new Map() });
  rows.version = Math.max(rows.version, version);
  rows.missed = Math.max(rows.missed, missed);
  rows.isExhausted = false;
  return rows;
}

function takeRows(s: RowParts, rows: readonly (Row | Omit<Row, "value">)[]): void {
  const byZone = Map.groupBy(rows, apexOfRow);
  const apexes = [...byZone.keys()].filter((apex) => apex !== null);
  s.queue.want(apexes, (work) => {
    for (const row of byZone.get(work.apex)!) {
      // A zone that another server signs gets its rows there.
      const isKept = "value" in row && !s.received.has(work.apex);
      const { changed } = want(work, row.version, isKept ? 0 : row.version);
      if (isKept) changed.set(row.key, row);
    }
  });
}

/** Any row may have changed. */
function compareAll(s: RowParts): void {
  s.queue.want([...s.queue.works.keys()], (work) => {
    work.rows = null;
    if (work.blocked?.by === "store") work.blocked.retryAt = 0;
  });
  const versions = versionsOf(s);
  const behind = [...versions.keys()].filter(
    (apex) => s.bases.waiting(apex) || !isCurrent(s, s.bases.served.get(apex), versions.get(apex)!),
  );
  s.queue.want(behind, (work) => {
    const version = versions.get(work.apex)!;
    want(work, version, Math.max(1, version));
  });
}

/** By apex: the version that has last changed each zone that has rows, or has had some. */
function versionsOf({ store, bases, core }: RowParts): Map<string, number> {
  const found = new Map(bases.apexes().map((apex) => [apex, 0]));
  try {
    for (const [scope, version] of store.reader.versions(ZONE_SCOPES, [FILE_KEY, SERIAL_KEY])) {
      const apex = apexOfScope(scope);
      if (apex !== null) found.set(apex, version);
    }
  } catch {
    // Their builds report it.
    for (const apex of core.zones.keys()) found.set(apex, store.head().version);
  }
  return found;
}

/** Versions of the store count anew after a reset. */
export function isCurrent(s: RowParts, basis: ZoneBasis | undefined, wanted: number): boolean {
  if (basis === undefined || basis.version === 0) return wanted === 0;
  return basis.resets >= s.store.head().resets && basis.version >= wanted;
}

const isTracked = ({ bases, queue, questions }: RowParts, apex: string): boolean =>
  bases.served.has(apex) ||
  questions.has(apex) ||
  Boolean(queue.works.get(apex)?.rows ?? bases.waiting(apex));

/** A store that cannot be read has -1 resets. */
function isEmpty({ store }: RowParts): boolean {
  const { version, resets } = store.head();
  return version === 0 && resets === 0;
}

/** Null if the store cannot be read, which the next build reports. */
export function headOf({ store }: RowParts, apex: string): ZoneHead | null {
  try {
    return readZoneHead(store.reader, zoneScope(apex));
  } catch {
    return null;
  }
}

/** Whether the files of a zone are those that its last job has read. */
export function isAsRead({ filesRead }: LoopParts, apex: string): boolean {
  return (filesRead.zones.get(apex) ?? []).every(({ file, stamp }) => stampOf(file) === stamp);
}

export function rowFacts(s: RowParts): RowFacts {
  const { bases, core } = s;
  return {
    hasRows(apex, which, version) {
      if (which === "waiting") return isCurrent(s, bases.waiting(apex), version);
      // A basis is forgotten as soon as a version without rows waits.
      const served = bases.served.get(apex);
      return (
        isCurrent(s, served, version) && (served !== undefined || !core.zones.waiting.has(apex))
      );
    },
    canEditRows: (apex) => typeof bases.served.get(apex)?.file === "string",
    awaitsFile: (apex) => fileOfRows(s, apex) !== "own",
  };
}

/** `other`: of the same revision. Servers whose files differ so would replace each other's rows for ever. */
export function fileOfRows(s: RowParts, apex: string): "own" | "later" | "other" {
  const [revision, served] = [s.revision?.(), s.bases.served.get(apex)];
  if (revision === undefined || served === undefined || served.file === null) return "own";
  const file = headOf(s, apex)?.file;
  if (file?.revision === undefined || file.digest === served.file || !isAsRead(s, apex))
    return "own";
  if (file.revision === revision && served.rebase === undefined) return "other";
  return file.revision > revision ? "later" : "own";
}

/** What a build of the zone needs for its rows. */
export function storeJobOf(s: RowParts, zone: Zone): Pick<ZoneJob, "store" | "updatable"> {
  if (!isPrimary(zone)) return {};
  const updatable = zone.transfer.allowUpdate.length > 0 || isTracked(s, zone.apex);
  if (isEmpty(s) && zone.isFromStore !== true) return { updatable };
  const revision = s.revision?.();
  // In a cluster the serial must not depend on what one server has seen.
  const floor = revision === undefined ? s.bases.floors.get(zone.apex) : undefined;
  return { updatable, store: { stateFolder: s.stateFolder ?? "", floor, revision } };
}

/** The same for all zones that `hasCommonJob`. They get a basis only if they have rows. */
export function commonStoreJob(s: RowParts): Pick<ZoneJob, "store"> {
  return isEmpty(s)
    ? {}
    : { store: { stateFolder: s.stateFolder ?? "", revision: s.revision?.() } };
}

export function hasCommonJob(s: RowParts, { apex, isFromStore }: Zone): boolean {
  const getsBasis = isFromStore === true && !isEmpty(s);
  return (getsBasis || !isTracked(s, apex)) && s.bases.floors.get(apex) === undefined;
}

/** False only if the zone is certain to have no rows, and no deleted ones. */
export function mayHaveRows(s: RowParts, zone: Zone): boolean {
  return isPrimary(zone) && !isEmpty(s) && headOf(s, zone.apex)?.version !== 0;
}

export const settledBasis =
  (s: RowParts): SettledBasis =>
  (apex, owners) => {
    const [served, work] = [s.bases.served.get(apex), s.queue.works.get(apex)];
    if (work?.rows || work?.blocked || !served || served.file === null || served.rebase)
      return null;
    const head = headOf(s, apex);
    if (head === null || !isCurrent(s, served, head.version)) return null;
    try {
      // Rows that rest beside a steered name are not in the table.
      const hasRows = (owner: Uint8Array): boolean =>
        s.store.reader.list(zoneScope(apex), ownerKeys(owner)).length > 0;
      return owners.some(hasRows) ? null : served;
    } catch {
      // The build reports it.
      return null;
    }
  };

/**
 * For a start beside a file with errors. One serial stands for one content, so the saved table may do. After a
 * crash it lacks the latest rows. Each row is a whole RRset, so all of them are put into it again.
 */
export function adoptSavedBasis(s: RowParts, apex: string): void {
  const record = s.core.zones.get(apex);
  if (s.bases.served.has(apex) || !record?.inForce || !isPrimary(record.zone) || isEmpty(s)) return;
  const [head, serial] = [headOf(s, apex), sourceInForce(s, apex)?.header.serial];
  if (!head?.file || serial === undefined) return;
  const basis = { file: head.file.digest, resets: s.store.head().resets, counter: serial, serial };
  if (serial === head.serial) return void s.bases.serve(apex, { ...basis, version: head.version });
  // A server of a cluster may have missed whole files.
  const isOfFile = s.revision?.() === undefined && !serialNewer(head.file.serial, serial);
  if (!isOfFile || !serialNewer(head.serial, serial)) return;
  const rows = rowsOnFile(s, apex, head);
  if (rows.length === 0) return;
  s.bases.serve(apex, { ...basis, version: 0 });
  s.queue.want([apex], (work) => void (work.rows = null));
  takeRows(s, rows);
}

/** Without those that have given way to the file. None if the store cannot be read. */
function rowsOnFile({ store }: RowParts, apex: string, { fileVersion }: ZoneHead): Row[] {
  try {
    const rows = store.reader.range(zoneScope(apex), "");
    return rows.filter(({ value, version }) => value !== null || version > fileVersion);
  } catch {
    return [];
  }
}
