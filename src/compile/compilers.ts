// SPDX-License-Identifier: Apache-2.0
/**
 * The compiler pool as the control loop sees it: zones and maps in, results out, never a throw.
 *
 * Invariants
 *   J1  One job at a time for a zone. A change that comes meanwhile is done afterwards, once.
 *   J2  A job gets the digests of the shards in force only if the zone has no result that waits for
 *       publication: what it leaves out is then sure to be in the table when the result is placed.
 *   J3  An edit of a large zone is tried here first (compile/zone-source.ts), under the same condition.
 *   J4  No input keeps a thread for good: a zone or map has a deadline, after which its thread is
 *       ended; and a change of the file ends a job that has taken long, so that a file which cannot
 *       be compiled does not hold back its own repair. Each such restart doubles the patience, so
 *       that a large zone that changes all the time is compiled in the end.
 *   J5  What was reported before a thread is lost stands, and what it had not begun is done by another
 *       one. Results of quick zones are reported together, those before a slow one at once.
 *   J6  A large zone is compiled by two threads, a leader and a helper. Whatever ends one ends the other.
 *   J7  A received text is checked by compiling it like the zone, after the zone's own jobs. If it becomes
 *       the zone's file, the result is used for the zone (checked.ts).
 *   J8  A zone with rows in the store is not edited by its text: src/loop/served-rows.ts needs to know
 *       what the file says for them. Its steered names are edited by steering-edit.ts.
 *   J9  While no thread is up, a little work is done here: it takes less time than a thread needs to
 *       begin. What turns out to take long is given to the pool.
 *   J10 Of many zones at once, the plain ones go by way of bulk.ts.
 */

import { MessageChannel } from "node:worker_threads";
import type { Piscina } from "piscina";
import { Breach } from "../base/assert.ts";
import { type Fault, fault } from "../base/faults.ts";
import type { Result } from "../base/result.ts";
import { trimMemory } from "../dataplane/spare-memory.ts";
import type { ReceivedText } from "../dataplane/transfer-link.ts";
import { isPrimary } from "../resource/roles.ts";
import type { Zone } from "../resource/types.ts";
import type { UpdatesFinder } from "../state/updates-file.ts";
import { sha256 } from "../system/digest.ts";
import { collectIfLarge } from "../system/garbage.ts";
import type { BuiltZone } from "../table/build-zone.ts";
import type { ReceivedValue } from "../zone/received.ts";
import { type Batch, batches, isMuch, textOf, type Wanted } from "./batches.ts";
import {
  BULK_ZONES_MIN,
  type Bulk,
  type BulkOptions,
  type CompiledZone,
  createBulk,
} from "./bulk.ts";
import { createCheckQueue } from "./check-queue.ts";
import { createCheckedZones } from "./checked.ts";
import type { MapJob, MapResult } from "./map.ts";
import {
  callHelper,
  growLater,
  growPool,
  type LazyPool,
  lazyPool,
  restPool,
  startThreads,
  THREADS,
  wakePool,
} from "./pool.ts";
import type { RowEdit, RowsJob } from "./row-edit.ts";
import { createWorkLinks } from "./shared-work.ts";
import type { SignJob } from "./sign-job.ts";
import { type OnProgress, signInPool } from "./sign-pool.ts";
import { createSteeringEditor, type SettledBasis } from "./steering-edit.ts";
import {
  compileQuick,
  digestOfFiles,
  type FileStamp,
  stampOf,
  workSize,
  type ZoneBatch,
  type ZoneJob,
  type ZoneResult,
} from "./zone.ts";
import { createSources, type SourceEdit, withSteered, type ZoneInForce } from "./zone-source.ts";

export interface Compilers {
  zones(zones: readonly Wanted[]): void;
  /** Compiles a zone from a received text that is not its file yet. */
  check(zone: Zone, text: ReceivedText, value?: ReceivedValue): Promise<ZoneResult>;
  /** A large text will soon have to be checked. */
  expectLarge(): void;
  map(job: MapJob): void;
  /** Reads the table, so the caller holds it meanwhile. Rejects if a row is damaged, or the thread is lost. */
  editRows(job: RowsJob): Promise<RowEdit | null>;
  /** Reads the table like `editRows`. Rejects if a key cannot sign, or a thread is lost. */
  sign(job: SignJob): Promise<Result<BuiltZone>>;
  /** A job for a zone runs. After a change during a job, its result is followed by another one (J1). */
  isRunning(apex?: string): boolean;
  /** The zone in force is no longer that of its text. */
  forgetText(apex: string): void;
  /** Drops the cached data of all other zones. */
  retain(isWanted: (apex: string) => boolean): void;
  close(): Promise<void>;
}

