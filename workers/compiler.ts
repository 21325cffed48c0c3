// SPDX-License-Identifier: Apache-2.0
/**
 * The entry of a thread in the compiler pool (src/reconciler/compile/pool.ts). Each export is a
 * CPU-bound job that the pool calls by name, and that returns plain data. Large buffers are
 * transferred, not copied.
 *
 * The garbage of a large job is freed at once (garbage.ts): a zone of a million records leaves 400
 * MiB, more than the table takes.
 */

import { isMainThread, workerData } from "node:worker_threads";
import { move, transferableSymbol, valueSymbol } from "piscina";
import { fault } from "../src/base/common/faults.ts";
import { FINGERPRINT } from "../src/base/layout/gen/enums.ts";
import { readFileStamp } from "../src/base/system/file-stamp.ts";
import { collectGarbage, collectIfGrown } from "../src/base/system/garbage.ts";
import { lowerThreadPriority, NICE_COMPILE } from "../src/base/system/priority.ts";
import type { RevisionTask } from "../src/features/cluster/revision-jobs.ts";
import { compileMap, type MapJob, type MapResult } from "../src/reconciler/compile/map.ts";
import {
  createEmptyPack,
  type PackedZones,
  type PackJob,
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
import {
  assistLeader,
  dismissHelper,
  type WorkLink,
} from "../src/reconciler/compile/shared-work.ts";
import type { SignAnswer, SignTask } from "../src/reconciler/compile/sign-pool.ts";
import type { StagedZone, StagedZoneJob } from "../src/reconciler/compile/staged-zone.ts";
import {
  compileZone,
  estimateWrittenSize,
  type ZoneBatch,
  type ZoneResult,
} from "../src/reconciler/compile/zone.ts";
import type { ZoneJob } from "../src/reconciler/compile/zone-job.ts";
import { doZonePart } from "../src/reconciler/compile/zone-parts.ts";
import { withSteered } from "../src/reconciler/compile/zone-source.ts";
import { guardThread } from "../src/runtime/telemetry/guard.ts";
import { currentRoot } from "../src/serving/table/publish.ts";

// A test may import this file on the main thread.
const data = isMainThread ? null : (workerData as CompilerData);
if (!isMainThread) guardThread("zones");
giveWayToReaders();

/**
 * Lowers the priority in favour of the threads that answer queries, as soon as they have a table.
 */
function giveWayToReaders(): void {
  if (data === null) return;
  const { control } = data;
  // A root other than 0 means that a table is published. Without a control block there is nothing
  // to wait for.
  if (control === null || currentRoot(new Int32Array(control)) !== 0)
    lowerThreadPriority(NICE_COMPILE);
}

/**
 * A thread may start long after the server, when an update has replaced the program files. Its
 * memory layout may then differ.
 */
const isOtherProgram = data !== null && data.fingerprint !== FINGERPRINT;
const PROGRAM_UPDATED = "the program was updated: restart the server";

/**
 * Returns the failure that a thread of another program version reports for a zone. The zone keeps
 * its last version.
 */
function refuseZone({ apex, file }: ZoneJob): ZoneResult {
  const faults = [fault("COMPILER_FAILED", { file, line: 0, column: 0 }, PROGRAM_UPDATED)];
  const files = [{ file, stamp: readFileStamp(file) }];
  return { apex, built: null, faults, files, recordCount: 0, source: null };
}

/** Marks `value` so that the pool transfers `buffers` to the caller instead of copying them. */
function markTransferred<T>(value: T, buffers: readonly ArrayBufferLike[]): T {
  const unique = [...new Set(buffers)].filter((buffer) => buffer instanceof ArrayBuffer);
  return move({ [transferableSymbol]: unique, [valueSymbol]: value } as never) as T;
}

/** After a result of this many octets, collecting the garbage is worth its milliseconds. */
const COLLECT_SIZE_MIN = 8 * 1024 * 1024;

/** Smaller results are copied, which is faster than transferring their buffers. */
const MOVE_SIZE_MIN = 16 * 1024;
/** The limit on the results in one message. A large result, or a slow zone, sends them earlier. */
const REPORT_COUNT_MAX = 16;

/**
 * Compiles a batch of zones, and posts the results to `port`. Small zones come in batches, because
 * a job and a message cost more than a hundred records.
 */
export function zones({ jobs, port, link }: ZoneBatch): void {
  // An empty list shows the caller that the job has begun.
  port.postMessage([]);
  let totalSize = 0;
  const results: ZoneResult[] = [];
  const report = (): void => {
    if (results.length > 0) port.postMessage(results, results.flatMap(listTransferBuffers));
    results.length = 0;
  };

  try {
    while (jobs.length > 0) {
      const resultSize = compileNext(jobs, results, link, report);
      totalSize += resultSize;
      if (resultSize >= MOVE_SIZE_MIN || results.length >= REPORT_COUNT_MAX) report();
    }
  } catch (error) {
    // The zone may have been refused for a lack of memory, which is then needed at once.
    collectGarbage();
    throw error;
  } finally {
    report();
    // `link` leads to a thread that helps with large zones, if there is one.
    if (link !== null) finishAndClose(link, dismissHelper);
    port.close();
    giveWayToReaders();
  }

  if (totalSize >= COLLECT_SIZE_MIN) collectGarbage();
}

/** Compiles many small zones into one buffer, ready to be copied into the table. */
export function packed(job: PackJob): PackedZones {
  const result = isOtherProgram ? createEmptyPack(job.apexes.length) : packZones(job);
  giveWayToReaders();
  return markTransferred(result, [result.octets.buffer]);
}

/** Applies many changed rows of the store to one zone. */
export function rows(job: RowsJob): RowEdit | null {
  const edit = isOtherProgram ? null : editRowsVerified(job);
  if (!edit?.built) return edit;

  const { parts, at } = edit.built.shards;
  // The last offset in `at` is the total size of the shards, the pieces in which the table stores a
  // zone.
  if (at.at(-1)! >= COLLECT_SIZE_MIN) collectGarbage();
  return markTransferred(
    edit,
    parts.map(({ buffer }) => buffer),
  );
}

/** Signs a zone. The result omits its source, which the caller has. */
export async function sign({ job, link, progress }: SignTask): Promise<SignAnswer> {
  try {
    if (isOtherProgram) throw new Error(PROGRAM_UPDATED);
    const { runSignJob } = await import("../src/reconciler/compile/sign-job.ts");
    const { value, faults } = runSignJob(job, link, progress);
    if (value?.signing === undefined) return { zone: value, faults };

    const { signing, ...zone } = value;
    const { parts, at } = zone.shards;
    if (at.at(-1)! >= COLLECT_SIZE_MIN) collectGarbage();

    const arrays = [...parts, ...zone.denial.segments.map(({ octets }) => octets)];
    const buffers = arrays
      .filter((array) => array.length >= MOVE_SIZE_MIN)
      .map(({ buffer }) => buffer);
    return markTransferred(
      { zone, faults, facts: signing.facts, made: signing.made ?? 0 },
      buffers,
    );
  } finally {
    if (link !== null) finishAndClose(link, dismissHelper);
  }
}

/** Helps the thread at the other end of `link` to sign one large zone. */
export async function signHelper(link: WorkLink): Promise<void> {
  const { doSignPart } = await import("../src/reconciler/compile/sign-job.ts");
  finishAndClose(link, (helperLink) => assistLeader(helperLink, doSignPart));
  collectGarbage();
}

/** Reviews the zones of a revision for its preview. */
export async function revisionZones(job: RevisionZonesJob): Promise<RevisionZones> {
  if (isOtherProgram) throw new Error(PROGRAM_UPDATED);
  const { reviewRevisionZones } = await import("../src/reconciler/compile/revision-zones.ts");
  return reviewRevisionZones(job).finally(collectIfGrown);
}

/** Compares a staged zone, for the changes that are made during a rollout. */
export async function stagedZone(job: StagedZoneJob): Promise<StagedZone> {
  if (isOtherProgram) throw new Error(PROGRAM_UPDATED);
  const { compareStagedZone } = await import("../src/reconciler/compile/staged-zone.ts");
  const result = compareStagedZone(job);
  collectIfGrown();
  return result;
}

/** Reads the configuration of a revision that is not made yet. */
export async function nextConfig(job: NextConfigJob): Promise<unknown> {
  if (isOtherProgram) throw new Error(PROGRAM_UPDATED);
  return (await import("../src/reconciler/compile/revision-files.ts")).readNextConfig(job);
}

/** Compares two revisions of a cluster. */
export async function revisions({ kind, stateFolder, job }: RevisionTask): Promise<unknown> {
  if (isOtherProgram) throw new Error(PROGRAM_UPDATED);
  const { revisionJobs } = await import("../src/features/cluster/revision-jobs.ts");
  return revisionJobs[kind](stateFolder, job as never);
}

/** Builds the reply to an export by API. */
export async function exportReply(configFile: string): Promise<unknown> {
  if (isOtherProgram) throw new Error(PROGRAM_UPDATED);
  return (await import("../src/features/export/job.ts")).buildExportReply(configFile);
}

/** Finds the rows that a server replaces when it joins a cluster. */
export async function replacedRows(job: ReplacedRowsJob): Promise<ReplacedRows> {
  if (isOtherProgram) throw new Error(PROGRAM_UPDATED);
  return (await import("../src/reconciler/compile/replaced-rows.ts")).findReplacedRows(job);
}

/**
 * An empty job, with which src/reconciler/compile/pool.ts starts threads ahead of need and makes
 * the pool apply its limits.
 */
export function nothing(): void {}

/**
 * Compiles the first job, removes it from the list, and returns the size of its result. `onSlow` is
 * called if the zone will take long. This is a separate function so that no variable holds the
 * result, or the records of a received zone, when garbage is collected.
 */
function compileNext(
  jobs: ZoneJob[],
  results: ZoneResult[],
  link: WorkLink | null,
  onSlow: () => void,
): number {
  const job = jobs.shift()!;
  const result = isOtherProgram ? refuseZone(job) : compileZone(job, link, onSlow);
  // Leave the steered names out of the result, since the caller has them.
  results.push(withSteered(result, []));
  return estimateWrittenSize(result.built);
}

/** Helps the thread at the other end of `link` to compile one large zone. */
export function helper(link: WorkLink): void {
  finishAndClose(link, (helperLink) => assistLeader(helperLink, doZonePart));
  collectGarbage();
}

function finishAndClose(link: WorkLink, finish: (link: WorkLink) => void): void {
  finish(link);
  link.port.close();
}

/** Lists the buffers of a result to transfer, each once. A small result is copied. */
function listTransferBuffers({ built, source }: ZoneResult): ArrayBuffer[] {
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

/** Compiles a map. */
export function map(job: MapJob): MapResult {
  if (isOtherProgram) throw new Error(PROGRAM_UPDATED);
  const result = compileMap(job);
  if ((result.built?.octets.length ?? 0) >= COLLECT_SIZE_MIN) collectGarbage();
  return markTransferred(result, result.built === null ? [] : [result.built.octets.buffer]);
}
