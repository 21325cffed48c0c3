// SPDX-License-Identifier: Apache-2.0
/**
 * Compiles a zone file into the segments of the table, in the compiler threads and offline. The steps are: read
 * (zone-reading.ts), scan (zone-scan.ts), add the run-time changes (zone-changes.ts), check, and build.
 *
 * Everything that a job needs is in its argument, and its result is plain data, so any thread can
 * do it. Two threads share a large zone (shared-work.ts). A zone with an error gives no segments,
 * and its previous version stays in service. Its names are spread over segments called shards. Its
 * run-time changes are its rows in the store, and any journal of an earlier release. To "fit" a
 * zone is to remove the records that cannot be served. `requireRoom` throws if the server lacks the
 * memory for the next step.
 */

import { createHash } from "node:crypto";
import { dirname, resolve } from "node:path";
import type { MessagePort } from "node:worker_threads";
import { type Fault, fault, hasError } from "../../base/common/faults.ts";
import { estimateBuild } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { sha256 } from "../../base/system/digest.ts";
import { readRegular } from "../../base/system/file.ts";
import { estimateDirectiveOutput } from "../../dns/zone/ahead.ts";
import { checkFittedZone } from "../../dns/zone/check.ts";
import { checkDates } from "../../dns/zone/check-dates.ts";
import { fitZone } from "../../dns/zone/fit.ts";
import type { ZoneIndex } from "../../dns/zone/owner-index.ts";
import { valueSize } from "../../dns/zone/records.ts";
import { FILES_MAX } from "../../dns/zone/state.ts";
import type { SteeredIndex } from "../../dns/zone/steered.ts";
import { failsStrictCheck, refusesStrict } from "../../dns/zone/strict.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";
import { measureScanned } from "../../dns/zone/volume.ts";
import { verifyZonemd } from "../../dns/zone/zonemd.ts";
import type { ZoneBasis } from "../../runtime/dataplane/transfer-link.ts";
import { buildDenial } from "../../serving/table/build/build-denial.ts";
import { estimateShardOctets } from "../../serving/table/build/build-shard.ts";
import {
  type BuiltZone,
  buildZone,
  joinRanges,
  selectNodeRecords,
} from "../../serving/table/build/build-zone.ts";
import { hideOutsideText } from "../../state/config/file-bounds.ts";
import { readZoneExportLine, type ZoneExport } from "../../state/merge/records/export-line.ts";
import { STORE_FILE } from "../../state/store/database.ts";
import { NO_FILE } from "../../state/store/zone-rows.ts";
import { applyAliasRecords } from "./aliases.ts";
import { dropCoveredRecords } from "./covered-records.ts";
import { dropConflictingApiNames } from "./left-out.ts";
import type { WorkLink } from "./shared-work.ts";
import { readFileStamp } from "./stamps.ts";
import { buildIndexOfSteeredNames } from "./steered-owners.ts";
import { applyChanges, type Changes, findChanges } from "./zone-changes.ts";
import { type FileStamp, QUICK_SIZE_MAX, type ZoneJob } from "./zone-job.ts";
import { buildRanges, examineZone } from "./zone-parts.ts";
import { openReading, type Reading } from "./zone-reading.ts";
import { type Scanned, scanText, sharedBuffer } from "./zone-scan.ts";
import { createZoneSource, type ZoneSource } from "./zone-source.ts";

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

export interface ZoneResult {
  readonly apex: string;
  /** Null if the zone cannot be used. */
  readonly built: BuiltZone | null;
  readonly faults: readonly Fault[];
  /** The files that were read, with their stamps. */
  readonly files: readonly FileStamp[];
  readonly recordCount: number;
  /** Lets the next edit compile only the changed lines. Null if it has to compile the whole zone. */
  readonly source: ZoneSource | null;
  /** The file and the version of the store that it was made from. Missing for a zone that has no rows and is not `updatable`. */
  readonly basis?: ZoneBasis;
  /** The RRsets that were changed at run time and that a changed file overrides, as "name TYPE". */
  readonly overridden?: readonly string[];
}