export interface CompilerReports {
  /** The zone in force; null if it must not be relied on (J2). */
  zoneInForce(apex: string): ZoneInForce | null;
  /** Size of the table: what a zone may take while it is read follows from it. */
  readonly tableOctets?: number;
  /** Octets of zones that may be compiled in this thread (J9); none unless given. */
  ownSizeMax?(): number;
  /** Journals of earlier versions that there are. */
  updates?(): UpdatesFinder;
  /** What a job needs for the rows of the store, and whether a zone may have any. */
  readonly rows?: {
    jobOf(zone: Zone): Pick<ZoneJob, "store" | "updatable">;
    mayHaveRows(apex: string): boolean;
    readonly settledBasis: SettledBasis;
    /** The same for all zones for which `isPlain` holds. */
    commonJob(): Pick<ZoneJob, "store">;
    isPlain(apex: string): boolean;
  };
  onZone(result: CompiledZone): void;
  onMap(result: MapResult): void;
  readonly onSigning?: OnProgress;
}

/** Octets of input for which a job gets a millisecond more: a slow machine scans ten times as many. */
const OCTETS_PER_MS = 1000;

export interface CompilerTimes {
  /** How long an input of no size may take. Milliseconds. */
  readonly jobMs: number;
  /** How long a job has taken when a change of its file ends it. Milliseconds. */
  readonly patienceMs: number;
}

const TIMES: CompilerTimes = { jobMs: 10 * 60_000, patienceMs: 3000 };

/** A batch in the pool. */
interface Job {
  readonly size: number;
  /** Zones without a result, in their order: the first is the one that is compiled. */
  left: readonly Wanted[];
  readonly abort: AbortController;
  /** When the first of `left` was begun; null while the job waits for a thread. */
  begunAt: number | null;
  timer: NodeJS.Timeout | null;
  /** Why it was ended. */
  end: "deadline" | "change" | null;
}

