// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles a zone file into the segments of the table, in three steps: read (zone-reading.ts), scan
 * and add the rows of the store (zone-contents.ts), check and build (zone-build.ts). Job and result
 * are plain data, so any thread can do it. A zone with an error gives no segments, and its previous
 * version stays in service.
 */

import type { MessagePort } from "node:worker_threads";
import { type Fault, fault } from "../../base/common/faults.ts";
import { estimateBuild } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { listAddressedServers } from "../../dns/zone/edit.ts";
import { createScanner } from "../../dns/zone/scan.ts";
import { failsStrictCheck, refusesStrict } from "../../dns/zone/strict.ts";
import { measureScanned } from "../../dns/zone/volume.ts";
import { estimateShardOctets } from "../../serving/table/build/build-shard.ts";
import type { BuiltZone } from "../../serving/table/build/build-zone.ts";
import { hideOutsideZoneText } from "../../state/config/file-bounds.ts";
import { buildWithAddon } from "./addon-build.ts";
import { isFault } from "./job-faults.ts";
import type { WorkLink } from "./shared-work.ts";
import type { FileStamp } from "./stamps.ts";
import { fitAndBuild } from "./zone-build.ts";
import { type Changes, findChanges } from "./zone-changes.ts";
import { type StoreFacts, scanWithChanges } from "./zone-contents.ts";
import { QUICK_SIZE_MAX, type ZoneJob } from "./zone-job.ts";
import { openReading, type Reading } from "./zone-reading.ts";
import { createZoneSource, type TextFacts, type ZoneSource } from "./zone-source.ts";

/** Zones for one thread, one after the other; results go out through the port in the same order. */
export interface ZoneBatch {
  /** The thread empties its copy of the list. */
  readonly jobs: ZoneJob[];
  /**
   * Receives [] when the first job begins, and then lists of `ZoneResult`. It is closed at the end.
   */
  readonly port: MessagePort;
  /** The channel to a helper thread, which is released at the end; null without one. */
  readonly link: WorkLink | null;
}

export interface ZoneResult extends StoreFacts {
  readonly apex: string;
  /** Null if the zone cannot be used. */
  readonly built: BuiltZone | null;
  readonly faults: readonly Fault[];
  readonly files: readonly FileStamp[];
  readonly recordCount: number;
  /** Lets the next edit compile only the changed lines. Null if it has to compile the whole zone. */
  readonly source: ZoneSource | null;
  /** A secondary with all its received records: no steered name covers any. */
  readonly isAsReceived?: boolean;
}

/**
 * Scans, checks and builds one zone. Never throws because of the file's content, unless a server lacks the memory
 * for it. `link`: the channel to a thread that helps with a large zone.
 * `onSlow` is called before anything is done that may take long.
 */
export function compileZone(
  job: ZoneJob,
  link: WorkLink | null = null,
  onSlow: () => void = () => {},
): ZoneResult {
  const result = compileSteps(job, link, onSlow);
  const faults = hideOutsideZoneText(job, result.faults);
  return faults === result.faults ? result : { ...result, faults };
}

