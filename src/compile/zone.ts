// SPDX-License-Identifier: Apache-2.0
/**
 * The job "zone": master file → checked → segments. Runs in the compiler threads and offline.
 *
 * Everything that a job needs is in its argument, and its result is plain data, so that any thread
 * may do it; a large zone is compiled by two (shared-work.ts). A zone with an error gives no segments: what
 * served before goes on serving.
 */

import { type BigIntStats, statSync } from "node:fs";
import { dirname, isAbsolute, join, resolve } from "node:path";
import type { MessagePort } from "node:worker_threads";
import { type Fault, fault, hasError } from "../base/faults.ts";
import type { ZoneBasis } from "../dataplane/transfer-link.ts";
import { lowerName, nameFromText } from "../dns/names.ts";
import { type ZoneExport, zoneExportOf } from "../merge/records/export-line.ts";
import type { SteeredNames } from "../resource/types.ts";
import { STORE_FILE } from "../store/database.ts";
import { NO_FILE } from "../store/zone-rows.ts";
import { sha256 } from "../system/digest.ts";
import { FILE_SIZE_MAX, readRegular, sizeOf } from "../system/file.ts";
import { buildDenial } from "../table/build/build-denial.ts";
import { roomFor } from "../table/build/build-shard.ts";
import { type BuiltZone, buildZone, joinRanges, servedPart } from "../table/build/build-zone.ts";
import { lookAhead } from "../zone/ahead.ts";
import { withDifferences } from "../zone/appended.ts";
import { checkFittedZone } from "../zone/check.ts";
import { checkDates } from "../zone/check-dates.ts";
import { cutZone, hashOwners, joinChunks, pushPieces } from "../zone/chunks.ts";
import type { Checkpoint } from "../zone/edit.ts";
import { masterText, refuseForm } from "../zone/encoding.ts";
import { fitZone } from "../zone/fit.ts";
import { indexZone, type ZoneIndex } from "../zone/owner-index.ts";
import { checkpointsOf, type ReceivedValue } from "../zone/received.ts";
import { packZone, valueSize, zoneOfRRsets } from "../zone/records.ts";
import { createScanner, type IncludedFile } from "../zone/scan.ts";
import { FILES_MAX, POOL_SIZE_MAX } from "../zone/state.ts";
import type { SteeredIndex } from "../zone/steered.ts";
import { failsStrictCheck, refusesStrict } from "../zone/strict.ts";
import { RECORD_WORDS, type ZoneValue } from "../zone/value.ts";
import { type AliasJob, withAliases } from "./aliases.ts";
import { withoutUnfit } from "./left-out.ts";
import { HELPER_SIZE_MIN } from "./pool.ts";
import type { WorkLink } from "./shared-work.ts";
import { stampOf, stampText } from "./stamps.ts";
import { steeredIndex, steeredSize } from "./steered-owners.ts";
import type { StoreJob } from "./stored-rows.ts";
import { applyChanges, type Changes, findChanges } from "./zone-changes.ts";
import { buildRanges, chunkMemory, examineZone, scanChunks } from "./zone-parts.ts";
import { findDifferences, keepSource, readInto, type ZoneSource } from "./zone-source.ts";

export interface ZoneJob extends AliasJob {
  /** Apex in text form with a trailing dot. */
  readonly apex: string;
  readonly file: string;
  /** Where the text of `file` lies for now: what was received, before it is put in its place. */
  readonly text?: string;
  /** By absolute path: files that are read in the place of `file`, or of files that it includes. */
  readonly copies?: ReadonlyMap<string, string>;
  /** The text itself, if it is in no file. */
  readonly octets?: Uint8Array;
  /** The records of the text, from the transfer that wrote it. */
  received?: ReceivedValue | undefined;
  readonly steered: SteeredNames;
  /** Digests of the shards in force; equal ones are left out of the result. */
  readonly known: Uint8Array | null;
  /** A warning refuses the zone, too. */
  readonly strict?: boolean;
  /** For a command and not for a server: `strict` spares no warning. */
  readonly isCheck?: boolean;
  /** Octets of the table that the zone is for; no bound but the format's unless given. */
  readonly tableOctets?: number;
  /** It has no file: all its records are in the store. */
  readonly isFromStore?: boolean;
  /** The store, if it may have rows of the zone. */
  readonly store?: StoreJob | undefined;
  /** Journal of an earlier version, which counts until the store has its records. */
  readonly updates?: string | null;
  /** Changes may come: the result is to have a basis. */
  readonly updatable?: boolean;
  /** Octets of a text that takes long; QUICK_SIZE_MAX unless given. */
  readonly quickSizeMax?: number;
  /** Signatures must hold at this time, in seconds of UNIX time; without it they are not checked. */
  readonly nowSecs?: number;
}