export function createCompilers(
  entry: URL,
  reports: CompilerReports,
  times: CompilerTimes = TIMES,
): Compilers {
  const pool = lazyPool(entry);
  /** By apex; null while an edit is tried. */
  const running = new Map<string, Job | null>();
  /** What a job may have taken when a change ends it, where that is not `patienceMs`. */
  const patience = new Map<string, number>();
  const mapJobs = new Map<string, AbortController>();
  const again = new Map<string, Wanted>();
  /** Texts that wait for a job of their zone. */
  const unchecked: Wanted[] = [];
  const sources = createSources();
  const steering = createSteeringEditor();
  const checked = createCheckedZones();
  let closed = false;
  const tableJobs = new Set<RowsJob | SignJob>();
  let updatesOf: UpdatesFinder = () => null;

  const jobOf = (zone: Wanted): ZoneJob => jobFor(zone, updatesOf(zone), reports);

  const finish = (result: ZoneResult, zone?: Zone): void => {
    running.delete(result.apex);
    patience.delete(result.apex);
    sources.keep(result.apex, result.source);
    steering.keep(result, zone);
    reports.onZone(result);
    collectAfter(result.built);
    startNext(result.apex);
  };

  /** J7: the source of a checked text belongs to no table in force, and is kept with the result. */
  const finishOne = (zone: Wanted, result: ZoneResult, job: ZoneJob | null = null) => {
    const { check } = zone;
    if (check === undefined) return finish(result, zone);
    running.delete(result.apex);
    checked.keep(job ?? jobOf(zone), result);
    check.done(result);
    startNext(result.apex);
  };

  /** What came for a zone while it was compiled: a change of it, else a text to be checked. */
  const startNext = (apex: string): void => {
    const next = again.get(apex);
    again.delete(apex);
    const at = unchecked.findIndex((zone) => zone.apex === apex);
    if (next !== undefined) start([next]);
    else if (at >= 0) start(unchecked.splice(at, 1));
    else restIfDone();
  };

  const runBatch = async (batch: Batch, isAlone: boolean) => {
    const edited = await editOne(batch.zones);
    if (closed) return;
    if (edited !== null) return finishOne(batch.zones[0]!, edited);
    const isOwn = isAlone && (pool.made?.threads.length ?? 0) === 0;
    const left = isOwn
      ? compileOwn(batch, reports.ownSizeMax?.() ?? 0, jobOf, finishOne)
      : batch.zones;
    if (left.length > 0) await runJob({ ...batch, zones: left });
  };

  const runJob = async ({ zones, size, isLarge }: Batch): Promise<void> => {
    wakePool(pool.get(), isLarge);
    const abort = new AbortController();
    const job: Job = { size, left: zones, abort, begunAt: null, timer: null, end: null };
    for (const zone of zones) running.set(zone.apex, job);
    const { port1, port2 } = new MessageChannel();
    const drained = new Promise<void>((resolve) => port1.once("close", resolve));
    port1.on("message", (results: readonly ZoneResult[]) => {
      if (closed) return;
      growLater(pool.get());
      job.begunAt = performance.now();
      // They come in the order of the jobs.
      const done = job.left;
      job.left = job.left.slice(results.length);
      for (const [i, result] of results.entries()) {
        finishOne(
          done[i]!,
          withSteered(result, done[i]!.steered),
          jobs[zones.length - done.length + i]!,
        );
      }
      arm(job);
    });
    let error = new Error("the compiler thread returned no result");
    const jobs = zones.map(jobOf);
    try {
      const links = THREADS > 1 && isLarge ? createWorkLinks() : null;
      const link = links?.leader ?? null;
      const task: ZoneBatch = { jobs, port: port2, link };
      const transferList = link === null ? [port2] : [port2, link.port];
      const led = pool.get().run(task, { name: "zones", transferList, signal: abort.signal });
      if (links !== null) callHelper(pool.get(), links.helper, abort);
      await led;
    } catch (thrown) {
      error = thrown as Error;
      // If no thread ever had it, it must be closed here.
      port2.close();
    }
    await drained;
    if (job.timer !== null) clearTimeout(job.timer);
    // A job that was cut off at the end is no fault of the zone.
    if (!closed) afterJob(job, error);
  };

  /** J5: of the zones without a result the first is at fault, and the others are begun anew. */
  const afterJob = (job: Job, error: Error): void => {
    const [first, ...others] = job.left;
    if (first === undefined) return;
    for (const zone of job.left) running.delete(zone.apex);
    if (first.check !== undefined) {
      finishOne(first, failedZone(first, errorOf(job, error, times)));
      start(others);
      return;
    }
    const next = again.get(first.apex);
    if (job.end === "change" && next !== undefined) {
      again.delete(first.apex);
      patience.set(first.apex, 2 * patienceOf(first));
      start([next]);
    } else finish(failedZone(first, errorOf(job, error, times)));
    const renewed = others.map((zone) => again.get(zone.apex) ?? zone);
    for (const zone of others) again.delete(zone.apex);
    start(renewed);
  };

  const patienceOf = (zone: Zone): number => patience.get(zone.apex) ?? times.patienceMs;

  /** Sets the alarm for the zone that is compiled now (J4). */
  const arm = (job: Job): void => {
    if (job.timer !== null) clearTimeout(job.timer);
    job.timer = null;
    const [zone] = job.left;
    if (zone === undefined || job.begunAt === null || job.end !== null) return;
    const deadline = deadlineOf(job, times);
    const isChanged = again.has(zone.apex) && zone.check === undefined;
    const limit = isChanged ? Math.min(deadline, patienceOf(zone)) : deadline;
    const left = Math.max(0, limit - (performance.now() - job.begunAt));
    job.timer = setTimeout(() => {
      job.end = limit < deadline ? "change" : "deadline";
      job.abort.abort();
    }, left);
  };

  const restIfDone = (): void => {
    if (!closed && !isBusy() && mapJobs.size === 0) restPool(pool.made);
  };

  /** J3. Async only so that its result comes back as an event of its own. */
  const editOne = async ([zone, other]: readonly Wanted[]): Promise<ZoneResult | null> => {
    if (zone === undefined || other !== undefined) return null;
    const { apex, file } = zone;
    const text = textOf(zone);
    if (updatesOf(zone) !== null || typeof text !== "string") return null;
    const inForce = () => reports.zoneInForce(apex);
    // J8
    if (isPrimary(zone) && reports.rows?.mayHaveRows(apex)) {
      return steering.edit(zone, inForce, reports.rows.settledBasis);
    }
    const files = [{ file, stamp: stampOf(text) }];
    const edit = sources.edit({ ...zone, text }, inForce);
    return edit === null ? null : editedZone(jobOf(zone), edit, files);
  };

  /** J7. False if there is no result that fits. */
  const startChecked = (zone: Wanted): boolean => {
    if (zone.unsaved !== undefined) return false;
    const result = checked.take(zone, () => reports.zoneInForce(zone.apex));
    if (result === null) return false;
    queueMicrotask(() => {
      if (!closed) finish(result);
    });
    return true;
  };

  const start = (zones: readonly Wanted[]): void => {
    const ready = zones.filter((zone) => {
      const job = running.get(zone.apex);
      if (job !== undefined) {
        if (zone.check !== undefined) {
          unchecked.push(zone);
          return false;
        }
        again.set(zone.apex, zone);
        if (job !== null && job.left[0]?.apex === zone.apex) arm(job);
        return false;
      }
      running.set(zone.apex, null);
      return zone.check !== undefined || !startChecked(zone);
    });
    if (ready.length > 0) updatesOf = reports.updates?.() ?? updatesOf;
    const all = [...batches(ready)];
    if (isMuch(all, ready.length)) growPool(pool.get());
    for (const batch of all) {
      runBatch(batch, all.length === 1).catch((error) => failBatch(batch, error));
    }
  };

  /** No thread could be started, for example. Without a result a zone would count as running for ever. */
  const failBatch = ({ zones }: Batch, error: Error): void => {
    if (error instanceof Breach) throw error;
    const waiting = zones.filter(({ apex }) => !closed && running.get(apex) === null);
    for (const zone of waiting) finishOne(zone, failedZone(zone, error));
  };

  const isPlain = (zone: Zone): boolean => !running.has(zone.apex) && updatesOf(zone) === null;
  const onOthers = (zones: readonly Zone[]) => (zones.length > 0 ? start(zones) : restIfDone());
  const bulk = openBulk({ pool, jobMs: times.jobMs, isPlain, onOthers }, reports, sources.keep);
  const isBusy = (): boolean => running.size + tableJobs.size > 0 || bulk.isRunning();
  const checks = createCheckQueue(start, isBusy);

  return {
    zones(zones) {
      if (zones.length >= BULK_ZONES_MIN) updatesOf = reports.updates?.() ?? updatesOf;
      start(bulk.take(zones));
    },
    check: checks.add,
    map: (job) =>
      runMap(pool.get(), mapJobs, job, times, (result) => {
        if (!closed) reports.onMap(result);
        restIfDone();
      }),
    expectLarge: () => void startThreads(pool.get()).then(restIfDone),
    ...readingTable(pool, tableJobs, reports, restIfDone),
    isRunning: (apex) => (apex === undefined ? isBusy() : running.has(apex)),
    forgetText: (apex) => sources.keep(apex, null),
    retain(isWanted) {
      sources.retain(isWanted);
      steering.retain(isWanted);
    },
    close: () => {
      closed = true;
      checks.close();
      checked.close();
      bulk.close();
      for (const job of running.values()) if (job?.timer) clearTimeout(job.timer);
      return pool.made?.destroy() ?? Promise.resolve();
    },
  };
}

