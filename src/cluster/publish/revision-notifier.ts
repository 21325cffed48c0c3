// SPDX-License-Identifier: Apache-2.0
/**
 * Sends each revision and each forced state to the followers of a server of the cluster: the list of
 * its files with its signature, and beside it the files that have changed, as far as they are short. Most
 * changes concern one file, and three thousand followers need not ask for it one by one.
 */
import {
  currentRevision,
  NOTHING_SAVED,
  type SavedCluster,
  stagedRevision,
} from "../../state/revision/changes.ts";
import { type FileDigest, restoredBy } from "../../state/revision/revision.ts";
import type { Published, Signed } from "../follow/frames.ts";
import type { Store } from "../thread/store.ts";
import type { FollowerBoard } from "./followers.ts";

/** Octets of all files that are sent without being asked for. */
export const SENT_MAX = 256 * 1024;

/** To be called when the state of the store may be another one. */
export function createRevisionNotifier(
  store: Store,
  sign: (published: Published) => Signed,
  board: Pick<FollowerBoard, "revision">,
): () => Promise<void> {
  let sent = { index: 0, files: new Set<FileDigest>() };
  return async () => {
    const { index, revisions, forced, tree, staged } = store.state;
    // The one in force, and the one that a part of the clients gets.
    const wanted = [currentRevision(revisions), stagedRevision(store.state)]
      .flatMap((one) => one ?? [])
      .map((one) => {
        const restores = restoredBy(revisions, one);
        return restores === undefined ? one : { ...one, restores };
      });
    // Also without a revision: a cluster that was set up by commands has drains before its first `apply`.
    if (index === sent.index) return;
    const lists = wanted.map((one) => one.tree);
    const files = new Set([...lists, ...tree.values(), ...staged.values()]);
    const fresh = sent.index === 0 ? [] : [...files].filter((one) => !sent.files.has(one));
    sent = { index, files };
    const saved: SavedCluster = { ...NOTHING_SAVED, index, revisions: wanted, forced };
    const octets = await readShort(store, fresh);
    // Another one has come while the files were read.
    if (sent.index !== index) return;
    board.revision({ index, signed: sign({ kind: "revision", saved }), files: octets });
  };
}

/** As many as there is room for. */
async function readShort(
  store: Store,
  digests: readonly FileDigest[],
): Promise<readonly Uint8Array[]> {
  const found: Uint8Array[] = [];
  let left = SENT_MAX;
  for (const digest of digests) {
    const { size, data } = await store.piece(digest, 0, left);
    if (size > left) continue;
    left -= size;
    found.push(data);
  }
  return found;
}
