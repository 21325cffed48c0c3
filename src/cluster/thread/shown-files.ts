// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the revision in force and the staged one as plain files that the server loads ("shows"
 * them). The layout of the folders and the invariants K2 and K3 are in store.ts.
 */

import {
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { makeFolder } from "../../base/system/folder.ts";
import type { StagedRevision } from "../../runtime/threads/cluster-messages.ts";
import { syncToDisk, writePieces } from "../../state/files/write-file.ts";
import {
  type ClusterState,
  currentRevision,
  stagedRevision,
} from "../../state/revision/changes.ts";
import {
  findRestoredRevision,
  formatRevisionStamp,
  JOINED_FILE,
  parseStampTree,
  SHARED_CONFIG_NAME,
  SHARED_FOLDER,
  SHARED_INCOMPLETE,
  SHARED_LOADED,
  STAGED_FOLDER,
  STAGED_LOADED,
  type Tree,
  treeText,
} from "../../state/revision/revision.ts";
import { forEachInBatches } from "./batches.ts";
import { type Files, writeDurable } from "./files.ts";

const RENAMES_AT_ONCE = 100;
/** Relative to the state folder. */
const NEXT_FOLDER = "cluster/next";

export async function showInForce(
  stateFolder: string,
  { tree, revisions }: ClusterState,
  read: Files["read"],
): Promise<boolean> {
  const latest = currentRevision(revisions);
  // A server that has lost its list of revisions keeps serving its files.
  if (latest === undefined) return false;

  // The content of the file `loaded`. If it is there already, config/ is up to date.
  const wantedText = formatRevisionStamp(
    latest.number,
    treeText(tree),
    findRestoredRevision(revisions, latest),
  );
  const loadedPath = join(stateFolder, SHARED_LOADED);
  const presentText = readTextOrEmpty(loadedPath);
  const marker = join(stateFolder, SHARED_INCOMPLETE);
  // After a crash during a replacement, it is unknown which revision each file belongs to.
  const isMixed = existsSync(marker);
  const isOutdated = wantedText !== presentText || isMixed;

  if (isOutdated) {
    const before = isMixed ? new Map() : parseStampTree(presentText);
    const writes = listChangedFiles(join(stateFolder, SHARED_FOLDER), before, tree, read);
    await replaceAll(
      stateFolder,
      [
        ...writes,
        { folder: stateFolder, path: SHARED_LOADED, read: async () => Buffer.from(wantedText) },
      ],
      marker,
    );
  }

  noteJoined(stateFolder);
  return isOutdated;
}

/** Creates the file which shows that this server has had a revision of a cluster. */
function noteJoined(stateFolder: string): void {
  const file = join(stateFolder, JOINED_FILE);
  try {
    if (!existsSync(file)) writeFileSync(file, "");
  } catch {
    // The file is needed only if the revisions are lost. It is written again with the next
    // revision.
  }
}

export async function showStaged(
  stateFolder: string,
  state: ClusterState,
  read: Files["read"],
): Promise<StagedRevision | null> {
  const revision = stagedRevision(state);
  if (revision === null) return null;

  const { number, rollout } = revision;
  const folder = join(stateFolder, STAGED_FOLDER);
  const wantedText = formatRevisionStamp(number, treeText(state.staged));
  const loadedPath = join(stateFolder, STAGED_LOADED);
  if (wantedText !== readTextOrEmpty(loadedPath)) {
    // A zone folder must not contain files of another revision.
    removeStaged(stateFolder);
    await replaceAll(stateFolder, listChangedFiles(folder, new Map(), state.staged, read), null);
    writePieces(loadedPath, [Buffer.from(wantedText)]);
  }
  return { revision: number, folder, share: rollout.percent / 100 };
}

/** Removes files that the revision in force does not have; false if there are none. */
export function removeOthers(stateFolder: string, tree: Tree): boolean {
  const folder = join(stateFolder, SHARED_FOLDER);
  const leftovers = listFilesBelow(folder).filter((path) => !tree.has(path));
  for (const path of leftovers) rmSync(join(folder, path));
  return leftovers.length > 0;
}

export function removeStaged(stateFolder: string): void {
  rmSync(join(stateFolder, STAGED_LOADED), { force: true });
  rmSync(join(stateFolder, STAGED_FOLDER), { recursive: true, force: true });
}

interface Replacement {
  readonly folder: string;
  readonly path: string;
  readonly read: () => Promise<Uint8Array>;
}

/** Lists the files that differ between two trees, azimuth.yaml last. */
function listChangedFiles(
  folder: string,
  before: Tree,
  after: Tree,
  read: Files["read"],
): readonly Replacement[] {
  return [...after]
    .filter(([path, digest]) => before.get(path) !== digest)
    .sort(([a], [b]) => Number(a === SHARED_CONFIG_NAME) - Number(b === SHARED_CONFIG_NAME))
    .map(([path, digest]) => ({ folder, path, read: () => read(digest) }));
}

/**
 * Writes all files to a temporary folder, and then renames them into place (K2). The file `marker`
 * exists while only some are replaced.
 */
async function replaceAll(
  stateFolder: string,
  files: readonly Replacement[],
  marker: string | null,
): Promise<void> {
  const nextFolder = join(stateFolder, NEXT_FOLDER);
  const moves = files.map((file, i) => ({ ...file, from: join(nextFolder, String(i)) }));

  try {
    await forEachInBatches(moves, async ({ from, read }) => writeDurable(from, await read()));

    if (marker !== null) writePieces(marker, []);
    for (const [i, { from, folder, path }] of moves.entries()) {
      // Yield now and then, because thousands of renames would delay heartbeats.
      if (i % RENAMES_AT_ONCE === RENAMES_AT_ONCE - 1) await turn();
      makeWay(folder, path);
      makeFolder(dirname(join(folder, path)), 0o700);
      renameSync(from, join(folder, path));
    }

    if (marker === null) return;
    syncToDisk(dirname(marker));
    rmSync(marker);
  } finally {
    rmSync(nextFolder, { recursive: true, force: true });
  }
}

/** Removes a file of an earlier revision where `path` needs a folder, and a folder where it is a file. */
function makeWay(folder: string, path: string): void {
  const parts = path.split("/");
  for (let count = 1; count <= parts.length; count += 1) {
    const prefix = join(folder, ...parts.slice(0, count));
    const isFolder = statSync(prefix, { throwIfNoEntry: false })?.isDirectory();
    // A parent of `path` is in the way if it is a file, and `path` itself if it is a folder.
    if (isFolder === (count === parts.length)) rmSync(prefix, { recursive: true });
  }
}

function listFilesBelow(folder: string): readonly string[] {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => !entry.isDirectory())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)));
}

export function readIfExists(path: string): Uint8Array | null {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

export function readTextOrEmpty(path: string): string {
  return new TextDecoder().decode(readIfExists(path) ?? new Uint8Array(0));
}
