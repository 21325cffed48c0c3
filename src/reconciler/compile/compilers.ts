// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the jobs that compile zones and maps, edit rows and sign. A job runs in the calling thread
 * or in the pool of worker threads. Zones go alone, in a batch of up to 64 (batches.ts) or in a
 * pack of up to 1,024 (bulk.ts). `pools.run` starts a task when the memory budget has room for its
 * `need`, an estimate in octets. This file keeps no state about a zone:
 * src/reconciler/jobs/queue.ts decides what is to be done.
 *
 * Invariants
 *   one-result     Each build gets one result, and never a throw.
 *   deadlines      No input occupies a thread for ever: after a deadline the thread is terminated.
 *   lost-thread    If a thread is lost, the results that it has reported are kept, and another thread builds the
 *                  zones that it had not begun.
 *   two-threads    A large zone is compiled by a leader and a helper thread. If one ends, so does the other.
 *   small-at-once  While no thread is started or free, small jobs run in the calling thread, which is quicker than
 *                  starting one. A job that turns out to be long goes to the pool.
 */

import { hash } from "node:crypto";
import { MessageChannel, receiveMessageOnPort } from "node:worker_threads";
import type { Piscina } from "piscina";
import { Breach } from "../../base/common/assert.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import type { Result } from "../../base/common/result.ts";
import { estimateJob, estimateMap, estimateObjects } from "../../base/system/budget/estimates.ts";
import { type WorkName } from "../../base/system/budget/ledger.ts";
import { findRefusal } from "../../base/system/budget/room.ts";
import { listSetbacks } from "../../base/system/budget/setbacks.ts";
import { type RunningWork } from "../../base/system/budget/work.ts";
import { sizeOf } from "../../base/system/file.ts";
import { collectIfLarge } from "../../base/system/garbage.ts";
import { trimMemory } from "../../runtime/dataplane/spare-memory.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import type { Zone } from "../../steering/resource/types.ts";
import {
  type Batch,
  type Build,
  getZoneTextOrFile,
  groupIntoBatches,
  isWorthMoreThreads,
  type ZoneToCompile,
} from "./batches.ts";
import { buildPacks, type PackOptions } from "./bulk.ts";
import { isQuickMap } from "./folded-file.ts";
import type { MapJob, MapResult } from "./map.ts";
import {
  callHelper,
  createPools,
  followSignal,
  growLater,
  growPool,
  type Pools,
  type Task,
  THREADS,
} from "./pool.ts";
import type { RowEdit, RowsJob } from "./row-edit.ts";
import { createWorkLinks } from "./shared-work.ts";
import type { SignJob } from "./sign-job.ts";
import { describeSigning, type OnProgress, signInPool } from "./sign-pool.ts";
import {
  compileQuick,
  estimateWrittenSize,
  type FileStamp,
  readFileStamp,
  type ZoneBatch,
  type ZoneJob,
  type ZoneResult,
} from "./zone.ts";
import { withSteered } from "./zone-source.ts";

export interface Compilers {
  build(builds: readonly Build[], options: BuildOptions): void;
  /** Interrupts the build of the zone once it has run for `afterMs`. */
  interrupt(apex: string, afterMs: number): void;
  /** Compiles a map. The result is null if a later job for the same map has replaced this one. */
  map(job: MapJob): Promise<MapResult | null>;
  /**
   * Aborts the jobs of all maps that are not in `wanted`, since they would delay the wanted ones.
   */
  retainMaps(wanted: ReadonlyMap<string, unknown>): void;
  /**
   * Puts changed rows of the store into the served version of a zone. The job reads the table, so
   * the caller must hold the table until it ends. Rejects if a row is damaged, or the thread is
   * lost.
   */
  editRows(job: RowsJob, isUrgent: boolean): Promise<RowEdit | null>;
  /** Reads the table like `editRows`. Rejects if a key cannot sign, or a thread is lost. */
  sign(
    job: SignJob,
    isUrgent: boolean,
    onProgress: OnProgress,
    abort?: AbortController,
  ): Promise<Result<BuiltZone>>;
  /** Starts threads early, because a large text will soon have to be checked. */
  expectLarge(): void;
  isBusy(): boolean;
  close(): Promise<void>;
}

export interface BuildOptions extends PackOptions {
  readonly isUrgent: boolean;
  /** The largest size of zones, in octets, that may be compiled in the calling thread. */
  readonly ownSizeMax: number;
  /** Makes the job of a zone. It is called only when the job is about to run. */
  jobOf(zone: ZoneToCompile): ZoneJob;
}

/** The deadline of a job, before time is added for the size of its input. */
const JOB_MS = 10 * 60_000;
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
  /**
   * The build that was being compiled when its time ran out and the run was aborted. Absent if that
   * has not happened.
   */
  ended?: Build;
}

interface State {
  readonly pools: Pools;
  readonly jobMs: number;
  /** The run that each zone belongs to, by apex. */
  readonly runs: Map<string, Run>;
  /** The running job of each map, by id. */
  readonly maps: Map<string, AbortController>;
  isClosed: boolean;
}

