// SPDX-License-Identifier: Apache-2.0
/**
 * Runs a batch of zones in the calling thread or in the pool, for batcher.ts, and enforces the deadline of each zone.
 * The invariants that the comments cite are listed in compilers.ts.
 */

import { MessageChannel, receiveMessageOnPort } from "node:worker_threads";
import type { Piscina } from "piscina";
import { Breach } from "../../base/common/assert.ts";
import { estimateJob } from "../../base/system/budget/estimates.ts";
import type { WorkName } from "../../base/system/budget/ledger.ts";
import type { RunningWork } from "../../base/system/budget/work.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { collectIfLarge } from "../../base/system/garbage.ts";
import { trimMemory } from "../../runtime/dataplane/spare-memory.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { type Batch, type Build, measureInput, type ZoneToCompile } from "./batches.ts";
import { compilerFault } from "./job-faults.ts";
import { callHelper, followSignal, growLater, growPool, type Pools, THREADS } from "./pool.ts";
import { createWorkLinks } from "./shared-work.ts";
import { compileQuick, estimateWrittenSize, type ZoneBatch, type ZoneResult } from "./zone.ts";
import type { ZoneJob } from "./zone-job.ts";
import { withSteered } from "./zone-source.ts";

export interface JobOptions {
  readonly isUrgent: boolean;
  /** The largest size of zones, in octets, that may be compiled in the calling thread. */
  readonly ownSizeMax: number;
  /** Makes the job of a zone. It is called only when the job is about to run. */
  jobOf(zone: ZoneToCompile): ZoneJob;
}

/**
 * A job gets one more millisecond for this many octets of input. Even a slow machine scans ten
 * times as many.
 */
const OCTETS_PER_MS = 1000;

/** A batch in the pool. */
interface Run {
  /** The builds that have no result yet, in order. The first is the one being compiled. */
  readonly left: Build[];
  /** The time that each zone of the batch may take. */
  readonly deadlineMs: number;
  /** By apex: shorter limits, which `interrupt` sets for zones that have changed again. */
  readonly interruptAfterMs: Map<string, number>;
  readonly abort: AbortController;
  /** When the first of `left` was begun; null while it waits for a thread. */
  begunAt: number | null;
  timer?: NodeJS.Timeout;
  /** The build whose time ran out, which has aborted the run. */
  timedOut?: Build;
}

export interface BatchState {
  readonly pools: Pools;
  readonly jobMs: number;
  /** The run that each zone belongs to, by apex. */
  readonly runs: Map<string, Run>;
  isClosed: boolean;
}

/**
 * Builds small zones in the calling thread (small-at-once). Returns the rest, from the first zone
 * that may take long.
 */
export function runBatchHere(
  { builds, size }: Batch,
  { ownSizeMax, jobOf }: JobOptions,
): readonly Build[] {
  if (size > ownSizeMax) return builds;

  for (const [i, { zone, done }] of builds.entries()) {
    const job = jobOf(zone);
    const result = compileQuick(job, ownSizeMax);
    if (result === null) return builds.slice(i);
    done(result, job);
  }
  return [];
}

/**
 * Runs a batch in the pool. If the run ends early, by a deadline or a lost thread, the zone that
 * was being compiled gets a failure, or null if it was interrupted. The result has the builds after it.
 */
export async function runBatchInPool(
  state: BatchState,
  batch: Batch,
  options: JobOptions,
  needsMoreThreads: boolean,
): Promise<readonly Build[]> {
  const { builds, size, isLarge } = batch;
  const deadlineMs = state.jobMs + Math.ceil(size / OCTETS_PER_MS);
  const abort = new AbortController();
  const run: Run = {
    left: [...builds],
    deadlineMs,
    interruptAfterMs: new Map(),
    abort,
    begunAt: null,
  };
  for (const { zone } of builds) state.runs.set(zone.apex, run);

  let failure = new Error("the compiler thread returned no result");
  try {
    // The memory budget records the name of running work, to know what to blame for a crash. A
    // batch of several builds gets the name of each in turn (`runBatch`).
    const name = builds.length === 1 ? nameBuild(builds[0]!.zone) : undefined;
    const task = { name, need: estimateJob(size), isLarge, isUrgent: options.isUrgent };
    await state.pools.run({ ...task, signal: abort.signal }, (pool, work) => {
      if (needsMoreThreads) growPool(pool);
      const jobs = run.left.map(({ zone }) => options.jobOf(zone));
      return runBatch(state, { pool, work, run, jobs, isLarge });
    });
  } catch (error) {
    if (error instanceof Breach) throw error;
    failure = error as Error;
  }

  clearTimeout(run.timer);
  for (const { zone } of run.left) state.runs.delete(zone.apex);
  // A job that was cut off by `close` is not a fault of the zone.
  if (state.isClosed || run.left.length === 0) return [];

  // A zone that ran out of time may have delivered its result after all. Then no zone is blamed.
  const isFirstToBlame = run.timedOut === undefined || run.timedOut === run.left[0];
  if (isFirstToBlame) endFirstBuild(run, failure);
  return run.left;
}

