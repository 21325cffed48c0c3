// SPDX-License-Identifier: Apache-2.0
/**
 * Advances the job for one offer of a signed zone: it decides whether the offer must wait,
 * assembles and verifies the zone, and hands it to the reconciler's loop. fetches.ts requests the
 * pieces; its head has the words and the invariants F1 to F4.
 */

import { fault, hasError } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { canBeServed } from "../../reconciler/core/signed-zones.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { createSignedTable } from "../../reconciler/jobs/table-zones.ts";
import type { SigningSpec } from "../../serving/sign/types.ts";
import { decodeFacts } from "../../serving/table/signed-facts.ts";
import { joinPieces, listLackingPieces, type Outline } from "../../serving/table/zone-pieces.ts";
import { verifyReceivedZone } from "./check.ts";
import type { Download } from "./download.ts";
import type { Offer, OfferPage, OfferStatus, OwnQuestion, Stamp } from "./messages.ts";
import { isOlder, type Mark } from "./order.ts";

export interface FetchesOptions {
  readonly loop: Pick<Loop, "core" | "publisher" | "serving"> & {
    readonly received: Pick<
      Loop["received"],
      "has" | "put" | "settle" | "isSigned" | "markUnsigned"
    >;
    readonly signing: Pick<Loop["signing"], "onServed">;
  };
  /** Sends a request to the source, through the cluster thread. */
  readonly ask: (question: OwnQuestion) => Promise<unknown>;
  /** The revision that this server has loaded, and the version of its store. */
  readonly own: () => Stamp;
  /** Reads the zone's keys from the store; null if it has no row for them. */
  readonly specOf: (apex: string) => SigningSpec | null;
  readonly now: () => number;
  /** True if the caller waits for this zone, and reports its result to the loop itself. */
  readonly isAwaited: (apex: string) => boolean;
  /** Called after a failed request. Resolves when it may be retried. */
  readonly onFailure: (error: unknown) => Promise<void>;
  /**
   * Called when stamps may have advanced. `hasFailed` is true if pieces are needed and the last
   * request for them failed.
   */
  readonly onDone: (hasFailed: boolean) => void;
}

export interface Job {
  readonly offer: Offer;
  /** The run id of the server that made the offer. */
  readonly life: string;
  /** The revision that its sender had loaded when it made the offer. */
  readonly revision: number;
  /** The zone's stamp before this offer, and before the offers that it has replaced. */
  readonly since: Stamp;
  /** Null until the download has started. */
  download: Download | null;
  /** A later offer of the same zone, which waits for this download (F1). */
  next: Job | null;
  /** Why the job waits (F3); "" if it does not. */
  obstacle: string;
  /** The source no longer has the pieces of this offer, so only another offer helps. */
  isGone: boolean;
}

export interface FetchState extends FetchesOptions {
  /** The current job of each zone, by apex. */
  readonly jobs: Map<string, Job>;
  /** The zones whose jobs can proceed, in the order of their turns (F2). */
  readonly ready: Set<string>;
  /** Downloaded pieces by zone, kept until the table has them (F4). */
  readonly pieces: Map<string, Map<string, Uint8Array>>;
  /** Identifies the last accepted offer of each zone (order.ts). */
  readonly marks: Map<string, Mark>;
  /**
   * Stands in for the mark of zones that have none: `revision` is the oldest acceptable one.
   * `isTrusted` is false if the table dates from before the cluster was rebuilt, so that offers are
   * not compared with it.
   */
  floor: { readonly revision: number; readonly isTrusted: boolean };
  /** The faults of each zone whose offer was accepted or refused. */
  readonly statuses: Map<string, OfferStatus>;
  /**
   * The source has offered all zones up to this stamp. Those with a job have not reached it here.
   */
  stamp: Stamp;
  /** The revision and the run id of the latest page of offers. */
  page: Pick<OfferPage, "revision"> & { readonly life: string };
  /** The run of `runJobs`; null while there is none. */
  running: Promise<void> | null;
  busyAt: number;
  isClosed: boolean;
}

export const NO_FAULTS: OfferStatus = { faults: [] };

export const isWanted = ({ loop }: FetchState, apex: string): boolean =>
  loop.received.has(apex) && loop.core.zones.get(apex)?.expired === false;

const findServedZone = ({ loop }: FetchState, apex: string) =>
  createSignedTable(() => loop.publisher.image).zoneOf(apex);

/**
 * Advances the job of a zone as far as it goes without a request. Returns the job if it needs
 * pieces; null if the zone has no job left, or its job must wait. A job that is done or refused
 * gives way to the next offer, which is advanced in the same way. The recursion ends because at
 * most one offer is queued.
 */
export function advanceJob(state: FetchState, apex: string): Job | null {
  const job = state.jobs.get(apex);
  if (job === undefined) return null;
  if (job.download !== null && job.obstacle === "" && job.download.lacking.size > 0) return job;

  try {
    // An unfinished job either needs pieces (no obstacle) or must wait.
    if (!tryToFinish(state, job)) return job.obstacle === "" ? job : skipToNextOffer(state, job);
  } catch (error) {
    refuseOffer(state, apex, reasonOf(error));
  }

  if (job.next === null) state.jobs.delete(apex);
  else state.jobs.set(apex, job.next);
  return advanceJob(state, apex);
}

function skipToNextOffer(state: FetchState, { offer: { apex }, next, since }: Job): Job | null {
  if (next === null) return null;
  state.jobs.set(apex, { ...next, since });
  return advanceJob(state, apex);
}

