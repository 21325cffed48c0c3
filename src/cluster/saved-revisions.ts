// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the revisions of a cluster's configuration from a state folder, for backups and restores. A
 * server may be writing there at the same time.
 */
import { existsSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { decode } from "@msgpack/msgpack";
import { textOf } from "../base/common/text.ts";
import type { SavedCluster } from "../state/revision/changes.ts";
import { FILES_FOLDER, type FileDigest, parseTree } from "../state/revision/revision.ts";
import { digestOf } from "./thread/files.ts";
import { openStore } from "./thread/store.ts";

const REVISIONS_FILE = "cluster/revisions";

/**
 * Yields the list of revisions and drains, and each file that it refers to, with paths relative to
 * the state folder. The Raft log is left out, because a restored one would lack the votes that the
 * server has cast since.
 */
export async function* readRevisionFiles(stateFolder: string) {
  if (!existsSync(join(stateFolder, REVISIONS_FILE))) return;
  const list = readFileSync(join(stateFolder, REVISIONS_FILE));
  yield { path: REVISIONS_FILE, octets: list };

  const seen = new Set<FileDigest>();
  const readVerified = async (digest: FileDigest) => {
    const path = `${FILES_FOLDER}/${digest}`;
    const octets = await readFile(join(stateFolder, path));
    if (digestOf(octets) !== digest) throw new Error(`${join(stateFolder, path)} is damaged`);
    seen.add(digest);
    return { path, octets };
  };

  for (const { tree } of (decode(list) as SavedCluster).revisions) {
    if (seen.has(tree)) continue;
    const file = await readVerified(tree);
    yield file;
    for (const digest of parseTree(textOf(file.octets))?.values() ?? []) {
      if (!seen.has(digest)) yield await readVerified(digest);
    }
  }
}

/** Writes the revision in force as files that the server loads. Does nothing without revisions. */
export async function showRevision(stateFolder: string): Promise<void> {
  if (existsSync(join(stateFolder, REVISIONS_FILE))) await (await openStore(stateFolder)).show();
}

/** The number of the last revision in a state folder; 0 if none can be read. */
export function readLastRevisionNumber(stateFolder: string): number {
  return readRevisions(stateFolder).at(-1)?.number ?? 0;
}

/** Returns none if they cannot be read. */
export function readRevisions(stateFolder: string): SavedCluster["revisions"] {
  try {
    return (decode(readFileSync(join(stateFolder, REVISIONS_FILE))) as SavedCluster).revisions;
  } catch {
    return [];
  }
}
