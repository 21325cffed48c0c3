// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps this server's store file equal to the store in etcd (etcd-keys.ts). It applies the entries
 * of the log in etcd, installs the snapshot if the file is too far behind, and handles an etcd that
 * has lost changes. A "position" identifies an entry of the log, and the "tip" is the log's end. A
 * "history" is the random id of one store; the mark (mark.ts) records that of the file. The file is
 * "shared" while it is known to be the store of the cluster.
 *
 * Invariants
 *   U1  An entry is applied only if the file is at the position that the entry names as its
 *       predecessor.
 *   U2  If etcd lacks changes that the file has, because it was restored or replaced, the file is
 *       written back. If etcd has received other changes meanwhile (a fork), those win. The file is
 *       then set aside before it is replaced, so that its changes can be made again.
 */
import { randomBytes } from "node:crypto";
import { decode } from "@msgpack/msgpack";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { Result } from "../../state/store/transaction.ts";
import { type EtcdChange, keyAfter } from "../etcd/client.ts";
import type { Batch } from "./batch.ts";
import { getPieces, type LogEntry, positionAfter, type Tip } from "./etcd-keys.ts";
import {
  encodeTip,
  installSnapshot,
  readSnapshot,
  type SnapshotOptions,
  startFromFile,
} from "./etcd-snapshot.ts";
import { readMark, writeMark } from "./mark.ts";

/** Entries in one response, each of 256 KiB at most. */
const ENTRIES_AT_ONCE = 100;
/**
 * The prefix of a history id for a store in etcd, which distinguishes it from that of a Raft log.
 */
const ETCD_HISTORY_PREFIX = "etcd ";

export interface EtcdApplierOptions extends SnapshotOptions {
  readonly stateFolder: string;
  readonly log: Log;
  /** Called with the results of each applied batch, by its id. */
  readonly onResults: (id: string, results: readonly Result[]) => void;
  /** Called when the file is replaced, so that it skips entries and their results are unknown. */
  readonly onReplaced: () => void;
  /** Resolves a fork (U2); see etcd-fork.ts. */
  readonly leaveFork: () => Promise<void>;
}

/** Calls of its asynchronous methods must not overlap. */
export interface EtcdApplier {
  /**
   * The position of the file in the log, and an etcd comparison that holds while the log has
   * nothing later. Null if the position is unknown.
   */
  end(): { readonly tip: Tip; readonly unchanged: NonNullable<EtcdChange["compare"]> } | null;
  /** Applies the entries that are new. Returns false if they do not continue the file. */
  take(entries: readonly LogEntry[]): Promise<boolean>;
  /** Reads from etcd until the file is up to date. */
  catchUp(): Promise<void>;
}

export function createEtcdApplier(options: EtcdApplierOptions): EtcdApplier {
  const { client, keys, file, stateFolder } = options;
  let history = readMark(stateFolder)?.history ?? "";
  /**
   * Where the file is in the log; null if that is unknown. Position 0 means that etcd has no store
   * yet.
   */
  let tip: Tip | null = null;
  file.setShared(history.startsWith(ETCD_HISTORY_PREFIX) && file.head().position > 0);

  const markReached = async (reached: Tip): Promise<void> => {
    if (reached.position > 0 && reached.history !== history) {
      // With etcd only the history of the mark is used.
      await writeMark(stateFolder, { history: reached.history, position: 0, version: 0, fence: 0 });
      history = reached.history;
    }

    tip = { history: reached.history, position: reached.position, total: reached.total };
    if (!file.isShared()) file.setShared(true);
    file.markComplete();
  };

  const take = async (entries: readonly LogEntry[]): Promise<boolean> => {
    const { position, version } = file.head();
    const newEntries = entries.filter((entry) => entry.position > position);
    if (newEntries.length === 0) return true;

    const isChain = newEntries.every(
      (entry, i) => entry.previous === (newEntries[i - 1]?.position ?? position),
    );
    // The entries must continue the file (U1). A file with rows but no position is that of a single
    // server.
    if (!isChain || (position === 0 && version > 0)) return false;

    if (!(await applyAll(options, newEntries))) return false;
    await markReached(newEntries.at(-1)!);
    return true;
  };

  /**
   * One attempt to catch up. Returns false if another is needed. There are four cases: the file is
   * at the tip; etcd is behind the file, which is written back; the later entries continue the
   * file, and are applied; or they do not, and the file is replaced.
   */
  const tryCatchUp = async (): Promise<boolean> => {
    const [tipKey] = (await client.get(keys.tip)).keys;
    const stored = tipKey === undefined ? null : (decode(tipKey.value) as Tip);
    const { position, version } = file.head();
    const isUpToDate =
      stored === null ? position === 0 && version === 0 : stored.position === position;
    if (isUpToDate) {
      await markReached(stored ?? { history: newHistory(), position: 0, total: 0 });
      return true;
    }

    // etcd lacks changes that the file has.
    if (stored === null || (stored.history === history && stored.position < position)) {
      tip = null;
      await writeBack(options, history, stored);
      return false;
    }

    const entries = await readEntriesAfter(options, position);
    if (entries.length > 0 && (await take(entries))) return true;

    tip = null;
    await replaceFile(options, history, stored);
    return false;
  };

  return {
    end: () =>
      tip !== null && file.isShared() && tip.position === file.head().position
        ? { tip, unchanged: compareTip(options, tip.position === 0 ? null : tip) }
        : null,
    take,
    async catchUp() {
      for (let tries = 0; !(await tryCatchUp()); tries += 1) {
        if (tries > 5)
          throw new Error(
            "cannot catch up with etcd: after several tries, its entries still do not continue its snapshot",
          );
      }
    },
  };
}

