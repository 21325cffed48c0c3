// SPDX-License-Identifier: Apache-2.0
/**
 * Runs jobs in this thread or in the pool, alone, in batches or in packs. It remembers nothing about a zone:
 * src/reconciler/jobs/queue.ts decides what is to be done.
 *
 * Invariants
 *   one-result     Each build gets one result, and never a throw.
 *   deadlines      No input keeps a thread for good: after a deadline its thread is ended.
 *   lost-thread    What was reported before a thread is lost stands, and what it had not begun is done by another.
 *   two-threads    A large zone is compiled by a leader and a helper. Whatever ends one ends the other.
 *   small-at-once  While no thread is up or free, a little work is done here: it takes less time than a thread needs
 *                  to begin. What turns out to take long is given to the pool.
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
import { type Batch, type Build, batches, isMuch, textOf, type Wanted } from "./batches.ts";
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
  type FileStamp,
  stampOf,
  workSize,
  type ZoneBatch,
  type ZoneJob,
  type ZoneResult,
} from "./zone.ts";
import { withSteered } from "./zone-source.ts";

export interface Compilers {
  build(builds: readonly Build[], options: BuildOptions): void;
  /** Ends the build of the zone once it has taken so long. */
  interrupt(apex: string, afterMs: number): void;
  /** Null if a later job for the same map has replaced it. */
  map(job: MapJob): Promise<MapResult | null>;
  /** Ends the jobs of all other maps, which would delay those that are wanted. */
  retainMaps(wanted: ReadonlyMap<string, unknown>): void;
  /** Reads the table, so the caller holds it meanwhile. Rejects if a row is damaged, or the thread is lost. */
  editRows(job: RowsJob, isUrgent: boolean): Promise<RowEdit | null>;
  /** Reads the table like `editRows`. Rejects if a key cannot sign, or a thread is lost. */
  sign(
    job: SignJob,
    isUrgent: boolean,
    onProgress: OnProgress,
    abort?: AbortController,
  ): Promise<Result<BuiltZone>>;
  /** A large text will soon have to be checked. */
  expectLarge(): void;
  isBusy(): boolean;
  close(): Promise<void>;
}

export interface BuildOptions extends PackOptions {
  readonly isUrgent: boolean;
  /** Octets of zones that may be compiled in this thread. */
  readonly ownSizeMax: number;
  jobOf(zone: Wanted): ZoneJob;
}

/** How long an input of no size may take. Milliseconds. */
const JOB_MS = 10 * 60_000;
/** Octets of input for which a job gets a millisecond more: a slow machine scans ten times as many. */
const OCTETS_PER_MS = 1000;

/** A batch in the pool. */
interface Run {
  /** Without a result, in their order: the first is the one that is compiled. */
  readonly left: Build[];
  readonly deadlineMs: number;
  /** By apex: earlier deadlines, for zones that have changed again. */
  readonly patience: Map<string, number>;
  readonly abort: AbortController;
  /** When the first of `left` was begun; null while it waits for a thread. */
  begunAt: number | null;
  timer?: NodeJS.Timeout;
  /** The build for which it was ended. */
  ended?: Build;
}

interface State {
  readonly pools: Pools;
  readonly jobMs: number;
  /** By apex. */
  readonly runs: Map<string, Run>;
  readonly maps: Map<string, AbortController>;
  isClosed: boolean;
}