/** Zones for one thread, one after the other; results go out through the port in the same order. */
export interface ZoneBatch {
  /** The thread empties its copy of the list. */
  readonly jobs: ZoneJob[];
  /** Gets [] when the first job is begun, then lists of ZoneResult; closed at the end. */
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
  /** For edits to come; null if the next one is to be compiled whole, too. */
  readonly source: ZoneSource | null;
  /** What it was made from; left out for a zone that has no rows and is not `updatable`. */
  readonly basis?: ZoneBasis;
  /** The RRsets that were changed at run time and that a changed file overrides, as "name TYPE". */
  readonly overridden?: readonly string[];
}

/** A file as it was when it was read; `stamp` is "" if it could not be. */
export interface FileStamp {
  readonly file: string;
  readonly stamp: string;
  /** Its last octet ended a line; missing if that was not checked. */
  readonly endsLine?: boolean | undefined;
}

export { stampOf };

/**
 * What a zone may take while it is read, as a share of the table. Most records take more there than
 * here; those of large signed RRsets take up to a fifth less.
 */
const READ_SHARE = 1.25;

/** Text may be longer than what it says: by comments, long names, signatures in base64. */
const TEXT_SHARE = 2;

function zoneSizeMax({ tableOctets }: ZoneJob): number {
  return tableOctets === undefined ? POOL_SIZE_MAX : Math.floor(tableOctets * READ_SHARE);
}

/** Octets of the file; infinity for what could not be looked at. */
export function sizeOfStamp(stamp: string): number {
  const at = stamp.indexOf("-") + 1;
  return at === 0 ? Number.POSITIVE_INFINITY : Number.parseInt(stamp.slice(at, at + 12), 10);
}

/** Whether two stamps are of one file with one text; a rename moves its time of change alone. */
export function isSameText(a: string, b: string): boolean {
  const withoutChange = (stamp: string): string => stamp.replace(/-\d+(-\d+)$/, "$1");
  return withoutChange(a) === withoutChange(b);
}

/** Whether a later stamp is of the same file, and that is longer. */
export function hasGrown(before: string, now: string): boolean {
  return before.split("-")[3] === now.split("-")[3] && sizeOfStamp(now) > sizeOfStamp(before);
}

/** Octets of shards that a job has written, roughly. Those that were left out have made garbage too. */
export function workSize(built: BuiltZone | null): number {
  if (built === null) return 0;
  const { at, verified } = built.shards;
  // An edit writes only some shards, and does not verify them.
  return Math.max(at.at(-1)!, verified ? roomFor(0, built.ownerCount) - roomFor(0, 0) : 0);
}

/** Chunks of a text: more than threads, so that one that comes late finds some left. */
const CHUNKS_MAX = 8;

/** The text of a job, and what reading it found out. */
interface Reading {
  readonly job: ZoneJob;
  readonly apex: Uint8Array;
  readonly text: Uint8Array;
  readonly files: FileStamp[];
  /** Digests of the files in the order in which they were read; empty unless they were requested. */
  readonly digests: Uint8Array[];
  /** It is large, or its directives may bring much more than its own lines. */
  readonly isSlow: boolean;
  /** Reads another file of the same zone. */
  readonly read: (file: string) => Uint8Array | Fault;
}

/** A zone that was scanned: by chunks or in one go. */
interface Scanned {
  readonly zone: ZoneValue;
  readonly faults: readonly Fault[];
  readonly checkpoints: readonly Checkpoint[];
  readonly index: ZoneIndex;
}

/**
 * Scans, checks and builds one zone. Never throws for what the file holds. `link`: the line to a
 * thread that helps with a large one. `onSlow` is called before anything is done that may take long.
 */