function compileSteps(job: ZoneJob, link: WorkLink | null, onSlow: () => void): ZoneResult {
  const files: FileStamp[] = [];
  const failWith = (faults: readonly Fault[]): ZoneResult => ({
    apex: job.apex,
    built: null,
    faults,
    files,
    recordCount: 0,
    source: null,
  });

  const changes = findChanges(job, onSlow);
  if (isFault(changes)) {
    // The file was not read, but the watcher needs its stamp to notice a change.
    if (!job.isFromStore)
      files.push({ file: job.file, stamp: readFileStamp(job.text ?? job.file) });
    return failWith([changes]);
  }

  const reading = openReading(job, files, link, changes.needsDigest);
  if (isFault(reading)) return failWith([reading]);
  if (reading.isSlow) onSlow();

  const fromAddon = tryAddon(reading, changes);
  if (fromAddon !== null) return fromAddon;

  const scanned = scanWithChanges(reading, changes, link, onSlow);
  if (isFault(scanned)) return failWith([scanned]);
  const { checkpoints, storeFacts } = scanned;
  requireRoom(estimateBuild(measureScanned(scanned.zone)));

  const { zone, index, built, faults, recordCount } = fitAndBuild(job, scanned, reading, link);
  if (built === null) return failWith(faults);

  const strict = job.strict === true;
  const isRefused = strict && faults.some(job.isCheck ? failsStrictCheck : refusesStrict);
  if (isRefused) return failWith([...faults, createStrictFault(job, faults)]);

  // An edit of the source does not check the whole zone, and assumes that it is served as written.
  const isAsWritten = !changes.hasRows && !scanned.hasCovered;
  const isAsReceived = isAsWritten && reading.version !== undefined;
  const needsWholeCheck = faults.length > 0 || strict || job.verifiesZonemd;
  const keepsSource = isAsWritten && !isAsReceived && !needsWholeCheck;
  const findFacts = (): TextFacts | null => {
    // Includes cannot be edited.
    if (zone.files.length > 1) return null;
    const servers = listAddressedServers(zone, index);
    return servers && { recordCount: zone.recordCount, checkpoints, servers };
  };
  const source = keepsSource ? makeSource(reading, built, findFacts) : null;

  return { apex: job.apex, built, faults, files, recordCount, source, isAsReceived, ...storeFacts };
}

/** Null if the addon declines the zone, or is not asked. */
function tryAddon(reading: Reading, changes: Changes): ZoneResult | null {
  const { job, apex, version, text, files } = reading;
  if (version !== undefined) {
    const built = buildWithAddon(job, version.wire, "wire")?.built;
    return built
      ? { apex: job.apex, built, faults: [], files, recordCount: 0, source: null }
      : null;
  }

  // Most short texts go to the addon in a pack. A zone that has or may get rows (`needsDigest`)
  // needs a basis, which the addon does not make.
  if (text.length <= QUICK_SIZE_MAX || changes.needsDigest) return null;
  const { built, facts } = buildWithAddon(job, text, "text") ?? {};
  if (!built || !facts) return null;

  const start = { at: 0, context: createScanner({ apex, file: job.file }).context() };
  const findFacts = () => ({ ...facts, checkpoints: [start, ...facts.checkpoints] });
  const source = job.strict ? null : makeSource(reading, built, findFacts);
  return { apex: job.apex, built, faults: [], files, recordCount: facts.recordCount, source };
}

function makeSource(
  { job: { file, steered }, apex, text }: Reading,
  built: BuiltZone,
  findFacts: () => TextFacts | null,
): ZoneSource | null {
  return createZoneSource({ apex, file, text, steered, built }, findFacts);
}

/**
 * `compileZone` for a thread that must not block. Returns null if it may take long, because the
 * text is longer than `sizeMax` or has directives that add records. Also returns null after any
 * exception.
 */
export function compileQuick(job: ZoneJob, sizeMax: number): ZoneResult | null {
  try {
    return compileZone({ ...job, quickSizeMax: sizeMax }, null, () => {
      throw new Error("it may take long");
    });
  } catch {
    // The full compilation finds the reason.
    return null;
  }
}

function createStrictFault(job: ZoneJob, faults: readonly Fault[]): Fault {
  const detail = `${job.apex} has ${faults.length} ${faults.length === 1 ? "warning" : "warnings"}`;
  return fault("ZONE_STRICT", { file: job.file, line: 0, column: 0 }, detail);
}

/** Estimates the octets that a job has written for shards, to decide whether to collect garbage. */
export function estimateWrittenSize(built: BuiltZone | null): number {
  if (built === null) return 0;
  const resultSize = built.shards.at.at(-1)!;
  const mayBeFullBuild = built.shards.verified;
  if (!mayBeFullBuild) return resultSize;

  // A full build has also written the unchanged shards, which the result leaves out. They are
  // estimated from the number of names alone, without the fixed part of the estimate.
  return Math.max(resultSize, estimateShardOctets(0, built.ownerCount) - estimateShardOctets(0, 0));
}
