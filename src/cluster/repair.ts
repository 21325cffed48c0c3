// SPDX-License-Identifier: Apache-2.0
/**
 * Repairs the files of a cluster's shared configuration at a start, before anything reads them. A
 * truncated file is often still valid, and would be served.
 *
 * Each file is in the state folder twice: under its path, and under its digest
 * (src/cluster/thread/store.ts). If one of the two is missing or truncated, it is rewritten from
 * the other.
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
  parseStampTree,
  SHARED_CONFIG_NAME,
  SHARED_FOLDER,
  SHARED_LOADED,
  STAGED_FOLDER,
  STAGED_LOADED,
} from "../state/revision/revision.ts";

/** Returns a log message for each damaged file. Does nothing in a folder without a revision. */
export function repairSharedFiles(stateFolder: string): readonly string[] {
  const revisions = [
    [SHARED_LOADED, SHARED_FOLDER],
    [STAGED_LOADED, STAGED_FOLDER],
  ] as const;
  return revisions.flatMap(([list, folder]) => {
    const tree = parseStampTree(textOf(readOrEmpty(join(stateFolder, list))));
    return [...tree].flatMap(([path, digest]) => {
      const file = join(stateFolder, folder, path);
      try {
        return repairFile(file, join(stateFolder, FILES_FOLDER, digest), digest, path) ?? [];
      } catch (error) {
        return `${file} is damaged, and could not be repaired: ${reasonOf(error)}`;
      }
    });
  });
}

/** Repairs `file` or its `copy`, and returns a log message; null if there is nothing to repair. */
function repairFile(file: string, copy: string, digest: string, path: string): string | null {
  const isConfig = path === SHARED_CONFIG_NAME;
  // Zone files are only compared by size, because reading them all would delay the first answer.
  if (!isConfig && readFileSize(file) >= 0 && readFileSize(file) === readFileSize(copy))
    return null;

  const [fileOctets, copyOctets] = [readOrEmpty(file), readOrEmpty(copy)];
  const isIntact = (location: string, octets: Uint8Array) =>
    readFileSize(location) >= 0 && octetsDigest(octets) === digest;
  if (isIntact(file, fileOctets))
    return isIntact(copy, copyOctets) ? null : rewriteFile(copy, fileOctets);
  if (!isIntact(copy, copyOctets))
    return `${copy} is damaged, and ${file} may be damaged too: copy both from another server`;

  // A zone file that differs in another way is left alone, because it may be the only copy of
  // some records.
  const isTruncated = Buffer.compare(fileOctets, copyOctets.subarray(0, fileOctets.length)) === 0;
  return isTruncated || isConfig ? rewriteFile(file, copyOctets) : null;
}

function rewriteFile(file: string, octets: Uint8Array): string {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  writePieces(file, [octets]);
  return `${file} was missing or damaged, and is written again`;
}

function readFileSize(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.size ?? -1;
}

function readOrEmpty(file: string): Uint8Array {
  const content = readRegular(file);
  return typeof content === "string" ? new Uint8Array(0) : content;
}
