// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the files of the revisions that this server keeps in its state folder. Each file is stored
 * under its digest. So is each tree, which is the list of a revision's paths and digests.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { digestOf } from "../../cluster/thread/files.ts";
import {
  FILES_FOLDER,
  type FileDigest,
  parseTree,
  type Tree,
} from "../../state/revision/revision.ts";

export function readKeptTree(folder: string, digest: FileDigest): Tree {
  return parseTree(readKeptFile(folder, digest).toString()) ?? new Map();
}

export function readKeptFile(folder: string, digest: FileDigest): Buffer {
  if (digest === "") return Buffer.alloc(0);
  const octets = explainMissingFile(() => readFileSync(join(folder, FILES_FOLDER, digest)));
  if (digestOf(octets) !== digest) throw new Error(`the file with the digest ${digest} is damaged`);
  return octets;
}

/** Runs `access`, and explains a missing file: a follower gets no files of earlier revisions. */
export function explainMissingFile<T>(access: () => T): T {
  try {
    return access();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    throw new Error("this server does not have the files of both revisions: ask another one");
  }
}
