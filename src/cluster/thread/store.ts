// SPDX-License-Identifier: Apache-2.0
/**
 * The revisions on disk, and the latest one as files that the server loads.
 *
 *   files/<digest>   every file of every revision that is kept
 *   revisions        the list, and up to which entry of the log it goes
 *   config/          the latest revision, as an operator would have it
 *   loaded           its number and its list of files, when config/ is complete
 *   next/            files on their way into config/
 *   incomplete       is there while config/ has files of two revisions
 *   staged/          the revision that is rolled out in stages, in the same way
 *   staged-loaded    its number and its list of files, when staged/ is complete
 *
 * Invariants
 *   K1  A revision is added to the list only when all its files are on disk.
 *   K2  In config/ only changed files are replaced, each as a whole, and azimuth.yaml last. All are
 *       written before the first is replaced, so a full disk leaves the previous revision whole.
 *       The watcher leaves them alone until the revision is loaded (src/reconciler/reload/changed-files.ts).
 *   K3  Files of the previous revision are removed only when the latest one is in force. Until
 *       then, which may be long if the latest is refused, the previous revision has all its files.
 *       Only those go earlier whose paths the latest one needs as folders, or the other way round.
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
  savedOf,
  stagedRevision,
} from "../../state/revision/changes.ts";
import {
  FILES_FOLDER,
  type FileDigest,
  JOINED_FILE,
  loadedText,
  loadedTree,
  parseTree,
  type Revision,
  restoredBy,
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
  /** Takes an entry in; resolves when what it made is on disk. To be called one after the other. */
  apply(
    index: number,
    command: Command,
    snapshot?: SavedCluster["snapshot"],
    persist?: Persist,
  ): Promise<Outcome | null>;
  /** Makes config/ the revision in force; false if it was. Files that are no part of it stay. */
  show(): Promise<boolean>;
  /** The number of the revision in config/; 0 for none. */
  shown(): number;
  /** Makes staged/ the revision that is rolled out; null without one. Its files stay for a while. */
  showStaged(): Promise<StagedRevision | null>;
  /** Removes those, when nothing in force needs them any more (K3); false if there are none. */
  tidy(): boolean;
  treeOf(revision: Pick<Revision, "tree">): Promise<Tree>;
  /** Takes the state of another server, whose files are all there. */
  install(saved: SavedCluster): Promise<void>;
}

/** Files that are written at a time: the system waits for each one's disk. */
const AT_ONCE = 8;
const RENAMES_AT_ONCE = 100;
/** Below the state folder. */
const NEXT_FOLDER = "cluster/next";

/** The disk has damaged the list of revisions, or a file that it needs. */
export class StoreDamaged extends Error {}

/** Rejects with StoreDamaged, or with what the system has refused. */
export async function openStore(stateFolder: string): Promise<Store> {
  try {
    return await readStore(stateFolder);
  } catch (error) {
    const { errno, code, message } = error as NodeJS.ErrnoException;
    if (errno !== undefined && code !== "ENOENT") throw error;
    const folder = join(stateFolder, "cluster");
    throw new StoreDamaged(
      `${folder} is damaged (${message}): stop the server, move this folder away, and start it again. It then gets everything from the others; without others, apply your configuration again`,
    );
  }
}

