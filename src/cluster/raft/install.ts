// SPDX-License-Identifier: Apache-2.0
/**
 * Copies the state of another server if the own log is too old: first the list of revisions, then
 * each missing file in parts, so that heartbeats are not delayed.
 */
import { CHANGE_SIZE_MAX, type SavedCluster } from "../../state/revision/changes.ts";
import type { FileDigest } from "../../state/revision/revision.ts";
import type { PieceQuestion } from "../follow/frames.ts";
import { hasDigest, type Piece } from "../thread/files.ts";
import { inTurn, type Store } from "../thread/store.ts";

/** Octets. */
export const PIECE_SIZE = 256 * 1024;

/** Fetches everything and takes it, so many files at a time. `ask` sends to the server that has it. */
export async function installFrom(
  ask: (question: unknown) => Promise<unknown>,
  store: Store,
  atOnce = 1,
): Promise<void> {
  const saved = (await ask({ kind: "state" })) as SavedCluster;
  if (saved.index <= store.state.index) return;
  await fetchFilesOf(saved, ask, store, atOnce);
  await store.install(saved);
}

/** Fetches the files of these revisions that are not here. */
export async function fetchFilesOf(
  saved: Pick<SavedCluster, "revisions">,
  ask: (question: PieceQuestion) => Promise<unknown>,
  store: Store,
  atOnce: number,
): Promise<void> {
  const fetch = async (digest: string): Promise<void> => {
    if (!store.has(digest)) await store.keep(digest, await fetchFile(digest, ask));
  };
  // K1 of store.ts: those that are here have all their files.
  const present = new Set(store.state.revisions.map(({ tree }) => tree));
  for (const revision of saved.revisions) {
    if (present.has(revision.tree)) continue;
    await fetch(revision.tree);
    await inTurn([...new Set((await store.treeOf(revision)).values())], fetch, atOnce);
  }
}

/** Rejects if the file that arrives has another digest. */
export async function fetchFile(
  digest: FileDigest,
  ask: (question: PieceQuestion) => Promise<unknown>,
): Promise<Uint8Array> {
  let octets = new Uint8Array(0);
  for (let at = 0; at === 0 || at < octets.length; at += PIECE_SIZE) {
    const { size, data } = (await ask({ kind: "piece", digest, at })) as Piece;
    if (at === 0) {
      if (!(size >= 0 && size <= CHANGE_SIZE_MAX))
        throw new Error(`a file of the snapshot has an invalid size: ${size} bytes`);
      octets = new Uint8Array(size);
    }
    octets.set(data, at);
  }
  if (!(await hasDigest(octets, digest)))
    throw new Error(`the file ${digest} was damaged in transfer`);
  return octets;
}