const deadlineOf = ({ size }: Job, { jobMs }: CompilerTimes): number =>
  jobMs + Math.ceil(size / OCTETS_PER_MS);

const errorOf = (job: Job, error: Error, times: CompilerTimes): Error =>
  job.end === "deadline" ? new Error(`it took longer than ${deadlineOf(job, times)} ms`) : error;

/** J10 */
function openBulk(
  options: Pick<BulkOptions, "pool" | "jobMs" | "isPlain" | "onOthers">,
  { rows, tableOctets, onZone }: CompilerReports,
  keepSource: (apex: string, source: null) => void,
): Bulk {
  return createBulk({
    ...options,
    isPlain: (zone) =>
      isPrimary(zone) &&
      zone.steered.length === 0 &&
      zone.aliases === undefined &&
      rows?.isPlain(zone.apex) !== false &&
      options.isPlain(zone),
    common: () => ({ ...rows?.commonJob(), ...(tableOctets === undefined ? {} : { tableOctets }) }),
    onZone(result) {
      keepSource(result.apex, null);
      onZone(result);
    },
  });
}

/** The jobs that read the table. */
function readingTable(
  pool: LazyPool,
  running: Set<object>,
  { onSigning }: CompilerReports,
  onDone: () => void,
): Pick<Compilers, "editRows" | "sign"> {
  return {
    editRows: (job) => runRows(pool.get(), running, job).finally(onDone),
    sign: (job) => signInPool(pool.get(), running, job, onSigning).finally(onDone),
  };
}

