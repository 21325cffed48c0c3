// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the cluster state and its revisions of the configuration on disk, and writes the revision
 * in force as plain files that the server loads ("shows" it). A "tree" is the list of a revision's
 * files with their digests. This is not the store of changes made at run time (../store). The
 * layout below `cluster/` in the state folder:
 *
 *   files/<digest>   every file of every revision that is kept
 *   revisions        the list of revisions, and the index of the last log entry that it includes
 *   config/          the revision in force, as an operator would write it
 *   loaded           its number and its list of files, when config/ is complete
 *   next/            files on their way into config/
 *   incomplete       exists while config/ has files of two revisions
 *   staged/          the revision that is rolled out in stages, in the same way
 *   staged-loaded    its number and its list of files, when staged/ is complete
 *
 * Invariants
 *   K1  A revision is added to the list only when all its files are on disk.
 *   K2  In config/ only changed files are replaced, each atomically, and azimuth.yaml last. All are
 *       written before the first is replaced, so a full disk leaves the previous revision intact.
 *       The watcher ignores them until the revision is loaded
 *       (src/reconciler/reload/changed-files.ts).
 *   K3  Files of the previous revision are removed only when the latest one is in force. Until
 *       then, which may be long if the latest is refused, the previous revision keeps all its
 *       files. The exception is a file whose path the latest one needs as a folder, or the reverse.
 *       The removal may change what a path means, so the configuration is loaded once more.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { decode, encode } from "@msgpack/msgpack";
import type { StagedRevision } from "../../runtime/threads/cluster-messages.ts";
import { writePieces } from "../../state/files/write-file.ts";
import {
  applyCommand,
  type ClusterState,
  type Command,
  createClusterState,
  currentRevision,
  NOTHING_SAVED,
  type Outcome,
  type SavedCluster,
  stagedRevision,
  toSavedCluster,
} from "../../state/revision/changes.ts";
import {
  FILES_FOLDER,
  type FileDigest,
  parseTree,
  type Revision,
  SHARED_LOADED,
  type Tree,
} from "../../state/revision/revision.ts";
import { forEachInBatches } from "./batches.ts";
import { isDiskError, type Persist } from "./disk.ts";
import { type Files, openFiles } from "./files.ts";
import {
  readIfExists,
  readTextOrEmpty,
  removeOthers,
  removeStaged,
  showInForce,
  showStaged,
} from "./shown-files.ts";

export interface Store extends Omit<Files, "retain"> {
  readonly state: ClusterState;
  /**
   * Applies a log entry, and resolves when the result is on disk. Calls must not overlap.
   * `snapshot` describes the Raft log at this entry, and is saved with the state. `persist` wraps
   * each write, and may retry it. The result is null for a command without an outcome, such as a
   * part of a file.
   */
  apply(
    index: number,
    command: Command,
    snapshot?: SavedCluster["snapshot"],
    persist?: Persist,
  ): Promise<Outcome | null>;
  /**
   * Writes the revision in force to config/. Returns false if it was already there. Files that are
   * not part of it stay until `tidy`.
   */
  show(): Promise<boolean>;
  /** The number of the revision in config/; 0 for none. */
  shown(): number;
  /**
   * Writes the staged revision to staged/, and describes it; null without one. Its files stay for a
   * while after the rollout.
   */
  showStaged(): Promise<StagedRevision | null>;
  /**
   * Removes the files in config/ that the revision in force does not have (K3). Returns false if
   * there are none.
   */
  tidy(): boolean;
  treeOf(revision: Pick<Revision, "tree">): Promise<Tree>;
  /** Adopts the state of another server. All its files must already be here. */
  install(saved: SavedCluster): Promise<void>;
}

/** The list of revisions, or a file that it needs, is damaged. */
export class StoreDamaged extends Error {}

/** Rejects with `StoreDamaged`, or with an error of the file system. */
export async function openStore(stateFolder: string): Promise<Store> {
  try {
    return await readStore(stateFolder);
  } catch (error) {
    const { errno, code, message } = error as NodeJS.ErrnoException;
    // Anything but an error of a system call means damage, and so does a missing file.
    if (errno !== undefined && code !== "ENOENT") throw error;
    const folder = join(stateFolder, "cluster");
    throw new StoreDamaged(
      `${folder} is damaged (${message}): stop the server, move this folder away, and start it again. It then gets everything from the others; without others, apply your configuration again`,
    );
  }
}

/**
 * Deletes the saved revisions, for a server that fetches them again. The files that it serves stay.
 */
export function forgetRevisions(stateFolder: string): void {
  for (const name of ["revisions", "files"]) {
    rmSync(join(stateFolder, "cluster", name), { recursive: true, force: true });
  }
}