export function createCompilers(entry: URL, jobMs = JOB_MS): Compilers {
  const pools = createPools(entry);
  const s: State = { pools, jobMs, runs: new Map(), maps: new Map(), isClosed: false };
  return {
    build: (builds, options) =>
      buildPacks(s, builds, options, (others) => buildBatches(s, others, options)),
    interrupt(apex, afterMs) {
      const run = s.runs.get(apex);
      if (run?.patience.set(apex, afterMs)) arm(run);
    },
    map: (job) => runMap(s, job),
    retainMaps(wanted) {
      for (const [id, abort] of s.maps) if (!wanted.has(id) && s.maps.delete(id)) abort.abort();
    },
    async editRows(job, isUrgent) {
      const need = estimateObjects({ records: job.rows.size, octets: 0 });
      const edit = await pools.run({ isUrgent, need }, (pool, { signal }) =>
        pool.run(job, { name: "rows", signal }),
      );
      collectIfLarge(workSize(edit?.built ?? null), trimMemory);
      return edit;
    },
    sign: (job, isUrgent, onProgress, abort) =>
      pools.run({ ...describeSigning(job), isUrgent, signal: abort?.signal }, (pool, { signal }) =>
        signInPool(pool, job, onProgress, signal),
      ),
    expectLarge: pools.warmUp,
    isBusy: () => pools.isBusy() || s.maps.size > 0,
    close() {
      s.isClosed = true;
      return pools.close();
    },
  };
}

function buildBatches(s: State, builds: readonly Build[], options: BuildOptions): void {
  if (s.isClosed) return;
  // A zone with a setback is built by itself, so that a failure is blamed on the right one.
  const troubled = new Set(listSetbacks().map(({ subject }) => subject));
  const { usual = [], alone = [] } = Object.groupBy(builds, ({ zone }) =>
    troubled.has(zone.apex) ? "alone" : "usual",
  );
  for (const build of alone)
    for (const batch of batches([build])) void buildInPool(s, batch, options, false);

  const all = [...batches(usual)];
  const grows = isMuch(all, builds.length);
  for (const batch of all) {
    const isOwn =
      (all.length === 1 && !s.pools.hasThreads()) || (options.isUrgent && s.pools.isOccupied());
    const left = isOwn ? buildOwn(batch, options) : batch.builds;
    if (left.length > 0) void buildInPool(s, { ...batch, builds: left }, options, grows);
  }
}

/** small-at-once. Gives the builds from the first one that may take long. */
function buildOwn({ builds, size }: Batch, { ownSizeMax, jobOf }: BuildOptions): readonly Build[] {
  if (size > ownSizeMax) return builds;
  for (const [i, { zone, done }] of builds.entries()) {
    const job = jobOf(zone);
    const result = compileQuick(job, ownSizeMax);
    if (result === null) return builds.slice(i);
    done(result, job);
  }
  return [];
}

async function buildInPool(s: State, batch: Batch, options: BuildOptions, grows: boolean) {
  const { builds, size, isLarge } = batch;
  const deadlineMs = s.jobMs + Math.ceil(size / OCTETS_PER_MS);
  const abort = new AbortController();
  const run: Run = { left: [...builds], deadlineMs, patience: new Map(), abort, begunAt: null };
  for (const { zone } of builds) s.runs.set(zone.apex, run);
  let failure = new Error("the compiler thread returned no result");
  try {
    const name = builds.length === 1 ? nameBuild(builds[0]!.zone) : undefined;
    const task = { name, need: estimateJob(size), isLarge, isUrgent: options.isUrgent };
    await s.pools.run({ ...task, signal: abort.signal }, (pool, work) => {
      if (grows) growPool(pool);
      const jobs = run.left.map(({ zone }) => options.jobOf(zone));
      return runBatch(s, { pool, work, run, jobs, isLarge });
    });
  } catch (error) {
    if (error instanceof Breach) throw error;
    failure = error as Error;
  }
  clearTimeout(run.timer);
  for (const { zone } of run.left) s.runs.delete(zone.apex);
  // A job that was cut off at the end is no fault of the zone.
  if (s.isClosed || run.left.length === 0) return;
  // lost-thread: the first is at fault, unless the thread was ended for one that has just finished.
  if (run.ended === undefined || run.ended === run.left[0]) {
    const { zone, done } = run.left.shift()!;
    if (run.ended !== undefined) failure = new Error(`it took longer than ${deadlineMs} ms`);
    const isInterrupted = run.ended && (run.patience.get(zone.apex) ?? deadlineMs) < deadlineMs;
    done(isInterrupted ? null : failedZone(zone, failure));
  }
  buildBatches(s, run.left, options);
}

