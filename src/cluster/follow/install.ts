// SPDX-License-Identifier: Apache-2.0
/**
 * Installs a revision on a follower, after a server of the cluster has signed it. The files come
 * from the connected server or relay, which need not be trusted, because the digest of each file is
 * in the signed list.
 */
import type { SavedCluster } from "../../state/revision/changes.ts";
import type { FileDigest } from "../../state/revision/revision.ts";
import { fetchFile } from "../raft/install.ts";
import { forEachInBatches } from "../thread/batches.ts";
import { digestOf } from "../thread/files.ts";
import type { Store } from "../thread/store.ts";
import type { PieceQuestion } from "./frames.ts";

/** How many files are requested in parallel. */
const AT_ONCE = 4;

/**
 * `pushedFiles` arrived without a request; the others are fetched. Rejects if a file is missing or
 * wrong.
 */
export async function installSignedRevision(
  saved: SavedCluster,
  store: Store,
  pushedFiles: readonly Uint8Array[],
  ask: (question: PieceQuestion) => Promise<unknown>,
): Promise<void> {
  const pushedByDigest = new Map(pushedFiles.map((octets) => [digestOf(octets), octets]));
  const obtainFile = async (digest: FileDigest): Promise<void> => {
    if (store.has(digest)) return;
    await store.keep(digest, pushedByDigest.get(digest) ?? (await fetchFile(digest, ask)));
  };

  for (const revision of saved.revisions) {
    await obtainFile(revision.tree);
    const files = new Set((await store.treeOf(revision)).values());
    await forEachInBatches([...files], obtainFile, AT_ONCE);
  }

  // A cluster that was rebuilt and has no revision yet must not take away the one that is served.
  const { revisions } = saved.revisions.length > 0 ? saved : store.state;
  await store.install({ ...saved, revisions });
}
