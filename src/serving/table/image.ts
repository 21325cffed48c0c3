// SPDX-License-Identifier: Apache-2.0
/**
 * The saved table, or "image": the contents of table memory (zones, maps and policies) and of plan
 * memory (the steering decisions) in one file, for a start in milliseconds.
 *
 *   ImageHeader │ table memory [0, used) │ plan memory [0, planRows) │ increments (increment.ts)
 *
 * The octets are loaded to the same offsets, so the offsets stored in them stay valid and nothing
 * is parsed. The file is a cache and not an archive: a program that does not know its layout
 * refuses it and builds the table anew. This module has the format only; the caller does the I/O.
 * To save, the caller copies the parts listed by `outlineImage` piece by piece and writes the
 * header last. To load, it reads the octets directly into the memories. The digests of the two
 * memories are arguments here, so that the caller can compute them during the copy.
 *
 * There are two checks, because the second one takes longer than reading the file
 * (docs/internals/decisions/0008-served-on-its-digest.md):
 *
 *   checkImage   the digest: these are the octets that were saved
 *   verifyImage   the structure: a correct writer saved them (open-image.ts)
 *
 * Invariants
 *   F1  checkImage refuses an image that was truncated or damaged anywhere: the header's digest
 *       covers the header itself and the digests of both memories.
 *   F2  A file with a correct digest is still verified like any table: a digest detects damage, but
 *       not a faulty writer. Only after verifyImage does the control thread build its own record of
 *       the table from it (restoreImage). That record is the type `TableImage`, which is not the
 *       file.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { bad, good, type Result } from "../../base/common/result.ts";
import type { Ref } from "../../base/common/units.ts";
import { TABLE_FINGERPRINT } from "../../base/layout/gen/enums.ts";
import { SEGMENT_ALIGN, TABLE_SIZE_MAX } from "../../base/layout/limits.ts";
import { DIGEST_SIZE, type Digest, equalDigests } from "./digest.ts";
import { liveEnd } from "./live-memory.ts";
import { PLAN_ROW_SIZE, PLAN_ROW_WORDS, type RowRun } from "./plans.ts";
import type { TableViews } from "./reader.ts";
import type { TableImage } from "./table-image.ts";

/** Octets of the header: ten words, and the digest. */
export const IMAGE_HEADER_SIZE = 56;
/**
 * Changes with the format of the header. The layout of the rest is identified by its "fingerprint",
 * a hash of the table's schema.
 */
const IMAGE_VERSION = 1;
/** Saved tables of version 2 have the same format. */
const READ_VERSIONS = [IMAGE_VERSION, 2];
/** `AZTB` and `IMG\n`. As in PNG, the line end reveals a copy that was made in text mode. */
const MAGIC = [0x42545a41, 0x0a474d49] as const;

/** Offsets of the fields of the header. */
const VERSION = 8;
const LAYOUT = 12;
const ROOT = 16;
const USED = 20;
const PLAN_ROWS = 24;
const TIME_LOW = 28;
const TIME_HIGH = 32;
/** Unused, and always 0. */
const SPARE = 36;
const DIGEST = 40;

export interface ImageHeader {
  /** The offset of the directory in table memory. */
  readonly root: Ref;
  /** Octets of table memory that follow the header. */
  readonly used: number;
  /** Rows of plan memory that follow those. */
  readonly planRows: number;
  readonly version: number;
  /** UNIX time of saving, in seconds: the data is at least that old. */
  readonly savedAtSecs: number;
  /** The fingerprint of the layout. */
  readonly layout: number;
  readonly digest: Uint8Array;
}

/** Octets of plan memory in the file. */
export function planOctets(header: Pick<ImageHeader, "planRows">): number {
  return header.planRows * PLAN_ROW_SIZE;
}

/** Octets of the file in front of its increments. */
export function imageSize(header: Pick<ImageHeader, "used" | "planRows">): number {
  return IMAGE_HEADER_SIZE + header.used + planOctets(header);
}

/** Which octets an image consists of, beside its header. */
export interface ImageOutline {
  readonly root: Ref;
  /** Octets of table memory, from its start. */
  readonly used: number;
  /** Rows of plan memory from its start. */
  readonly planRows: number;
}

/**
 * Which parts of the memories belong in the file; null before the first publication. `runs` are
 * ranges of rows in plan memory. They must cover all rows that plans may use while the file is
 * written, not only those in use now.
 */
export function outlineImage(image: TableImage, runs: readonly RowRun[]): ImageOutline | null {
  if (image.directory === null) return null;
  const planRows = runs.reduce((end, run) => Math.max(end, run.row + run.count), 0);
  return {
    root: image.directory.ref,
    used: liveEnd(image),
    planRows,
  };
}

