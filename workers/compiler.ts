// SPDX-License-Identifier: Apache-2.0
/**
 * A thread of the compiler pool: it receives CPU-bound jobs and returns plain data. Large buffers
 * are transferred, not copied.
 *
 * The garbage of a large job is freed at once (garbage.ts): a zone of a million records leaves 400
 * MiB, more than the table takes.
 */

import { isMainThread, workerData } from "node:worker_threads";
import { move, transferableSymbol, valueSymbol } from "piscina";
import { fault } from "../src/base/common/faults.ts";
import { FINGERPRINT } from "../src/base/layout/gen/enums.ts";
import { collectGarbage } from "../src/base/system/garbage.ts";
import { giveWay, NICE_COMPILE } from "../src/base/system/priority.ts";
import type { RevisionTask } from "../src/features/cluster/revision-jobs.ts";
import { compileMap, type MapJob, type MapResult } from "../src/reconciler/compile/map.ts";
import {
  type PackedZones,
  type PackJob,
  packNothing,
  packZones,
} from "../src/reconciler/compile/pack-zones.ts";
import type { CompilerData } from "../src/reconciler/compile/pool.ts";
import type { ReplacedRows, ReplacedRowsJob } from "../src/reconciler/compile/replaced-rows.ts";
import type { NextConfigJob } from "../src/reconciler/compile/revision-files.ts";
import type { RevisionZones, RevisionZonesJob } from "../src/reconciler/compile/revision-zones.ts";
import {
  editRowsVerified,
  type RowEdit,
  type RowsJob,
} from "../src/reconciler/compile/row-edit.ts";
import { assist, dismiss, type WorkLink } from "../src/reconciler/compile/shared-work.ts";
import type { SignAnswer, SignTask } from "../src/reconciler/compile/sign-pool.ts";
import type { StagedZone, StagedZoneJob } from "../src/reconciler/compile/staged-zone.ts";
import {
  compileZone,
  stampOf,
  workSize,
  type ZoneBatch,
  type ZoneJob,
  type ZoneResult,
} from "../src/reconciler/compile/zone.ts";
import { doZonePart } from "../src/reconciler/compile/zone-parts.ts";
import { withSteered } from "../src/reconciler/compile/zone-source.ts";
import { guardThread } from "../src/runtime/telemetry/guard.ts";
import { currentRoot } from "../src/serving/table/publish.ts";

// Imported by a test it is no thread.
const data = isMainThread ? null : (workerData as CompilerData);
if (!isMainThread) guardThread("zones");
giveWayToReaders();

/** Yields to the threads that answer, as soon as there is something to answer from. */
function giveWayToReaders(): void {
  if (data === null) return;
  const { control } = data;
  if (control === null || currentRoot(new Int32Array(control)) !== 0) giveWay(NICE_COMPILE);
}

/** A thread may be started long after the server, when an update has put another program in its place. */
const isOther = data !== null && data.fingerprint !== FINGERPRINT;
const OTHER = "the program was updated: restart the server";

/** What a thread of another program says of a zone, which is served as before. */
function refuse({ apex, file }: ZoneJob): ZoneResult {
  const faults = [fault("COMPILER_FAILED", { file, line: 0, column: 0 }, OTHER)];
  const files = [{ file, stamp: stampOf(file) }];
  return { apex, built: null, faults, files, recordCount: 0, source: null };
}

/** Marks `value` so that the pool moves `buffers` to the asker. */
function moved<T>(value: T, buffers: readonly ArrayBufferLike[]): T {
  const unique = [...new Set(buffers)].filter((buffer) => buffer instanceof ArrayBuffer);
  return move({ [transferableSymbol]: unique, [valueSymbol]: value } as never) as T;
}

/** Octets of results from which on the garbage is worth the milliseconds that collecting takes. */
const COLLECT_SIZE_MIN = 8 * 1024 * 1024;

/** Octets of a result that are moved; fewer are copied sooner than a buffer changes hands. */
const MOVE_SIZE_MIN = 16 * 1024;
/** Results that are reported together, if none of them keeps others waiting. */
const REPORT_COUNT_MAX = 16;

/** Small zones travel in batches: a job, and a message, cost more than a hundred records. */
export function zones({ jobs, port, link }: ZoneBatch): void {
  port.postMessage([]);
  let size = 0;
  const done: ZoneResult[] = [];
  const report = (): void => {
    if (done.length > 0) port.postMessage(done, done.flatMap(buffersOf));
    done.length = 0;
  };
  try {
    while (jobs.length > 0) {
      const one = compileNext(jobs, done, link, report);
      size += one;
      if (one >= MOVE_SIZE_MIN || done.length >= REPORT_COUNT_MAX) report();
    }
  } catch (error) {
    // The zone may have been refused for a lack of memory, which is then needed at once.
    collectGarbage();
    throw error;
  } finally {
    report();
    if (link !== null) leave(link, dismiss);
    port.close();
    giveWayToReaders();
  }
  if (size >= COLLECT_SIZE_MIN) collectGarbage();
}

/** Many small zones, ready to be copied into the table. */
export function packed(job: PackJob): PackedZones {
  const result = isOther ? packNothing(job.apexes.length) : packZones(job);
  giveWayToReaders();
  return moved(result, [result.octets.buffer]);
}

