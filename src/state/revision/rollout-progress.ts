// SPDX-License-Identifier: Apache-2.0
/**
 * Decides, from the servers' reports, when a staged rollout moves on to a larger share of the
 * clients, and when its revision is withdrawn.
 *
 * Invariants
 *   P1  The wall clock decides nothing. Each server measures how long it has given the revision to
 *       the present share, and the longest of these times counts. So neither a changed clock nor a
 *       new leader skips a stage, and a restart of one server delays nothing.
 *   P2  A rollout moves on only if every reachable server serves the revision, and every guard
 *       holds.
 *   P3  A guard ends the rollout only after it has failed for a while. A server that refuses the
 *       revision ends it at once.
 */
import type { RolledOut } from "./changes.ts";
import { nextStage, type Rollout } from "./rollout.ts";
import {
  evaluateGuards,
  type GuardName,
  type GuardResult,
  type StageFigures,
} from "./rollout-guard.ts";

/** A server's report on the revision that is rolled out. */
export interface StageStatus {
  readonly revision: number;
  /** Percent of the clients that get it on this server; 0 as long as it is not loaded. */
  readonly percent: number;
  readonly isRefused: boolean;
  /** The policies that the revision changes. */
  readonly policies?: readonly string[] | undefined;
  /** Why the revision is refused. */
  readonly reasons: readonly string[];
  /** For how long the server has given it to that share. Milliseconds. */
  readonly heldMs: number;
  /** Null as long as nothing is measured. */
  readonly figures: StageFigures | null;
}

export interface StageServer {
  readonly name: string;
  /** Null if it has not reported yet. */
  readonly stage: StageStatus | null;
}

/** The state that the deciding server keeps from one call of `decideStage` to the next. */
export interface StageWatch {
  readonly revision: number;
  /** The step of the rollout, which changes with each move. */
  readonly step: number;
  /** For how long this server has watched this step. */
  readonly watchedMs: number;
  /** For how long guards have failed, by server and guard. Milliseconds. */
  readonly failing: ReadonlyMap<string, number>;
}

export interface StageDecision {
  readonly watch: StageWatch;
  /** Null: the share stays as it is. */
  readonly move: { readonly percent: number; readonly reason: string } | null;
}

/** A guard that fails for this long, or for a whole stage if that is shorter, ends the rollout. */
export const FAILING_MS = 30_000;
/**
 * A server that begins to decide first waits this long for the reports of the others, but at most
 * one stage.
 */
const SETTLE_MS = 10_000;

/**
 * Decides the next move. `servers` are the reachable ones, and `elapsedMs` is the time since the
 * last call.
 */
export function decideStage(
  { number, rollout }: RolledOut,
  servers: readonly StageServer[],
  before: StageWatch | null,
  elapsedMs: number,
): StageDecision {
  const isSameStep = before?.revision === number && before.step === rollout.step;
  const failing = new Map<string, number>();
  const watchedMs = isSameStep ? before.watchedMs + elapsedMs : 0;
  const watch = { revision: number, step: rollout.step, watchedMs, failing };
  const withdraw = (reason: string): StageDecision => ({ watch, move: { percent: 0, reason } });

  for (const { name, stage } of servers) {
    if (stage === null || stage.revision !== number) continue;
    if (stage.isRefused) return withdraw(refusalText(name, stage));
    for (const { guard, text } of listFailingGuards(stage, rollout)) {
      const key = `${name} ${guard}`;
      const failingMs =
        isSameStep && before.failing.has(key) ? before.failing.get(key)! + elapsedMs : 0;
      failing.set(key, failingMs);
      if (failingMs >= Math.min(FAILING_MS, rollout.stageMs))
        return withdraw(failureText(name, guard, text));
    }
  }

  const next = nextStage(rollout);
  const isSettled = watchedMs >= Math.min(SETTLE_MS, rollout.stageMs);
  if (next === null || !isSettled || computeStageLeftMs(number, rollout, servers) > 0) {
    return { watch, move: null };
  }

  const mayProceed = listRolloutObstacles(number, rollout, servers).length === 0;
  return { watch, move: mayProceed ? { percent: next, reason: "" } : null };
}

/** Returns the time until the stage is over, by the server that has served it longest (P1). */
export function computeStageLeftMs(
  revision: number,
  { percent, stageMs }: Rollout,
  servers: readonly StageServer[],
): number {
  const heldTimesMs = servers.map(({ stage }) =>
    stage?.revision === revision && stage.percent === percent ? stage.heldMs : 0,
  );
  return Math.max(0, stageMs - Math.max(0, ...heldTimesMs));
}

/** Lists what the next stage waits for, in addition to the time (P2). */
export function listRolloutObstacles(
  revision: number,
  rollout: Rollout,
  servers: readonly StageServer[],
): readonly string[] {
  return servers.flatMap(({ name, stage }) => {
    if (stage === null || stage.revision !== revision || stage.percent !== rollout.percent) {
      return stage?.isRefused && stage.revision === revision
        ? [refusalText(name, stage)]
        : [`${name} does not serve it yet`];
    }
    return listFailingGuards(stage, rollout).map(({ guard, text }) =>
      failureText(name, guard, text),
    );
  });
}

/** Describes the servers that still serve a withdrawn revision. */
export function listLateWithdrawals(
  revision: number,
  { percent }: Rollout,
  servers: readonly StageServer[],
): readonly string[] {
  return servers.flatMap(({ name, stage }) =>
    percent === 0 && stage?.revision === revision && stage.percent > 0
      ? `${name} still gives it to ${stage.percent} % of its clients`
      : [],
  );
}

export function evaluateStageGuards(
  { figures }: StageStatus,
  { limits }: Pick<Rollout, "limits">,
): readonly GuardResult[] {
  return figures === null ? [] : evaluateGuards(figures, limits);
}

function listFailingGuards(stage: StageStatus, rollout: Rollout): readonly GuardResult[] {
  return evaluateStageGuards(stage, rollout).filter(({ holds }) => !holds);
}

function failureText(name: string, guard: GuardName, text: string): string {
  return `guard ${guard} on ${name}: ${text}`;
}

function refusalText(name: string, { reasons }: StageStatus): string {
  return `${name} refuses it: ${reasons.join("; ") || "no reason given"}`;
}
