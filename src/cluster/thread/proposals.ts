// SPDX-License-Identifier: Apache-2.0
/**
 * Lets the control thread prepare a revision and review a promotion (serials.ts and promotion.ts
 * in src/features/cluster/control).
 */
import { randomUUID } from "node:crypto";
import type { PromotionProposed, RevisionProposed } from "../../runtime/threads/messages.ts";
import { currentNumber } from "../../state/revision/changes.ts";
import type { ChangeRequest, PromotionDocument } from "../../state/revision/documents.ts";
import { type FileDigest, SHARED_CONFIG_NAME, treeChanges } from "../../state/revision/revision.ts";
import { unreviewed } from "../../state/revision/rollout.ts";
import { digestOf } from "./files.ts";
import type { Store } from "./store.ts";

export interface Proposals {
  /** Rejects with the reason if the revision must not be made now. */
  prepare(request: ChangeRequest): Promise<void>;
  reviewPromotion(): Promise<PromotionDocument>;
  /** The answer of the control thread to either. */
  take(report: { readonly id: string }): void;
}

/** Octets at the beginning of a zone file in which its SOA is looked for. */
const HEAD_SIZE = 4096;
/** A control thread that is silent for so long must not prevent the revision that may repair it. */
const WAIT_MS_MAX = 60_000;
/** A review reads all zones that change. */
const REVIEW_MS_MAX = 300_000;

export function createProposals(
  store: Pick<Store, "state" | "has" | "piece" | "read">,
  post: (proposal: RevisionProposed | PromotionProposed) => void,
): Proposals {
  const waiting = new Map<string, (report: object) => void>();
  /** Null after `waitMs` without an answer. */
  const ask = async <T>(
    proposal: Parameters<typeof post>[0],
    waitMs: number,
  ): Promise<T | null> => {
    const { promise, resolve } = Promise.withResolvers<object | null>();
    const timer = setTimeout(resolve, waitMs, null).unref();
    waiting.set(proposal.id, resolve);
    post(proposal);
    const report = await promise;
    clearTimeout(timer);
    waiting.delete(proposal.id);
    return report as T | null;
  };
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
      const report = await ask<{ readonly refusal: string }>(
        { kind: "revision-proposed", id: randomUUID(), base, changes, heads },
        WAIT_MS_MAX,
      );
      if (report?.refusal) throw new Error(report.refusal);
    },
    async reviewPromotion() {
      const proposal = { kind: "promotion-proposed", id: randomUUID() } as const;
      const review = await ask<PromotionDocument>(proposal, REVIEW_MS_MAX);
      return review ?? unreviewed("the review takes too long");
    },
    take: (report) => waiting.get(report.id)?.(report),
  };
}