/** Many changed rows of one zone. */
export function rows(job: RowsJob): RowEdit | null {
  const edit = isOther ? null : editRowsVerified(job);
  if (!edit?.built) return edit;
  const { parts, at } = edit.built.shards;
  if (at.at(-1)! >= COLLECT_SIZE_MIN) collectGarbage();
  return moved(
    edit,
    parts.map(({ buffer }) => buffer),
  );
}

/** The result lacks its source, which the asker has. */
export async function sign({ job, link, progress }: SignTask): Promise<SignAnswer> {
  try {
    if (isOther) throw new Error(OTHER);
    const { runSignJob } = await import("../src/reconciler/compile/sign-job.ts");
    const { value, faults } = runSignJob(job, link, progress);
    if (value?.signing === undefined) return { zone: value, faults };
    const { signing, ...zone } = value;
    const { parts, at } = zone.shards;
    if (at.at(-1)! >= COLLECT_SIZE_MIN) collectGarbage();
    const own = [...parts, ...zone.denial.segments.map(({ octets }) => octets)];
    const buffers = own.filter((one) => one.length >= MOVE_SIZE_MIN).map(({ buffer }) => buffer);
    return moved({ zone, faults, facts: signing.facts, made: signing.made ?? 0 }, buffers);
  } finally {
    if (link !== null) leave(link, dismiss);
  }
}

/** Helps the thread at the other end of the line to sign one large zone. */
export async function signHelper(link: WorkLink): Promise<void> {
  const { doSignPart } = await import("../src/reconciler/compile/sign-job.ts");
  leave(link, (own) => assist(own, doSignPart));
  collectGarbage();
}

/** For the preview of a revision. */
export async function revisionZones(job: RevisionZonesJob): Promise<RevisionZones> {
  if (isOther) throw new Error(OTHER);
  return (await import("../src/reconciler/compile/revision-zones.ts")).reviewRevisionZones(job);
}

/** For the changes that are made during a rollout. */
export async function stagedZone(job: StagedZoneJob): Promise<StagedZone> {
  if (isOther) throw new Error(OTHER);
  return (await import("../src/reconciler/compile/staged-zone.ts")).compareStagedZone(job);
}

/** Reads the configuration of a revision that is not made yet. */
export async function nextConfig(job: NextConfigJob): Promise<unknown> {
  if (isOther) throw new Error(OTHER);
  return (await import("../src/reconciler/compile/revision-files.ts")).readNextConfig(job);
}

/** Compares two revisions of a cluster. */
export async function revisions({ kind, stateFolder, job }: RevisionTask): Promise<unknown> {
  if (isOther) throw new Error(OTHER);
  const { revisionJobs } = await import("../src/features/cluster/revision-jobs.ts");
  return revisionJobs[kind](stateFolder, job as never);
}

/** For an export by API. */
export async function exportReply(configFile: string): Promise<unknown> {
  if (isOther) throw new Error(OTHER);
  return (await import("../src/features/export/job.ts")).buildExportReply(configFile);
}

/** For a server that joins a cluster. */
export async function replacedRows(job: ReplacedRowsJob): Promise<ReplacedRows> {
  if (isOther) throw new Error(OTHER);
  return (await import("../src/reconciler/compile/replaced-rows.ts")).findReplacedRows(job);
}

/** See src/reconciler/compile/pool.ts. */
export function nothing(): void {}

/**
 * A call of its own, which takes the job off the list: when garbage is collected, nothing holds the
 * result or the records of a received zone any more.
 */
function compileNext(
  jobs: ZoneJob[],
  done: ZoneResult[],
  link: WorkLink | null,
  onSlow: () => void,
): number {
  const job = jobs.shift()!;
  const result = isOther ? refuse(job) : compileZone(job, link, onSlow);
  done.push(withSteered(result, []));
  return workSize(result.built);
}

/** Helps the thread at the other end of the line with one large zone. */
export function helper(link: WorkLink): void {
  leave(link, (own) => assist(own, doZonePart));
  collectGarbage();
}

function leave(link: WorkLink, last: (link: WorkLink) => void): void {
  last(link);
  link.port.close();
}

/** What is moved and not copied, each buffer once. */
function buffersOf({ built, source }: ZoneResult): ArrayBuffer[] {
  if (built === null) return [];
  const { parts, at, digests } = built.shards;
  if (at.at(-1)! < MOVE_SIZE_MIN && source === null && built.denial.segments.length === 0)
    return [];
  const buffers: ArrayBufferLike[] = [at.buffer, digests.buffer];
  for (const part of parts) buffers.push(part.buffer);
  for (const segment of built.denial.segments) buffers.push(segment.octets.buffer);
  if (source !== null) buffers.push(source.text.octets.buffer);
  return [...new Set(buffers)].filter((buffer) => buffer instanceof ArrayBuffer);
}

export function map(job: MapJob): MapResult {
  if (isOther) throw new Error(OTHER);
  const result = compileMap({ ...job, keeps: true });
  if ((result.built?.octets.length ?? 0) >= COLLECT_SIZE_MIN) collectGarbage();
  return moved(result, result.built === null ? [] : [result.built.octets.buffer]);
}