function endFirstBuild(run: Run, threadFailure: Error): void {
  const { zone, done } = run.left.shift()!;
  const { deadlineMs, interruptAfterMs } = run;
  const isInterrupted = (interruptAfterMs.get(zone.apex) ?? deadlineMs) < deadlineMs;

  if (run.timedOut === undefined) done(createFailedResult(zone, threadFailure));
  else if (isInterrupted) done(null);
  else done(createFailedResult(zone, new Error(`it took longer than ${deadlineMs} ms`)));
}

/**
 * Names a build for the memory budget. `input` tells versions of the zone apart: it is the stamp of
 * the file. A received version has a new stamp each time, so its size is used instead.
 */
function nameBuild(zone: ZoneToCompile): WorkName {
  const input = isSecondary(zone) ? String(measureInput(zone)) : readFileStamp(zone.file);
  return { kind: "the build of", subject: zone.apex, input };
}

/** One attempt at the zones that are left of a run. */
interface BatchAttempt {
  readonly pool: Piscina;
  readonly work: RunningWork;
  readonly run: Run;
  readonly jobs: ZoneJob[];
  readonly isLarge: boolean;
}

async function runBatch(state: BatchState, { pool, work, run, jobs, isLarge }: BatchAttempt) {
  const { port1, port2 } = new MessageChannel();
  const takeResults = (results: readonly ZoneResult[]): void => {
    if (state.isClosed) return;
    growLater(pool);
    // The thread's next zone begins now. Before its first zone it sends an empty list.
    run.begunAt = performance.now();
    // The results come in the order of the jobs.
    for (const result of results) {
      // `run.left` matches the end of `jobs`, so this is the job of its first build.
      const job = jobs.at(-run.left.length)!;
      const { zone, done } = run.left.shift()!;
      state.runs.delete(zone.apex);
      collectIfLarge(estimateWrittenSize(result.built), trimMemory);
      done(withSteered(result, zone.steered), job);
    }
    setDeadlineTimer(run);
    if (run.left[0] !== undefined) work.rename(nameBuild(run.left[0].zone));
  };
  port1.on("message", takeResults);

  try {
    // A large zone is compiled by a leader and a helper thread (two-threads).
    const links = THREADS > 1 && isLarge ? createWorkLinks() : null;
    const link = links?.leader ?? null;
    const task: ZoneBatch = { jobs, port: port2, link };
    const transferList = link === null ? [port2] : [port2, link.port];
    const abort = followSignal(work.signal);
    const leaderDone = pool.run(task, { name: "zones", transferList, signal: abort.signal });
    if (links !== null) callHelper(pool, links.helper, abort);
    await leaderDone;
  } finally {
    // Takes the results that are still queued. Waiting for the event `close` would not do: it does
    // not come from a thread that goes idle after an error.
    let received = receiveMessageOnPort(port1);
    while (received !== undefined) {
      takeResults(received.message);
      received = receiveMessageOnPort(port1);
    }
    port1.close();
    clearTimeout(run.timer);
    run.begunAt = null;
  }
}

export function setDeadlineTimer(run: Run): void {
  clearTimeout(run.timer);
  const { left, begunAt, deadlineMs, interruptAfterMs } = run;
  if (left[0] === undefined || begunAt === null || run.timedOut !== undefined) return;

  const limitMs = Math.min(deadlineMs, interruptAfterMs.get(left[0].zone.apex) ?? deadlineMs);
  const end = (): void => {
    run.timedOut = left[0]!;
    run.abort.abort();
  };
  run.timer = setTimeout(end, Math.max(0, begunAt + limitMs - performance.now()));
}

/**
 * The result for a zone whose compiler has died, for example from lack of memory. Only this zone
 * gets the fault.
 */
function createFailedResult(zone: Zone, error: Error): ZoneResult {
  const faults = [compilerFault(zone.file, error)];
  // The file is stamped, so that a repair is noticed as a change.
  const files = zone.isFromStore ? [] : [{ file: zone.file, stamp: readFileStamp(zone.file) }];
  return { apex: zone.apex, built: null, faults, files, recordCount: 0, source: null };
}
