// SPDX-License-Identifier: Apache-2.0
/**
 * Reports how far the rows of each zone are served, and finds the basis for the next change of a zone: the file, the
 * version of the store and the serial that the served zone was made from.
 *
 * Example: a zone is served with the rows up to version 7 of the store, and version 9 changes it. The zone has a lag
 * since version 8, and the reply to that change waits. The lag ends with the publication. If the build fails, the lag
 * gets a reason, which becomes the error of the reply.
 */

import { remembered } from "../../base/common/remembered.ts";
import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import { measureRoom } from "../../serving/table/room.ts";
import type { Lag } from "../../state/store/progress.ts";
import { NO_FILE, zoneScope } from "../../state/store/zone-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { hasOwnFile, isPrimary } from "../../steering/resource/roles.ts";
import { type DesiredState, type Zone } from "../../steering/resource/types.ts";
import { digestOfZoneFile } from "../compile/zone-digest.ts";
import { listZoneRefusalFaults } from "../core/serving.ts";
import type { ZoneRecord } from "../core/state.ts";
import { isReplaced } from "../core/zone-work.ts";
import type { StoreChanges } from "../desired/store.ts";
import { uncompiledText } from "../desired/unserved-text.ts";
import { reloadZone } from "./parts.ts";
import type { Work } from "./queue.ts";
import {
  areFilesUnchanged,
  classifyFileOfRows,
  isBasisCurrent,
  queueStoreChanges,
  type RowParts,
  tryReadZoneHead,
} from "./wanted-rows.ts";

export interface ServedRows {
  /** The store has changed. */
  changed(changes: StoreChanges): void;
  /** One lag for each zone with rows that are not served. */
  lags(): readonly Lag[];
  /**
   * Waits for the basis of the zone, on which a change is then prepared. A string is the reason why
   * the zone cannot be changed now.
   */
  basisOf(apex: string): Promise<ZoneBasis | string>;
  /** Sets the zones of the revision that is being rolled out; null if there is none. */
  stage(zones: Pick<DesiredState, "zones"> | null): void;
  /** The basis of the version in force, if it is known. */
  served(apex: string): ZoneBasis | null;
  /** Zones that are served from another file than their rows belong to. */
  readonly unsettled: ReadonlySet<string>;
  /**
   * Zones whose rebase is being written to the store; its writer fills this set. A reload may wait for them, since a
   * rebase can read the zone's file again even after the zone has left `unsettled`.
   */
  readonly rebasing: Set<string>;
  /** Zones that were not built, because their rows belong to a later revision. */
  early(): string[];
  /** The listener is called when a zone is served from another basis. */
  onBasis(listener: (apex: string) => void): void;
}

/** How long a change waits for its basis. A build of the whole zone may take seconds. Milliseconds. */
const BASIS_MS_MAX = 25_000;
/** How long a change waits for a revision, which comes within some ticks or much later. */
const REVISION_MS_MAX = 3000;
/** Up to this size, building a zone is quicker than waiting for the comparison with the saved table. */
const QUICK_OWNERS_MAX = 5000;

export function createServedRows(parts: RowParts): ServedRows {
  const listLagging = () => parts.queue.works.values().filter(({ rows }) => rows !== null);
  let staged: Pick<DesiredState, "zones"> | null = null;
  return {
    changed: (changes) => queueStoreChanges(parts, changes),
    lags: () => Array.from(listLagging(), (work) => describeLag(parts, work)),
    async basisOf(apex) {
      const basis = await waitForBasis(parts, apex);

      // During a rollout, the basis also names the zone's next file if that differs.
      const next = staged && findZoneByApex(staged, apex);
      if (typeof basis === "string" || !next || !hasOwnFile(next)) return basis;
      const digest = digestOfStaged(next);
      return digest === basis.file ? basis : { ...basis, staged: digest };
    },
    stage(zones) {
      staged = zones;
    },
    served: (apex) => parts.bases.served.get(apex) ?? null,
    unsettled: parts.bases.unsettled,
    rebasing: new Set(),
    early: () =>
      Array.from(parts.queue.works.values().filter(awaitsLaterRevision), ({ apex }) => apex),
    onBasis: parts.bases.onServed,
  };
}

