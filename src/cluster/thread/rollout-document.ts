// SPDX-License-Identifier: Apache-2.0
/** Describes the latest staged rollout for operators. */

import type { RolloutDocument } from "../../state/revision/documents.ts";
import type { Revision } from "../../state/revision/revision.ts";
import { describeRolloutState, isRunning, nextStage } from "../../state/revision/rollout.ts";
import {
  computeStageLeftMs,
  evaluateStageGuards,
  listLateWithdrawals,
  listRolloutObstacles,
  type StageServer,
} from "../../state/revision/rollout-progress.ts";

/** Describes where the last rollout stands, after `prefix`; "" if there was none. */
export function describeLastRollout(revisions: readonly Revision[], prefix: string): string {
  const last = revisions.findLast(({ rollout }) => rollout !== undefined);
  return last?.rollout === undefined
    ? ""
    : `${prefix}${describeRolloutState(last.number, last.rollout.percent)}`;
}

export function describeRollout(
  revisions: readonly Revision[],
  servers: readonly StageServer[],
  trouble = "",
): RolloutDocument {
  const latest = revisions.findLast(({ rollout }) => rollout !== undefined);
  if (latest?.rollout === undefined) return NO_ROLLOUT;

  const { number, rollout } = latest;
  const isInProgress = isRunning(rollout);
  const next = isInProgress ? nextStage(rollout) : null;
  const serving = servers.find(({ stage }) => stage?.revision === number && !stage.isRefused);
  const policies = serving?.stage?.policies;

  return {
    revision: number,
    author: latest.author,
    reason: latest.reason,
    at: iso(latest.atMs),
    percent: rollout.percent,
    since: iso(rollout.movedAtMs),
    movedBy: rollout.movedBy,
    why: rollout.why,
    stages: rollout.stages,
    stageSecs: rollout.stageMs / 1000,
    next:
      next === null
        ? null
        : { percent: next, inSecs: Math.ceil(computeStageLeftMs(number, rollout, servers) / 1000) },
    ...(isInProgress && policies && { policies }),
    obstacles: isInProgress
      ? [...(trouble === "" ? [] : [trouble]), ...listRolloutObstacles(number, rollout, servers)]
      : listLateWithdrawals(number, rollout, servers),
    servers: isInProgress
      ? servers.map(({ name, stage }) => {
          const hasRevision = stage?.revision === number;
          return {
            name,
            percent: hasRevision ? stage.percent : 0,
            guards: hasRevision ? evaluateStageGuards(stage, rollout) : [],
          };
        })
      : [],
  };
}

const NO_ROLLOUT: RolloutDocument = {
  revision: 0,
  author: "",
  reason: "",
  at: null,
  percent: 0,
  since: null,
  movedBy: "",
  why: "",
  stages: [],
  stageSecs: 0,
  next: null,
  obstacles: [],
  servers: [],
};

const iso = (ms: number): string => new Date(ms).toISOString();
