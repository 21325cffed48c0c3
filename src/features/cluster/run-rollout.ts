// SPDX-License-Identifier: Apache-2.0
/** The handlers of `azimuth rollout`. Changes of the configuration are in run.ts. */
import type { MoveRequest } from "../../revision/documents.ts";
import { printDocument } from "../../terminal/context.ts";
import { exitCodes } from "../../terminal/verb-rows.ts";
import { rolloutText } from "./rollout-text.ts";
import { isAwaited, watch, watchStage } from "./run.ts";
import { ask, type ClusterContext, endWith } from "./run-context.ts";

export function runRollout(context: ClusterContext): Promise<number> {
  return endWith(async () => {
    const rollout = await ask(context, { kind: "rollout" });
    printDocument(context, rollout, rolloutText);
    const isWithdrawn = rollout.revision > 0 && rollout.percent === 0;
    return isWithdrawn ? exitCodes.NEGATIVE : exitCodes.GOOD;
  });
}

/** Gives the revision to so many percent of the clients; null: the next stage. 0 withdraws it. */
export function runRolloutMove(
  context: ClusterContext,
  { percent, ...seen }: Pick<MoveRequest, "percent" | "after">,
  reason = "",
): Promise<number> {
  return endWith(async () => {
    const author = context.terminal.user();
    // Two operators who promote at the same time mean the same stage.
    const { next } = await ask(context, { kind: "rollout" });
    const wanted = percent ?? next?.percent ?? null;
    const moved = await ask(context, { kind: "move", percent: wanted, ...seen, author, reason });
    const rollout = await watchStage(context, moved.revision);
    const isLate = isAwaited(rollout, moved.revision);
    if (moved.percent === 0) {
      // Another rollout may have begun meanwhile.
      printDocument(context, rollout.revision === moved.revision ? rollout : moved, rolloutText);
      return isLate ? exitCodes.NEGATIVE : exitCodes.GOOD;
    }
    printDocument(context, rollout, rolloutText);
    if (rollout.percent === 100) return watch(context, rollout.revision);
    return rollout.percent === 0 || isLate ? exitCodes.NEGATIVE : exitCodes.GOOD;
  });
}