/** The digest is cached, because the files of a revision do not change. */
export const digestOfStaged = remembered(({ file }: Zone) => digestOfZoneFile(file));

const awaitsLaterRevision = (work: Work | undefined): boolean => work?.blocked?.by === "revision";

/** Makes the build due for each zone whose rows belong to a revision that has arrived, or is past. */
export function retryZonesAwaitingRevision(parts: RowParts): void {
  for (const { apex, blocked } of parts.queue.works.values().filter(awaitsLaterRevision)) {
    const revisionOfRows = tryReadZoneHead(parts, apex)?.file?.revision ?? 0;
    if (revisionOfRows <= (parts.revision?.() ?? 0)) blocked!.retryAt = 0;
  }
}

/** Repeats the check of every change that waits for a basis. */
export function recheckBasisWaiters({ basisWaiters }: RowParts): void {
  for (const ofZone of basisWaiters.values()) for (const check of ofZone) check();
}

/** Describes the unserved rows of a zone. The lag has no `reason` while they may still be served. */
function describeLag(parts: RowParts, work: Work): Lag {
  const { apex, rows, blocked } = work;
  const lag = { scope: zoneScope(apex), since: findFirstUnservedVersion(parts, apex) };

  const refusal = findTableRefusal(parts, apex);
  // Unless the table refuses a received zone, its signer knows the reason.
  if (refusal === null && parts.received.has(apex))
    return { ...lag, ...parts.received.lagOf(apex, rows!.version) };

  // While a job is left, a recorded failure belongs to an earlier change, and this one must wait.
  const hasJobLeft = !rows!.isExhausted || parts.core.zones.compiling.has(apex);
  if (hasJobLeft) return lag;

  const reason = findFailure(parts, work) ?? refusal;
  if (reason === null || awaitsPlaceholder(parts, apex)) return lag;
  // `isOfDisk` blames this server's disk, and not the change.
  return { ...lag, reason, ...(blocked?.by === "store" && { isOfDisk: true }) };
}

/** Returns 1 if the zone has no basis, or one from before the store was replaced by a copy. */
function findFirstUnservedVersion(parts: RowParts, apex: string): number {
  const served = parts.bases.served.get(apex);
  const isOfPresentStore = served !== undefined && isBasisCurrent(parts, served, 0);
  return isOfPresentStore ? served.version + 1 : 1;
}

const findTableRefusal = ({ core }: RowParts, apex: string): string | null =>
  listZoneRefusalFaults(core, apex)[0]?.detail ?? null;

/**
 * Until a failed zone has its placeholder, clients get REFUSED or the answers of its parent, so the failure is not
 * reported yet. After a refused publication (`core.refusal`), no placeholder is on its way.
 */
const awaitsPlaceholder = ({ core }: RowParts, apex: string): boolean =>
  core.zones.absent.has(apex) && core.needsPlaceholders && core.refusal.length === 0;

/** Why the rows are not served. Null if no reason is known. */
function findFailure(parts: RowParts, { apex, rows }: Work): string | null {
  const { failure, isExhausted } = rows!;
  // Other causes are sought only if no job is left and no version waits for publication.
  if (failure !== null || !isExhausted || parts.core.zones.waiting.has(apex)) return failure;

  const differs = classifyFileOfRows(parts, apex) === "other";
  return differs ? "its zone file differs from that of the other servers" : null;
}

/** Registers a check, which `recheckBasisWaiters` repeats until there is a basis or a reason. */
function waitForBasis(parts: RowParts, apex: string): Promise<ZoneBasis | string> {
  const waiters = parts.basisWaiters.get(apex) ?? new Set();
  parts.basisWaiters.set(apex, waiters);
  if (parts.core.zones.compiling.has(apex) && !parts.received.has(apex)) expedite(parts, apex);

  return new Promise((resolve) => {
    const since = parts.now();
    const check = (): void => {
      const waitedMs = parts.now() - since;
      const isLate = waitedMs > BASIS_MS_MAX;
      const basis = isLate ? "the zone is still being compiled" : findBasis(parts, apex, waitedMs);
      if (basis === null) return;

      waiters.delete(check);
      if (waiters.size === 0) parts.basisWaiters.delete(apex);
      resolve(basis);
    };
    waiters.add(check);
    check();
  });
}