export function compileZone(
  job: ZoneJob,
  link: WorkLink | null = null,
  onSlow: () => void = () => {},
): ZoneResult {
  const files: FileStamp[] = [];
  const failed = (faults: readonly Fault[]): ZoneResult => ({
    apex: job.apex,
    built: null,
    faults,
    files,
    recordCount: 0,
    source: null,
  });
  const changes = findChanges(job, onSlow);
  if ("key" in changes) {
    if (!job.isFromStore) files.push({ file: job.file, stamp: stampOf(job.text ?? job.file) });
    return failed([changes]);
  }
  const reading = openReading(job, files, link, changes.needsDigest);
  if ("key" in reading) return failed([reading]);
  if (reading.isSlow) onSlow();
  const scanned = scanChanged(reading, changes, link, onSlow);
  if ("key" in scanned) return failed([scanned]);
  const { checkpoints, standing } = scanned;
  const shared = scanned.zone.octets.buffer instanceof SharedArrayBuffer;
  const { steered, ...aliased } = withAliases(scanned, reading);
  const fitting = fitZone(aliased.zone, aliased.index, steered, shared ? sharedBuffer : undefined);
  const { zone, index } = fitting;
  const scanFaults = [...scanned.faults, ...aliased.faults, ...fitting.faults];
  const finish = shared ? finishLarge : finishSmall;
  const input = { zone, index, steered, known: job.known };
  const { built, faults: found } = finish(input, scanFaults, link);
  const dates = job.nowSecs === undefined ? [] : checkDates(zone, index, job.nowSecs);
  const faults = [...scanFaults, ...found, ...dates];
  if (built === null) return failed(faults);
  const strict = job.strict === true;
  const isRefused = strict && faults.some(job.isCheck ? failsStrictCheck : refusesStrict);
  if (isRefused) return failed([...faults, refusedByWarning(job, faults)]);
  // An edit by span sees only what it changes, and a strict zone is looked at as a whole.
  const hasSource = faults.length === 0 && !strict && !changes.hasRows && changes.journal === null;
  const compiled = { file: job.file, text: reading.text, checkpoints, zone, index, built };
  const source = hasSource ? keepSource({ ...compiled, steered: job.steered }) : null;
  const recordCount = zone.recordCount + scanned.zone.recordCount - aliased.zone.recordCount;
  return { apex: job.apex, built, faults, files, recordCount, source, ...standing };
}

/**
 * The same for a thread that has other things to do: null if it may take long, because the text is
 * longer than `sizeMax` or brings more than its own lines, and if it fails in any other way.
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

/** The records that are to be served, and the steered names that fit them. */
function scanChanged(
  reading: Reading,
  changes: Changes,
  link: WorkLink | null,
  onSlow: () => void,
) {
  const isShared = reading.text.buffer instanceof SharedArrayBuffer;
  const owners = steeredIndex(reading.job.steered, isShared ? sharedBuffer : undefined);
  const scanned = withChanges(scanText(reading, link), reading, {
    changes,
    steered: owners,
    onSlow,
  });
  if ("key" in scanned) return scanned;
  const { steered, faults } = withoutUnfit(scanned, owners);
  return { ...scanned, steered, faults: [...scanned.faults, ...faults] };
}

/** A zone with its changes, checked; nothing is built of it. Null: not to be used. */
export function readChangedZone(
  job: Omit<ZoneJob, "known" | "strict">,
): Omit<ReturnType<typeof readZone>, "digest"> & Pick<ZoneResult, "basis" | "overridden"> {
  const changes = findChanges(job, () => {});
  if ("key" in changes) return { zone: null, faults: [changes] };
  const reading = openReading({ ...job, known: null }, [], null, true);
  if ("key" in reading) return { zone: null, faults: [reading] };
  const scanned = scanChanged(reading, changes, null, () => {});
  if ("key" in scanned) return { zone: null, faults: [scanned] };
  const { zone, index, faults: cut } = fitZone(scanned.zone, scanned.index, scanned.steered);
  const found = checkAsServed({ zone, index, steered: scanned.steered }, reading);
  const faults = [...scanned.faults, ...cut, ...found];
  return { zone: hasError(faults) ? null : { value: zone, index }, faults, ...scanned.standing };
}

/** For a reader that keeps the ALIAS records. */
function checkAsServed(written: Omit<Indexed, "known">, reading: Reading): readonly Fault[] {
  const { zone, index, steered, faults } = withAliases(written, reading);
  return [...faults, ...checkFittedZone(zone, index, steered)];
}

