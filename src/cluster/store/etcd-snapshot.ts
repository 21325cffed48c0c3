// SPDX-License-Identifier: Apache-2.0
/**
 * Snapshots of the store in etcd. They let a new server start, and old entries go.
 *
 * Invariants
 *   Z1  Pages and pieces are removed only in a transaction that replaces the snapshot. So whatever has
 *       put some compares the snapshot when it begins to count.
 *   Z2  A snapshot is made when the log has grown by as much as the last one has. So its cost for each
 *       change does not grow with the store, and etcd keeps about three times the size of the store.
 *   Z3  The entries since the snapshot before stay, for servers that are a little behind.
 */
import { randomBytes } from "node:crypto";
import { decode, encode } from "@msgpack/msgpack";
import { type Page, readPage } from "../../state/store/copy.ts";
import type { Cursor } from "../../state/store/reader.ts";
import { type EtcdChange, type EtcdClient, keyAfter } from "../etcd/client.ts";
import { getPieces, putPieces, type Snapshot, type StoreKeys, type Tip } from "./etcd-keys.ts";
import type { StoreFile } from "./file.ts";

/** The least growth of the log between two snapshots. Bytes. */
export const SNAPSHOT_STEP = 1024 * 1024;

const NONE: Snapshot = {
  id: "",
  position: 0,
  version: 0,
  digest: 0,
  size: 0,
  total: 0,
  removed: 0,
};

export interface SnapshotOptions {
  readonly client: EtcdClient;
  readonly keys: StoreKeys;
  readonly file: StoreFile;
  /** Ends the transfer of a snapshot. */
  readonly signal: AbortSignal;
}

export async function readSnapshot({ client, keys }: SnapshotOptions) {
  const [found] = (await client.get(keys.snapshot)).keys;
  const snapshot = found === undefined ? NONE : (decode(found.value) as Snapshot);
  return { snapshot, unchanged: { key: keys.snapshot, modified: found?.modified ?? 0 } };
}

/** Replaces the file. Rejects if the snapshot is replaced meanwhile. */
export async function installSnapshot(
  { client, keys, file, signal }: SnapshotOptions,
  { id, position, version, digest }: Snapshot,
): Promise<void> {
  const own = file.head();
  if (own.version === version && own.digest === digest) return file.renumber(version, position);
  const head = { version, digest, position, resets: 0 };
  let count = 0;
  await file.replace(async () => {
    signal.throwIfAborted();
    if (id === "") return { rows: [], head, next: null };
    const pieces = await getPieces(client, `${keys.pages}${id}/${count}/`);
    if (pieces.length === 0) throw new Error("etcd has lost or replaced the snapshot of the store");
    count += 1;
    return { ...(decode(Buffer.concat(pieces)) as Page), head };
  });
}

/** Z2. The file may change meanwhile. */
export async function snapshotIfDue(options: SnapshotOptions, { total }: Tip): Promise<void> {
  const { snapshot: before, unchanged } = await readSnapshot(options);
  if (total - before.total < before.size) return;
  const snapshot = { ...(await upload(options)), total, removed: before.position };
  const change = replacing(options.keys, snapshot, snapshot.removed);
  await options.client.change({ ...change, compare: unchanged });
}

/** Makes the file the store in etcd, with `tip` in place of `expected`. False if another server was faster. */
export async function startFromFile(
  options: SnapshotOptions,
  tip: Tip,
  expected: NonNullable<EtcdChange["compare"]>,
): Promise<boolean> {
  const { client, keys } = options;
  const { position, total } = tip;
  const { unchanged } = await readSnapshot(options);
  const snapshot = { ...(await upload(options)), position, total, removed: position };
  const change = replacing(keys, snapshot, Number.MAX_SAFE_INTEGER - 1);
  const puts = [...change.puts, { key: keys.tip, value: encodeTip(tip) }];
  return client.change({ ...change, puts, compare: expected, alsoCompare: [unchanged] });
}

/** Equal tips have equal bytes, which transactions compare. */
export function encodeTip({ history, position, total }: Tip): Uint8Array {
  return encode({ history, position, total });
}

async function upload({ client, keys, file, signal }: SnapshotOptions) {
  const id = randomBytes(8).toString("hex");
  const { resets } = file.head();
  let size = 0;
  let after: Cursor = 0;
  for (let count = 0; ; count += 1) {
    signal.throwIfAborted();
    const page = readPage(file.reader, after);
    const { version, digest, position } = page.head;
    if (page.head.resets !== resets || version < file.head().version) {
      throw new Error("the store was replaced while it was sent to etcd");
    }
    const bytes = encode(page);
    size += bytes.length;
    await putPieces(client, `${keys.pages}${id}/${count}/`, bytes);
    if (page.next === null) return { id, position, version, digest, size };
    after = page.next;
  }
}

/** Z1. `removed`: the last entry that goes. */
function replacing(keys: StoreKeys, snapshot: Snapshot, removed: number): EtcdChange {
  const own = `${keys.pages}${snapshot.id}/`;
  return {
    puts: [{ key: keys.snapshot, value: encode(snapshot) }],
    removedRanges: [
      [keys.pages, own],
      [keyAfter(own), keyAfter(keys.pages)],
      [keys.log, keys.entry(removed + 1)],
      [keys.pieces(0), keys.pieces(removed + 1)],
    ],
  };
}
