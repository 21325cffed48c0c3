// SPDX-License-Identifier: Apache-2.0
/**
 * Owns the SQLite file of the store in the cluster thread, which is its only writer in a cluster.
 * It applies batches, copies the store from other servers, and notices a damaged or replaced file.
 * The file is "shared" while it is known to be the store of the cluster.
 *
 * Invariant
 *   F1  A file that was damaged, removed or replaced stops being shared at once. Nothing is applied
 *       to it or copied from it until it is shared again.
 */
import { existsSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/common/reason.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { RaftData, StoreChanged } from "../../runtime/threads/cluster-messages.ts";
import {
  type CopyTarget,
  copyStore,
  copyWholeStore,
  type Page,
  type PageSource,
  readCopyPage,
} from "../../state/store/copy.ts";
import {
  EMPTY_HEAD,
  type LocalHead,
  STORE_FILE,
  STORE_USED_FILE,
} from "../../state/store/database.ts";
import { type Cursor, openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import type { Result } from "../../state/store/transaction.ts";
import { syncIfPresent } from "../thread/files.ts";
import type { Batch } from "./batch.ts";
import { type CallWrites, openWrites } from "./writes.ts";

/** The name in the state folder under which the last damaged file is kept. */
export const DAMAGED_FILE = "store.damaged.db";
/**
 * SQLite's result codes for disk errors, with the matching system codes. They end when the disk is
 * repaired (../thread/disk.ts).
 */
const DISK_CODES: Readonly<Record<number, string>> = {
  8: "EROFS",
  10: "EIO",
  13: "ENOSPC",
  14: "EACCES",
};
/** SQLITE_CORRUPT and SQLITE_NOTADB. */
const DAMAGE_CODES: ReadonlySet<number> = new Set([11, 26]);

/** Calls of its writing methods must not overlap. */
export interface StoreFile {
  readonly reader: StoreReader;
  /** The version and digest of the rows, and the position in the cluster's log. */
  head(): LocalHead;
  /** True if the file is known to be the store of the cluster, as of some position in its log. */
  isShared(): boolean;
  setShared(isShared: boolean): void;
  /**
   * Declares that the file has everything that the cluster has. So if it is empty, it may be served
   * as empty.
   */
  markComplete(): void;
  /** The listener is called after each write, and when `isShared` changes. */
  onChange(listener: () => void): void;
  /** Applies the batches, and records that the file has reached this position in the log. */
  apply(batches: readonly Batch[], position: number): Promise<Result[][]>;
  /** Reads a page of rows for another server. */
  page(after: Cursor): Promise<Page>;
  /** True if an earlier, damaged file is still in the state folder. */
  hasDamaged(): boolean;
  /** Gives the same rows another version and position. */
  renumber(version: number, position: number): Promise<void>;
  /**
   * Makes the file equal to the source. Changes that it got as a single server are set aside first.
   */
  copy(source: PageSource): Promise<LocalHead>;
  /** Like `copy`, for a source that can only send all its pages. */
  replace(source: PageSource): Promise<LocalHead>;
  /** Keeps a copy of the file, whose changes the cluster may lack. */
  setAside(): Promise<void>;
  /** Opens a store in another folder, which is not served. */
  openOther(folder: string): StoreFile;
  /** Forces what was written to disk. */
  sync(): Promise<void>;
  /**
   * Detects a damaged or replaced file (F1). Call it periodically, and before writes that rely on
   * the head.
   */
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

  /**
   * The head of the last copy that was set aside, so that repeated failures do not fill the disk
   * with copies.
   */
  let lastAsideHead = "";
  const setAside = async (): Promise<void> => {
    const { version, digest } = state.head();
    if (lastAsideHead === `${version} ${digest}`) return;

    const path = await write(() => call("setAside"));
    await syncIfPresent(path);
    lastAsideHead = `${version} ${digest}`;
    options.log.warn(
      { path },
      "the store has changes that the cluster may lack; they are saved in a separate file",
    );
  };

  // The file has rows, but no position in the log of any cluster.
  const isOfSingleServer = (): boolean => state.head().position === 0 && state.head().version > 0;
  const replace: StoreFile["replace"] = async (source) => {
    if (isOfSingleServer()) await setAside();
    return write(() => copyWholeStore(source, target));
  };

  return {
    ...state,
    setAside,
    replace,
    openOther: (folder) => openStoreFile({ ...options, stateFolder: folder, post() {} }),
    apply: (batches, position) => write(() => call("apply", batches, position)),
    page: (after) => guarded(async () => readCopyPage(state.reader, after)),
    hasDamaged: () => existsSync(join(stateFolder, DAMAGED_FILE)),
    async renumber(version, position) {
      const { digest } = state.head();
      await write(() => call("merge", [], { version, digest }, position));
    },
    copy: (source) =>
      isOfSingleServer() ? replace(source) : write(() => copyStore(source, state, target)),
    async sync() {
      // SQLite has already synced everything outside its WAL file, and holds no locks on that one.
      await syncIfPresent(join(stateFolder, `${STORE_FILE}-wal`));
      await syncIfPresent(stateFolder);
    },
    async close() {
      state.reader.close();
      await call("close");
    },
  };
}

/**
 * Tracks the head of the file, and reopens the file if it is damaged or replaced. `guarded` and
 * `write` wrap each access to it.
 */
function watchFile({ stateFolder, post, log }: StoreFileOptions, call: CallWrites) {
  const path = join(stateFolder, STORE_FILE);
  const reader = openStoreReader(stateFolder);
  const listeners: (() => void)[] = [];
  const readInode = (): number => statSync(path, { throwIfNoEntry: false })?.ino ?? 0;

  let head = EMPTY_HEAD;
  // The inode of the open file; 0 while there is none. Another one means that the file was
  // replaced.
  let inode = 0;
  let isRead = false;
  let isShared = false;

  const setShared = (next: boolean): void => {
    isShared = next;
    for (const listener of listeners) listener();
  };

  const usedMark = createUsedMark(stateFolder, post);
  const readHead = (): void => {
    inode ||= readInode();
    head = reader.head();
    if (head.version > 0) usedMark.set();
    isRead = true;
  };

  const reopen = async (reason: string, isDamaged: boolean): Promise<void> => {
    log.error(`${path} ${reason}; it is fetched again from the cluster`);
    [head, inode] = [EMPTY_HEAD, 0];
    setShared(false);
    reader.close();
    await call("close");

    if (isDamaged) renameSync(path, join(stateFolder, DAMAGED_FILE));
    // These files belong to the old database.
    for (const ending of ["-wal", "-shm"]) rmSync(`${path}${ending}`, { force: true });
    readHead();
  };

  const check = async (): Promise<void> => {
    if (!isRead) await guarded(async () => readHead());
    if (inode !== 0 && inode !== readInode()) await reopen("was removed or replaced", false);
  };

  // Runs an access to the file. A damaged file is moved away, and a disk error gets its system
  // code. The error is thrown in any case.
  const guarded = async <T>(work: () => Promise<T>): Promise<T> => {
    try {
      return await work();
    } catch (error) {
      // The low byte of an extended result code of SQLite is the primary code.
      const errcode = ((error as { errcode?: number }).errcode ?? 0) & 0xff;
      if (DAMAGE_CODES.has(errcode)) await reopen(`is damaged (${reasonOf(error)})`, true);
      if (errcode in DISK_CODES) Object.assign(error as Error, { code: DISK_CODES[errcode] });
      throw error;
    }
  };

  const write = <T>(work: () => Promise<T>): Promise<T> =>
    guarded(async () => {
      const result = await work();
      readHead();
      post({ kind: "store-changed" });
      // The value stays the same; this notifies the listeners.
      setShared(isShared);
      return result;
    });

  try {
    readHead();
  } catch {
    // The first `check` hits the same error, and handles it.
  }

  return {
    reader,
    head: () => head,
    isShared: () => isShared,
    setShared,
    markComplete: () => (head.version === 0 ? usedMark.remove() : undefined),
    onChange: (listener: () => void): void => void listeners.push(listener),
    check,
    write,
    guarded,
  };
}

/**
 * Maintains the marker file which shows that the store has had content. After a disk error, the
 * next call tries again.
 */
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

/**
 * Returns a version above every one that a store has had before, so that one version never refers
 * to two contents.
 */
export function raisedVersion(version: number): number {
  return Math.max(version + 1, Date.now() * 100);
}