/** What was scanned, with the changes that were made at run time. */
function withChanges(
  scanned: Scanned,
  { job, digests, text }: Reading,
  { changes, steered, onSlow }: { changes: Changes; steered: SteeredIndex; onSlow: () => void },
): (Scanned & { readonly standing?: Pick<ZoneResult, "basis" | "overridden"> }) | Fault {
  if (!changes.needsDigest || hasError(scanned.faults)) return scanned;
  const digest = job.isFromStore ? NO_FILE : digestOfFiles(digests);
  const file = { apex: job.apex, value: scanned.zone, index: scanned.index, digest, steered };
  const changed = applyChanges(job, changes, { ...file, exported: zoneExportOf(text) }, onSlow);
  if ("key" in changed) return changed;
  const { value, index, warnings = [], ...standing } = changed;
  const place = { file: job.file || STORE_FILE, line: 1, column: 1 };
  const found = warnings.map(([key, detail]) => fault(key, place, detail));
  return { ...scanned, zone: value, index, faults: [...scanned.faults, ...found], standing };
}

/** Of a file with all that it includes, from the digests of each in the order in which they are read. */
export function digestOfFiles(digests: readonly Uint8Array[]): string {
  return Buffer.from(sha256(Buffer.concat(digests))).toString("hex");
}

/** The same without reading its records. */
export function digestOfZoneFile(first: string): string {
  const digests: Uint8Array[] = [];
  const add = (file: string, outer: readonly string[]): number => {
    const octets = digests.length > FILES_MAX || outer.includes(file) ? "" : readRegular(file);
    if (typeof octets === "string") return 0;
    digests.push(sha256(octets));
    return lookAhead(octets, (path) => add(resolve(dirname(file), path), [...outer, file])).octets;
  };
  add(first, []);
  return digestOfFiles(digests);
}

/** The zone of a file as it stands there, checked; nothing is built of it. Null: not to be used. */
export function readZone(job: Omit<ZoneJob, "known" | "strict">): {
  readonly zone: { readonly value: ZoneValue; readonly index: ZoneIndex } | null;
  readonly faults: readonly Fault[];
  /** Of the file, as the store has it. */
  readonly digest: string;
  readonly exported?: ZoneExport | undefined;
} {
  const reading = openReading({ ...job, known: null }, [], null, true);
  if ("key" in reading) return { zone: null, faults: [reading], digest: "" };
  const scanned = scanText(reading, null);
  const steered = steeredIndex(job.steered);
  const { zone, index, faults: cut } = fitZone(scanned.zone, scanned.index, steered);
  const faults = [...scanned.faults, ...cut, ...checkAsServed({ zone, index, steered }, reading)];
  const digest = digestOfFiles(reading.digests);
  const exported = zoneExportOf(reading.text);
  return { zone: hasError(faults) ? null : { value: zone, index }, faults, digest, exported };
}

/** Without the checks, which need the zone's settings. Null if it cannot be parsed. */
export function scanZoneFile(apex: string, file: string): ReturnType<typeof readZone>["zone"] {
  const reading = openReading({ apex, file, steered: [], known: null }, [], null);
  if ("key" in reading) return null;
  const { zone, index, faults } = scanText(reading, null);
  return hasError(faults) ? null : { value: zone, index };
}