/** Moves the zone ahead of a million others, in the backlog or in the comparison with the saved table. */
function expedite(parts: RowParts, apex: string): void {
  // If a new version is on its way, an empty update makes the zone urgent. Otherwise it waits for
  // the comparison with the saved table, and a small zone is compiled at once instead.
  if (parts.queue.isReplaced(apex)) parts.queue.want([apex], () => {});
  else if ((parts.table.zoneOf(apex)?.header.ownerCount ?? 0) < QUICK_OWNERS_MAX)
    reloadZone(parts, apex);
}

/**
 * Returns the basis, or as a string the reason why there is none. Null means that the caller must
 * wait and try again. It waits in turn for a running build, for the signer of a received zone, for
 * the reading of a changed file, and for the publication of that file.
 */
function findBasis(parts: RowParts, apex: string, waitedMs: number): ZoneBasis | string | null {
  const record = parts.core.zones.get(apex);
  if (record === undefined || !isPrimary(record.zone))
    return "this server is not a primary for the zone";

  const work = parts.queue.works.get(apex);
  const awaitsRevision = awaitsLaterRevision(work) && waitedMs <= REVISION_MS_MAX;
  if (record.compiling || isReplaced(work) || awaitsRevision) return null;

  const served = parts.bases.served.get(apex);
  const waiting = parts.bases.waiting(apex);
  // Most files are read without a digest, so a good zone may have no basis yet, and is read again
  // below to get one. That would not help a zone with errors, so it counts as having one.
  const hasBasis = served !== undefined || waiting !== undefined || record.phase !== "loaded";

  if (parts.received.has(apex)) {
    const isSameFile = () => isMadeFromOwnFile(record, served);
    const obstacle = parts.received.obstacleOf(apex, hasBasis, isSameFile);
    // "" means no obstacle. Null and a reason mean the same as here.
    if (obstacle !== "") return obstacle;
  }

  // An edit of the file that the watcher has not reported yet is the earlier change, and must be read first.
  if (!areFilesUnchanged(parts, apex) || !hasBasis) {
    reloadZone(parts, apex);
    return null;
  }
  // A version from another file must be published first, unless the table refuses it.
  if (waiting && waiting.file !== served?.file) return findTableRefusal(parts, apex);

  if (served === undefined) return uncompiledText(record.faults);
  return completeBasis(parts, record, served, work);
}

/** False for a large file, which is not read for this. */
function isMadeFromOwnFile({ zone, owners }: ZoneRecord, served: ZoneBasis | undefined): boolean {
  if (owners >= QUICK_OWNERS_MAX) return false;
  return served?.file === (hasOwnFile(zone) ? digestOfZoneFile(zone.file) : NO_FILE);
}

/** Adds the server's present state to the served basis, or returns the reason why it cannot be used. */
function completeBasis(
  parts: RowParts,
  record: ZoneRecord,
  served: ZoneBasis,
  work: Work | undefined,
): ZoneBasis | string {
  const isStale = record.phase !== "loaded";
  const revision = parts.revision?.();
  // In a cluster the other servers may have loaded the file that fails here.
  if (isStale && revision !== undefined)
    return `${uncompiledText(record.faults)}; apply corrected files, or roll back`;

  const trouble = work?.rows ? explainUnservedRows(parts, work) : undefined;
  // A basis from a signer has infinite `resets`, and gets the count of this server's store.
  const { resets } = Number.isFinite(served.resets) ? served : parts.store.head();
  const room = measureRoom(parts.publisher.image);
  return { ...served, resets, revision, isStale, trouble, room };
}

function explainUnservedRows(parts: RowParts, work: Work): string | undefined {
  const isReceived = parts.received.has(work.apex);
  return (isReceived ? describeLag(parts, work).reason : findFailure(parts, work)) ?? undefined;
}
