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
import { decode, encode } from "@msgpack/msgpack";
import { makeFolder } from "../../base/system/folder.ts";
import type { StagedRevision } from "../../runtime/threads/messages.ts";
import { syncFolder, writePieces } from "../../state/files/write-file.ts";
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
  findRestoredRevision,
  formatRevisionStamp,
  JOINED_FILE,
  parseStampTree,
  parseTree,
  type Revision,
  SHARED_CONFIG_NAME,
  SHARED_FOLDER,
  SHARED_INCOMPLETE,
  SHARED_LOADED,
  STAGED_FOLDER,
  STAGED_LOADED,
  type Tree,
  treeText,
} from "../../state/revision/revision.ts";
import { isDiskError, type Persist } from "./disk.ts";
import { type Files, openFiles, writeDurable } from "./files.ts";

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

/** How many files are written in parallel, since each write waits for the disk. */
const AT_ONCE = 8;
const RENAMES_AT_ONCE = 100;
/** Relative to the state folder. */
const NEXT_FOLDER = "cluster/next";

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

async function showInForce(
  stateFolder: string,
  { tree, revisions }: ClusterState,
  read: Store["read"],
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

async function showStaged(
  stateFolder: string,
  state: ClusterState,
  read: Store["read"],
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
function removeOthers(stateFolder: string, tree: Tree): boolean {
  const folder = join(stateFolder, SHARED_FOLDER);
  const leftovers = listFilesBelow(folder).filter((path) => !tree.has(path));
  for (const path of leftovers) rmSync(join(folder, path));
  return leftovers.length > 0;
}

function removeStaged(stateFolder: string): void {
  rmSync(join(stateFolder, STAGED_LOADED), { force: true });
  rmSync(join(stateFolder, STAGED_FOLDER), { recursive: true, force: true });
}

/** Whether a revision has been dropped from the list. */
function hasDroppedRevision(before: readonly Revision[], after: readonly Revision[]): boolean {
  const trees = new Set(after.map(({ tree }) => tree));
  return before.some(({ tree }) => !trees.has(tree));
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
  read: Store["read"],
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
    syncFolder(dirname(marker));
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

/** Runs `act` for all items, `atOnce` at a time. */
export async function forEachInBatches<T>(
  list: readonly T[],
  act: (one: T) => Promise<void>,
  atOnce = AT_ONCE,
): Promise<void> {
  for (let start = 0; start < list.length; start += atOnce) {
    // Wait for the whole batch even after a failure, because the caller may retry the same items.
    const results = await Promise.allSettled(list.slice(start, start + atOnce).map(act));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }
}

function readList(path: string): SavedCluster | null {
  const octets = readIfExists(path);
  return octets === null ? null : { ...NOTHING_SAVED, ...(decode(octets) as SavedCluster) };
}

function readIfExists(path: string): Uint8Array | null {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

function readTextOrEmpty(path: string): string {
  return new TextDecoder().decode(readIfExists(path) ?? new Uint8Array(0));
}
