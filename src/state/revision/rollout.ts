// SPDX-License-Identifier: Apache-2.0
/**
 * The state of a staged rollout, in which first a share of the clients gets a new revision, and
 * then more. A "move" changes that share.
 *
 * The rollout is kept with its revision, so the history of revisions is also that of rollouts. A
 * revision whose rollout has not reached all clients is not the one in force.
 *
 * Invariants
 *   O1  There is one rollout at most, and it is that of the last revision: other changes are refused
 *       until it has ended.
 *   O2  A move names the step that it replaces. So if two servers decide at the same time, or a
 *       message is repeated, no stage is skipped. An operator can name the percentage instead.
 */
import type { GuardLimits } from "./rollout-guard.ts";

/** The settings that are fixed when a rollout begins. */
export interface RolloutPlan {
  /** Percent of the clients, ascending. If the last is below 100, it stays until an operator moves on. */
  readonly stages: readonly number[];
  /** How long each stage lasts at least. */
  readonly stageMs: number;
  readonly limits: GuardLimits;
}

export interface Rollout extends RolloutPlan {
  /** Percent of the clients that get the revision. 100: it is in force. 0: it was withdrawn. */
  readonly percent: number;
  /** Counts the moves, from 1 (O2). */
  readonly step: number;
  /** The time of the last move, in milliseconds of UNIX time. */
  readonly movedAtMs: number;
  /** The user that moved it; "" for a server, because the stage was over or a guard failed. */
  readonly movedBy: string;
  readonly why: string;
  /** The request id of the last move, so that a command that arrives twice counts once. */
  readonly request: string;
}

export interface RolloutMove {
  readonly revision: number;
  /** The step that it replaces (O2). */
  readonly step: number;
  readonly percent: number;
  readonly author: string;
  readonly reason: string;
  readonly atMs: number;
}

export function beginRollout(plan: RolloutPlan, request: string, atMs: number): Rollout {
  const { stages, stageMs, limits } = plan;
  const moved = { movedAtMs: atMs, movedBy: "", why: "", request };
  return { stages, stageMs, limits, percent: stages[0]!, step: 1, ...moved };
}

export function moveRollout(rollout: Rollout, move: RolloutMove, request: string): Rollout {
  const { percent, atMs, author, reason } = move;
  const moved = { movedAtMs: atMs, movedBy: author, why: reason, request };
  return { ...rollout, percent, step: rollout.step + 1, ...moved };
}

/** Whether the rollout is under way: some clients get the revision, and others do not. */
export function isRunning(rollout: Rollout | undefined): rollout is Rollout {
  return rollout !== undefined && rollout.percent > 0 && rollout.percent < 100;
}

/** The share after the present one; null if the last stage stays. */
export function nextStage({ stages, percent }: Pick<Rollout, "stages" | "percent">): number | null {
  return stages.find((stage) => stage > percent) ?? null;
}

/** Returns the result that replaces a review of the files that could not be made. */
export function createFailedReview(why: string) {
  return { warnings: [`the effects of the files could not be checked: ${why}`], refusals: [] };
}

export function describeBusyRollout(revision: number, percent: number): string {
  return `revision ${revision} is being rolled out, and ${percent} % of the clients have it. End that with \`azimuth rollout promote --to 100\` or \`azimuth rollout abort\`, and repeat the change`;
}

/** Describes the state of the last rollout, for a request that came too late. */
export function describeRolloutState(revision: number, percent: number): string {
  if (percent === 0) return `revision ${revision} was withdrawn`;
  const clients = percent === 100 ? "all clients" : `${percent} % of the clients`;
  return `${clients} have revision ${revision} now`;
}

/** The longest duration of one stage: 30 days. */
export const STAGE_SECS_MAX = 2_592_000;

export const STAGES_WANTED =
  "stages are percentages in ascending order that begin below 100, such as 5,30,100";

/** Returns an error message for an invalid list of stages, or "". */
export function checkRolloutStages(stages: readonly number[]): string {
  const isAscending = stages.every((stage, i) => stage > (stages[i - 1] ?? 0));
  const isPercent = stages.every((stage) => Number.isInteger(stage) && stage <= 100);
  const isValid = stages.length > 0 && stages[0]! < 100 && isAscending && isPercent;
  return isValid ? "" : STAGES_WANTED;
}
