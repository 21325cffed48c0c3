// SPDX-License-Identifier: Apache-2.0
/**
 * Runs jobs in this thread or in the pool, alone, in batches or in packs. It remembers nothing about a zone:
 * src/job-loop/queue.ts decides what is to be done.
 *
 * Invariants
 *   one-result     Each build gets one result, and never a throw.
 *   deadlines      No input keeps a thread for good: after a deadline its thread is ended.
 *   lost-thread    What was reported before a thread is lost stands, and what it had not begun is done by another.
 *   two-threads    A large zone is compiled by a leader and a helper. Whatever ends one ends the other.
 *   small-at-once  While no thread is up or free, a little work is done here: it takes less time than a thread needs
 *                  to begin. What turns out to take long is given to the pool.
 */

import { MessageChannel } from "node:worker_threads";
import type { Piscina } from "piscina";
import { Breach } from "../base/assert.ts";
import { type Fault, fault } from "../base/faults.ts";
import type { Result } from "../base/result.ts";
import { trimMemory } from "../dataplane/spare-memory.ts";
import type { Zone } from "../resource/types.ts";
import { collectIfLarge } from "../system/garbage.ts";
import type { BuiltZone } from "../table/build/build-zone.ts";
import { type Batch, type Build, batches, isMuch, type Wanted } from "./batches.ts";
import { buildPacks, type PackOptions } from "./bulk.ts";
import { isQuickMap } from "./folded-file.ts";
import type { MapJob, MapResult } from "./map.ts";
import { callHelper, createPools, growLater, growPool, type Pools, THREADS } from "./pool.ts";
import type { RowEdit, RowsJob } from "./row-edit.ts";
import { createWorkLinks } from "./shared-work.ts";
import type { SignJob } from "./sign-job.ts";
import { isLargeSigning, type OnProgress, signInPool } from "./sign-pool.ts";
import {
  compileQuick,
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
    async editRows(job, isUrgent) {
      const edit = await pools.run({ isUrgent }, (pool) => pool.run(job, { name: "rows" }));
      collectIfLarge(workSize(edit?.built ?? null), trimMemory);
      return edit;
    },
    sign: (job, isUrgent, onProgress, abort) =>
      pools.run({ isUrgent, isLarge: isLargeSigning(job) }, (pool) =>
        signInPool(pool, job, onProgress, abort),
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
  const all = [...batches(builds)];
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
  let reason = "the compiler thread returned no result";
  try {
    const jobs = builds.map(({ zone }) => options.jobOf(zone));
    await s.pools.run({ isLarge, isUrgent: options.isUrgent }, (pool) => {
      if (grows) growPool(pool);
      return runBatch(s, pool, run, jobs, isLarge);
    });
  } catch (error) {
    if (error instanceof Breach) throw error;
    reason = (error as Error).message;
  }
  clearTimeout(run.timer);
  for (const { zone } of run.left) s.runs.delete(zone.apex);
  // A job that was cut off at the end is no fault of the zone.
  if (s.isClosed || run.left.length === 0) return;
  // lost-thread: the first is at fault, unless the thread was ended for one that has just finished.
  if (run.ended === undefined || run.ended === run.left[0]) {
    const { zone, done } = run.left.shift()!;
    if (run.ended !== undefined) reason = `it took longer than ${deadlineMs} ms`;
    const isInterrupted = run.ended && (run.patience.get(zone.apex) ?? deadlineMs) < deadlineMs;
    done(isInterrupted ? null : failedZone(zone, reason));
  }
  buildBatches(s, run.left, options);
}

async function runBatch(s: State, pool: Piscina, run: Run, jobs: ZoneJob[], isLarge: boolean) {
  const { port1, port2 } = new MessageChannel();
  const drained = new Promise<void>((resolve) => port1.once("close", resolve));
  port1.on("message", (results: readonly ZoneResult[]) => {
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
  });
  try {
    const links = THREADS > 1 && isLarge ? createWorkLinks() : null;
    const link = links?.leader ?? null;
    const task: ZoneBatch = { jobs, port: port2, link };
    const transferList = link === null ? [port2] : [port2, link.port];
    const led = pool.run(task, { name: "zones", transferList, signal: run.abort.signal });
    if (links !== null) callHelper(pool, links.helper, run.abort);
    await led;
  } finally {
    // If no thread ever had it, it must be closed here.
    port2.close();
    await drained;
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
  const compile = (pool: Piscina): Promise<MapResult> => {
    growPool(pool);
    return pool.run(job, { name: "map", signal: abort.signal });
  };
  // small-at-once. Otherwise it is urgent, since all changes of steering wait for it.
  const compiling = isQuickMap(job.map)
    ? compileMapHere(job)
    : pools.run({ isUrgent: true }, compile);
  const result = await compiling.catch(({ message }: Error) => {
    const faults = [compilerFault(id, message)];
    return { id, built: null, regions: [], latencies: [], faults, files: [], networkCount: 0 };
  });
  clearTimeout(timer);
  return maps.get(id) === abort && maps.delete(id) ? result : null;
}

async function compileMapHere(job: MapJob): Promise<MapResult> {
  const { compileMap } = await import("./map.ts");
  return compileMap({ ...job, keeps: true });
}

/** A compiler that died, out of memory for instance, is a fault of this input and of nothing else. */
function failedZone(zone: Zone, reason: string): ZoneResult {
  const faults = [compilerFault(zone.file, reason)];
  // Its repair is a change of what was there.
  const files = zone.isFromStore ? [] : [{ file: zone.file, stamp: stampOf(zone.file) }];
  return { apex: zone.apex, built: null, faults, files, recordCount: 0, source: null };
}

function compilerFault(file: string, reason: string): Fault {
  return fault("COMPILER_FAILED", { file, line: 0, column: 0 }, reason);
}