/** A received text is in a new file each time, so its size stands for it. */
function nameBuild(zone: Wanted): WorkName {
  const text = textOf(zone);
  const name = { kind: "the build of", subject: zone.apex };
  if (typeof text !== "string") return { ...name, input: String(text.length) };
  return { ...name, input: zone.check ? String(sizeOf(text)) : stampOf(text) };
}

/** One attempt at the zones that are left of a run. */
interface BatchAttempt {
  readonly pool: Piscina;
  readonly work: RunningWork;
  readonly run: Run;
  readonly jobs: ZoneJob[];
  readonly isLarge: boolean;
}

async function runBatch(s: State, { pool, work, run, jobs, isLarge }: BatchAttempt) {
  const { port1, port2 } = new MessageChannel();
  const takeResults = (results: readonly ZoneResult[]): void => {
    if (s.isClosed) return;
    growLater(pool);
    run.begunAt = performance.now();
    // They come in the order of the jobs.
    for (const result of results) {
      const job = jobs.at(-run.left.length)!;
      const { zone, done } = run.left.shift()!;
      s.runs.delete(zone.apex);
      collectIfLarge(workSize(result.built), trimMemory);
      done(withSteered(result, zone.steered), job);
    }
    arm(run);
    if (run.left[0] !== undefined) work.rename(nameBuild(run.left[0].zone));
  };
  port1.on("message", takeResults);
  try {
    const links = THREADS > 1 && isLarge ? createWorkLinks() : null;
    const link = links?.leader ?? null;
    const task: ZoneBatch = { jobs, port: port2, link };
    const transferList = link === null ? [port2] : [port2, link.port];
    const abort = followSignal(work.signal);
    const led = pool.run(task, { name: "zones", transferList, signal: abort.signal });
    if (links !== null) callHelper(pool, links.helper, abort);
    await led;
  } finally {
    // The event `close` would not come from a thread that goes idle after an error.
    for (let got = receiveMessageOnPort(port1); got; got = receiveMessageOnPort(port1))
      takeResults(got.message);
    port1.close();
    clearTimeout(run.timer);
    run.begunAt = null;
  }
}

/** Sets the deadline of the zone that is compiled now. */
function arm(run: Run): void {
  clearTimeout(run.timer);
  const { left, begunAt, deadlineMs, patience } = run;
  if (left[0] === undefined || begunAt === null || run.ended !== undefined) return;
  const limitMs = Math.min(deadlineMs, patience.get(left[0].zone.apex) ?? deadlineMs);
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
  // It counts from now, and so the time that jobs before it may take is added.
  const timer = setTimeout(() => abort.abort(), 3 * jobMs);
  const compile = (pool: Piscina, { signal }: RunningWork): Promise<MapResult> => {
    growPool(pool);
    return pool.run(job, { name: "map", signal });
  };
  // small-at-once. Otherwise it is urgent, since all changes of steering wait for it.
  const compiling = isQuickMap(job.map)
    ? compileMapHere(job)
    : pools.run({ ...describeMap(job), isUrgent: true, signal: abort.signal }, compile);
  const result = await compiling.catch((error: Error) => {
    const [faults, files] = [[compilerFault(id, error)], stampMapFiles(job)];
    return { id, built: null, regions: [], latencies: [], faults, files, networkCount: 0 };
  });
  clearTimeout(timer);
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
  return files.flatMap((file) => (file ? { file, stamp: stampOf(file) } : []));
}

async function compileMapHere(job: MapJob): Promise<MapResult> {
  const { compileMap } = await import("./map.ts");
  return compileMap({ ...job, keeps: true });
}

/** A compiler that died, out of memory for instance, is a fault of this input and of nothing else. */
function failedZone(zone: Zone, error: Error): ZoneResult {
  const faults = [compilerFault(zone.file, error)];
  // Its repair is a change of what was there.
  const files = zone.isFromStore ? [] : [{ file: zone.file, stamp: stampOf(zone.file) }];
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