const newHistory = (): string => `${ETCD_HISTORY_PREFIX}${randomBytes(8).toString("hex")}`;

/** Returns a comparison that holds while etcd has this tip; for null, while it has none. */
function compareTip({ keys }: SnapshotOptions, tip: Tip | null) {
  return tip === null ? { key: keys.tip, modified: 0 } : { key: keys.tip, value: encodeTip(tip) };
}

/**
 * Reads all later entries at once, so that a server that catches up does not serve the states in
 * between.
 */
async function readEntriesAfter({ client, keys }: SnapshotOptions, position: number) {
  const entries: LogEntry[] = [];
  for (let count = ENTRIES_AT_ONCE; count === ENTRIES_AT_ONCE; ) {
    const from = keys.entry((entries.at(-1)?.position ?? position) + 1);
    const page = await client.range(from, keyAfter(keys.log), ENTRIES_AT_ONCE);
    entries.push(...page.map(({ value }) => decode(value) as LogEntry));
    count = page.length;
  }
  return entries;
}

/**
 * Applies the entries, and consecutive batches together. Returns false if the pieces of one are
 * gone, because a snapshot has replaced it.
 */
async function applyAll(options: EtcdApplierOptions, entries: readonly LogEntry[]) {
  const { client, keys, file } = options;
  const batches: (Batch & { readonly id: string })[] = [];
  for (const [i, { content, position }] of entries.entries()) {
    // A "raise" entry changes no rows. It only lifts the version of the store.
    if (content.kind === "raise") {
      await file.renumber(Math.max(file.head().version, content.version), position);
      continue;
    }

    const { id, revision, data } = content;
    const pieces =
      typeof data === "number"
        ? await getPieces(client, keys.pieces(data))
        : [new Uint8Array(data)];
    if (pieces.length === 0) return false;
    batches.push({ id, revision, pieces });

    // The last batch of a run writes the whole run.
    if (entries[i + 1]?.content.kind === "batch") continue;
    const results = await file.apply(batches, position);
    for (const [index, batch] of batches.splice(0).entries())
      options.onResults(batch.id, results[index]!);
  }
  return true;
}

/**
 * Writes the file to etcd as its snapshot: after etcd has lost changes (U2), or when the first
 * server brings its store along.
 */
async function writeBack(options: EtcdApplierOptions, history: string, stored: Tip | null) {
  const { file, log } = options;
  const { version, position } = file.head();
  const wasInEtcd = history.startsWith(ETCD_HISTORY_PREFIX) && position > 0;
  const tip = wasInEtcd
    ? { history, position, total: 0 }
    : { history: newHistory(), position: positionAfter(position), total: 0 };
  if (!(await startFromFile(options, tip, compareTip(options, stored)))) return;

  if (wasInEtcd)
    log.warn({ version }, "etcd had lost changes of the store; they were written back");
  else await file.renumber(version, tip.position);
}

/**
 * Replaces the file by the snapshot in etcd. If the two have forked, the file is set aside first
 * (U2).
 */
async function replaceFile(options: EtcdApplierOptions, history: string, stored: Tip) {
  const { file, log } = options;
  const { snapshot } = await readSnapshot(options);

  const { version, position } = file.head();
  const [next] = await readEntriesAfter(options, position);
  // In the same store, the file has forked if the log still covers its position, but no entry
  // follows that position. In another store, it has forked if it was part of a cluster and has a
  // higher version than the snapshot. Otherwise it is merely behind.
  const isForked =
    stored.history === history
      ? position > 0 && position >= snapshot.removed && next?.previous !== position
      : history !== "" && position > 0 && version > snapshot.version;

  file.setShared(false);
  options.onReplaced();
  if (!isForked) return installSnapshot(options, snapshot);

  log.error(
    { version },
    "etcd lacks changes of this server's store, and has received others since",
  );
  await file.setAside();
  await options.leaveFork();
}
