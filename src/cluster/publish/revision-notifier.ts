// SPDX-License-Identifier: Apache-2.0
/**
 * Sends each new revision and each forced state to the followers of a server of the cluster. The
 * signed message refers to the files by their digests. Small files that have changed are pushed
 * along with it: most changes concern one file, and three thousand followers should not each have
 * to request it.
 */
import {
  currentRevision,
  NOTHING_SAVED,
  type SavedCluster,
  stagedRevision,
} from "../../state/revision/changes.ts";
import { type FileDigest, findRestoredRevision } from "../../state/revision/revision.ts";
import type { Published, Signed } from "../follow/frames.ts";
import type { Store } from "../thread/store.ts";
import type { FollowerBoard } from "./followers.ts";

/** The most octets of files that are pushed with a revision. */
export const SENT_MAX = 256 * 1024;

/** Returns a function to call whenever the cluster state may have changed. */
export function createRevisionNotifier(
  store: Store,
  sign: (published: Published) => Signed,
  board: Pick<FollowerBoard, "revision">,
): () => Promise<void> {
  let sent = { index: 0, files: new Set<FileDigest>() };
  return async () => {
    const { index, revisions, forced, tree, staged } = store.state;
    // The revision in force, and the one that is being rolled out to a share of the clients.
    const wanted = [currentRevision(revisions), stagedRevision(store.state)]
      .flatMap((revision) => revision ?? [])
      .map((revision) => {
        const restores = findRestoredRevision(revisions, revision);
        return restores === undefined ? revision : { ...revision, restores };
      });

    // The state is sent even without a revision, because a cluster that was set up by commands has
    // drains before its first `apply`.
    if (index === sent.index) return;

    const trees = wanted.map((revision) => revision.tree);
    const files = new Set([...trees, ...tree.values(), ...staged.values()]);
    const newFiles = sent.index === 0 ? [] : [...files].filter((digest) => !sent.files.has(digest));
    sent = { index, files };

    const saved: SavedCluster = { ...NOTHING_SAVED, index, revisions: wanted, forced };
    const octets = await readSmallFiles(store, newFiles);
    // A newer state has arrived while the files were read.
    if (sent.index !== index) return;

    board.revision({ index, signed: sign({ kind: "revision", saved }), files: octets });
  };
}

async function readSmallFiles(
  store: Store,
  digests: readonly FileDigest[],
): Promise<readonly Uint8Array[]> {
  const contents: Uint8Array[] = [];
  let room = SENT_MAX;
  for (const digest of digests) {
    const { size, data } = await store.piece(digest, 0, room);
    if (size > room) continue;
    room -= size;
    contents.push(data);
  }
  return contents;
}
