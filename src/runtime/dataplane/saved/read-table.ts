// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the saved table from disk, as the first step of a start. The file holds an image of the
 * whole table, followed by increments: the changes appended since.
 *
 * The file is read directly into the shared memories, so there is never a second copy. It is hashed
 * piece by piece, while the octets are still in the processor's cache.
 */
import { createHash } from "node:crypto";
import { closeSync, fstatSync, openSync, readSync } from "node:fs";
import { join } from "node:path";
import type { Fault } from "../../../base/common/faults.ts";
import { reasonOf } from "../../../base/common/reason.ts";
import { TABLE_FINGERPRINT } from "../../../base/layout/gen/enums.ts";
import { sha256 } from "../../../base/system/digest.ts";
import {
  checkImage,
  checkImageFits,
  IMAGE_HEADER_SIZE,
  type ImageHeader,
  imageFault,
  imageSize,
  readImageHeader,
} from "../../../serving/table/image.ts";
import {
  applyIncrement,
  INCREMENT_HEAD_SIZE,
  readHeaderAfterIncrement,
  readIncrementSize,
} from "../../../serving/table/increment.ts";
import type { Memory } from "../memory.ts";
import { clearTable, type TableRead, viewImageParts, viewTableMemories } from "./saved.ts";
import { SAVED_TABLE_NAME } from "./saved-name.ts";

/** Octets that are read and hashed at once; four times as many take a tenth longer. */
const READ_SIZE = 256 * 1024;

/**
 * Reads the saved table of `folder` into empty memories, and checks its digest. It neither puts the
 * table in force nor verifies its structure: see `publishTable` and `verifyTable`. After a fault
 * the memories are empty.
 */
export function readTable(memory: Memory, folder: string): TableRead {
  return readTableFile(memory, join(folder, SAVED_TABLE_NAME));
}

/** Like `readTable`, for any file. Skips the increments that came into force after `untilSecs`. */
export function readTableFile(
  memory: Memory,
  file: string,
  untilSecs = Number.POSITIVE_INFINITY,
  layout: number = TABLE_FINGERPRINT,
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
    const readAndHash = (octets: Uint8Array): Uint8Array => readHashed(fd, octets);
    readFully(fd, head);
    const { value: header, faults } = readImageHeader(head, size, layout);
    if (header === null) return { header, faults };

    const sizeFault = checkImageFits(header, memory.table, memory.plans);
    if (sizeFault !== null) return { header: null, faults: [sizeFault] };

    // The two parts are views of the shared memories, which `readAndHash` fills from the file.
    const { table, rows } = viewImageParts(memory, header);
    const digests = [readAndHash(table), readAndHash(rows)] as const;
    const damage = checkImage(header, ...digests, sha256);

    // After a damaged image no increment is read, and `wrong` is that damage. Otherwise `wrong` is
    // the fault of an increment, or null.
    const incrementOctets = damage === null ? size - imageSize(header) : 0;
    const { last, wrong = damage } = readIncrements(fd, incrementOctets, memory, header, untilSecs);
    if (wrong === null) return { header: last, octets: size };

    clearTable(memory, last);
    return { header: null, faults: [wrong] };
  } finally {
    closeSync(fd);
  }
}

/**
 * Applies the increments in the next `size` octets of the file. Returns the header after the last
 * one applied, and a fault in `wrong`. An unfinished last increment is ignored.
 */
function readIncrements(
  fd: number,
  size: number,
  memory: Memory,
  image: ImageHeader,
  untilSecs: number,
): { readonly last: ImageHeader; readonly wrong?: Fault } {
  let last = image;
  const reportDamage = () => ({
    last,
    wrong: imageFault("TABLE_IMAGE", "a saved change is damaged"),
  });
  for (let left = size; left > 0; ) {
    const head = new Uint8Array(INCREMENT_HEAD_SIZE);
    readFully(fd, head);
    const length = readIncrementSize(head, left);
    if (length === "unfinished") break;
    if (length === "damaged") return reportDamage();

    const octets = new Uint8Array(length);
    octets.set(head);
    readFully(fd, octets.subarray(head.length));
    left -= length;

    const next = readHeaderAfterIncrement(octets, last, sha256);
    // `next` is null if the increment fails its check. At the end of the file that is an
    // interrupted write, which is ignored. Anywhere else it is damage.
    if (next === null && left > 0) return reportDamage();
    if (next === null || next.savedAtSecs > untilSecs) break;

    const sizeFault = checkImageFits(next, memory.table, memory.plans);
    if (sizeFault !== null) return { last, wrong: sizeFault };
    last = next;
    if (!applyIncrement(octets, next, viewTableMemories(memory))) return reportDamage();
  }
  return { last };
}

/** Fills `octets` from the file, and returns their SHA-256. */
function readHashed(fd: number, octets: Uint8Array): Uint8Array {
  const hash = createHash("sha256");
  for (let offset = 0; offset < octets.length; offset += READ_SIZE) {
    const part = octets.subarray(offset, offset + READ_SIZE);
    readFully(fd, part);
    hash.update(part);
  }
  return hash.digest();
}

/** Fills `octets` from the file. If the file ends early, the rest stays zero. */
function readFully(fd: number, octets: Uint8Array): void {
  let offset = 0;
  while (offset < octets.length) {
    const size = readSync(fd, octets, offset, octets.length - offset, null);
    if (size === 0) return;
    offset += size;
  }
}
