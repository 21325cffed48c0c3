// SPDX-License-Identifier: Apache-2.0
/**
 * The outstanding work of one zone. Changes of files, of the store, of transfers and of keys are
 * recorded here, and next-job.ts chooses the job that follows. A zone without outstanding work has
 * no such object, only its row in zone-table.ts.
 */
import type { Fault } from "../../base/common/faults.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import type { DesiredState } from "../../steering/resource/types.ts";

export interface ZoneWork {
  readonly apex: string;
  /** The job that runs now, or null. */
  running: Running | null;
  /** The files or settings of its key (zone-key.ts) differ from those that were last read, or must be read again. */
  isOutdated: boolean;
  /** The change cannot be put into the served version, so the zone is built as a whole. */
  isEditRefused: boolean;
  /** The rows of the wanted key. Null if the served key includes them. */
  rows: WantedRows | null;
  /** Zone texts received by transfer that wait to be checked. */
  checks: readonly unknown[];
  /** A new version that is not signed yet. Each version is a draft at first, also of an unsigned zone. */
  draft: { readonly built: ReadyZone; readonly hasRows?: boolean } | null;
  /** A review is due: the zone's signatures are to be compared with keys, policies and time. */
  needsReview: boolean;
  /**
   * When the last review is to be repeated: after the next publication, at a tick, or never (null).
   */
  deferredTo: "publication" | "tick" | null;
  /** Null unless signing has failed or pauses. */
  signing: SigningTrouble | null;
  /**
   * Why the last version has failed, if the cause can go away without a change of the zone.
   * Otherwise null.
   */
  blocked: Blocked | null;
}

export interface Running {
  readonly kind: "build" | "check" | "edit-rows" | "sign";
  isCancelled: boolean;
}

/** Changes of the zone's rows in the store that are not served yet. */
export interface WantedRows {
  /** The version of the store that has last changed the zone. */
  version: number;
  /**
   * The changes up to this version are not held in memory, so only a full build can include them.
   */
  missed: number;
  /** `version` at the last build, so that a failure is not repeated. */
  attempted: number;
  /** No job is left that could bring the rows into service. */
  isExhausted: boolean;
}

export interface SigningTrouble {
  /** Why the zone cannot be signed. */
  fault: Fault | null;
  /** Why the served version cannot be signed for new steering. */
  steeringFault: Fault | null;
  /**
   * A desired state that the zone could not be signed for. The zone is signed for the steering in
   * force alone.
   */
  refused: DesiredState | null;
  /** The served version is not signed again before then. */
  notBefore: number;
  /**
   * The time to retry after an accidental failure, such as the death of a thread. NEVER if there is
   * none.
   */
  retryAt: number;
}

export interface Blocked {
  /**
   * `system`: a shortage, such as of file descriptors. `store`: the store cannot be read.
   * `revision`: the zone's rows belong to a file that the cluster has not sent yet. `signing`: it
   * could not be signed. `validity`: validators would reject it, and accept the served version.
   */
  readonly by: "system" | "store" | "revision" | "signing" | "validity";
  /** The time to read the zone again. It is set to 0 when the cause has ended. */
  retryAt: number;
}

export const NEVER = Number.POSITIVE_INFINITY;

/**
 * Whether a job runs, or will run without a further change. A review that was put off and is only
 * repeated does not count.
 */
export function isWorking(work: ZoneWork | undefined): boolean {
  if (work === undefined) return false;
  const needsFirstReview = work.needsReview && work.deferredTo === null;
  return (
    needsFirstReview || runningKind(work) !== null || work.checks.length > 0 || isReplaced(work)
  );
}

/** Whether a new version is on its way, possibly from another file. */
export function isReplaced(work: ZoneWork | undefined): boolean {
  if (work === undefined) return false;
  return work.isOutdated || work.draft !== null || runningKind(work) === "build";
}

/** The kind of the running job. A cancelled job does not count, because its result is dropped. */
function runningKind({ running }: ZoneWork): Running["kind"] | null {
  return running === null || running.isCancelled ? null : running.kind;
}

/**
 * Whether nothing at all is outstanding: no job, not even a cancelled one, no rows, and nothing to
 * retry.
 */
export function isSettled(work: ZoneWork): boolean {
  if (isWorking(work) || work.running !== null || work.rows !== null) return false;
  return work.deferredTo === null && work.signing === null && work.blocked === null;
}

export function requestSigningReview(work: ZoneWork): void {
  work.needsReview = true;
  work.deferredTo = null;
}

/** Keys, policies or the time have changed, so what could not be signed may succeed now. */
export function retrySigning(work: ZoneWork): void {
  if (work.signing) Object.assign(work.signing, { refused: null, notBefore: 0, retryAt: NEVER });
  if (work.blocked?.by === "signing") work.blocked.retryAt = 0;
  requestSigningReview(work);
}

/**
 * Drops the outstanding build and draft, because the zone was removed or its versions come from
 * another server.
 */
export function cancelZoneWork(work: ZoneWork): void {
  if (work.running !== null) work.running.isCancelled = true;
  work.isOutdated = false;
  work.draft = null;
  work.blocked = null;
}