/**
 * Hands the zone to the loop if it is complete. Returns true if the job is done. Returns false if
 * it must wait, with `job.obstacle` set, or if it needs pieces, with `job.download` set. Throws if
 * the zone must not be served.
 */
function tryToFinish(state: FetchState, job: Job): boolean {
  const { apex, outline, sequence } = job.offer;
  const status = JSON.parse(job.offer.status) as OfferStatus;

  // An offer with neither a zone nor a fault withdraws the zone. A zone that is still wanted keeps
  // its mark, so that an older version is not accepted later.
  if (outline === null && status.faults.length === 0 && status.signingFault === undefined) {
    for (const byZone of [
      state.statuses,
      state.pieces,
      ...(isWanted(state, apex) ? [] : [state.marks]),
    ])
      byZone.delete(apex);
    return true;
  }

  // A job whose pieces are gone keeps that obstacle. Any other is judged anew.
  if (!job.isGone) job.obstacle = findObstacle(state, job, status);
  if (job.obstacle !== "") return false;

  // An offer without an outline brings only faults, and is passed on without a zone.
  const built = outline && assembleZone(state, job, outline);
  if (outline !== null && built === null) return false;

  if (built !== null) {
    // The version of the store whose rows the zone includes.
    const version = status.basis?.version ?? 0;
    // A renewal by another sender, which may be behind, leaves the records as they were.
    const before = state.marks.get(apex);
    const least = before?.life === job.life ? 0 : (before ?? state.floor).revision;
    const revision = Math.max(job.revision, least);
    state.marks.set(apex, { life: job.life, sequence, revision, version });
  }
  state.loop.received.put(apex, built, status);
  setStatus(state, apex, status);
  return true;
}

/**
 * Assembles and verifies the zone. While pieces are missing, it sets up `job.download` for them and
 * returns null. It recomputes the missing ones, because the table may have changed since the
 * download began.
 */
function assembleZone(state: FetchState, job: Job, outline: Outline) {
  const { apex } = job.offer;
  const inForce = findServedZone(state, apex);
  const lacking = listLackingPieces(outline, inForce?.header ?? null);
  const downloaded = state.pieces.get(apex)?.entries() ?? [];
  // Keep the downloaded pieces that this version needs, and strike them off `lacking`.
  const pieces = new Map([...downloaded].filter(([key]) => lacking.delete(key)));
  state.pieces.set(apex, pieces);

  // No zone can be larger than the whole table.
  const sizeMax = state.loop.publisher.image.views.u8.length;
  job.download = { outline, lacking, pieces, cut: null, sizeMax, trouble: "" };
  if (lacking.size > 0) return null;

  const built = joinPieces(outline, pieces);
  // If the table had every piece already, there is nothing new to verify.
  const trouble = pieces.size === 0 ? "" : verifyReceivedZone(built, inForce, state.specOf(apex));
  if (trouble !== "") throw new Error(trouble);
  return built;
}

/** Returns why an offer must wait (F3); "" if it need not. */
function findObstacle(state: FetchState, { offer, life }: Job, status: OfferStatus): string {
  const { apex, outline, sequence } = offer;
  if (!isWanted(state, apex))
    return "this server does not expect a signed copy of the zone, or the zone has expired";
  if (outline === null) return "";

  // What the signer has recorded about this version, such as the step of its key rollover.
  const facts = decodeFacts(outline.facts);
  // The revisions of the latest page say nothing about an offer from another source, which gets 0.
  const isOfCurrentSource = life === state.page.life;
  // A zone with an error has stayed behind the revision of its sender.
  const isSettled = isOfCurrentSource && !hasError(status.faults) && !status.signingFault;
  const offered = {
    ...facts,
    life,
    sequence,
    serial: outline.zone.serial,
    version: status.basis?.version ?? 0,
    revision: isOfCurrentSource ? state.page.revision : 0,
    settled: isSettled ? state.stamp.revision : 0,
  };

  // `isOlder` compares the offer with the last accepted one, and with the version that is served.
  // Without a mark, the floor stands in for the first, and the second counts only if the table is
  // trusted.
  const mark = state.marks.get(apex);
  const header =
    mark !== undefined || state.floor.isTrusted ? findServedZone(state, apex)?.header : undefined;
  const inForce = header?.signing ? { ...header.signing.facts, serial: header.serial } : null;
  const initialMark = { life: "", sequence: 0, revision: state.floor.revision, version: null };
  if (isOlder(offered, mark ?? initialMark, inForce, state.specOf(apex)?.step ?? 0))
    return "the version that is offered is older than the one here";

  const fits = canBeServed(state.loop.core, outline.policies, facts.versions);
  return fits ? "" : "it is signed for other pools or policies than this server has";
}

export function refuseOffer(state: FetchState, apex: string, reason: string): void {
  const detail = `zone ${apex}: the version that was sent is refused: ${reason}`;
  const faults = [fault("DNSSEC_NOT_RECEIVED", { file: "", line: 0, column: 0 }, detail)];
  state.pieces.delete(apex);
  setStatus(state, apex, { faults, lag: detail });
}

function setStatus(state: FetchState, apex: string, { faults, lag }: OfferStatus): void {
  state.statuses.set(apex, faults.length === 0 && lag === undefined ? NO_FAULTS : { faults, lag });
  if (!state.isAwaited(apex)) state.loop.received.settle(apex, faults);
}