/** For a server that gets everything again; what it serves stays. */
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
  const list = join(folder, "revisions");

  const treeOf: Store["treeOf"] = async ({ tree }) => {
    const found = parseTree(new TextDecoder().decode(await read(tree)));
    if (found === null) throw new Error(`${tree} is not a list of files`);
    return found;
  };
  const save = (what = state): void => {
    writePieces(list, [encode(savedOf(what))]);
  };
  const sweep = createSweeper(state, treeOf, retain);

  const treesOf = async (saved: SavedCluster): Promise<Pick<ClusterState, "tree" | "staged">> => {
    const of = async (revision: Revision | null): Promise<Tree> =>
      revision === null ? new Map() : treeOf(revision);
    return {
      tree: await of(currentRevision(saved.revisions) ?? null),
      staged: await of(stagedRevision(saved)),
    };
  };

  const before = readList(list);
  if (before !== null) {
    Object.assign(state, before, await treesOf(before));
    await removeLeftovers(stateFolder, before, sweep);
  }

  return {
    state,
    ...files,
    treeOf,
    async apply(index, command, snapshot = null, persist = (write) => write()) {
      const { revisions } = state;
      const outcome = applyCommand(state, index, command);
      if (state.index === index) state.snapshot = snapshot;
      if (outcome?.kind === "done" || outcome?.kind === "moved") await persist(async () => save());
      if (outcome?.kind !== "accepted") return outcome;
      await persist(async () => {
        await inTurn([...outcome.files], ([digest, octets]) => keep(digest, octets));
        // K1.
        save();
        if (isLess(revisions, state.revisions)) await sweep();
      });
      return outcome;
    },
    async install(saved) {
      const { revisions } = state;
      const trees = await treesOf(saved);
      const next = { ...state, ...NOTHING_SAVED, ...saved, ...trees, incoming: new Map() };
      // First to the disk: a state that is only in memory would not be fetched again.
      save(next);
      Object.assign(state, next);
      if (isLess(revisions, saved.revisions)) await sweep();
    },
    tidy: () => removeOthers(stateFolder, state.tree),
    show: () => showInForce(stateFolder, state, read),
    shown: () => Number.parseInt(textIn(join(stateFolder, SHARED_LOADED)), 10) || 0,
    showStaged: () => showStaged(stateFolder, state, read),
  };
}

/** Files of a rollout that has ended, and those that were sent for a change that was never made. */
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
 * Gives the function that removes files that no revision has any more. It counts their uses, because the
 * lists of all revisions take too long to read at each change.
 */
function createSweeper(state: ClusterState, treeOf: Store["treeOf"], retain: Files["retain"]) {
  const counted = new Set<FileDigest>();
  const uses = new Map<FileDigest, number>();
  const count = async (tree: FileDigest, by: 1 | -1): Promise<void> => {
    for (const digest of [tree, ...(await treeOf({ tree })).values()]) {
      const left = (uses.get(digest) ?? 0) + by;
      if (left === 0) uses.delete(digest);
      else uses.set(digest, left);
    }
    if (by === 1) counted.add(tree);
    else counted.delete(tree);
  };
  return async (): Promise<void> => {
    const retained = new Set(state.revisions.map(({ tree }) => tree));
    for (const tree of retained) if (!counted.has(tree)) await count(tree, 1);
    for (const tree of counted) if (!retained.has(tree)) await count(tree, -1);
    retain((digest) => uses.has(digest));
  };
}

async function showInForce(
  stateFolder: string,
  { tree, revisions }: ClusterState,
  read: Store["read"],
): Promise<boolean> {
  const latest = currentRevision(revisions);
  // Of a server that has lost its list the files go on serving.
  if (latest === undefined) return false;
  const wanted = loadedText(latest.number, treeText(tree), restoredBy(revisions, latest));
  const at = join(stateFolder, SHARED_LOADED);
  const present = textIn(at);
  const marker = join(stateFolder, SHARED_INCOMPLETE);
  // After a crash the list does not show which revision a file is of.
  const isMixed = existsSync(marker);
  const isOther = wanted !== present || isMixed;
  if (isOther) {
    const before = isMixed ? new Map() : loadedTree(present);
    const writes = changesOf(join(stateFolder, SHARED_FOLDER), before, tree, read);
    await replaceAll(
      stateFolder,
      [
        ...writes,
        { folder: stateFolder, path: SHARED_LOADED, read: async () => Buffer.from(wanted) },
      ],
      marker,
    );
  }
  noteJoined(stateFolder);
  return isOther;
}

