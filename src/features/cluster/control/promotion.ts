// SPDX-License-Identifier: Apache-2.0
/**
 * Reviews a staged revision again before all clients get it. The first review may be out of date,
 * because changes by API continue during a rollout.
 */
import { reasonOf } from "../../../base/common/reason.ts";
import { currentRevision } from "../../../state/revision/changes.ts";
import type {
  ClusterReply,
  PreviewDocument,
  PromotionDocument,
} from "../../../state/revision/documents.ts";
import type { Revision, TreeChanges } from "../../../state/revision/revision.ts";
import { createFailedReview, isRunning } from "../../../state/revision/rollout.ts";
import { listReviewWarnings } from "../review-lines.ts";
import type { TwoTrees } from "../revision-jobs.ts";
import { previewRevisionChanges } from "./preview.ts";
import type { Previewer } from "./preview-states.ts";

/**
 * Returns the warnings, and the reasons to refuse the promotion. Both are empty without a rollout.
 * Never rejects.
 */
export async function reviewPromotion(
  host: Previewer,
  compareTrees: (trees: TwoTrees) => Promise<TreeChanges>,
): Promise<PromotionDocument> {
  try {
    const history = unwrapAnswer<readonly Revision[]>(await host.ask({ kind: "history" }));
    const { number, rollout, tree: after = "" } = history.at(-1) ?? {};
    if (!isRunning(rollout)) return { warnings: [], refusals: [] };

    const changes = await compareTrees({ before: currentRevision(history)!.tree, after });
    const review = unwrapAnswer<PreviewDocument>(
      await previewRevisionChanges(host, changes, number),
    );
    if (review.missing.length > 0)
      return createFailedReview("this server lacks a file of the revision");

    const { isForced, allowsLoss } = rollout.limits;
    const refusesHarm =
      host.configuration.state.loaded.node.requireForce && !isForced && !allowsLoss;
    return {
      warnings: listReviewWarnings(review),
      refusals: refusesHarm ? review.broken : (review.rejected ?? []),
    };
  } catch (error) {
    return createFailedReview(reasonOf(error));
  }
}

function unwrapAnswer<T>(reply: ClusterReply): T {
  if (reply.kind !== "answer") throw new Error(reply.detail);
  return reply.value as T;
}
