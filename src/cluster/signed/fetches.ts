// SPDX-License-Identifier: Apache-2.0
/**
 * Downloads the signed zones that another server (the source) offers, for a server without private
 * keys. For each offer, a job fetches the pieces of the zone that this server lacks, checks them,
 * and hands the zone to the reconciler's loop.
 *
 * Words:
 *   piece     a segment of the table that belongs to a zone, identified by its digest
 *   outline   the part of an offer that lists the digests of its pieces
 *   life      the id of one run of the source's control thread
 *   mark      identifies the last accepted offer of a zone
 *   floor     stands in for the mark of a zone that has none
 *   stamp     a revision of the configuration and a version of the store. `own()` is what this
 *             server has loaded, and `state.stamp` what the source has offered completely. A zone
 *             with a job stays at `job.since` until that job is done.
 *
 * Invariants
 *   F1  A started download is finished before a later version is fetched, so even a zone that
 *       changes all the time arrives.
 *   F2  Zones take turns, so a large one delays no other.
 *   F3  An offer waits while its zone is not wanted, while it is older than the served zone
 *       (order.ts), and while it is signed for other pools or policies than this server has.
 *   F4  Pieces are kept until the table has them. None is fetched twice, even if its offer is
 *       replaced.
 */
import { setImmediate as turn } from "node:timers/promises";
import { fault } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { canBeServed } from "../../reconciler/core/signed-zones.ts";
import type { Loop } from "../../reconciler/jobs/loop.ts";
import { createSignedTable } from "../../reconciler/jobs/table-zones.ts";
import type { SigningSpec } from "../../serving/sign/types.ts";
import { joinDigests } from "../../serving/table/digest.ts";
import { decodeFacts } from "../../serving/table/signed-facts.ts";
import { joinPieces, listLackingPieces, type Outline } from "../../serving/table/zone-pieces.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { verifyReceivedZone } from "./check.ts";
import { addReceivedParts, type Download, listNextPieces } from "./download.ts";
import type { Offer, OfferPage, OfferStatus, OwnQuestion, Stamp } from "./messages.ts";
import { isOlder, type Mark } from "./order.ts";

export interface Fetches {
  /** Starts jobs for a page of offers. Resolves when nothing more can be fetched. */
  take(page: OfferPage): Promise<void>;
  /**
   * Resumes the job of a zone that is now wanted. Returns false if the zone was dropped after its
   * offer, and must be offered again.
   */
  want(apex: string): boolean;
  /** The stamp that this zone has at least reached; without `apex`, that of all zones. */
  stampOf(apex?: string): Stamp;
  /** True if an offer of this zone was accepted or refused. */
  isOffered(apex: string): boolean;
  /** The status of the zone's last offer. */
  statusOf(apex: string): OfferStatus;
  /** When pieces last arrived for a zone that needs more, by `now`; 0 if never. */
  busyAt(): number;
  /** Why the stamp does not advance. */
  obstacle(): string;
  /** Retries waiting jobs if anything has changed. Call it periodically. */
  tick(): void;
  close(): void;
}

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

