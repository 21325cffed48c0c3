// SPDX-License-Identifier: Apache-2.0
/**
 * The file of the store in the cluster thread, which is its only writer in a cluster.
 *
 * Invariant
 *   F1  A file that was damaged, removed or replaced stops being shared at once. Nothing is applied to
 *       it or copied from it until it is known to be that of the cluster again.
 */
import { existsSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { RaftData, StoreChanged } from "../../runtime/threads/messages.ts";
import {
  type CopyTarget,
  copyAll,
  copyStore,
  type Page,
  type PageSource,
  readPage,
} from "../../state/store/copy.ts";
import {
  EMPTY_HEAD,
  type LocalHead,
  STORE_FILE,
  STORE_USED_FILE,
} from "../../state/store/database.ts";
import { type Cursor, openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import type { Result } from "../../state/store/transaction.ts";
import { syncPath } from "../thread/files.ts";
import type { Batch } from "./batch.ts";
import { type CallWrites, openWrites } from "./writes.ts";

/** Below the state folder: the last file that SQLite has found damaged. */
export const DAMAGED_FILE = "store.damaged.db";
/** Result codes of SQLite. The first ones end when the disk is repaired (../thread/disk.ts). */
const DISK_CODES: Readonly<Record<number, string>> = {
  8: "EROFS",
  10: "EIO",
  13: "ENOSPC",
  14: "EACCES",
};
const DAMAGE_CODES: ReadonlySet<number> = new Set([11, 26]);

/** Its methods that write are to be called one after the other. */
export interface StoreFile {
  readonly reader: StoreReader;
  head(): LocalHead;
  /** It is known to be the store of the cluster, as of some place in its log. */
  isShared(): boolean;
  setShared(isShared: boolean): void;
  /** It has all that the cluster has. So if it is empty, it is served as it is. */
  markComplete(): void;
  /** Called after each write, and when `isShared` changes. */
  onChange(listener: () => void): void;
  apply(batches: readonly Batch[], position: number): Promise<Result[][]>;
  /** For another server. */
  page(after: Cursor): Promise<Page>;
  /** An earlier file was damaged, and is still there. */
  hasDamaged(): boolean;
  /** Gives the same rows another version and position. */
  renumber(version: number, position: number): Promise<void>;
  /** Makes it equal to the source. Changes that a single server has made are set aside first. */
  copy(source: PageSource): Promise<LocalHead>;
  /** The same, for a source that can only give all its pages. */
  replace(source: PageSource): Promise<LocalHead>;
  /** Keeps a copy of the file, whose changes the cluster may lack. */
  setAside(): Promise<void>;
  /** A store in another folder, which is not served. */
  openOther(folder: string): StoreFile;
  /** Forces what was written to disk. */
  sync(): Promise<void>;
  /** F1. To be called now and then, and before writes that rely on the head. */
  check(): Promise<void>;
  close(): Promise<void>;
}

export interface StoreFileOptions extends Pick<RaftData, "stateFolder" | "storeEntry"> {
  readonly post: (report: StoreChanged) => void;
  readonly log: Pick<Log, "error" | "warn">;
}

export function openStoreFile(options: StoreFileOptions): StoreFile {
  const { stateFolder } = options;
  const call = openWrites(stateFolder, options.storeEntry);
  const { write, guarded, ...state } = watchFile(options, call);
  const target: CopyTarget = {
    merge: (...values) => call("merge", ...values),
    async beginCopy() {
      await call("beginCopy");
      return {
        add: (rows) => call("addToCopy", rows),
        finish: (...values) => call("finishCopy", ...values),
      };
    },
  };
  /** The head of the last one, so that a copy that fails again and again does not fill the disk. */
  let aside = "";
  const setAside = async (): Promise<void> => {
    const { version, digest } = state.head();
    if (aside === `${version} ${digest}`) return;
    const path = await write(() => call("setAside"));
    await syncPath(path);
    aside = `${version} ${digest}`;
    options.log.warn(
      { path },
      "the store has changes that the cluster may lack; they are saved in a separate file",
    );
  };
  const isOwn = (): boolean => state.head().position === 0 && state.head().version > 0;
  const replace: StoreFile["replace"] = async (source) => {
    if (isOwn()) await setAside();
    return write(() => copyAll(source, target));
  };
  return {
    ...state,
    setAside,
    replace,
    openOther: (folder) => openStoreFile({ ...options, stateFolder: folder, post() {} }),
    apply: (batches, position) => write(() => call("apply", batches, position)),
    page: (after) => guarded(async () => readPage(state.reader, after)),
    hasDamaged: () => existsSync(join(stateFolder, DAMAGED_FILE)),
    async renumber(version, position) {
      const { digest } = state.head();
      await write(() => call("merge", [], { version, digest }, position));
    },
    copy: (source) => (isOwn() ? replace(source) : write(() => copyStore(source, state, target))),
    async sync() {
      // SQLite has forced all to disk that is not in this file, and has no locks on it.
      await syncPath(join(stateFolder, `${STORE_FILE}-wal`));
      await syncPath(stateFolder);
    },
    async close() {
      state.reader.close();
      await call("close");
    },
  };
}

/** The head of the file, and whether it is still the same file. */
function watchFile({ stateFolder, post, log }: StoreFileOptions, call: CallWrites) {
  const path = join(stateFolder, STORE_FILE);
  const reader = openStoreReader(stateFolder);
  const listeners: (() => void)[] = [];
  const inodeNow = (): number => statSync(path, { throwIfNoEntry: false })?.ino ?? 0;
  let head = EMPTY_HEAD;
  let inode = 0;
  let isRead = false;
  let isShared = false;
  const setShared = (next: boolean): void => {
    isShared = next;
    for (const listener of listeners) listener();
  };
  const used = createUsedMark(stateFolder, post);
  const read = (): void => {
    inode ||= inodeNow();
    head = reader.head();
    if (head.version > 0) used.set();
    isRead = true;
  };
  const reopen = async (reason: string, isDamaged: boolean): Promise<void> => {
    log.error(`${path} ${reason}; it is fetched again from the cluster`);
    [head, inode] = [EMPTY_HEAD, 0];
    setShared(false);
    reader.close();
    await call("close");
    if (isDamaged) renameSync(path, join(stateFolder, DAMAGED_FILE));
    // They belong to the earlier file.
    for (const ending of ["-wal", "-shm"]) rmSync(`${path}${ending}`, { force: true });
    read();
  };
  const check = async (): Promise<void> => {
    if (!isRead) await guarded(async () => read());
    if (inode !== 0 && inode !== inodeNow()) await reopen("was removed or replaced", false);
  };
  const guarded = async <T>(work: () => Promise<T>): Promise<T> => {
    try {
      return await work();
    } catch (error) {
      const errcode = ((error as { errcode?: number }).errcode ?? 0) & 0xff;
      if (DAMAGE_CODES.has(errcode)) await reopen(`is damaged (${reasonOf(error)})`, true);
      if (errcode in DISK_CODES) Object.assign(error as Error, { code: DISK_CODES[errcode] });
      throw error;
    }
  };
  const write = <T>(work: () => Promise<T>): Promise<T> =>
    guarded(async () => {
      const result = await work();
      read();
      post({ kind: "store-changed" });
      setShared(isShared);
      return result;
    });
  try {
    read();
  } catch {
    // The first check meets the same error, and deals with it.
  }
  return {
    reader,
    head: () => head,
    isShared: () => isShared,
    setShared,
    markComplete: () => (head.version === 0 ? used.remove() : undefined),
    onChange: (listener: () => void): void => void listeners.push(listener),
    check,
    write,
    guarded,
  };
}

/** A disk that refuses is tried again with the next call. */
function createUsedMark(stateFolder: string, post: StoreFileOptions["post"]) {
  const path = join(stateFolder, STORE_USED_FILE);
  let exists = existsSync(path);
  const change = (wanted: boolean): void => {
    if (exists === wanted) return;
    try {
      if (wanted) writeFileSync(path, "");
      else rmSync(path, { force: true });
    } catch {
      return;
    }
    exists = wanted;
    if (!wanted) post({ kind: "store-changed" });
  };
  return { set: () => change(true), remove: () => change(false) };
}

/** Above every version that a store has had before: one version never stands for two contents. */
export function raisedVersion(version: number): number {
  return Math.max(version + 1, Date.now() * 100);
}
