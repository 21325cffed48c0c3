// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the saved table from the disk. This is the first step of a start.
 *
 * The file is read directly into the shared memories, so there is never a second copy. It is hashed
 * piece by piece, while the octets are still in the processor's cache.
 */
import { createHash } from "node:crypto";
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import type { Fault } from "../../../base/common/faults.ts";
import { reasonOf } from "../../../base/common/reason.ts";
import { sha256 } from "../../../base/system/digest.ts";
import {
  checkImage,
  IMAGE_HEADER_SIZE,
  type ImageHeader,
  imageFault,
  imageFits,
  imageSize,
  readImageHeader,
} from "../../../serving/table/image.ts";
import {
  applyIncrement,
  headerAfter,
  INCREMENT_HEAD_SIZE,
  incrementSize,
} from "../../../serving/table/increment.ts";
import { EARLIER_LAYOUTS, migrateTable } from "../../../serving/table/migrate.ts";
import type { Memory } from "../memory.ts";
import { clearTable, memoriesOf, partsOf, type TableRead } from "./saved.ts";
import { SAVED_TABLE_NAME } from "./saved-name.ts";

/** Octets that are read and hashed at once; four times as many take a tenth longer. */
const READ_SIZE = 256 * 1024;

/**
 * Reads the saved table of `folder` into empty memories, straight to its place, and compares its
 * digest. It is not in force then, and not verified: see publishTable and verifyTable. With a fault
 * the memories are empty.
 */
export function readTable(memory: Memory, folder: string): TableRead {
  return readTableFile(memory, join(folder, SAVED_TABLE_NAME));
}

/** The same of any file, without the increments that came into force after `untilSecs`. */
export function readTableFile(
  memory: Memory,
  file: string,
  untilSecs = Number.POSITIVE_INFINITY,
): TableRead {
  let fd: number;
  try {
    fd = openSync(file, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return { header: null, faults: [] };
    const detail = `${file} cannot be read: ${reasonOf(error)}`;
    return { header: null, faults: [imageFault("TABLE_IMAGE", detail)] };
  }
  try {
    const { size } = fstatSync(fd);
    const head = new Uint8Array(IMAGE_HEADER_SIZE);
    const hashed = (octets: Uint8Array): Uint8Array => readHashed(fd, octets);
    readFully(fd, head);
    const { value: header, faults } = readImageHeader(head, size, EARLIER_LAYOUTS);
    if (header === null) return { header, faults };
    const small = imageFits(header, memory.table, memory.plans);
    if (small !== null) return { header: null, faults: [small] };
    const { table, rows } = partsOf(memory, header);
    const digests = [hashed(table), hashed(rows)] as const;
    const damage = checkImage(header, ...digests, sha256);
    const left = damage === null ? size - imageSize(header) : 0;
    const { last, wrong = damage } = readIncrements(fd, left, memory, header, untilSecs);
    const present = wrong === null ? bringUpToDate(memory, last) : null;
    if (present !== null) return { header: present, octets: size };
    clearTable(memory, last);
    return { header: null, faults: [wrong ?? tooOld(header)] };
  } finally {
    closeSync(fd);
  }
}

/** Applies the increments in the next `size` octets of the file; gives the header after the last one. */
function readIncrements(
  fd: number,
  size: number,
  memory: Memory,
  image: ImageHeader,
  untilSecs: number,
): { readonly last: ImageHeader; readonly wrong?: Fault } {
  let last = image;
  const damaged = () => ({ last, wrong: imageFault("TABLE_IMAGE", "a saved change is damaged") });
  for (let left = size; left > 0; ) {
    const head = new Uint8Array(INCREMENT_HEAD_SIZE);
    readFully(fd, head);
    const length = incrementSize(head, left);
    if (length === "unfinished") break;
    if (length === "damaged") return damaged();
    const octets = new Uint8Array(length);
    octets.set(head);
    readFully(fd, octets.subarray(head.length));
    left -= length;
    const next = headerAfter(octets, last, sha256);
    if (next === null && left > 0) return damaged();
    if (next === null || next.savedAtSecs > untilSecs) break;
    const small = imageFits(next, memory.table, memory.plans);
    if (small !== null) return { last, wrong: small };
    last = next;
    if (!applyIncrement(octets, next, memoriesOf(memory))) return damaged();
  }
  return { last };
}

/** The header of what now stands in the memories; null if an earlier layout cannot be converted. */
function bringUpToDate(memory: Memory, header: ImageHeader): ImageHeader | null {
  if (!EARLIER_LAYOUTS.includes(header.layout)) return header;
  return migrateTable(header, memory.table, memory.plans);
}

function tooOld({ layout }: ImageHeader): Fault {
  const detail = `its layout ${layout.toString(16)} is not supported by this version`;
  return imageFault("TABLE_FINGERPRINT", detail);
}

/** Fills `octets` from the file; gives their SHA-256. */
function readHashed(fd: number, octets: Uint8Array): Uint8Array {
  const hash = createHash("sha256");
  for (let at = 0; at < octets.length; at += READ_SIZE) {
    const part = octets.subarray(at, at + READ_SIZE);
    readFully(fd, part);
    hash.update(part);
  }
  return hash.digest();
}

/** Fills `octets` from the file; what the file does not have stays zero. */
function readFully(fd: number, octets: Uint8Array): void {
  let at = 0;
  while (at < octets.length) {
    const size = readSync(fd, octets, at, octets.length - at, null);
    if (size === 0) return;
    at += size;
  }
}
