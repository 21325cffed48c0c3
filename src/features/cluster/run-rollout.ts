// SPDX-License-Identifier: Apache-2.0
/** The handlers of `azimuth rollout`. Changes of the configuration are in run.ts. */

import { apiCall } from "../../base/common/api.ts";
import { type ChangeFlags, confirmHarms, mayAsk } from "../../runtime/terminal/confirm.ts";
import { printDocument } from "../../runtime/terminal/context.ts";
import { request } from "../../runtime/terminal/request.ts";
import { printable } from "../../runtime/terminal/table.ts";
import { exitCodes } from "../../runtime/terminal/verb-rows.ts";
import type { MoveRequest } from "../../state/revision/documents.ts";
import { formatRollout } from "./rollout-text.ts";
import { askClusterOrExit, type ClusterContext, catchCommandEnd } from "./run-context.ts";
import { isStagePending, waitForRolloutStage, waitUntilRevisionServed } from "./wait-served.ts";

export function runRollout(context: ClusterContext): Promise<number> {
  return catchCommandEnd(async () => {
    const rollout = await askClusterOrExit(context, { kind: "rollout" });
    printDocument(context, rollout, formatRollout);
    const isWithdrawn = rollout.revision > 0 && rollout.percent === 0;
    return isWithdrawn ? exitCodes.NEGATIVE : exitCodes.GOOD;
  });
}

/**
 * Moves a rollout to `percent` of the clients. Null means the next stage, and 0 withdraws the
 * revision.
 */
export function runRolloutMove(
  context: ClusterContext,
  { percent, ...flags }: Pick<MoveRequest, "percent" | "after"> & Pick<ChangeFlags, "force">,
  reason = "",
): Promise<number> {
  return catchCommandEnd(async () => {
    const author = context.terminal.user();
    // Fix the target stage first, so that two operators who promote at the same time do not advance
    // it twice.
    const { next, revision } = await askClusterOrExit(context, { kind: "rollout" });
    const targetPercent = percent ?? next?.percent ?? null;

    // Before all clients get the revision, the operator must accept the harms of a new review.
    const isAsked = (targetPercent ?? 100) === 100 && (await mayAsk(context, flags));
    const review = isAsked ? await request(context, apiCall("previewPromotion")) : null;
    // If the review is refused, the move reports that.
    const acceptedWarnings = review?.kind === "document" ? review.document.refusals : [];
    if (acceptedWarnings.length > 0 && !(await confirmHarms(context, acceptedWarnings)))
      return exitCodes.NEGATIVE;

    const options = { ...flags, ...(acceptedWarnings.length > 0 && { force: true, revision }) };
    const moved = await askClusterOrExit(context, {
      kind: "move",
      percent: targetPercent,
      ...options,
      author,
      reason,
    });
    const { warnings } = moved;
    for (const line of warnings?.filter((warning) => !acceptedWarnings.includes(warning)) ?? [])
      context.terminal.err(`azimuth: warning: ${printable(line)}\n`);

    const rollout = await waitForRolloutStage(context, moved.revision);
    const isLate = isStagePending(rollout, moved.revision);
    if (moved.percent === 0) {
      // Another rollout may have begun meanwhile.
      printDocument(context, rollout.revision === moved.revision ? rollout : moved, formatRollout);
      return isLate ? exitCodes.NEGATIVE : exitCodes.GOOD;
    }

    printDocument(context, { ...rollout, warnings }, formatRollout);
    if (rollout.percent === 100) return waitUntilRevisionServed(context, rollout.revision);
    return rollout.percent === 0 || isLate ? exitCodes.NEGATIVE : exitCodes.GOOD;
  });
}
