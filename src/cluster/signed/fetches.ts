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
import { joinDigests } from "../../serving/table/digest.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { addReceivedParts, listNextPieces } from "./download.ts";
import {
  advanceJob,
  type FetchesOptions,
  type FetchState,
  isWanted,
  type Job,
  NO_FAULTS,
  refuseOffer,
} from "./fetch-job.ts";
import type { OfferPage, OfferStatus, Stamp } from "./messages.ts";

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
  statusOf(apex: string): OfferStatus;
  /** When pieces last arrived for a zone that needs more, by `now`; 0 if never. */
  busyAt(): number;
  /** Why the stamp does not advance. */
  obstacle(): string;
  /** Retries waiting jobs if anything has changed. Call it periodically. */
  tick(): void;
  close(): void;
}

/** The longest stretch of work without yielding, because probes and plans need this thread too. */
const TURN_MS = 10;
/** The most pieces in one request. */
const PIECES_MAX = 512;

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

const minStamp = (a: Stamp, b = a): Stamp => ({
  revision: Math.min(a.revision, b.revision),
  version: Math.min(a.version, b.version),
});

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
    const isBegun = current?.download != null && current.obstacle === "";
    // The new job inherits `since` from the one that it replaces: the queued offer behind a running
    // download, or else the current job.
    const since = (isBegun ? current.next : current)?.since ?? state.stamp;
    const origin = { offer, life, revision, since };
    const job = { ...origin, download: null, next: null, obstacle: "", isGone: false };
    if (isBegun) current.next = job;
    else state.jobs.set(offer.apex, job);
  }

  state.page = { revision, life };
  state.stamp = settled ?? state.stamp;
  return resumeJobs(
    state,
    offers.map(({ apex }) => apex),
  );
}

function resumeJobs(state: FetchState, apexes: Iterable<string>): Promise<void> {
  for (const apex of apexes) if (!state.jobs.get(apex)?.isGone) state.ready.add(apex);
  state.running ??= runJobs(state);
  return state.running;
}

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

function abandonDownload(state: FetchState, { offer: { apex }, download, next }: Job): void {
  refuseOffer(state, apex, download!.trouble);
  if (next === null) state.jobs.delete(apex);
  else state.jobs.set(apex, next);
}