export function createCompilers(entry: URL, jobMs = JOB_MS): Compilers {
  const pools = createPools(entry);
  const state: State = { pools, jobMs, runs: new Map(), maps: new Map(), isClosed: false };
  return {
    /** `buildPacks` takes the small zones that can share a pack, and passes the others on. */
    build: (builds, options) =>
      buildPacks(state, builds, options, (others) => buildBatches(state, others, options)),
    interrupt(apex, afterMs) {
      const run = state.runs.get(apex);
      if (run?.interruptAfterMs.set(apex, afterMs)) setDeadlineTimer(run);
    },
    map: (job) => runMap(state, job),
    retainMaps(wanted) {
      for (const [id, abort] of state.maps)
        if (!wanted.has(id) && state.maps.delete(id)) abort.abort();
    },
    async editRows(job, isUrgent) {
      const need = estimateObjects({ records: job.rows.size, octets: 0 });
      const edit = await pools.run({ isUrgent, need }, (pool, { signal }) =>
        pool.run(job, { name: "rows", signal }),
      );
      collectIfLarge(estimateWrittenSize(edit?.built ?? null), trimMemory);
      return edit;
    },
    sign: (job, isUrgent, onProgress, abort) =>
      pools.run({ ...describeSigning(job), isUrgent, signal: abort?.signal }, (pool, { signal }) =>
        signInPool(pool, job, onProgress, signal),
      ),
    expectLarge: pools.warmUp,
    isBusy: () => pools.isBusy() || state.maps.size > 0,
    close() {
      state.isClosed = true;
      return pools.close();
    },
  };
}

/** Groups the builds into batches, and starts each in this thread or in the pool. */
function buildBatches(state: State, builds: readonly Build[], options: BuildOptions): void {
  if (state.isClosed) return;
  // A zone whose earlier build did not finish (a setback) is built alone, so that another failure
  // is blamed on the right zone.
  const setbackApexes = new Set(listSetbacks().map(({ subject }) => subject));
  const { usual = [], alone = [] } = Object.groupBy(builds, ({ zone }) =>
    setbackApexes.has(zone.apex) ? "alone" : "usual",
  );
  // `false` is `shouldGrowPool`.
  for (const build of alone)
    for (const batch of groupIntoBatches([build])) void buildInPool(state, batch, options, false);

  const usualBatches = [...groupIntoBatches(usual)];
  const shouldGrowPool = isWorthMoreThreads(usualBatches, builds.length);
  for (const batch of usualBatches) {
    // This thread tries a lone batch while the pool has no thread yet, and urgent work while the
    // pool is occupied.
    const runsInThisThread =
      (usualBatches.length === 1 && !state.pools.hasThreads()) ||
      (options.isUrgent && state.pools.isOccupied());
    const buildsForPool = runsInThisThread ? buildInThisThread(batch, options) : batch.builds;
    if (buildsForPool.length > 0)
      void buildInPool(state, { ...batch, builds: buildsForPool }, options, shouldGrowPool);
  }
}

/**
 * Builds small zones in the calling thread (small-at-once). Returns the rest, from the first zone
 * that may take long.
 */