/**
 * The header over memories with these digests (32 octets each).
 * `savedAtSecs`: UNIX time in seconds.
 */
export function buildImageHeader(
  outline: ImageOutline,
  savedAtSecs: number,
  tableDigest: Uint8Array,
  rowsDigest: Uint8Array,
  digest: Digest,
): Uint8Array {
  const header = encodeHeaderFields(outline, savedAtSecs);
  header.set(computeFileDigest(header, tableDigest, rowsDigest, digest), DIGEST);
  return header;
}

/** The header with a digest of zeros. */
function encodeHeaderFields(
  outline: ImageOutline,
  savedAtSecs: number,
  layout: number = TABLE_FINGERPRINT,
  version: number = IMAGE_VERSION,
): Uint8Array {
  const header = new Uint8Array(IMAGE_HEADER_SIZE);
  const view = new DataView(header.buffer);
  const { root, used, planRows } = outline;
  const time = [savedAtSecs >>> 0, Math.floor(savedAtSecs / 2 ** 32)];
  // The words are in the order of the offsets above.
  [...MAGIC, version, layout, root, used, planRows, ...time].forEach((word, i) => {
    view.setUint32(i * 4, word, true);
  });
  return header;
}

/** Reads the header of a file of `fileSize` octets. Faults: TABLE_IMAGE, TABLE_FINGERPRINT. */
export function readImageHeader(
  octets: Uint8Array,
  fileSize: number,
  layout: number = TABLE_FINGERPRINT,
): Result<ImageHeader> {
  const refuse = (detail: string): Result<ImageHeader> => bad([imageFault("TABLE_IMAGE", detail)]);
  if (octets.length < IMAGE_HEADER_SIZE) return refuse("the header is cut off");

  const view = new DataView(octets.buffer, octets.byteOffset, IMAGE_HEADER_SIZE);
  const word = (offset: number): number => view.getUint32(offset, true);
  if (word(0) !== MAGIC[0] || word(4) !== MAGIC[1])
    return refuse("it does not begin like a saved table");
  if (!READ_VERSIONS.includes(word(VERSION)) || word(SPARE) !== 0)
    return refuse("its format version is not supported");
  if (word(LAYOUT) !== layout) {
    return bad([imageFault("TABLE_FINGERPRINT", `its layout is ${word(LAYOUT).toString(16)}`)]);
  }

  const used = word(USED);
  const planRows = word(PLAN_ROWS);
  if (used % 4 !== 0 || used > TABLE_SIZE_MAX || word(ROOT) % SEGMENT_ALIGN !== 0) {
    return refuse("its header has invalid sizes");
  }
  if (fileSize < imageSize({ used, planRows })) {
    return refuse(`it is truncated after ${fileSize} bytes`);
  }

  return good({
    root: word(ROOT) as Ref,
    used,
    planRows,
    savedAtSecs: word(TIME_LOW) + word(TIME_HIGH) * 2 ** 32,
    layout: word(LAYOUT),
    version: word(VERSION),
    digest: octets.slice(DIGEST, DIGEST + DIGEST_SIZE),
  });
}

/** Whether the memories, which have these digests, hold what was saved under `header` (F1). */
export function checkImage(
  header: ImageHeader,
  tableDigest: Uint8Array,
  rowsDigest: Uint8Array,
  digest: Digest,
): Fault | null {
  const head = encodeHeaderFields(header, header.savedAtSecs, header.layout, header.version);
  const expected = computeFileDigest(head, tableDigest, rowsDigest, digest);
  if (equalDigests(expected, 0, header.digest, 0)) return null;
  return imageFault("TABLE_IMAGE", "its checksum is wrong");
}

/** Returns a fault unless both memories are large enough. Call it before anything is read. */
export function checkImageFits(
  header: Pick<ImageHeader, "used" | "planRows">,
  views: TableViews,
  plans: Int32Array,
): Fault | null {
  const fits = header.used <= views.u8.length && header.planRows * PLAN_ROW_WORDS <= plans.length;
  return fits ? null : imageFault("TABLE_FULL", "the saved table is larger than the memory");
}

/** Covers the header in front of the digest and, through their own digests, both memories. */
function computeFileDigest(
  header: Uint8Array,
  tableDigest: Uint8Array,
  rowsDigest: Uint8Array,
  digest: Digest,
): Uint8Array {
  const parts = [header.subarray(0, DIGEST), tableDigest, rowsDigest];
  const input = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let offset = 0;
  for (const part of parts) {
    input.set(part, offset);
    offset += part.length;
  }
  return digest(input).slice(0, DIGEST_SIZE);
}

export function imageFault(
  key: "TABLE_IMAGE" | "TABLE_FINGERPRINT" | "TABLE_FULL",
  detail: string,
): Fault {
  return fault(key, { file: "", line: 0, column: 0 }, detail);
}
