// SPDX-License-Identifier: Apache-2.0
/**
 * Repairs the files of a shared configuration at a start, before anything reads them. A file that was
 * cut short is often valid, and would be served.
 *
 * Each file is in the state folder twice: under its path, and under its digest (src/cluster/thread/store.ts).
 * Whichever is missing or cut short is written again from the other one.
 */
import { mkdirSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { reasonOf } from "../base/common/reason.ts";
import { textOf } from "../base/common/text.ts";
import { readRegular } from "../base/system/file.ts";
import { octetsDigest } from "../state/config/text-digest.ts";
import { writePieces } from "../state/files/write-file.ts";
import {
  FILES_FOLDER,
  loadedTree,
  SHARED_CONFIG_NAME,
  SHARED_FOLDER,
  SHARED_LOADED,
  STAGED_FOLDER,
  STAGED_LOADED,
} from "../state/revision/revision.ts";

/** Gives a line for the log about each damaged file. Does nothing in a folder without a revision. */
export function repairShared(stateFolder: string): readonly string[] {
  const revisions = [
    [SHARED_LOADED, SHARED_FOLDER],
    [STAGED_LOADED, STAGED_FOLDER],
  ] as const;
  return revisions.flatMap(([list, folder]) => {
    const tree = loadedTree(textOf(octetsIn(join(stateFolder, list))));
    return [...tree].flatMap(([path, digest]) => {
      const file = join(stateFolder, folder, path);
      try {
        return repair(file, join(stateFolder, FILES_FOLDER, digest), digest, path) ?? [];
      } catch (error) {
        return `${file} is damaged, and could not be repaired: ${reasonOf(error)}`;
      }
    });
  });
}

/** Null if there is nothing to repair. */
function repair(file: string, copy: string, digest: string, path: string): string | null {
  const isConfig = path === SHARED_CONFIG_NAME;
  // To read all zones would delay the first answer.
  if (!isConfig && sizeOf(file) >= 0 && sizeOf(file) === sizeOf(copy)) return null;
  const [present, whole] = [octetsIn(file), octetsIn(copy)];
  const isWhole = (at: string, octets: Uint8Array) =>
    sizeOf(at) >= 0 && octetsDigest(octets) === digest;
  if (isWhole(file, present)) return isWhole(copy, whole) ? null : write(copy, present);
  if (!isWhole(copy, whole))
    return `${copy} is damaged, and ${file} may be damaged too: copy both from another server`;
  // Other differences of a zone file stay: `azimuth zone flush` of release 0.2.0 wrote updates there.
  const isCut = Buffer.compare(present, whole.subarray(0, present.length)) === 0;
  return isCut || isConfig ? write(file, whole) : null;
}

function write(file: string, octets: Uint8Array): string {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  writePieces(file, [octets]);
  return `${file} was missing or damaged, and is written again`;
}

function sizeOf(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.size ?? -1;
}

function octetsIn(file: string): Uint8Array {
  const read = readRegular(file);
  return typeof read === "string" ? new Uint8Array(0) : read;
}
