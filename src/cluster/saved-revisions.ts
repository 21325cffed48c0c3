// SPDX-License-Identifier: Apache-2.0
/** The revisions in a state folder, for backups: a server may be writing there meanwhile. */
import { existsSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { decode } from "@msgpack/msgpack";
import { textOf } from "../base/common/text.ts";
import type { SavedCluster } from "../state/revision/changes.ts";
import {
  FILES_FOLDER,
  type FileDigest,
  parseTree,
  UPGRADED_FILE,
} from "../state/revision/revision.ts";
import { digestOf } from "./thread/files.ts";
import { openStore } from "./thread/store.ts";

const LIST = "cluster/revisions";

/**
 * The list of revisions and drains, and each file that it needs, by path below the state folder. The log
 * is left out: a restored one would lack votes that the server has given since.
 */
export async function* revisionFiles(stateFolder: string) {
  if (!existsSync(join(stateFolder, LIST))) return;
  const list = readFileSync(join(stateFolder, LIST));
  yield { path: LIST, octets: list };
  if (existsSync(join(stateFolder, UPGRADED_FILE)))
    yield { path: UPGRADED_FILE, octets: Buffer.alloc(0) };
  const seen = new Set<FileDigest>();
  const read = async (digest: FileDigest) => {
    const path = `${FILES_FOLDER}/${digest}`;
    const octets = await readFile(join(stateFolder, path));
    if (digestOf(octets) !== digest) throw new Error(`${join(stateFolder, path)} is damaged`);
    seen.add(digest);
    return { path, octets };
  };
  for (const { tree } of (decode(list) as SavedCluster).revisions) {
    if (seen.has(tree)) continue;
    const file = await read(tree);
    yield file;
    for (const digest of parseTree(textOf(file.octets))?.values() ?? []) {
      if (!seen.has(digest)) yield await read(digest);
    }
  }
}

/** Writes the revision in force as files that the server loads. Does nothing without revisions. */
export async function showRevision(stateFolder: string): Promise<void> {
  if (existsSync(join(stateFolder, LIST))) await (await openStore(stateFolder)).show();
}

/** The number of the last revision in a state folder; 0 if none can be read. */
export function lastRevisionIn(stateFolder: string): number {
  try {
    const { revisions } = decode(readFileSync(join(stateFolder, LIST))) as SavedCluster;
    return revisions.at(-1)?.number ?? 0;
  } catch {
    return 0;
  }
}