/** `running` has the job meanwhile. */
async function runRows(pool: Piscina, running: Set<object>, job: RowsJob): Promise<RowEdit | null> {
  wakePool(pool);
  running.add(job);
  const edited: Promise<RowEdit | null> = pool.run(job, { name: "rows" });
  growLater(pool);
  const edit = await edited.finally(() => running.delete(job));
  collectAfter(edit?.built ?? null);
  return edit;
}

function collectAfter(built: ZoneResult["built"]): void {
  collectIfLarge(workSize(built), trimMemory);
}

function jobFor(
  zone: Wanted,
  updates: string | null,
  { tableOctets, zoneInForce, rows }: CompilerReports,
): ZoneJob {
  const { apex, file, steered, strict = false } = zone;
  const text = textOf(zone);
  return {
    apex,
    file,
    steered,
    aliases: zone.aliases,
    isSecondary: !isPrimary(zone),
    strict,
    updates,
    ...rows?.jobOf(zone),
    ...(zone.isFromStore ? { isFromStore: true } : {}),
    ...(typeof text === "string" ? { text } : { octets: text }),
    ...(zone.check?.value === undefined ? {} : { received: zone.check.value }),
    ...(tableOctets === undefined ? {} : { tableOctets }),
    known: zoneInForce(apex)?.header.shardDigests ?? null,
  };
}

/** The result of an edit (J3). */
function editedZone(job: ZoneJob, edit: SourceEdit, files: readonly FileStamp[]): ZoneResult {
  const { recordCount, text } = edit.source;
  const result = { apex: job.apex, ...edit, faults: [], files, recordCount };
  if (job.updatable !== true) return result;
  const file = digestOfFiles([sha256(text.octets)]);
  const basis = { file, version: 0, resets: 0, counter: null, serial: edit.built.serial };
  return { ...result, basis };
}

/** J9: compiles zones in this thread until one of them may take long; gives those that are left. */
function compileOwn(
  { zones, size }: Batch,
  sizeMax: number,
  jobOf: (zone: Wanted) => ZoneJob,
  finish: (zone: Wanted, result: ZoneResult) => void,
): readonly Wanted[] {
  if (size > sizeMax) return zones;
  for (const [i, zone] of zones.entries()) {
    const result = compileQuick(jobOf(zone), sizeMax);
    if (result === null) return zones.slice(i);
    finish(zone, result);
  }
  return [];
}

/** Compiles a map, and ends the job of the same map in `running`: that one reports nothing. */
function runMap(
  pool: Piscina,
  running: Map<string, AbortController>,
  job: MapJob,
  { jobMs }: CompilerTimes,
  onResult: (result: MapResult) => void,
): void {
  const { id } = job.map;
  wakePool(pool, true);
  running.get(id)?.abort();
  const abort = new AbortController();
  running.set(id, abort);
  // It counts from now, and so the time that jobs before it may take is added.
  const timer = setTimeout(() => abort.abort(), 3 * jobMs);
  const done = (result: MapResult): void => {
    clearTimeout(timer);
    if (running.get(id) !== abort) return;
    running.delete(id);
    onResult(result);
  };
  pool
    .run(job, { name: "map", signal: abort.signal })
    .then(done, (error: Error) => done(failedMap(job, error)));
}

/** A compiler that died, out of memory for instance, is a fault of this input and of nothing else. */
function failedZone(zone: Zone, error: Error): ZoneResult {
  const faults: Fault[] = [compilerFault(zone.file, error)];
  // Its repair is a change of what was there.
  const files = zone.isFromStore ? [] : [{ file: zone.file, stamp: stampOf(zone.file) }];
  return { apex: zone.apex, built: null, faults, files, recordCount: 0, source: null };
}

function failedMap(job: MapJob, error: Error): MapResult {
  const faults = [compilerFault(job.map.id, error)];
  return {
    id: job.map.id,
    built: null,
    regions: [],
    latencies: [],
    faults,
    files: [],
    networkCount: 0,
  };
}

function compilerFault(file: string, error: Error): Fault {
  return fault("COMPILER_FAILED", { file, line: 0, column: 0 }, error.message);
}
