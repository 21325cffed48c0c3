// SPDX-License-Identifier: Apache-2.0
/**
 * The commands for clusters, with their words from the command line, and those for rollouts. Changes
 * are in run.ts.
 */
import { unreachable } from "../../base/assert.ts";
import { parseDuration } from "../../control/forced-order.ts";
import type { MoveRequest, RolloutDocument, StagesRequest } from "../../revision/documents.ts";
import { jsonText } from "../../terminal/context.ts";
import type { ServerContext } from "../../terminal/request.ts";
import { isColoured } from "../../terminal/terminal.ts";
import { exitCodes } from "../../terminal/verb-rows.ts";
import { parseStages } from "../../terminal/words.ts";
import type { clusterVerbs } from "./commands.ts";
import { rolloutText } from "./rollout-text.ts";
import {
  ask,
  type ChangeOptions,
  endWith,
  isAwaited,
  runDiff,
  runFleet,
  runFleetServer,
  runHistory,
  runRollback,
  watch,
  watchStage,
} from "./run.ts";

export type ClusterVerbName = (typeof clusterVerbs)[number]["name"];

export interface ClusterOptions extends ChangeOptions {
  readonly staged?: true;
  readonly stages?: string;
  readonly stageTime?: string;
  readonly to?: string;
  readonly after?: string;
}

/** All but `apply`, which reads a configuration first. */
export function runOnCluster(
  name: Exclude<ClusterVerbName, "apply">,
  server: ServerContext,
  args: readonly (string | undefined)[],
  options: ClusterOptions,
): Promise<number> {
  const [first = "", second] = args;
  switch (name) {
    case "rollback":
      return runRollback(server, Number(first), options);
    case "diff":
      return runDiff(server, Number(first), second === undefined ? null : Number(second));
    case "history":
      return runHistory(server);
    case "rollout":
      return runRollout(server);
    case "rollout promote": {
      const { to, after, reason } = options;
      const seen = after === undefined ? {} : { after: Number(after) };
      return runRolloutMove(
        server,
        { percent: to === undefined ? null : Number(to), ...seen },
        reason,
      );
    }
    case "rollout abort":
      return runRolloutMove(server, { percent: 0 }, options.reason);
    case "fleet":
      return runFleet(server);
    case "fleet add":
      return runFleetServer(server, first, second ?? "");
    case "fleet remove":
      return runFleetServer(server, first, null);
    default:
      return unreachable(name);
  }
}

/** How a change is to be rolled out; undefined: all clients get it at once. */
export function stagesRequest({
  staged,
  stages,
  stageTime,
  force,
}: ClusterOptions): StagesRequest | undefined | { readonly misuse: string } {
  if (staged === undefined) {
    const isUseless = (stages ?? stageTime) !== undefined;
    return isUseless ? { misuse: "--stages and --stage-time need --staged" } : undefined;
  }
  const wish = {
    ...(stages !== undefined && { stages: parseStages(stages) }),
    ...(stageTime !== undefined && { stageSecs: parseDuration(stageTime)! / 1000 }),
  };
  return force ? { ...wish, force } : wish;
}

function runRollout(context: ServerContext): Promise<number> {
  return endWith(async () => {
    const rollout = await ask(context, { kind: "rollout" });
    show(context, rollout);
    const isWithdrawn = rollout.revision > 0 && rollout.percent === 0;
    return isWithdrawn ? exitCodes.NEGATIVE : exitCodes.GOOD;
  });
}

/** Gives the revision to so many percent of the clients; null: the next stage. 0 withdraws it. */
function runRolloutMove(
  context: ServerContext,
  { percent, ...seen }: Pick<MoveRequest, "percent" | "after">,
  reason = "",
): Promise<number> {
  return endWith(async () => {
    const author = context.terminal.user();
    // Two who promote it at the same time mean the same stage.
    const { next } = await ask(context, { kind: "rollout" });
    const wanted = percent ?? next?.percent ?? null;
    const moved = await ask(context, { kind: "move", percent: wanted, ...seen, author, reason });
    const rollout = await watchStage(context, moved.revision);
    const isLate = isAwaited(rollout, moved.revision);
    if (moved.percent === 0) {
      // Another rollout may have begun meanwhile.
      show(context, rollout.revision === moved.revision ? rollout : moved);
      return isLate ? exitCodes.NEGATIVE : exitCodes.GOOD;
    }
    show(context, rollout);
    if (rollout.percent === 100) return watch(context, rollout.revision);
    return rollout.percent === 0 || isLate ? exitCodes.NEGATIVE : exitCodes.GOOD;
  });
}

function show(context: ServerContext, rollout: RolloutDocument): void {
  const { json, terminal, color } = context;
  const colour = isColoured(terminal, "out", color);
  terminal.out(json ? jsonText(rollout) : rolloutText(rollout, colour));
}
