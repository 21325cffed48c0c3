// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the next job of a zone. Nothing else does: src/job-loop/queue.ts asks here whenever a wish has come or a
 * job has ended.
 *
 * Invariants
 *   one-job-per-zone   Changes that come during a job are merged, and share the next one.
 *   drafts-first       A draft is signed before the next is made, so constant changes cannot starve a zone.
 *   edit-if-possible   A change is put into the served version if it can be. Otherwise the zone is built.
 *   fail-once          A zone that fails is built once for each change, and when the cause may be gone.
 *   rows-of-primaries  Rows rest while their zone is a secondary, forwarded or not configured.
 *   file-before-rows   In a cluster, rows that belong to the file of a later revision wait for that file.
 */
import { isPrimary } from "../resource/roles.ts";
import { nextSigning, type SigningFacts, type SigningJob } from "./next-signing.ts";
import { refusalOf } from "./serving.ts";
import type { ControlCore, ZoneRecord } from "./state.ts";
import { cancel, isWorking, retrySigning, type WantedRows, type ZoneWork } from "./zone-work.ts";

export type Job =
  /** The zone is to count as changed, as if its file had been touched. */
  | { readonly kind: "reload" }
  | { readonly kind: "build" | "edit-files" | "edit-rows" | "check" }
  | SigningJob;

/** What the choice depends on outside the core. None of these starts any work. */
export interface ZoneFacts extends SigningFacts, RowFacts {
  /** Another server signs the zone, and sends whole versions with their rows. */
  isReceived(apex: string): boolean;
  /** Enough is kept of its last build to find what has changed in its files or steered names. */
  canEditFiles(apex: string): boolean;
}

export interface RowFacts {
  /** That version of the zone has all rows up to this version of the store. */
  hasRows(apex: string, which: "served" | "waiting", version: number): boolean;
  /** The served version is known to come from its file and rows alone. */
  canEditRows(apex: string): boolean;
  /** file-before-rows */
  awaitsFile(apex: string): boolean;
}

/** Null if there is nothing to do now. Drops the wishes that are fulfilled or void. */
export function nextJob(core: ControlCore, work: ZoneWork, facts: ZoneFacts): Job | null {
  const found = core.zones.get(work.apex);
  const record = found?.zone.forward === undefined ? found : undefined;
  if (record === undefined) cancel(work);
  if (work.rows !== null && areRowsDone(core, work, record, facts)) work.rows = null;
  const job = work.running === null ? choose(core, work, record, facts) : null;
  if (work.rows !== null) work.rows.isExhausted = job === null && !isWorking(work);
  return job;
}

/** For a tick: whether `nextJob` may give something else than the last time. */
export function isDue(work: ZoneWork, now: number): boolean {
  const { signing, blocked } = work;
  if (signing !== null && signing.retryAt <= now) retrySigning(work);
  else if (work.deferredTo === "tick" && !isWorking(work)) work.needsReview = true;
  else if (isWorking(work)) return false;
  return work.needsReview || work.rows !== null || (blocked !== null && blocked.retryAt <= now);
}

function choose(
  core: ControlCore,
  work: ZoneWork,
  record: ZoneRecord | undefined,
  facts: ZoneFacts,
): Job | null {
  const { apex, blocked, rows } = work;
  if (work.needsReview) {
    if (record === undefined || record.expired) return { kind: "pass" };
    const order = facts.orderOf(record.zone);
    // Each reading decides whether the zone is built here or received.
    if ((order.kind === "receive") !== facts.isReceived(apex)) return { kind: "reload" };
    return nextSigning(core, work, record, order, facts);
  }
  if (work.draft !== null) return null;
  if (work.isOutdated)
    return { kind: !work.isEditRefused && facts.canEditFiles(apex) ? "edit-files" : "build" };
  if (work.checks.length > 0) return { kind: "check" };
  if (record === undefined || record.compiling || facts.isReceived(apex)) return null;
  if (blocked !== null && blocked.retryAt <= facts.now()) return { kind: "reload" };
  return rows === null ? null : nextOfRows(core, work, rows, facts);
}

function areRowsDone(
  core: ControlCore,
  { apex, rows }: ZoneWork,
  record: ZoneRecord | undefined,
  facts: RowFacts,
): boolean {
  // A deletion is served when the zone has left the table.
  if (record === undefined || !isPrimary(record.zone)) return !core.removed.has(apex);
  return facts.hasRows(apex, "served", rows!.version);
}

function nextOfRows(
  core: ControlCore,
  { apex, isEditRefused }: ZoneWork,
  rows: WantedRows,
  facts: RowFacts,
): Job | null {
  if (rows.attempted === rows.version) return null;
  if (core.zones.waiting.has(apex)) {
    // Later rows may end the refusal of a version. Otherwise they follow its publication.
    const isRefused = refusalOf(core, apex).length > 0;
    if (!isRefused || facts.hasRows(apex, "waiting", rows.version)) return null;
  } else if (
    !isEditRefused &&
    facts.canEditRows(apex) &&
    facts.hasRows(apex, "served", rows.missed)
  )
    return { kind: "edit-rows" };
  if (facts.awaitsFile(apex)) return null;
  rows.attempted = rows.version;
  return { kind: "reload" };
}