/** Opens the file of a job, which becomes the first of `files`. */
function openReading(
  job: ZoneJob,
  files: FileStamp[],
  link: WorkLink | null,
  digested = false,
): Reading | Fault {
  const digests: Uint8Array[] = [];
  // What is left of FILE_SIZE_MAX, which bounds a zone with all that it includes.
  let sizeLeft = FILE_SIZE_MAX;
  const read = (file: string, onOpen?: (found: BigIntStats) => void): Uint8Array | Fault => {
    const octets = readRegular(copyOf(job, file), sizeLeft, refuseForm, onOpen);
    if (typeof octets === "string") return unreadable(file, octets);
    sizeLeft -= octets.length;
    if (digested) digests.push(sha256(octets));
    const text = masterText(octets);
    if (text === octets) noteEnd(files, file, octets);
    if (typeof text !== "string") return text;
    return fault("ZONE_FORMAT", { file, line: 0, column: 0 }, text);
  };
  const apex = nameFromText(job.apex);
  if (!(apex instanceof Uint8Array)) return unreadable(job.file, `bad name ${job.apex}`);
  const opened = { job, apex: lowerName(apex), files, digests, read };
  const { quickSizeMax = QUICK_SIZE_MAX } = job;
  const namesSize = steeredSize(job.steered);
  if (job.isFromStore) {
    return { ...opened, text: new Uint8Array(0), isSlow: namesSize > quickSizeMax };
  }
  const at = job.text ?? job.file;
  const first = { file: job.file, stamp: link === null ? "" : stampOf(at) };
  files.push(first);
  const shared = link === null || job.octets !== undefined ? null : readShared(at);
  if (shared !== null) noteEnd(files, at, shared);
  if (shared !== null && digested) digests.push(sha256(shared));
  const text =
    shared ??
    // A copy, because a text in shared memory is taken for one that a helper reads too.
    job.octets?.slice() ??
    read(at, (found) => {
      first.stamp = stampText(found);
    });
  // A file that cannot be opened still has a stamp, which its repair changes.
  if (first.stamp === "") first.stamp = stampOf(at);
  if ("key" in text) return text;
  const more = estimateDirectives(job, text, files);
  if ("key" in more) return more;
  const isSlow = text.length + namesSize > quickSizeMax || more.records + more.octets > 0;
  return { ...opened, text, isSlow };
}

const copyOf = ({ copies }: ZoneJob, file: string): string => copies?.get(resolve(file)) ?? file;

/** So that the watcher need not open the file. */
function noteEnd(files: FileStamp[], file: string, octets: Uint8Array): void {
  const at = files.findLastIndex((one) => one.file === file);
  if (at >= 0) files[at] = { ...files[at]!, endsLine: octets.at(-1) === 0x0a };
}

/** Octets of a text that is compiled within some milliseconds. */
export const QUICK_SIZE_MAX = 64 * 1024;

/** The size that its directives add; a fault, before any work, if that fits into no table. */
function estimateDirectives(
  job: ZoneJob,
  text: Uint8Array,
  files: FileStamp[],
): { readonly records: number; readonly octets: number } | Fault {
  const sizes = new Map<string, number>();
  // A Buffer is searched by memchr, a plain array octet by octet.
  const searched = Buffer.from(text.buffer, text.byteOffset, text.length);
  const { records, octets } = lookAhead(searched, (path) => {
    const file = resolve(dirname(job.file), path);
    const size = sizes.get(file) ?? sizeOf(copyOf(job, file));
    sizes.set(file, size);
    return size;
  });
  const place = { file: job.file, line: 0, column: 0 };
  const sizeMax = zoneSizeMax(job);
  if (records * RECORD_WORDS * 4 > sizeMax) {
    const mib = Math.floor(sizeMax / 2 ** 20);
    const detail = `$GENERATE produces ${records} records, which do not fit into ${mib} MiB`;
    return fault("ZONE_TOO_LARGE", place, detail);
  }
  const textMax = Math.min(FILE_SIZE_MAX, TEXT_SHARE * sizeMax);
  if (text.length + octets <= textMax) return { records, octets };
  // Any of them may be what is put right.
  files.push(
    ...[...sizes.keys()].slice(0, FILES_MAX).map((file) => ({ file, stamp: stampOf(file) })),
  );
  const detail = `the file and its includes have ${text.length + octets} bytes, but the maximum is ${textMax}`;
  return fault("ZONE_TOO_LARGE", place, detail);
}

function refusedByWarning(job: ZoneJob, faults: readonly Fault[]): Fault {
  const detail = `${job.apex} has warnings: ${faults.length}`;
  return fault("ZONE_STRICT", { file: job.file, line: 0, column: 0 }, detail);
}

/** A zone that was scanned, with what else its shards depend on. */
interface Indexed {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
  readonly steered: SteeredIndex;
  readonly known: Uint8Array | null;
}

/** What became of it; null if it cannot be used. */
interface Finished {
  readonly built: BuiltZone | null;
  readonly faults: readonly Fault[];
}

function finishSmall({ known, ...zone }: Indexed, before: readonly Fault[]): Finished {
  const faults = checkFittedZone(zone.zone, zone.index, zone.steered);
  if (hasError(before) || hasError(faults)) return { built: null, faults };
  const input = { ...zone, digest: sha256, ...(known === null ? {} : { known }) };
  const { value, faults: more } = buildZone(input);
  return { built: value, faults: [...faults, ...more] };
}