export { type FileStamp, QUICK_SIZE_MAX, readFileStamp, type ZoneJob };

/**
 * The size of the file in octets; infinity for an empty stamp. A stamp is "mtime-size-ctime-inode".
 */
export function sizeOfStamp(stamp: string): number {
  const sizeAt = stamp.indexOf("-") + 1;
  return sizeAt === 0
    ? Number.POSITIVE_INFINITY
    : Number.parseInt(stamp.slice(sizeAt, sizeAt + 12), 10);
}

/** Whether two stamps show the same file with the same text. The ctime is ignored, since a rename changes it. */
export function isSameText(a: string, b: string): boolean {
  const withoutChange = (stamp: string): string => stamp.replace(/-\d+(-\d+)$/, "$1");
  return withoutChange(a) === withoutChange(b);
}

/**
 * Whether a later stamp shows the same file (the same inode, its fourth part) with a greater size.
 */
export function hasGrown(before: string, after: string): boolean {
  return before.split("-")[3] === after.split("-")[3] && sizeOfStamp(after) > sizeOfStamp(before);
}

/**
 * Estimates the octets that a job has written for the shards of a zone, to decide whether to
 * collect garbage.
 */
export function estimateWrittenSize(built: BuiltZone | null): number {
  if (built === null) return 0;
  const { at, verified } = built.shards;
  // The last offset is the size of the shards in the result. A full build (`verified`) has also
  // written the unchanged shards, which the result leaves out, so their size is estimated from the
  // number of names.
  return Math.max(
    at.at(-1)!,
    verified ? estimateShardOctets(0, built.ownerCount) - estimateShardOctets(0, 0) : 0,
  );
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
  // Faults must not quote a file outside the allowed folders (`bounds`).
  const faults = hideOutsideText(job.bounds, result.faults);
  return faults === result.faults ? result : { ...result, faults };
}

/** Runs the steps that the head lists. A step whose result has a `key` has returned a Fault. */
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
  if ("key" in changes) {
    if (!job.isFromStore)
      files.push({ file: job.file, stamp: readFileStamp(job.text ?? job.file) });
    return failWith([changes]);
  }

  const reading = openReading(job, files, link, changes.needsDigest);
  if ("key" in reading) return failWith([reading]);
  if (reading.isSlow) onSlow();

  const scanned = scanWithChanges(reading, changes, link, onSlow);
  if ("key" in scanned) return failWith([scanned]);
  const { checkpoints, storeFacts } = scanned;
  requireRoom(estimateBuild(measureScanned(scanned.zone)));

  const { zone, index, built, faults, recordCount } = fitAndBuild(job, scanned, reading, link);
  if (built === null) return failWith(faults);

  const strict = job.strict === true;
  // A strict zone is refused for warnings too. A command (`isCheck`) also refuses those that a
  // server tolerates.
  const isRefused = strict && faults.some(job.isCheck ? failsStrictCheck : refusesStrict);
  if (isRefused) return failWith([...faults, createStrictFault(job, faults)]);

  // A "source" is the kept text, which lets the next edit compile only the changed lines. Such an
  // edit does not check the whole zone, and assumes that it is served as written. So there is no
  // source for a zone with warnings, strict or ZONEMD checks, run-time changes, or records that
  // steering has replaced (`hasCovered`).
  const isAsWritten = !changes.hasRows && changes.journal === null && !scanned.hasCovered;
  const hasSource = faults.length === 0 && !strict && !job.verifiesZonemd && isAsWritten;
  const compiled = { file: job.file, text: reading.text, checkpoints, zone, index, built };
  const source = hasSource ? createZoneSource({ ...compiled, steered: job.steered }) : null;

  return { apex: job.apex, built, faults, files, recordCount, source, ...storeFacts };
}

/**
 * Turns the ALIAS records into policies, "fits" the zone by removing the records that cannot be
 * served, and checks and builds it. `built` is null if it has errors.
 */
