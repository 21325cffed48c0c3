// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the next job of a zone from its outstanding work (zone-work.ts).
 * src/reconciler/jobs/queue.ts calls it whenever work is added or a job ends. The order is:
 * signing, changed files, checks of zone texts received by transfer, and rows.
 *
 * Example: the API changes three records while the zone is being built. No second job begins. When the new version
 * is published, one `edit-rows` job adds the rows that it lacks.
 *
 * Invariants
 *   one-job-per-zone   Changes that come during a job are merged, and share the next one.
 *   drafts-first       A draft is signed before the next is made, so constant changes cannot starve a zone.
 *   edit-if-possible   A change is put into the served version if it can be. Otherwise the zone is built.
 *   fail-once          A zone that fails is built once for each change, and when the cause may be gone.
 *   rows-of-primaries  Rows are ignored while their zone is a secondary, forwarded or not configured.
 *   file-before-rows   In a cluster, rows that belong to the file of a later revision wait for that file.
 */
import { isPrimary } from "../../steering/resource/roles.ts";
import { chooseNextSigningStep, type SigningFacts, type SigningJob } from "./next-signing.ts";
import { listZoneRefusalFaults } from "./serving.ts";
import type { ControlCore, ZoneRecord } from "./state.ts";
import {
  cancelZoneWork,
  isWorking,
  retrySigning,
  type WantedRows,
  type ZoneWork,
} from "./zone-work.ts";

export type Job =
  /** Marks the zone as changed, as if its file had been touched. A build or an edit follows. */
  | { readonly kind: "reload" }
  /**
   * `build` compiles the whole zone. `edit-files` and `edit-rows` put changed lines or rows into the
   * served version. `check` compiles a text received by transfer, to see whether it is valid.
   */
  | { readonly kind: "build" | "edit-files" | "edit-rows" | "check" }
  | SigningJob;

/**
 * The facts from outside the core that the choice depends on. None of these methods starts any
 * work.
 */
export interface ZoneFacts extends SigningFacts, RowFacts {
  /** Another server signs the zone, and sends whole versions with their rows. */
  isReceived(apex: string): boolean;
  /** Enough is kept of the last build to find what has changed in the zone's files or steered names. */
  canEditFiles(apex: string): boolean;
}

export interface RowFacts {
  /**
   * Whether the served or waiting version of the zone includes all rows up to this version of the
   * store.
   */
  hasRows(apex: string, which: "served" | "waiting", version: number): boolean;
  /** The served version is known to come from its file and rows alone. */
  canEditRows(apex: string): boolean;
  /**
   * Whether the rows belong to a zone file that this server has not received yet
   * (file-before-rows).
   */
  awaitsFile(apex: string): boolean;
}

/**
 * Returns the job to start, or null if there is nothing to do now. Also drops work that is done, or
 * whose zone is gone.
 */
export function chooseNextJob(core: ControlCore, work: ZoneWork, facts: ZoneFacts): Job | null {
  // A forwarded zone has no data, so it counts as not configured.
  const recordOrForwarded = core.zones.get(work.apex);
  const record = recordOrForwarded?.zone.forward === undefined ? recordOrForwarded : undefined;

  if (record === undefined) cancelZoneWork(work);
  if (work.rows !== null && areRowsDone(core, work, record, facts)) work.rows = null;

  const job = work.running === null ? chooseJob(core, work, record, facts) : null;
  if (work.rows !== null) work.rows.isExhausted = job === null && !isWorking(work);
  return job;
}

/**
 * Called at each tick. Requests the retries that are due, and returns whether `chooseNextJob` should be
 * called again.
 */
export function requestDueRetries(work: ZoneWork, now: number): boolean {
  const { signing, blocked } = work;
  const isSigningRetryDue = signing !== null && signing.retryAt <= now;
  if (isSigningRetryDue) retrySigning(work);
  else if (isWorking(work)) return false;
  else if (work.deferredTo === "tick") work.needsReview = true;

  const mayRetryBuild = blocked !== null && blocked.retryAt <= now;
  return work.needsReview || work.rows !== null || mayRetryBuild;
}

/**
 * Chooses the job of a zone that has none running. `record` is undefined if the zone is not
 * configured, or is forwarded.
 */
function chooseJob(
  core: ControlCore,
  work: ZoneWork,
  record: ZoneRecord | undefined,
  facts: ZoneFacts,
): Job | null {
  const { apex, blocked, rows } = work;

  // Each new draft sets `needsReview`, so it is signed before any other job begins (drafts-first).
  if (work.needsReview) return chooseSigningJob(core, work, record, facts);
  // The draft has had its review, and waits for keys or a retry. No other job may overtake it.
  if (work.draft !== null) return null;

  if (work.isOutdated) {
    const canEdit = !work.isEditRefused && facts.canEditFiles(apex);
    return { kind: canEdit ? "edit-files" : "build" };
  }
  if (work.checks.length > 0) return { kind: "check" };

  // What remains is a retry or new rows. Neither applies to a zone that is gone, that is being
  // compiled anyway, or that comes finished from another server.
  if (record === undefined || record.compiling || facts.isReceived(apex)) return null;
  if (blocked !== null && blocked.retryAt <= facts.now()) return { kind: "reload" };
  return rows === null ? null : chooseJobForRows(core, work, rows, facts);
}

function chooseSigningJob(
  core: ControlCore,
  work: ZoneWork,
  record: ZoneRecord | undefined,
  facts: ZoneFacts,
): Job | null {
  // "pass" ends the review without signing.
  if (record === undefined || record.expired) return { kind: "pass" };

  // The order says how the zone is to be signed; "receive" means by another server. Only a reload
  // switches a zone between being built here and being received.
  const order = facts.orderOf(record.zone);
  const mustBeReceived = order.kind === "receive";
  if (mustBeReceived !== facts.isReceived(work.apex)) return { kind: "reload" };

  return chooseNextSigningStep(core, work, record, order, facts);
}

function areRowsDone(
  core: ControlCore,
  { apex, rows }: ZoneWork,
  record: ZoneRecord | undefined,
  facts: RowFacts,
): boolean {
  // Only primaries have rows (rows-of-primaries), so for any other zone nothing is left to do. But
  // a deleted zone is done only when it has left the table, and so `core.removed`.
  if (record === undefined || !isPrimary(record.zone)) return !core.removed.has(apex);
  return facts.hasRows(apex, "served", rows!.version);
}

/**
 * Chooses how to bring new rows into service: by an edit of the served version if possible,
 * otherwise by a build ("reload"). Returns null if the rows must wait.
 */
function chooseJobForRows(
  core: ControlCore,
  { apex, isEditRefused }: ZoneWork,
  rows: WantedRows,
  facts: RowFacts,
): Job | null {
  // The zone is built only once for each version of the rows (fail-once).
  if (rows.attempted === rows.version) return null;

  if (core.zones.waiting.has(apex)) {
    // A compiled version waits for its publication, and the new rows wait behind it. But if the
    // table has refused that version and it lacks these rows, they may be the repair, so the zone
    // is built.
    const isRefused = listZoneRefusalFaults(core, apex).length > 0;
    if (!isRefused || facts.hasRows(apex, "waiting", rows.version)) return null;
  } else {
    const canEdit = !isEditRefused && facts.canEditRows(apex);
    // Changes up to the store version `missed` are not held in memory, so the served version must
    // have them already.
    if (canEdit && facts.hasRows(apex, "served", rows.missed)) return { kind: "edit-rows" };
  }

  if (facts.awaitsFile(apex)) return null;
  rows.attempted = rows.version;
  return { kind: "reload" };
}