function buildInThisThread(
  { builds, size }: Batch,
  { ownSizeMax, jobOf }: BuildOptions,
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
 * was being compiled gets a failure, or null if it was interrupted. The zones after it start again.
 */
async function buildInPool(
  state: State,
  batch: Batch,
  options: BuildOptions,
  shouldGrowPool: boolean,
) {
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
      if (shouldGrowPool) growPool(pool);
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
  if (state.isClosed || run.left.length === 0) return;

  // The run has ended early, in one of three ways. If the thread failed (`ended` is absent), or the
  // first remaining zone ran out of time, that zone gets the blame. If the zone that ran out of
  // time has delivered its result after all, none does. All others are built again (lost-thread).
  if (run.ended === undefined || run.ended === run.left[0]) {
    const { zone, done } = run.left.shift()!;
    if (run.ended !== undefined) failure = new Error(`it took longer than ${deadlineMs} ms`);
    // Time ran out by the shorter limit of `interrupt`, which is no fault of the zone.
    const isInterrupted =
      run.ended && (run.interruptAfterMs.get(zone.apex) ?? deadlineMs) < deadlineMs;
    done(isInterrupted ? null : createFailedResult(zone, failure));
  }

  buildBatches(state, run.left, options);
}

/**
 * Names a build for the memory budget. `input` tells versions of the zone apart: it is the stamp of
 * the file. A received text is in a new file each time, so its size is used instead.
 */
function nameBuild(zone: ZoneToCompile): WorkName {
  const text = getZoneTextOrFile(zone);
  const name = { kind: "the build of", subject: zone.apex };
  if (typeof text !== "string") return { ...name, input: String(text.length) };
  return { ...name, input: zone.check ? String(sizeOf(text)) : readFileStamp(text) };
}

/** One attempt at the zones that are left of a run. */
interface BatchAttempt {
  readonly pool: Piscina;
  readonly work: RunningWork;
  readonly run: Run;
  readonly jobs: ZoneJob[];
  readonly isLarge: boolean;
}

/** Gives the jobs to a thread, and hands each result to its build as it arrives on the port. */
async function runBatch(state: State, { pool, work, run, jobs, isLarge }: BatchAttempt) {
  const { port1, port2 } = new MessageChannel();
  const takeResults = (results: readonly ZoneResult[]): void => {
    if (state.isClosed) return;
    // The thread's next zone begins now.
    growLater(pool);
    run.begunAt = performance.now();
    // The results come in the order of the jobs.
    for (const result of results) {
      // `run.left` matches the end of `jobs`, so this is the job of its first build.
      const job = jobs.at(-run.left.length)!;
      const { zone, done } = run.left.shift()!;
      state.runs.delete(zone.apex);
      collectIfLarge(estimateWrittenSize(result.built), trimMemory);
      // `withSteered` adds the steered names, which the thread does not send back.
      done(withSteered(result, zone.steered), job);
    }
    setDeadlineTimer(run);
    if (run.left[0] !== undefined) work.rename(nameBuild(run.left[0].zone));
  };
  port1.on("message", takeResults);

  try {
    // A large zone gets a second thread, the helper, which the links connect with the leader
    // (two-threads).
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
    for (
      let received = receiveMessageOnPort(port1);
      received;
      received = receiveMessageOnPort(port1)
    )
      takeResults(received.message);
    port1.close();
    clearTimeout(run.timer);
    run.begunAt = null;
  }
}

/** Sets the timer for the deadline of the zone that is being compiled. */
function setDeadlineTimer(run: Run): void {
  clearTimeout(run.timer);
  const { left, begunAt, deadlineMs, interruptAfterMs } = run;
  if (left[0] === undefined || begunAt === null || run.ended !== undefined) return;

  const limitMs = Math.min(deadlineMs, interruptAfterMs.get(left[0].zone.apex) ?? deadlineMs);
  const end = (): void => {
    run.ended = left[0]!;
    run.abort.abort();
  };
  run.timer = setTimeout(end, Math.max(0, begunAt + limitMs - performance.now()));
}

async function runMap({ pools, maps, jobMs }: State, job: MapJob): Promise<MapResult | null> {
  const { id } = job.map;
  maps.get(id)?.abort();
  const abort = new AbortController();
  maps.set(id, abort);

  // The timer starts before the job does, so it includes time for the jobs that are queued before
  // it.
  const timer = setTimeout(() => abort.abort(), 3 * jobMs);
  const compile = (pool: Piscina, { signal }: RunningWork): Promise<MapResult> => {
    growPool(pool);
    return pool.run(job, { name: "map", signal });
  };

  // A small map is compiled here (small-at-once). Any other is urgent, since all changes of
  // steering wait for it.
  const compiling = isQuickMap(job.map)
    ? compileMapHere(job)
    : pools.run({ ...describeMap(job), isUrgent: true, signal: abort.signal }, compile);
  const result = await compiling.catch((error: Error) => {
    const [faults, files] = [[compilerFault(id, error)], stampMapFiles(job)];
    return { id, built: null, regions: [], latencies: [], faults, files, networkCount: 0 };
  });

  clearTimeout(timer);
  // The result counts only if no later job has replaced this one, and the map is still wanted.
  return maps.get(id) === abort && maps.delete(id) ? result : null;
}

function describeMap(job: MapJob): Task {
  const files = stampMapFiles(job);
  const input = hash("sha1", JSON.stringify([job.map, files]));
  const size = files.reduce((sum, { file }) => sum + sizeOf(file), 0);
  const name = { kind: "the build of the map", subject: job.map.id, input };
  return { name, need: estimateMap(size) };
}

function stampMapFiles({ map }: MapJob): FileStamp[] {
  const { cityFile, countryFile, asnFile, latencyFile, resolverFile, feedFiles = [] } = map;
  const files = [cityFile, countryFile, asnFile, latencyFile, resolverFile, ...feedFiles];
  return files.flatMap((file) => (file ? { file, stamp: readFileStamp(file) } : []));
}

async function compileMapHere(job: MapJob): Promise<MapResult> {
  const { compileMap } = await import("./map.ts");
  // `keeps`: save the last good version of the map's lists, as a server does.
  return compileMap({ ...job, keeps: true });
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

function compilerFault(file: string, error: Error): Fault {
  const keys = {
    shortage: "MEMORY_SHORT",
    busy: "MEMORY_SHORT",
    "set-aside": "SET_ASIDE",
  } as const;
  const refusal = findRefusal(error);
  const key = refusal === null ? "COMPILER_FAILED" : keys[refusal.kind];
  return fault(key, { file, line: 0, column: 0 }, error.message);
}