function finishLarge(input: Indexed, before: readonly Fault[], link: WorkLink | null): Finished {
  const { zone, index, steered, known } = input;
  const served = servedPart(zone, index, sharedBuffer);
  const { draft, faults } = examineZone(link, { zone, index }, served, steered);
  if (hasError(before) || hasError(faults)) return { built: null, faults };
  if ("key" in draft) return { built: null, faults: [...faults, draft] };
  const ranges = buildRanges(link, served.zone, served.index, draft, known);
  if ("key" in ranges) return { built: null, faults: [...faults, ranges] };
  const denial = buildDenial(zone, index, sha256);
  if ("key" in denial) return { built: null, faults: [...faults, denial] };
  return { built: joinRanges(served, draft, ranges, denial), faults };
}

/** A large text, in memory that another thread can read; null if there is no need, or no reading it. */
function readShared(file: string): Uint8Array | null {
  try {
    const { size } = statSync(file);
    if (size < HELPER_SIZE_MIN || size > FILE_SIZE_MAX) return null;
    return readInto(new Uint8Array(new SharedArrayBuffer(size + 1)), file);
  } catch {
    // The normal reader reports the error.
    return null;
  }
}

function scanText(reading: Reading, link: WorkLink | null): Scanned {
  const { job, apex, text } = reading;
  if (job.isFromStore) {
    const zone = zoneOfRRsets(apex, [], STORE_FILE);
    return { zone, faults: [], checkpoints: [], index: indexZone(zone) };
  }
  const { received } = job;
  if (received !== undefined && fits(received.zone, job)) return indexReceived(received);
  const shared = text.buffer instanceof SharedArrayBuffer;
  const scanned = (shared ? scanInChunks(reading, link) : null) ?? scanWhole(reading, shared);
  const at = findDifferences(text);
  if (at < 0) return scanned;
  const latest = withDifferences(scanned, { text, at }, sha256, shared ? sharedBuffer : null);
  return { ...latest, checkpoints: [] };
}

/** If it does not, a scan by one thread reports where the zone becomes too large. */
function fits(zone: ZoneValue, job: ZoneJob): boolean {
  return valueSize(zone) < zoneSizeMax(job);
}

function indexReceived(received: ReceivedValue): Scanned {
  const { zone } = received;
  const hashes = new Int32Array(zone.recordCount);
  hashOwners(zone, hashes);
  const index = indexZone(zone, sharedBuffer, hashes);
  return { zone, faults: [], checkpoints: checkpointsOf(received), index };
}

/** Null if the text must be scanned in one go (zone/chunks.ts). */
function scanInChunks({ job, apex, text }: Reading, link: WorkLink | null): Scanned | null {
  const options = { apex, file: job.file };
  const chunks = cutZone(text, options, CHUNKS_MAX);
  if (chunks === null) return null;
  const memory = chunkMemory(chunks);
  const scans = scanChunks(link, { text, options, chunks, memory });
  const joined = joinChunks(options, chunks, scans, memory);
  if (joined === null) return null;
  const { zone, checkpoints, hashes } = joined;
  if (!fits(zone, job)) return null;
  return { zone, faults: [], checkpoints, index: indexZone(zone, sharedBuffer, hashes) };
}

function scanWhole({ job, apex, text, files, read }: Reading, shared: boolean): Scanned {
  const open = (path: string, from: string): IncludedFile | Fault => {
    const name = isAbsolute(path) ? path : join(dirname(from), path);
    const stamp = stampOf(name);
    files.push({ file: name, stamp });
    const octets = read(name);
    if (!("key" in octets)) return { name, octets };
    // Others count from the folder that they were started in.
    const where = stamp === "" && name !== path ? `; ${path} is relative to ${dirname(from)}` : "";
    return { ...octets, detail: `${octets.detail}${where}` };
  };
  const sizeMax = zoneSizeMax(job);
  const scanner = createScanner({ apex, file: job.file, open, sizeHint: text.length, sizeMax });
  const checkpoints = pushPieces(scanner, text, 0, text.length);
  const { value, faults } = scanner.end();
  const zone = shared ? packZone(value) : value;
  return { zone, faults, checkpoints, index: indexZone(zone, shared ? sharedBuffer : undefined) };
}

function sharedBuffer(size: number): SharedArrayBuffer {
  return new SharedArrayBuffer(size);
}

function unreadable(file: string, detail: string): Fault {
  return fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, detail);
}
