// SPDX-License-Identifier: Apache-2.0
/**
 * Writes and reads snapshots of the store in etcd (etcd-keys.ts). A new server starts from the
 * snapshot, and the log entries that it covers can be removed.
 *
 * Invariants
 *   Z1  Pages and pieces are removed only in a transaction that replaces the snapshot. So a
 *       transaction that relies on uploaded ones checks that the snapshot is unchanged.
 *   Z2  A snapshot is made when the log has grown by the size of the last one. So the cost for each
 *       change does not grow with the store, and etcd holds about three times the size of the
 *       store.
 *   Z3  The entries since the previous snapshot are kept, for servers that are slightly behind.
 */
import { randomBytes } from "node:crypto";
import { decode, encode } from "@msgpack/msgpack";
import { type Page, readCopyPage } from "../../state/store/copy.ts";
import type { Cursor } from "../../state/store/reader.ts";
import { type EtcdChange, type EtcdClient, keyAfter } from "../etcd/client.ts";
import { getPieces, putPieces, type Snapshot, type StoreKeys, type Tip } from "./etcd-keys.ts";
import type { StoreFile } from "./file.ts";

/** The least growth of the log between two snapshots. Bytes. */
export const SNAPSHOT_STEP = 1024 * 1024;

const NO_SNAPSHOT: Snapshot = {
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
  /** Aborts the transfer of a snapshot. */
  readonly signal: AbortSignal;
}

/**
 * Returns the description of the snapshot, and an etcd comparison that holds until it is replaced.
 */
export async function readSnapshot({ client, keys }: SnapshotOptions) {
  const [entry] = (await client.get(keys.snapshot)).keys;
  const snapshot = entry === undefined ? NO_SNAPSHOT : (decode(entry.value) as Snapshot);
  return { snapshot, unchanged: { key: keys.snapshot, modified: entry?.modified ?? 0 } };
}

/** Replaces the file by the snapshot. Rejects if the snapshot is replaced meanwhile. */
export async function installSnapshot(
  { client, keys, file, signal }: SnapshotOptions,
  { id, position, version, digest }: Snapshot,
): Promise<void> {
  const localHead = file.head();
  if (localHead.version === version && localHead.digest === digest)
    return file.renumber(version, position);

  const head = { version, digest, position, resets: 0 };
  let pageNumber = 0;
  await file.replace(async () => {
    signal.throwIfAborted();
    // Without a snapshot the store is empty.
    if (id === "") return { rows: [], head, next: null };

    const pieces = await getPieces(client, `${keys.pages}${id}/${pageNumber}/`);
    if (pieces.length === 0) throw new Error("etcd has lost or replaced the snapshot of the store");
    pageNumber += 1;
    return { ...(decode(Buffer.concat(pieces)) as Page), head };
  });
}

/** Makes a snapshot if the log has grown enough (Z2). The file may change meanwhile. */
export async function snapshotIfDue(options: SnapshotOptions, { total }: Tip): Promise<void> {
  const { snapshot: previous, unchanged } = await readSnapshot(options);
  if (total - previous.total < previous.size) return;

  // The entries are removed only up to the previous snapshot (Z3).
  const snapshot = { ...(await uploadPages(options)), total, removed: previous.position };
  const change = buildReplacement(options.keys, snapshot, snapshot.removed);
  await options.client.change({ ...change, compare: unchanged });
}

/**
 * Makes the file the store in etcd, and replaces the tip, if `expected` still holds. Returns false
 * if another server was faster.
 */
export async function startFromFile(
  options: SnapshotOptions,
  tip: Tip,
  expected: NonNullable<EtcdChange["compare"]>,
): Promise<boolean> {
  const { client, keys } = options;
  const { position, total } = tip;
  const { unchanged } = await readSnapshot(options);
  const snapshot = { ...(await uploadPages(options)), position, total, removed: position };
  // The limit is above every position, so the whole log is removed.
  const change = buildReplacement(keys, snapshot, Number.MAX_SAFE_INTEGER - 1);
  const puts = [...change.puts, { key: keys.tip, value: encodeTip(tip) }];
  return client.change({ ...change, puts, compare: expected, alsoCompare: [unchanged] });
}

/** Encodes a tip so that equal tips have equal bytes, which transactions compare. */
export function encodeTip({ history, position, total }: Tip): Uint8Array {
  return encode({ history, position, total });
}

/**
 * Uploads the rows of the file under a new id, page by page. Returns the description of that
 * snapshot.
 */
async function uploadPages({ client, keys, file, signal }: SnapshotOptions) {
  const id = randomBytes(8).toString("hex");
  const { resets } = file.head();
  let size = 0;
  let after: Cursor = 0;

  for (let pageNumber = 0; ; pageNumber += 1) {
    signal.throwIfAborted();
    const page = readCopyPage(file.reader, after);
    const { version, digest, position } = page.head;
    // Changes during the upload do no harm, but a replacement of the whole file does. `resets`
    // counts those.
    if (page.head.resets !== resets || version < file.head().version) {
      throw new Error("the store was replaced while it was sent to etcd");
    }

    const bytes = encode(page);
    size += bytes.length;
    await putPieces(client, `${keys.pages}${id}/${pageNumber}/`, bytes);
    if (page.next === null) return { id, position, version, digest, size };
    after = page.next;
  }
}

/**
 * Builds the transaction that installs a snapshot, and removes all other pages and the entries up
 * to `removed` (Z1).
 */
function buildReplacement(keys: StoreKeys, snapshot: Snapshot, removed: number): EtcdChange {
  const pagesPrefix = `${keys.pages}${snapshot.id}/`;
  return {
    puts: [{ key: keys.snapshot, value: encode(snapshot) }],
    removedRanges: [
      /** The pages before and after those of this snapshot, then the entries, then their pieces. */
      [keys.pages, pagesPrefix],
      [keyAfter(pagesPrefix), keyAfter(keys.pages)],
      [keys.log, keys.entry(removed + 1)],
      [keys.pieces(0), keys.pieces(removed + 1)],
    ],
  };
}