async function readStore(stateFolder: string): Promise<Store> {
  const folder = join(stateFolder, "cluster");
  const { retain, ...files } = openFiles(join(stateFolder, FILES_FOLDER));
  const { keep, read } = files;
  const state = createClusterState();
  const listPath = join(folder, "revisions");

  const treeOf: Store["treeOf"] = async ({ tree }) => {
    const parsed = parseTree(new TextDecoder().decode(await read(tree)));
    if (parsed === null) throw new Error(`${tree} is not a list of files`);
    return parsed;
  };

  const save = (toSave = state): void => {
    writePieces(listPath, [encode(toSavedCluster(toSave))]);
  };
  const sweep = createSweeper(state, treeOf, retain);

  const readTrees = async (saved: SavedCluster): Promise<Pick<ClusterState, "tree" | "staged">> => {
    const readTree = async (revision: Revision | null): Promise<Tree> =>
      revision === null ? new Map() : treeOf(revision);
    return {
      tree: await readTree(currentRevision(saved.revisions) ?? null),
      staged: await readTree(stagedRevision(saved)),
    };
  };

  const savedState = readList(listPath);
  if (savedState !== null) {
    Object.assign(state, savedState, await readTrees(savedState));
    await removeLeftovers(stateFolder, savedState, sweep);
  }

  return {
    state,
    ...files,
    treeOf,
    async apply(index, command, snapshot = null, persist = (write) => write()) {
      const { revisions } = state;
      const outcome = applyCommand(state, index, command);
      if (state.index === index) state.snapshot = snapshot;

      // "done" and "moved" change only the list. "accepted" is a new revision, which brings files
      // too.
      if (outcome?.kind === "done" || outcome?.kind === "moved") await persist(async () => save());
      if (outcome?.kind !== "accepted") return outcome;

      await persist(async () => {
        await forEachInBatches([...outcome.files], ([digest, octets]) => keep(digest, octets));
        // The list is saved only after the files (K1).
        save();
        if (hasDroppedRevision(revisions, state.revisions)) await sweep();
      });
      return outcome;
    },
    async install(saved) {
      const { revisions } = state;
      const trees = await readTrees(saved);
      const next = { ...state, ...NOTHING_SAVED, ...saved, ...trees, incoming: new Map() };

      // Save first, because a state that is only in memory would not be fetched again.
      save(next);
      Object.assign(state, next);
      if (hasDroppedRevision(revisions, saved.revisions)) await sweep();
    },
    tidy: () => removeOthers(stateFolder, state.tree),
    show: () => showInForce(stateFolder, state, read),
    shown: () => Number.parseInt(readTextOrEmpty(join(stateFolder, SHARED_LOADED)), 10) || 0,
    showStaged: () => showStaged(stateFolder, state, read),
  };
}

/**
 * Removes the files of a rollout that has ended, and those uploaded for a change that was never
 * made.
 */
async function removeLeftovers(
  stateFolder: string,
  saved: SavedCluster,
  sweep: () => Promise<void>,
): Promise<void> {
  try {
    if (stagedRevision(saved) === null) removeStaged(stateFolder);
    await sweep();
  } catch (error) {
    // On a read-only disk they stay.
    if (!isDiskError(error)) throw error;
  }
}

/**
 * Returns a function that removes the files which no revision uses any more. It keeps reference
 * counts, because reading the lists of all revisions at each change would take too long.
 */
function createSweeper(state: ClusterState, treeOf: Store["treeOf"], retain: Files["retain"]) {
  const countedTrees = new Set<FileDigest>();
  const uses = new Map<FileDigest, number>();

  const countUses = async (tree: FileDigest, delta: 1 | -1): Promise<void> => {
    for (const digest of [tree, ...(await treeOf({ tree })).values()]) {
      const useCount = (uses.get(digest) ?? 0) + delta;
      if (useCount === 0) uses.delete(digest);
      else uses.set(digest, useCount);
    }
    if (delta === 1) countedTrees.add(tree);
    else countedTrees.delete(tree);
  };

  return async (): Promise<void> => {
    const retained = new Set(state.revisions.map(({ tree }) => tree));
    for (const tree of retained) if (!countedTrees.has(tree)) await countUses(tree, 1);
    for (const tree of countedTrees) if (!retained.has(tree)) await countUses(tree, -1);
    retain((digest) => uses.has(digest));
  };
}

function hasDroppedRevision(before: readonly Revision[], after: readonly Revision[]): boolean {
  const trees = new Set(after.map(({ tree }) => tree));
  return before.some(({ tree }) => !trees.has(tree));
}

function readList(path: string): SavedCluster | null {
  const octets = readIfExists(path);
  return octets === null ? null : { ...NOTHING_SAVED, ...(decode(octets) as SavedCluster) };
}