function fitAndBuild(
  job: ZoneJob,
  scanned: Exclude<ReturnType<typeof scanWithChanges>, Fault>,
  reading: Reading,
  link: WorkLink | null,
) {
  // Only a large zone is in shared memory.
  const isShared = scanned.zone.octets.buffer instanceof SharedArrayBuffer;
  const allocate = isShared ? sharedBuffer : undefined;
  const { steered, ...aliased } = applyAliasRecords(scanned, reading);
  const fitting = fitZone(aliased.zone, aliased.index, steered, allocate);
  const { zone, index } = fitting;
  const scanFaults = [...scanned.faults, ...aliased.faults, ...fitting.faults];

  const checkAndBuild = isShared ? buildLargeZone : buildSmallZone;
  const input = { zone, index, steered, known: job.known };
  const { built, faults: buildFaults } = checkAndBuild(input, scanFaults, link);
  const dateFaults = job.nowSecs === undefined ? [] : checkDates(zone, index, job.nowSecs);
  const faults = [...scanFaults, ...buildFaults, ...dateFaults];

  // The ALIAS records have become policies, and still count as records.
  const recordCount = zone.recordCount + scanned.zone.recordCount - aliased.zone.recordCount;
  return { zone, index, built, faults, recordCount };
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

/**
 * Scans the text and applies the run-time changes. Returns the records to serve, and the steered
 * names that do not conflict with them.
 */
function scanWithChanges(
  reading: Reading,
  changes: Changes,
  link: WorkLink | null,
  onSlow: () => void,
) {
  const isShared = reading.text.buffer instanceof SharedArrayBuffer;
  const allSteered = buildIndexOfSteeredNames(
    reading.job.steered,
    isShared ? sharedBuffer : undefined,
  );
  const scannedFile = scanText(reading, link);
  const mismatch = reading.job.verifiesZonemd ? findZonemdFault(scannedFile, reading.job) : null;
  if (mismatch !== null) return mismatch;

  const scanned = addRunTimeChanges(scannedFile, reading, {
    changes,
    steered: allSteered,
    onSlow,
  });
  if ("key" in scanned) return scanned;

  // In a secondary, steered names take the place of the records that they conflict with: those
  // records are "covered", and dropped. Then the names steered by API that still conflict are left
  // out, each with a warning.
  const dropCovered = (names: SteeredIndex) =>
    reading.job.isSecondary ? dropCoveredRecords(scanned, names) : scanned;
  const uncovered = dropCovered(allSteered);
  const { steered, faults } = dropConflictingApiNames(uncovered, allSteered);
  // A name that was left out covers nothing, so the covered records are then found again without
  // it.
  const { zone, index } = faults.length === 0 ? uncovered : dropCovered(steered);

  const hasCovered = zone !== scanned.zone;
  return { ...scanned, zone, index, steered, hasCovered, faults: [...scanned.faults, ...faults] };
}

/**
 * Verifies the ZONEMD. A text with errors is not verified, because those errors are the more useful
 * report.
 */
function findZonemdFault({ zone, faults }: Scanned, { file }: ZoneJob): Fault | null {
  if (hasError(faults)) return null;

  requireRoom(2 * estimateBuild(measureScanned(zone)));
  const reason = verifyZonemd(zone, createHash);
  return reason === null ? null : fault("ZONEMD_MISMATCH", { file, line: 0, column: 0 }, reason);
}

/** Reads and checks a zone with its run-time changes, and builds nothing. `zone` is null if it has errors. */
export function readChangedZone(job: Omit<ZoneJob, "known" | "strict">): ChangedZone {
  const changes = findChanges(job, () => {});
  if ("key" in changes) return { zone: null, faults: [changes] };
  // The arguments mean: no stamps are kept, there is no helper thread, and digests are needed.
  const reading = openReading({ ...job, known: null }, [], null, true);
  if ("key" in reading) return { zone: null, faults: [reading] };
  const scanned = scanWithChanges(reading, changes, null, () => {});
  if ("key" in scanned) return { zone: null, faults: [scanned] };

  const { zone, index, faults: fitFaults } = fitZone(scanned.zone, scanned.index, scanned.steered);
  const checked = checkAsServed({ zone, index, steered: scanned.steered }, reading);
  const faults = hideOutsideText(job.bounds, [...scanned.faults, ...fitFaults, ...checked.faults]);
  return {
    zone: hasError(faults) ? null : { value: zone, index },
    faults,
    opaqueOwners: checked.opaqueOwners,
    ...scanned.storeFacts,
  };
}

/** Checks a zone as if its ALIAS records were policies, for a caller that keeps them as records. */
function checkAsServed(written: Omit<Indexed, "known">, reading: Reading): AliasFindings {
  const { zone, index, steered, faults, opaqueOwners } = applyAliasRecords(written, reading);
  return { faults: [...faults, ...checkFittedZone(zone, index, steered)], opaqueOwners };
}

/** `opaqueOwners` has the owners whose ALIAS is not followed, but served as data. */
type AliasFindings = Pick<ReturnType<typeof applyAliasRecords>, "faults" | "opaqueOwners">;

type ChangedZone = Omit<ReturnType<typeof readZone>, "digest"> &
  Pick<ZoneResult, "basis" | "overridden"> &
  Partial<Pick<AliasFindings, "opaqueOwners">>;

/**
 * Applies the rows and the journal to a scanned zone. A zone that has errors, or that neither has
 * nor may get changes, is returned as it is.
 */
function addRunTimeChanges(
  scanned: Scanned,
  { job, digests, text }: Reading,
  { changes, steered, onSlow }: { changes: Changes; steered: SteeredIndex; onSlow: () => void },
): (Scanned & { readonly storeFacts?: Pick<ZoneResult, "basis" | "overridden"> }) | Fault {
  if (!changes.needsDigest || hasError(scanned.faults)) return scanned;

  const digest = job.isFromStore ? NO_FILE : digestOfFiles(digests);
  const file = { apex: job.apex, value: scanned.zone, index: scanned.index, digest, steered };
  // The memory is checked first, because copying the zone with its rows cannot be interrupted.
  if (changes.hasRows)
    requireRoom(valueSize(scanned.zone) + estimateBuild(measureScanned(scanned.zone)));
  const changed = applyChanges(
    job,
    changes,
    { ...file, exported: readZoneExportLine(text) },
    onSlow,
  );
  if ("key" in changed) return changed;

  // `storeFacts` is left with `basis` and `overridden`, which go into the result of the job.
  const { value, index, warnings = [], ...storeFacts } = changed;
  const place = { file: job.file || STORE_FILE, line: 1, column: 1 };
  const mergeFaults = warnings.map(([key, detail]) => fault(key, place, detail));
  const faults = [...scanned.faults, ...mergeFaults];
  return { ...scanned, zone: value, index, faults, storeFacts };
}

/** The digest of a zone file with its includes, from the digests of these files in the order in which they are read. */
export function digestOfFiles(digests: readonly Uint8Array[]): string {
  return Buffer.from(sha256(Buffer.concat(digests))).toString("hex");
}

/** The same digest from the path of the zone file, without scanning its records. */
export function digestOfZoneFile(zoneFile: string): string {
  const digests: Uint8Array[] = [];
  // Adds the digest of a file, and then those of its includes. `estimateDirectiveOutput` only
  // serves to find them, and the number that it gets back does not matter. `includers` stops a
  // cycle.
  const addFile = (file: string, includers: readonly string[]): number => {
    if (digests.length > FILES_MAX || includers.includes(file)) return 0;
    const octets = readRegular(file);
    if (typeof octets === "string") return 0;

    digests.push(sha256(octets));
    return estimateDirectiveOutput(octets, (path) =>
      addFile(resolve(dirname(file), path), [...includers, file]),
    ).octets;
  };
  addFile(zoneFile, []);
  return digestOfFiles(digests);
}

/** Reads and checks a zone file without run-time changes, and builds nothing. `zone` is null if it has errors. */
export function readZone(job: Omit<ZoneJob, "known" | "strict">): {
  readonly zone: { readonly value: ZoneValue; readonly index: ZoneIndex } | null;
  readonly faults: readonly Fault[];
  /** The digest of the file and its includes, in the form that the store uses. */
  readonly digest: string;
  /** The mark of a file that `azimuth` has exported with the run-time changes in it. */
  readonly exported?: ZoneExport | undefined;
} {
  // The arguments mean: no stamps are kept, there is no helper thread, and digests are needed.
  const reading = openReading({ ...job, known: null }, [], null, true);
  if ("key" in reading) return { zone: null, faults: [reading], digest: "" };

  const scanned = scanText(reading, null);
  const steered = buildIndexOfSteeredNames(job.steered);
  const { zone, index, faults: fitFaults } = fitZone(scanned.zone, scanned.index, steered);
  const { faults: checkFaults } = checkAsServed({ zone, index, steered }, reading);
  const faults = hideOutsideText(job.bounds, [...scanned.faults, ...fitFaults, ...checkFaults]);

  const digest = digestOfFiles(reading.digests);
  const exported = readZoneExportLine(reading.text);
  return { zone: hasError(faults) ? null : { value: zone, index }, faults, digest, exported };
}

/** `readZone` without the checks, which need the zone's settings. Null if it cannot be parsed. */
export function scanZoneFile(apex: string, file: string): ReturnType<typeof readZone>["zone"] {
  const reading = openReading({ apex, file, steered: [], known: null }, [], null);
  if ("key" in reading) return null;
  const { zone, index, faults } = scanText(reading, null);
  return hasError(faults) ? null : { value: zone, index };
}

function createStrictFault(job: ZoneJob, faults: readonly Fault[]): Fault {
  const detail = `${job.apex} has ${faults.length} ${faults.length === 1 ? "warning" : "warnings"}`;
  return fault("ZONE_STRICT", { file: job.file, line: 0, column: 0 }, detail);
}

/** A scanned zone, and the other inputs of its shards. */
interface Indexed {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  readonly steered: SteeredIndex;
  /** The digests of the shards in force. Equal shards are left out of the result. */
  readonly known: Uint8Array | null;
}

interface Finished {
  /** Null if the zone has errors. */
  readonly built: BuiltZone | null;
  readonly faults: readonly Fault[];
}

function buildSmallZone({ known, ...zone }: Indexed, scanFaults: readonly Fault[]): Finished {
  const faults = checkFittedZone(zone.zone, zone.index, zone.steered);
  if (hasError(scanFaults) || hasError(faults)) return { built: null, faults };

  const input = { ...zone, digest: sha256, ...(known === null ? {} : { known }) };
  const { value, faults: buildFaults } = buildZone(input);
  return { built: value, faults: [...faults, ...buildFaults] };
}

/** Shares the work with the helper thread, if there is one. */
function buildLargeZone(
  input: Indexed,
  scanFaults: readonly Fault[],
  link: WorkLink | null,
): Finished {
  const { zone, index, steered, known } = input;
  // `served` has the records that go into the shards. The draft has their names in order, and a
  // range is a run of shards that one thread builds. A result with `key` is a Fault.
  const served = selectNodeRecords(zone, index, sharedBuffer);
  const { draft, faults } = examineZone(link, { zone, index }, served, steered);
  if (hasError(scanFaults) || hasError(faults)) return { built: null, faults };
  if ("key" in draft) return { built: null, faults: [...faults, draft] };

  const ranges = buildRanges(link, served.zone, served.index, draft, known);
  if ("key" in ranges) return { built: null, faults: [...faults, ranges] };

  // The denial segments hold the NSEC or NSEC3 chain.
  const denial = buildDenial(zone, index, sha256);
  if ("key" in denial) return { built: null, faults: [...faults, denial] };
  return { built: joinRanges(served, draft, ranges, denial), faults };
}
