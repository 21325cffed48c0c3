// SPDX-License-Identifier: Apache-2.0
/**
 * What is wanted of one zone and not done yet. Files, store, transfers and keys write their wishes here, and
 * next-job.ts decides what follows. A settled zone has no such object, only its row in zone-table.ts.
 */
import type { Fault } from "../../base/common/faults.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

export interface ZoneWork {
  readonly apex: string;
  running: Running | null;
  /** Its files or settings have changed since they were last read. */
  isOutdated: boolean;
  /** The change cannot be put into the served version, so the zone is built as a whole. */
  isEditRefused: boolean;
  rows: WantedRows | null;
  /** Received texts that wait for their check. */
  checks: readonly unknown[];
  /** A new version that is not signed yet. Each version is a draft at first, also of an unsigned zone. */
  draft: { readonly built: ReadyZone } | null;
  /** Its signatures are to be compared with keys, policies and time. */
  needsReview: boolean;
  /** The last review is repeated after the next publication, or at a tick. */
  deferredTo: "publication" | "tick" | null;
  signing: SigningTrouble | null;
  /** Why the last version has failed, if that can end without a change of the zone. */
  blocked: Blocked | null;
}

export interface Running {
  readonly kind: "build" | "check" | "edit-rows" | "sign";
  isCancelled: boolean;
}

/** Changes of the store that are not served. */
export interface WantedRows {
  /** The version of the store that has last changed the zone. */
  version: number;
  /** Changes up to this version are not at hand, so only a build can bring them. */
  missed: number;
  /** `version` at the last build, so that a failure is not repeated. */
  attempted: number;
  /** No job is left that could serve them. */
  isExhausted: boolean;
}

export interface SigningTrouble {
  fault: Fault | null;
  /** Why the served version cannot be signed for new steering. */
  steeringFault: Fault | null;
  /** It could not be signed for this, and is signed for the steering in force alone. */
  refused: DesiredState | null;
  /** The served version is not signed again before then. */
  notBefore: number;
  /** When an accident, such as the death of a thread, is tried again. */
  retryAt: number;
}

export interface Blocked {
  /** `system`: such as a lack of descriptors. `revision`: its rows belong to a file that has not come yet. */
  readonly by: "system" | "store" | "revision" | "signing";
  /** When the zone is read again. Whoever sees the cause end sets it to 0. */
  retryAt: number;
}

export const NEVER = Number.POSITIVE_INFINITY;

/** A job runs or will run without a further change. A review that is only repeated does not count. */
export function isWorking(work: ZoneWork | undefined): boolean {
  if (work === undefined) return false;
  const isReviewed = work.needsReview && work.deferredTo === null;
  return isReviewed || runningKind(work) !== null || work.checks.length > 0 || isReplaced(work);
}

/** Another version is on its way, which may come from another file. */
export function isReplaced(work: ZoneWork | undefined): boolean {
  if (work === undefined) return false;
  return work.isOutdated || work.draft !== null || runningKind(work) === "build";
}

/** Nobody waits for a job whose result is dropped. */
const runningKind = ({ running }: ZoneWork) =>
  (running?.isCancelled ? null : running?.kind) ?? null;

export function isSettled(work: ZoneWork): boolean {
  return (
    !isWorking(work) &&
    (work.running ?? work.rows ?? work.deferredTo ?? work.signing ?? work.blocked) === null
  );
}

export function wantReview(work: ZoneWork): void {
  work.needsReview = true;
  work.deferredTo = null;
}

/** Keys, policies or the time have changed, so what could not be signed may succeed now. */
export function retrySigning(work: ZoneWork): void {
  if (work.signing) Object.assign(work.signing, { refused: null, notBefore: 0, retryAt: NEVER });
  if (work.blocked?.by === "signing") work.blocked.retryAt = 0;
  wantReview(work);
}

/** The zone is removed, or its versions come from another server. */
export function cancel(work: ZoneWork): void {
  if (work.running !== null) work.running.isCancelled = true;
  work.isOutdated = false;
  work.draft = null;
  work.blocked = null;
}
