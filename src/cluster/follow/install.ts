// SPDX-License-Identifier: Apache-2.0
/**
 * Takes over a revision that a server of the cluster has signed. Its files come from whoever is
 * connected, which need not be trusted: the digest of each one is in the signed list.
 */
import type { SavedCluster } from "../../state/revision/changes.ts";
import type { FileDigest } from "../../state/revision/revision.ts";
import { fetchFile } from "../raft/install.ts";
import { digestOf } from "../thread/files.ts";
import { inTurn, type Store } from "../thread/store.ts";
import type { PieceQuestion } from "./frames.ts";

/** Files that are asked for at a time. */
const AT_ONCE = 4;

/** `given`: files that came without being asked for. Rejects if one is missing or wrong. */
export async function installSigned(
  saved: SavedCluster,
  store: Store,
  given: readonly Uint8Array[],
  ask: (question: PieceQuestion) => Promise<unknown>,
): Promise<void> {
  const known = new Map(given.map((octets) => [digestOf(octets), octets]));
  const fetch = async (digest: FileDigest): Promise<void> => {
    if (store.has(digest)) return;
    await store.keep(digest, known.get(digest) ?? (await fetchFile(digest, ask)));
  };
  for (const revision of saved.revisions) {
    await fetch(revision.tree);
    const files = new Set((await store.treeOf(revision)).values());
    await inTurn([...files], fetch, AT_ONCE);
  }
  // A cluster that was rebuilt and has no revision yet must not take away the one that is served.
  const { revisions } = saved.revisions.length > 0 ? saved : store.state;
  await store.install({ ...saved, revisions });
}