function noteJoined(stateFolder: string): void {
  const file = join(stateFolder, JOINED_FILE);
  try {
    if (!existsSync(file)) writeFileSync(file, "");
  } catch {
    // It is needed only if the revisions are lost, and is written with the next one.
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
  const wanted = loadedText(number, treeText(state.staged));
  const at = join(stateFolder, STAGED_LOADED);
  if (wanted !== textIn(at)) {
    // A zone folder must not contain files of another revision.
    removeStaged(stateFolder);
    await replaceAll(stateFolder, changesOf(folder, new Map(), state.staged, read), null);
    writePieces(at, [Buffer.from(wanted)]);
  }
  return { revision: number, folder, share: rollout.percent / 100 };
}

/** Removes files that the revision in force does not have; false if there are none. */
function removeOthers(stateFolder: string, tree: Tree): boolean {
  const folder = join(stateFolder, SHARED_FOLDER);
  const left = filesBelow(folder).filter((path) => !tree.has(path));
  for (const path of left) rmSync(join(folder, path));
  return left.length > 0;
}

function removeStaged(stateFolder: string): void {
  rmSync(join(stateFolder, STAGED_LOADED), { force: true });
  rmSync(join(stateFolder, STAGED_FOLDER), { recursive: true, force: true });
}

/** Whether a revision is there no more. */
function isLess(before: readonly Revision[], after: readonly Revision[]): boolean {
  const trees = new Set(after.map(({ tree }) => tree));
  return before.some(({ tree }) => !trees.has(tree));
}

interface Replacement {
  readonly folder: string;
  readonly path: string;
  readonly read: () => Promise<Uint8Array>;
}

/** The files that differ, azimuth.yaml last. */
function changesOf(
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

/** K2. `marker`: a file that is there while only some are replaced. */
async function replaceAll(
  stateFolder: string,
  files: readonly Replacement[],
  marker: string | null,
): Promise<void> {
  const next = join(stateFolder, NEXT_FOLDER);
  const moves = files.map((file, i) => ({ ...file, from: join(next, String(i)) }));
  try {
    await inTurn(moves, async ({ from, read }) => writeDurable(from, await read()));
    if (marker !== null) writePieces(marker, []);
    for (const [i, { from, folder, path }] of moves.entries()) {
      // Thousands of files would delay heartbeats.
      if (i % RENAMES_AT_ONCE === RENAMES_AT_ONCE - 1) await turn();
      makeWay(folder, path);
      makeFolder(dirname(join(folder, path)), 0o700);
      renameSync(from, join(folder, path));
    }
    if (marker === null) return;
    syncFolder(dirname(marker));
    rmSync(marker);
  } finally {
    rmSync(next, { recursive: true, force: true });
  }
}

/** Removes a file of an earlier revision where `path` needs a folder, and a folder where it is a file. */
function makeWay(folder: string, path: string): void {
  const parts = path.split("/");
  for (let count = 1; count <= parts.length; count += 1) {
    const at = join(folder, ...parts.slice(0, count));
    const isFolder = statSync(at, { throwIfNoEntry: false })?.isDirectory();
    if (isFolder === (count === parts.length)) rmSync(at, { recursive: true });
  }
}

function filesBelow(folder: string): readonly string[] {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => !entry.isDirectory())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)));
}

export async function inTurn<T>(
  list: readonly T[],
  act: (one: T) => Promise<void>,
  atOnce = AT_ONCE,
): Promise<void> {
  for (let at = 0; at < list.length; at += atOnce) {
    // None goes on after a failure: the caller may try the same again.
    const results = await Promise.allSettled(list.slice(at, at + atOnce).map(act));
    for (const one of results) if (one.status === "rejected") throw one.reason;
  }
}

function readList(path: string): SavedCluster | null {
  const text = octetsIn(path);
  return text === null ? null : { ...NOTHING_SAVED, ...(decode(text) as SavedCluster) };
}

function octetsIn(path: string): Uint8Array | null {
  try {
    return readFileSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
}

function textIn(path: string): string {
  return new TextDecoder().decode(octetsIn(path) ?? new Uint8Array(0));
}
