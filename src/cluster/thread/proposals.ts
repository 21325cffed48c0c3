// SPDX-License-Identifier: Apache-2.0
/**
 * Consults the control thread before a change is committed. It lets that thread prepare a new
 * revision, which may mean raising serials, and review the promotion of a staged revision to all
 * clients (serials.ts and promotion.ts in src/features/cluster/control).
 */
import { randomUUID } from "node:crypto";
import type {
  PromotionProposed,
  RevisionProposed,
} from "../../runtime/threads/cluster-messages.ts";
import { currentRevisionNumber } from "../../state/revision/changes.ts";
import type { ChangeRequest, PromotionDocument } from "../../state/revision/documents.ts";
import { diffTrees, type FileDigest, SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { createFailedReview } from "../../state/revision/rollout.ts";
import { digestOf } from "./files.ts";
import type { Store } from "./store.ts";

export interface Proposals {
  /** Rejects with the reason if the revision must not be made now. */
  prepare(request: ChangeRequest): Promise<void>;
  reviewPromotion(): Promise<PromotionDocument>;
  /** Takes the control thread's reply to either request. */
  take(report: { readonly id: string }): void;
}

/** How many octets at the start of a zone file are searched for its SOA. */
const HEAD_SIZE = 4096;
/**
 * After this time the revision proceeds without a reply, because it may be the one that repairs the
 * control thread.
 */
const WAIT_MS_MAX = 60_000;
/** The timeout of a review, which reads all zones that change. */
const REVIEW_MS_MAX = 300_000;

export function createProposals(
  store: Pick<Store, "state" | "has" | "piece" | "read">,
  post: (proposal: RevisionProposed | PromotionProposed) => void,
): Proposals {
  const waiting = new Map<string, (report: object) => void>();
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
      // Nothing is prepared for the first revision, or for a change with an outdated base, which
      // will be a conflict.
      if (base === 0 || base < currentRevisionNumber(store.state)) return;

      const changes = diffTrees(store.state.tree, new Map(files));
      const contentByDigest = new Map(contents.map((octets) => [digestOf(octets), octets]));
      const heads = new Map<FileDigest, Uint8Array>();
      for (const [path, digest] of changes) {
        if (digest === null || !(contentByDigest.has(digest) || store.has(digest))) continue;
        const isWhole = path === SHARED_CONFIG_NAME;
        const octets =
          contentByDigest.get(digest) ??
          (isWhole ? await store.read(digest) : (await store.piece(digest, 0, HEAD_SIZE)).data);
        // Copy the octets, because a view would take its whole buffer to the other thread.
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
      return review ?? createFailedReview("the review takes too long");
    },
    take: (report) => waiting.get(report.id)?.(report),
  };
}
