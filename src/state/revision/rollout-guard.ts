// SPDX-License-Identifier: Apache-2.0
/**
 * The guards of a staged rollout: four checks that compare one server's measurements for the new
 * revision with those for the other endpoints, or from before the rollout. They cover probe
 * success, probe latency, SERVFAIL answers and load.
 *
 * Counts are small at the beginning. So a guard allows for chance: failures must exceed the expected
 * number by three standard deviations, and by three. One or two failed probes never break it.
 */

/** See node.cluster.rollout (src/state/config/node/schema-cluster.ts). */
export interface GuardLimits {
  /** The lowest probe success rate of staged endpoints, relative to that of the others. */
  readonly successMinRatio: number;
  /**
   * The highest P95 of the probe time of staged endpoints, relative to that of the others at the
   * same POP.
   */
  readonly latencyMaxRatio: number;
  /** The share of all answers that may be SERVFAIL in addition to the share before the rollout. */
  readonly servfailMaxRatio: number;
  /** The highest load of any endpoint, relative to its capacity. */
  readonly loadMaxRatio: number;
  /** Steered names may lose addresses: the author of the revision has allowed it. */
  readonly allowsLoss?: true;
  /** The author has also accepted the other harmful effects that the review has found. */
  readonly isForced?: true;
}

export interface ProbeCounts {
  readonly passed: number;
  readonly failed: number;
}

/** What one server has measured in the last minutes. */
export interface StageFigures {
  /**
   * The probes of endpoints that only the staged revision has. `others` counts those of all other
   * endpoints.
   */
  readonly staged: ProbeCounts;
  readonly others: ProbeCounts;
  /** P95 of probes at the POP where they differ most; null without enough probes of both kinds. */
  readonly latency: {
    readonly pop: string;
    readonly stagedMs: number;
    readonly othersMs: number;
  } | null;
  readonly answers: number;
  readonly servfail: number;
  /** The share of the answers that was SERVFAIL before the rollout. */
  readonly servfailBefore: number;
  /** The endpoint with the highest load relative to its capacity; null if none reports both. */
  readonly load: {
    readonly endpoint: string;
    readonly ratio: number;
    /** The highest one before the rollout. */
    readonly before: number;
  } | null;
}

export const guardNames = ["success", "latency", "servfail", "load"] as const;
export type GuardName = (typeof guardNames)[number];

export interface GuardResult {
  readonly guard: GuardName;
  readonly holds: boolean;
  /** Describes the measurement for the operator. */
  readonly text: string;
}

/** A smaller increase of latency never fails the guard. */
const LATENCY_MIN_MS = 10;

export function evaluateGuards(figures: StageFigures, limits: GuardLimits): readonly GuardResult[] {
  const results = [
    checkSuccess(figures, limits),
    checkLatency(figures, limits),
    checkServfail(figures, limits),
    checkLoad(figures, limits),
  ];
  return results.filter((result) => result !== null);
}

function checkSuccess(
  { staged, others }: StageFigures,
  { successMinRatio }: GuardLimits,
): GuardResult | null {
  const count = staged.passed + staged.failed;
  if (count === 0) return null;
  const requiredRatio = successMinRatio * passedRatio(others);
  const holds = !exceedsChance(staged.failed, count * (1 - requiredRatio));
  const text = `${percentText(passedRatio(staged))} of ${count} probes of new endpoints passed, of others ${percentText(passedRatio(others))}`;
  return { guard: "success", holds, text };
}

function checkLatency(
  { latency }: StageFigures,
  { latencyMaxRatio }: GuardLimits,
): GuardResult | null {
  if (latency === null) return null;
  const { pop, stagedMs, othersMs } = latency;
  const limitMs = Math.max(othersMs * latencyMaxRatio, othersMs + LATENCY_MIN_MS);
  const text = `P95 of probes at ${pop}: ${msText(stagedMs)}, of other endpoints ${msText(othersMs)}`;
  return { guard: "latency", holds: stagedMs <= limitMs, text };
}

function checkServfail(
  { answers, servfail, servfailBefore }: StageFigures,
  { servfailMaxRatio }: GuardLimits,
): GuardResult | null {
  if (answers === 0) return null;
  const holds = !exceedsChance(servfail, answers * (servfailBefore + servfailMaxRatio));
  const text = `${percentText(servfail / answers)} of ${answers} answers, before ${percentText(servfailBefore)}`;
  return { guard: "servfail", holds, text };
}

function checkLoad({ load }: StageFigures, { loadMaxRatio }: GuardLimits): GuardResult | null {
  if (load === null) return null;
  const { endpoint, ratio, before } = load;
  // An endpoint that was full before is no reason to withdraw the revision.
  const holds = ratio <= Math.max(loadMaxRatio, before);
  const text = `${endpoint} is at ${percentText(ratio)} of its capacity`;
  return { guard: "load", holds, text };
}

function exceedsChance(count: number, expected: number): boolean {
  return count > expected + 3 * Math.sqrt(expected) + 3;
}

function passedRatio({ passed, failed }: ProbeCounts): number {
  return passed + failed === 0 ? 1 : passed / (passed + failed);
}

function percentText(ratio: number): string {
  return `${Number((ratio * 100).toFixed(2))} %`;
}

function msText(ms: number): string {
  return `${Number(ms.toFixed(ms < 10 ? 1 : 0))} ms`;
}
