// SPDX-License-Identifier: Apache-2.0
/**
 * Installs a Raft snapshot: copies the cluster state from another server when this server's log is
 * too far behind. It fetches the list of revisions, and then each missing file in pieces, so that
 * heartbeats are not delayed. Followers and the etcd backend fetch files with the same functions.
 */
import { CHANGE_SIZE_MAX, type SavedCluster } from "../../state/revision/changes.ts";
import type { FileDigest } from "../../state/revision/revision.ts";
import type { PieceQuestion } from "../follow/frames.ts";
import { forEachInBatches } from "../thread/batches.ts";
import { hasDigest, type Piece } from "../thread/files.ts";
import type { Store } from "../thread/store.ts";

/** Octets in one piece of a file. */
export const PIECE_SIZE = 256 * 1024;

/**
 * Fetches and installs the state of another server, `atOnce` files at a time. `ask` sends a request
 * to that server.
 */
export async function installSnapshotFrom(
  ask: (question: unknown) => Promise<unknown>,
  store: Store,
  atOnce = 1,
): Promise<void> {
  const saved = (await ask({ kind: "state" })) as SavedCluster;
  if (saved.index <= store.state.index) return;

  await fetchMissingFiles(saved, ask, store, atOnce);
  await store.install(saved);
}

export async function fetchMissingFiles(
  saved: Pick<SavedCluster, "revisions">,
  ask: (question: PieceQuestion) => Promise<unknown>,
  store: Store,
  atOnce: number,
): Promise<void> {
  const fetchIfMissing = async (digest: string): Promise<void> => {
    if (!store.has(digest)) await store.keep(digest, await fetchFile(digest, ask));
  };

  // A revision that is already here has all its files (K1 of ../thread/store.ts).
  const presentTrees = new Set(store.state.revisions.map(({ tree }) => tree));
  for (const revision of saved.revisions) {
    if (presentTrees.has(revision.tree)) continue;
    await fetchIfMissing(revision.tree);
    await forEachInBatches(
      [...new Set((await store.treeOf(revision)).values())],
      fetchIfMissing,
      atOnce,
    );
  }
}

/** Rejects if the file that arrives has another digest. */
export async function fetchFile(
  digest: FileDigest,
  ask: (question: PieceQuestion) => Promise<unknown>,
): Promise<Uint8Array> {
  let octets = new Uint8Array(0);
  for (let offset = 0; offset === 0 || offset < octets.length; offset += PIECE_SIZE) {
    const { size, data } = (await ask({ kind: "piece", digest, at: offset })) as Piece;
    if (offset === 0) {
      if (!(size >= 0 && size <= CHANGE_SIZE_MAX))
        throw new Error(`a file of the snapshot has an invalid size: ${size} bytes`);
      octets = new Uint8Array(size);
    }
    octets.set(data, offset);
  }

  if (!(await hasDigest(octets, digest)))
    throw new Error(`the file ${digest} was damaged in transfer`);
  return octets;
}
