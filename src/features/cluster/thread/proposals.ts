// SPDX-License-Identifier: Apache-2.0
/** Lets the control thread prepare a revision before it is made: see ../control/serials.ts. */
import { randomUUID } from "node:crypto";
import { currentNumber } from "../../../revision/changes.ts";
import type { ChangeRequest } from "../../../revision/documents.ts";
import { type FileDigest, SHARED_CONFIG_NAME, treeChanges } from "../../../revision/revision.ts";
import type { RevisionProposed } from "../../../threads/messages.ts";
import { digestOf } from "./files.ts";
import type { Store } from "./store.ts";

export interface Proposals {
  /** Rejects with the reason if the revision must not be made now. */
  prepare(request: ChangeRequest): Promise<void>;
  prepared(report: { readonly id: string; readonly refusal: string }): void;
}

/** Octets at the beginning of a zone file in which its SOA is looked for. */
const HEAD_SIZE = 4096;
/** A control thread that is silent for so long must not prevent the revision that may repair it. */
const WAIT_MS_MAX = 60_000;

export function createProposals(
  store: Pick<Store, "state" | "has" | "piece" | "read">,
  post: (proposal: RevisionProposed) => void,
): Proposals {
  const waiting = new Map<string, (refusal: string) => void>();
  return {
    async prepare({ base, files, contents }) {
      // A change for an earlier revision is a conflict.
      if (base === 0 || base < currentNumber(store.state)) return;
      const changes = treeChanges(store.state.tree, new Map(files));
      const given = new Map(contents.map((octets) => [digestOf(octets), octets]));
      const heads = new Map<FileDigest, Uint8Array>();
      for (const [path, digest] of changes) {
        if (digest === null || !(given.has(digest) || store.has(digest))) continue;
        const isWhole = path === SHARED_CONFIG_NAME;
        const octets =
          given.get(digest) ??
          (isWhole ? await store.read(digest) : (await store.piece(digest, 0, HEAD_SIZE)).data);
        // A view would take all of its buffer to the other thread.
        heads.set(digest, new Uint8Array(isWhole ? octets : octets.subarray(0, HEAD_SIZE)));
      }
      const id = randomUUID();
      const { promise, resolve } = Promise.withResolvers<string>();
      const timer = setTimeout(resolve, WAIT_MS_MAX, "").unref();
      waiting.set(id, resolve);
      post({ kind: "revision-proposed", id, base, changes, heads });
      const refusal = await promise;
      clearTimeout(timer);
      waiting.delete(id);
      if (refusal !== "") throw new Error(refusal);
    },
    prepared: ({ id, refusal }) => waiting.get(id)?.(refusal),
  };
}