interface Job {
  readonly offer: Offer;
  /** The run id of the server that made the offer. */
  readonly life: string;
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

interface FetchState extends FetchesOptions {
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

/** The longest stretch of work without yielding, because probes and plans need this thread too. */
const TURN_MS = 10;
/** The most pieces in one request. */
const PIECES_MAX = 512;
const NO_FAULTS: OfferStatus = { faults: [] };
const GONE = "the server that offered the zone does not send it";

export function createFetches(options: FetchesOptions): Fetches {
  const { loop, own } = options;
  const state: FetchState = {
    ...options,
    jobs: new Map(),
    ready: new Set(),
    pieces: new Map(),
    marks: new Map(),
    floor: { revision: own().revision, isTrusted: true },
    statuses: new Map(),
    stamp: { revision: 0, version: 0 },
    page: { revision: 0, life: "" },
    running: null,
    busyAt: 0,
    isClosed: false,
  };

  // Once the table has a zone, its pieces are dropped, unless a job may still need them (F4).
  loop.signing.onServed((apex) => state.jobs.has(apex) || state.pieces.delete(apex));
  const listWantedJobs = () => state.jobs.entries().filter(([apex]) => isWanted(state, apex));
  let lastOwnStamp = own();
  let lastInputs: readonly unknown[] = [];

  return {
    take: (page) => takePage(state, page),
    want(apex) {
      if (state.jobs.has(apex)) void resumeJobs(state, [apex]);
      // No new offer is needed if one is being handled, if none has come yet, or if the zone is
      // still held as signed.
      return state.jobs.has(apex) || !state.statuses.has(apex) || loop.received.isSigned(apex);
    },
    stampOf(apex) {
      if (apex !== undefined) return minStamp(state.stamp, state.jobs.get(apex)?.since);
      return listWantedJobs().reduce((stamp, [, { since }]) => minStamp(stamp, since), state.stamp);
    },
    isOffered: (apex) => state.statuses.has(apex),
    statusOf: (apex) => state.statuses.get(apex) ?? NO_FAULTS,
    busyAt: () => state.busyAt,
    obstacle() {
      const [apex, job] = listWantedJobs().find(([, { obstacle }]) => obstacle !== "") ?? [];
      const { revision } = own();
      if (state.page.revision < revision)
        return `the signing server has not loaded revision ${revision}`;
      return job ? `${apex}: ${job.obstacle}` : "no server offers the latest changes";
    },
    tick() {
      const stamp = own();
      // The numbers only go back if the cluster was rebuilt. Older offers must then be accepted.
      if (stamp.revision < lastOwnStamp.revision || stamp.version < lastOwnStamp.version) {
        state.marks.clear();
        state.floor = { revision: stamp.revision, isTrusted: false };
      }
      lastOwnStamp = stamp;

      const { core } = loop;
      // Waiting jobs are retried whenever anything changes that their obstacles depend on.
      const inputs = [
        core.desired,
        servingConfiguration(core),
        stamp.version,
        state.floor,
        state.page,
        state.stamp,
      ];
      if (inputs.some((input, i) => input !== lastInputs[i]))
        void resumeJobs(state, state.jobs.keys());
      lastInputs = inputs;
    },
    close() {
      state.isClosed = true;
    },
  };
}

/** Returns the lower of each number; without `b`, those of `a`. */
const minStamp = (a: Stamp, b = a): Stamp => ({
  revision: Math.min(a.revision, b.revision),
  version: Math.min(a.version, b.version),
});

/** True if this server expects a signed copy of the zone, and the zone has not expired. */
const isWanted = ({ loop }: FetchState, apex: string): boolean =>
  loop.received.has(apex) && loop.core.zones.get(apex)?.expired === false;

const findServedZone = ({ loop }: FetchState, apex: string) =>
  createSignedTable(() => loop.publisher.image).zoneOf(apex);

/**
 * Creates a job for each offer. It waits behind a running download (F1), and replaces any other job
 * of its zone.
 */
function takePage(
  state: FetchState,
  { offers, next, revision, settled }: OfferPage,
): Promise<void> {
  const { life } = next;
  for (const offer of offers) {
    const current = state.jobs.get(offer.apex);
    // The current job is downloading, and nothing holds it up.
    const isBegun = current?.download != null && current.obstacle === "";
    // The new job inherits `since` from the one that it replaces: the queued offer behind a running
    // download, or else the current job.
    const since = (isBegun ? current.next : current)?.since ?? state.stamp;
    const job = { offer, life, since, download: null, next: null, obstacle: "", isGone: false };
    if (isBegun) current.next = job;
    else state.jobs.set(offer.apex, job);
  }

  state.page = { revision, life };
  // `settled` is null while more pages follow.
  state.stamp = settled ?? state.stamp;
  return resumeJobs(
    state,
    offers.map(({ apex }) => apex),
  );
}

/** Queues the jobs of these zones, and starts the downloads if they are not running. */
function resumeJobs(state: FetchState, apexes: Iterable<string>): Promise<void> {
  for (const apex of apexes) if (!state.jobs.get(apex)?.isGone) state.ready.add(apex);
  state.running ??= runJobs(state);
  return state.running;
}

/** Downloads in batches until no job can proceed. */
async function runJobs(state: FetchState): Promise<void> {
  // Wait a tick, because the steering core may be in the middle of an event.
  await Promise.resolve();

  let hasFailed = false;
  do {
    const batch = collectBatch(state);
    state.onDone(hasFailed && state.ready.size > 0);
    try {
      // An empty batch with jobs left means that `collectBatch` ran out of time, so other work gets
      // a turn.
      if (batch.length > 0) await requestPieces(state, batch);
      else if (state.ready.size > 0) await turn();
      hasFailed = false;
    } catch (error) {
      hasFailed = true;
      await state.onFailure(error);
    }
  } while (state.ready.size > 0 && !state.isClosed);
  state.running = null;
}

/** Finishes the jobs that need no pieces, and returns the jobs for the next request. */
function collectBatch(state: FetchState): Job[] {
  const deadline = performance.now() + TURN_MS;
  const batch: Job[] = [];
  let pieceCount = 0;
  for (const apex of state.ready) {
    if (state.isClosed || pieceCount >= PIECES_MAX || performance.now() > deadline) break;

    const job = advanceJob(state, apex);
    if (job === null) {
      state.ready.delete(apex);
      continue;
    }

    // A partly received piece (`cut`) can only be continued as the first of a request.
    if (batch.length > 0 && job.download!.cut !== null) break;
    batch.push(job);
    pieceCount += listNextPieces(job.download!).length;
  }
  return batch;
}

/**
 * Advances the job of a zone as far as it goes without a request. Returns the job if it needs
 * pieces; null if the zone has no job left, or its job must wait. A job that is done or refused
 * gives way to the next offer, which is advanced in the same way. The recursion ends because at
 * most one offer is queued.
 */
function advanceJob(state: FetchState, apex: string): Job | null {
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

/** Replaces a waiting job by the next offer, if there is one. */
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
    state.marks.set(apex, { life: job.life, sequence, revision: state.page.revision, version });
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
function findObstacle(state: FetchState, { offer, life }: Job, { basis }: OfferStatus): string {
  const { apex, outline, sequence } = offer;
  if (!isWanted(state, apex))
    return "this server does not expect a signed copy of the zone, or the zone has expired";
  if (outline === null) return "";

  // What the signer has recorded about this version, such as the step of its key rollover.
  const facts = decodeFacts(outline.facts);
  // The revisions of the latest page say nothing about an offer from another source, which gets 0.
  const isOfCurrentSource = life === state.page.life;
  const offered = {
    ...facts,
    life,
    sequence,
    serial: outline.zone.serial,
    version: basis?.version ?? 0,
    revision: isOfCurrentSource ? state.page.revision : 0,
    settled: isOfCurrentSource ? state.stamp.revision : 0,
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

function refuseOffer(state: FetchState, apex: string, reason: string): void {
  const detail = `zone ${apex}: the version that was sent is refused: ${reason}`;
  const faults = [fault("DNSSEC_NOT_RECEIVED", { file: "", line: 0, column: 0 }, detail)];
  state.pieces.delete(apex);
  setStatus(state, apex, { faults, lag: detail });
}

/**
 * Records the result of an offer, and reports it to the loop unless the caller does that itself.
 */
function setStatus(state: FetchState, apex: string, { faults, lag }: OfferStatus): void {
  state.statuses.set(apex, faults.length === 0 && lag === undefined ? NO_FAULTS : { faults, lag });
  if (!state.isAwaited(apex)) state.loop.received.settle(apex, faults);
}

/**
 * Requests the next pieces of these jobs. The reply lists them in the same order, and may end
 * early.
 */
async function requestPieces(state: FetchState, batch: readonly Job[]): Promise<void> {
  const requested = batch.map((job) => listNextPieces(job.download!));
  const zones = batch.map(({ offer: { apex, sequence } }, i) => {
    return { apex, sequence, digests: joinDigests(requested[i]!.map(({ digest }) => digest)) };
  });
  const resumeOffset = batch[0]!.download!.cut?.at ?? 0;

  const reply = await state.ask({ kind: "zone-pieces", zones, at: resumeOffset });
  if (!Array.isArray(reply) || reply.length === 0)
    throw new Error("the other server sent no zone data");

  let nextPart = 0;
  for (const [i, job] of batch.entries()) {
    const parts = reply.slice(nextPart, nextPart + requested[i]!.length);
    if (parts.length === 0 || state.isClosed) return;
    nextPart += parts.length;

    const { apex } = job.offer;
    // Three cases: the source no longer has a piece; a piece cannot be served; or the download goes
    // on.
    if (!addReceivedParts(job.download!, requested[i]!, parts)) {
      job.obstacle = GONE;
      job.isGone = true;
    } else if (job.download!.trouble !== "") abandonDownload(state, job);
    else if (job.download!.lacking.size > 0) state.busyAt = state.now();

    // Move the zone to the end of the queue, so that zones take turns (F2).
    state.ready.delete(apex);
    state.ready.add(apex);
  }
}

/** Refuses the offer of a failed download, and goes on to the next offer of the zone, if any. */
function abandonDownload(state: FetchState, { offer: { apex }, download, next }: Job): void {
  refuseOffer(state, apex, download!.trouble);
  if (next === null) state.jobs.delete(apex);
  else state.jobs.set(apex, next);
}
