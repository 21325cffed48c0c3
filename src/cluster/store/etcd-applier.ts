// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the file equal to the store in etcd.
 *
 * Invariants
 *   U1  An entry is applied only to a file with the position that it names as the one before.
 *   U2  If etcd lacks changes that the file has, because it was restored or replaced, the file is written
 *       back. If etcd has got other changes meanwhile, those stay, and the file is set aside before it is
 *       replaced, so that its changes can be made again.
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

/** Entries of one response, each of 256 KiB at most. */
const ENTRIES_AT_ONCE = 100;
/** Begins the history of a store in etcd, unlike that of a Raft log. */
const IN_ETCD = "etcd ";

export interface EtcdApplierOptions extends SnapshotOptions {
  readonly stateFolder: string;
  readonly log: Log;
  readonly onResults: (id: string, results: readonly Result[]) => void;
  /** The file passes entries without their results. */
  readonly onReplaced: () => void;
  /** Version 0.3.0 has changed the store while this revision was in force. */
  readonly onEarlier: (revision: number) => void;
  /** U2: see etcd-fork.ts. */
  readonly leaveFork: () => Promise<void>;
}

/** Its asynchronous methods are to be called one after the other. */
export interface EtcdApplier {
  /** Where the file is in the log, and the comparison that etcd has nothing later; null if that is unknown. */
  end(): { readonly tip: Tip; readonly unchanged: NonNullable<EtcdChange["compare"]> } | null;
  /** Applies those that are new. False if they do not follow the file. */
  take(entries: readonly LogEntry[]): Promise<boolean>;
  /** Reads etcd, until the file has what that had. */
  catchUp(): Promise<void>;
}

export function createEtcdApplier(options: EtcdApplierOptions): EtcdApplier {
  const { client, keys, file, stateFolder } = options;
  let history = readMark(stateFolder)?.history ?? "";
  /** With position 0: etcd has no store. */
  let tip: Tip | null = null;
  file.setShared(history.startsWith(IN_ETCD) && file.head().position > 0);

  const arrive = async (at: Tip): Promise<void> => {
    if (at.position > 0 && at.history !== history) {
      await writeMark(stateFolder, { history: at.history, position: 0, version: 0, fence: 0 });
      history = at.history;
    }
    tip = { history: at.history, position: at.position, total: at.total };
    if (!file.isShared()) file.setShared(true);
    file.markComplete();
  };
  const take = async (entries: readonly LogEntry[]): Promise<boolean> => {
    const { position, version } = file.head();
    const fresh = entries.filter((one) => one.position > position);
    if (fresh.length === 0) return true;
    const isChain = fresh.every((one, i) => one.previous === (fresh[i - 1]?.position ?? position));
    // U1. The file of a single server has no position either.
    if (!isChain || (position === 0 && version > 0)) return false;
    if (!(await applyAll(options, fresh))) return false;
    await arrive(fresh.at(-1)!);
    return true;
  };
  /** False if it has to be called again. */
  const step = async (): Promise<boolean> => {
    const [found] = (await client.get(keys.tip)).keys;
    const stored = found === undefined ? null : (decode(found.value) as Tip);
    const { position, version } = file.head();
    if (stored === null ? position === 0 && version === 0 : stored.position === position) {
      await arrive(stored ?? { history: newHistory(), position: 0, total: 0 });
      return true;
    }
    if (stored === null || (stored.history === history && stored.position < position)) {
      tip = null;
      await writeBack(options, history, stored);
      return false;
    }
    const entries = await entriesAfter(options, position);
    if (entries.length > 0 && (await take(entries))) return true;
    tip = null;
    await replaceFile(options, history, stored);
    return false;
  };
  return {
    end: () =>
      tip !== null && file.isShared() && tip.position === file.head().position
        ? { tip, unchanged: unchangedTip(options, tip.position === 0 ? null : tip) }
        : null,
    take,
    async catchUp() {
      for (let tries = 0; !(await step()); tries += 1) {
        if (tries > 5)
          throw new Error(
            "cannot catch up with etcd: after several tries, its entries still do not continue its snapshot",
          );
      }
    },
  };
}

const newHistory = (): string => `${IN_ETCD}${randomBytes(8).toString("hex")}`;

function unchangedTip({ keys }: SnapshotOptions, tip: Tip | null) {
  return tip === null ? { key: keys.tip, modified: 0 } : { key: keys.tip, value: encodeTip(tip) };
}

/** All of them, so that a server that catches up does not serve the states in between. */
async function entriesAfter({ client, keys }: SnapshotOptions, position: number) {
  const entries: LogEntry[] = [];
  for (let count = ENTRIES_AT_ONCE; count === ENTRIES_AT_ONCE; ) {
    const from = keys.entry((entries.at(-1)?.position ?? position) + 1);
    const found = await client.range(from, keyAfter(keys.log), ENTRIES_AT_ONCE);
    entries.push(...found.map(({ value }) => decode(value) as LogEntry));
    count = found.length;
  }
  return entries;
}

/** False if the pieces of one are gone: a snapshot has taken its place. */
async function applyAll(options: EtcdApplierOptions, entries: readonly LogEntry[]) {
  const { client, keys, file } = options;
  const batches: (Batch & { readonly id: string })[] = [];
  for (const [i, { content, position }] of entries.entries()) {
    if (content.kind === "raise") {
      await file.renumber(Math.max(file.head().version, content.version), position);
      continue;
    }
    noteEarlier(options, content);
    const { id, revision, data } = content;
    const pieces =
      typeof data === "number"
        ? await getPieces(client, keys.pieces(data))
        : [new Uint8Array(data)];
    if (pieces.length === 0) return false;
    batches.push({ id, revision, pieces });
    if (entries[i + 1]?.content.kind === "batch") continue;
    const results = await file.apply(batches, position);
    for (const [at, batch] of batches.splice(0).entries())
      options.onResults(batch.id, results[at]!);
  }
  return true;
}

/** Servers with new state folders have no other sign of a downgrade. */
function noteEarlier({ onEarlier }: EtcdApplierOptions, content: LogEntry["content"]): void {
  if (content.kind === "batch" && !content.isUpgraded) onEarlier(content.revision);
}

/** U2; also for the first server, which brings its store along. */
async function writeBack(options: EtcdApplierOptions, history: string, stored: Tip | null) {
  const { file, log } = options;
  const { version, position } = file.head();
  const wasInEtcd = history.startsWith(IN_ETCD) && position > 0;
  const tip = wasInEtcd
    ? { history, position, total: 0 }
    : { history: newHistory(), position: positionAfter(position), total: 0 };
  if (!(await startFromFile(options, tip, unchangedTip(options, stored)))) return;
  if (wasInEtcd)
    log.warn({ version }, "etcd had lost changes of the store; they were written back");
  else await file.renumber(version, tip.position);
}

async function replaceFile(options: EtcdApplierOptions, history: string, stored: Tip) {
  const { client, keys, file, log } = options;
  const { snapshot } = await readSnapshot(options);
  // The snapshot may contain it.
  const [last] = (await client.get(keys.entry(stored.position))).keys;
  if (last) noteEarlier(options, (decode(last.value) as LogEntry).content);
  const { version, position } = file.head();
  const [next] = await entriesAfter(options, position);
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
