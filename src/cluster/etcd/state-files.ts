// SPDX-License-Identifier: Apache-2.0
/**
 * Uploads the files of revisions to etcd, and fetches them from there. Their keys and the
 * invariants S1 and S2 are in state.ts.
 */

import { decode, encode } from "@msgpack/msgpack";
import type { SavedCluster } from "../../state/revision/changes.ts";
import type { FileDigest, Revision } from "../../state/revision/revision.ts";
import { fetchMissingFiles, PIECE_SIZE } from "../raft/install.ts";
import type { Store } from "../thread/store.ts";
import type { EtcdClient, EtcdPut } from "./client.ts";

export const FILES_AT_ONCE = 32;
/** Limits of one request. By default, etcd accepts 1.5 MiB and 128 operations. */
const REQUEST_SIZE = 1024 * 1024;
const OPERATIONS_MAX = 100;

export type EtcdFiles = ReturnType<typeof createEtcdFiles>;

/**
 * The files of all revisions in etcd. Each piece holds the size of the whole file and up to
 * PIECE_SIZE bytes of it.
 */
export function createEtcdFiles(client: EtcdClient, prefix: string, store: Store) {
  const pieceKey = (digest: FileDigest, offset: number): string =>
    `${prefix}${digest}/${String(offset).padStart(9, "0")}`;

  const upload = async (digests: readonly FileDigest[]): Promise<void> => {
    let puts: EtcdPut[] = [];
    let size = 0;
    const send = async (): Promise<void> => {
      if (puts.length > 0) await client.change({ puts });
      puts = [];
      size = 0;
    };

    for (const digest of digests) {
      const octets = await store.read(digest);
      const lastOffset = Math.max(0, Math.ceil(octets.length / PIECE_SIZE) - 1) * PIECE_SIZE;
      // The first piece is written last, because it marks the file as complete (S1).
      for (let offset = lastOffset; offset >= 0; offset -= PIECE_SIZE) {
        const data = octets.subarray(offset, offset + PIECE_SIZE);
        if (size + data.length > REQUEST_SIZE || puts.length === OPERATIONS_MAX) await send();
        puts.push({ key: pieceKey(digest, offset), value: encode({ size: octets.length, data }) });
        size += data.length;
      }
    }
    await send();
  };

  const listUsedFiles = async (revisions: readonly Revision[]): Promise<Set<FileDigest>> => {
    const used = new Set(revisions.map(({ tree }) => tree));
    for (const revision of revisions) {
      for (const digest of (await store.treeOf(revision)).values()) used.add(digest);
    }
    return used;
  };

  const readPiece = async ({
    digest,
    at: offset,
  }: {
    digest: FileDigest;
    at: number;
  }): Promise<unknown> => {
    const [piece] = (await client.get(pieceKey(digest, offset))).keys;
    if (piece !== undefined) return decode(piece.value);
    throw new Error(`etcd lacks the file ${digest}; a server that has it adds it when it connects`);
  };

  return {
    fetch: (saved: SavedCluster) => fetchMissingFiles(saved, readPiece, store, FILES_AT_ONCE),
    /**
     * Uploads the files among `newFiles` that etcd lacks; null means the files of all revisions. If
     * the change drops a revision, returns the key prefixes of the files that are no longer used.
     */
    async prepare(
      newFiles: Iterable<FileDigest> | null,
      revisions: readonly Revision[],
      dropsRevision: boolean,
    ): Promise<readonly string[]> {
      const wanted = new Set(newFiles ?? (await listUsedFiles(revisions)));
      if (wanted.size === 0) return [];

      // `true` lists the keys without their values.
      const { keys } = await client.list(prefix, true);
      const present = new Set(keys.map(({ key }) => key.slice(prefix.length)));
      await upload(
        [...wanted].filter((digest) => !present.has(pieceKey(digest, 0).slice(prefix.length))),
      );
      if (!dropsRevision) return [];

      const used = await listUsedFiles(revisions);
      const stored = new Set([...present].map((key) => key.slice(0, key.indexOf("/"))));
      const unused = [...stored].filter((digest) => !used.has(digest));
      // One transaction can remove only so many. The rest goes when the next revision is dropped.
      return unused.slice(0, OPERATIONS_MAX).map((digest) => `${prefix}${digest}/`);
    },
  };
}
