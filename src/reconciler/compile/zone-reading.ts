// SPDX-License-Identifier: Apache-2.0
/**
 * The first step of compiling a zone (zone.ts): reads its file, notes the stamps by which the
 * watcher of files detects a change, and refuses a text that cannot fit into the table before any
 * work is spent on it.
 */

import { type BigIntStats, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { type Fault, fault } from "../../base/common/faults.ts";
import { estimateBuild, estimateScan } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { sha256 } from "../../base/system/digest.ts";
import { FILE_SIZE_MAX, readRegular, sizeOf } from "../../base/system/file.ts";
import { readFileStamp, stampText } from "../../base/system/file-stamp.ts";
import { lowerName, nameFromText } from "../../dns/protocol/names.ts";
import { estimateDirectiveOutput } from "../../dns/zone/ahead.ts";
import { decodeMasterFile, findZoneFileRefusal } from "../../dns/zone/encoding.ts";
import { findSizeFault } from "../../dns/zone/scan.ts";
import { FILES_MAX, POOL_SIZE_MAX } from "../../dns/zone/state.ts";
import { RECORD_WORDS } from "../../dns/zone/value.ts";
import { refuseFile } from "../../state/config/file-bounds.ts";
import type { ZoneVersion } from "../../state/store/saved-zones.ts";
import { isSavedZonePath } from "../../steering/resource/saved-path.ts";
import { isFault } from "./job-faults.ts";
import { HELPER_SIZE_MIN } from "./pool.ts";
import { readVersion } from "./saved-reading.ts";
import type { WorkLink } from "./shared-work.ts";
import type { FileStamp } from "./stamps.ts";
import { steeredSize } from "./steered-owners.ts";
import { QUICK_SIZE_MAX, type ZoneJob } from "./zone-job.ts";
import { LINE_FEED, readInto } from "./zone-text.ts";

export interface Reading {
  readonly job: ZoneJob;
  readonly apex: Uint8Array;
  /** It is in shared memory if a helper thread may scan a part of it. */
  readonly text: Uint8Array;
  /** For a secondary, whose records take the place of the text. */
  readonly version?: ZoneVersion;
  readonly files: FileStamp[];
  /** Digests of the files in the order in which they were read; empty unless they were requested. */
  readonly digests: Uint8Array[];
  /** The text is large, or $INCLUDE and $GENERATE may add much more than its own lines. */
  readonly isSlow: boolean;
  /** Reads an included file. */
  readonly read: (file: string) => Uint8Array | Fault;
}

/**
 * The memory that a zone may take while it is read, as a multiple of the table's size. Most records
 * take more room in the table than while they are read, but those of large signed RRsets take up to
 * a fifth less.
 */
const READ_SHARE = 1.25;

/**
 * A text may be this many times as long as its records, because of comments, long names, and
 * signatures in base64.
 */
const TEXT_SHARE = 2;

/** The most octets that the zone's records may take while it is read. */
export function zoneSizeMax({ tableOctets }: ZoneJob): number {
  return tableOctets === undefined ? POOL_SIZE_MAX : Math.floor(tableOctets * READ_SHARE);
}

/**
 * Reads the text of a job, and adds the stamp of its file to `files`. `link` is the channel to a
 * helper thread, or null.
 */
export function openReading(
  job: ZoneJob,
  files: FileStamp[],
  link: WorkLink | null,
  needsDigests = false,
): Reading | Fault {
  const apex = nameFromText(job.apex);
  if (!(apex instanceof Uint8Array))
    return unreadable(job.file, `${job.apex} is not a valid zone name`);

  const reader = new ZoneFileReader(job, files, needsDigests);
  const read = (file: string) => reader.readIncluded(file);
  const opened = { job, apex: lowerName(apex), files, digests: reader.digests, read };
  const { quickSizeMax = QUICK_SIZE_MAX } = job;
  const namesSize = steeredSize(job.steered);
  if (job.isFromStore) {
    return { ...opened, text: new Uint8Array(0), isSlow: namesSize > quickSizeMax };
  }

  if (readsVersion(job)) {
    const version = readVersion(job, files);
    if (isFault(version)) return version;
    const text = version.wire;
    return { ...opened, version, text, isSlow: text.length + namesSize > quickSizeMax };
  }

  const text = reader.readMain(link);
  if (isFault(text)) return text;

  const directiveOutput = estimateDirectives(opened, text);
  if (isFault(directiveOutput)) return directiveOutput;
  const hasDirectives = directiveOutput.records + directiveOutput.octets > 0;
  const isSlow = text.length + namesSize > quickSizeMax || hasDirectives;
  return { ...opened, text, isSlow };
}

/** Reads the files of one zone, which may have FILE_SIZE_MAX octets together. */
class ZoneFileReader {
  readonly digests: Uint8Array[] = [];
  readonly #job: ZoneJob;
  readonly #files: FileStamp[];
  readonly #needsDigests: boolean;
  #sizeLeft = FILE_SIZE_MAX;

  constructor(job: ZoneJob, files: FileStamp[], needsDigests: boolean) {
    this.#job = job;
    this.#files = files;
    this.#needsDigests = needsDigests;
  }

  readMain(link: WorkLink | null): Uint8Array | Fault {
    const job = this.#job;
    const path = job.text ?? job.file;
    // Without a helper, the stamp is taken below from the open file.
    const mainFile = { file: job.file, stamp: link === null ? "" : readFileStamp(path) };
    this.#files.push(mainFile);

    const refusal = job.octets === undefined ? refuseFile(job.bounds, path) : null;
    if (refusal !== null) {
      mainFile.stamp = readFileStamp(path);
      return unreadable(job.file, refusal);
    }

    // A text that is too large for any table gets its own fault later, instead of a lack of memory.
    const size = sizeOf(path);
    if (size <= FILE_SIZE_MAX) requireRoom(estimateScan(size));

    // `slice` copies it out of shared memory, which later steps take as the sign of a large zone.
    let text: Uint8Array | Fault | undefined = job.octets?.slice();
    if (link !== null) text ??= this.#readForHelper(path);
    text ??= this.#read(path, (stats) => {
      mainFile.stamp = stampText(stats);
    });
    // A file that cannot be opened still needs a stamp, so that the watcher notices its repair.
    if (mainFile.stamp === "") mainFile.stamp = readFileStamp(path);
    return text;
  }

  readIncluded(file: string): Uint8Array | Fault {
    const refusal = refuseFile(this.#job.bounds, file);
    return refusal === null ? this.#read(file) : unreadable(file, refusal);
  }

  #readForHelper(file: string): Uint8Array | undefined {
    const text = readShared(file);
    if (text === null) return undefined;
    noteLineEnd(this.#files, file, text);
    if (this.#needsDigests) this.digests.push(sha256(text));
    return text;
  }

  #read(file: string, onOpen?: (stats: BigIntStats) => void): Uint8Array | Fault {
    const options = { refuse: findZoneFileRefusal, onOpen };
    const octets = readRegular(findCopy(this.#job, file), this.#sizeLeft, options);
    if (typeof octets === "string") return unreadable(file, octets);
    this.#sizeLeft -= octets.length;
    if (this.#needsDigests) this.digests.push(sha256(octets));

    const text = decodeMasterFile(octets);
    if (typeof text === "string") return fault("ZONE_FORMAT", { file, line: 0, column: 0 }, text);
    const isPlainText = text === octets;
    if (isPlainText) noteLineEnd(this.#files, file, octets);
    return text;
  }
}

/**
 * Whether the records are a version of a secondary, received or saved, instead of a text. A primary
 * with `bounds` must not read a saved zone, even if its path is written like that of one.
 */
function readsVersion({ file, received, octets, bounds, isSecondary }: ZoneJob): boolean {
  if (received !== undefined) return true;
  return octets === undefined && isSavedZonePath(file) && (isSecondary === true || !bounds);
}

const findCopy = ({ copies }: ZoneJob, file: string): string => copies?.get(resolve(file)) ?? file;

/** Notes whether the file ends with a line end, so that the watcher need not open it. */
function noteLineEnd(files: FileStamp[], file: string, octets: Uint8Array): void {
  const index = files.findLastIndex((stamp) => stamp.file === file);
  if (index >= 0) files[index] = { ...files[index]!, endsLine: octets.at(-1) === LINE_FEED };
}

/**
 * Estimates the records that $GENERATE adds, and the octets that $INCLUDE adds. Returns a fault if
 * they cannot fit.
 */
function estimateDirectives(
  { job, apex, files }: Pick<Reading, "job" | "apex" | "files">,
  text: Uint8Array,
): { readonly records: number; readonly octets: number } | Fault {
  const includedSizes = new Map<string, number>();
  // A Buffer is searched by memchr, a plain array octet by octet.
  const searched = Buffer.from(text.buffer, text.byteOffset, text.length);
  const { records, generatedOctets, octets } = estimateDirectiveOutput(searched, (path) => {
    const file = resolve(dirname(job.file), path);
    const size = includedSizes.get(file) ?? sizeOf(findCopy(job, file));
    includedSizes.set(file, size);
    return size;
  });

  const place = { file: job.file, line: 0, column: 0 };
  const sizeMax = zoneSizeMax(job);
  // Apart from its data, a record takes RECORD_WORDS words of 4 octets.
  if (records * RECORD_WORDS * 4 > sizeMax) {
    const mib = Math.floor(sizeMax / 2 ** 20);
    const detail = `$GENERATE produces ${records} records, which do not fit into ${mib} MiB`;
    return fault("ZONE_TOO_LARGE", place, detail);
  }

  // `generatedOctets` counts text, with its comments, and may be too high. So `findSizeFault`
  // decides, by scanning a sample of the generated records.
  const sizeFault =
    generatedOctets > sizeMax ? findSizeFault(text, { apex, file: job.file, sizeMax }) : null;
  if (sizeFault !== null) return sizeFault;

  const textMax = Math.min(FILE_SIZE_MAX, TEXT_SHARE * sizeMax);
  if (text.length + octets <= textMax) {
    requireRoom(estimateScan(octets) + estimateBuild({ records, octets: generatedOctets }));
    return { records, octets };
  }

  // The operator may shorten any of the included files, so all are watched, up to the most that a
  // zone may have.
  const included = [...includedSizes.keys()].slice(0, FILES_MAX);
  files.push(...included.map((file) => ({ file, stamp: readFileStamp(file) })));
  const detail = `the file and its includes have ${text.length + octets} bytes, but the maximum is ${textMax}`;
  return fault("ZONE_TOO_LARGE", place, detail);
}

/** Reads a large text into memory that another thread can read. Null if it is small, or cannot be read. */
function readShared(file: string): Uint8Array | null {
  try {
    const { size } = statSync(file);
    if (size < HELPER_SIZE_MIN || size > FILE_SIZE_MAX) return null;
    // One spare octet lets `readInto` see that the file has not grown.
    return readInto(new Uint8Array(new SharedArrayBuffer(size + 1)), file);
  } catch {
    // The normal reader reports the error.
    return null;
  }
}

function unreadable(file: string, detail: string): Fault {
  return fault("FILE_UNREADABLE", { file, line: 0, column: 0 }, detail);
}
