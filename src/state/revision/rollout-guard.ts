// SPDX-License-Identifier: Apache-2.0
/**
 * Guards of a rollout: compares what a server measures for the staged revision with what it measures
 * otherwise.
 *
 * Counts are small at the beginning. So a guard allows for chance: failures must exceed the expected
 * number by three standard deviations, and by three. One or two failed probes never break it.
 */

/** See node.cluster.rollout (src/state/config/node/schema-cluster.ts). */
export interface GuardLimits {
  /** Passed probes of staged endpoints, as a part of what the others reach. */
  readonly successMinRatio: number;
  /** P95 of the probes of staged endpoints, by that of the others at the same POP. */
  readonly latencyMaxRatio: number;
  /** Part of all answers that may be SERVFAIL in addition to those before the rollout. */
  readonly servfailMaxRatio: number;
  /** Load of any endpoint by its capacity. */
  readonly loadMaxRatio: number;
  /** Steered names may lose addresses: the author of the revision has allowed it. */
  readonly allowsLoss?: true;
  /** The same for the other harms of the review. */
  readonly isForced?: true;
}

export interface ProbeCounts {
  readonly passed: number;
  readonly failed: number;
}

/** What one server has measured in the last minutes. */
export interface StageFigures {
  /** Of endpoints that only the staged revision has, and of all others. */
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
  /** Part of the answers that was SERVFAIL before the rollout. */
  readonly servfailBefore: number;
  /** The endpoint with the highest load by capacity; null if none reports both. */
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
  /** What was measured, and the limit, for people. */
  readonly text: string;
}

/** A difference of less is no reason to withdraw anything. Milliseconds. */
const LATENCY_MIN_MS = 10;

/** Guards for which there is something to compare. */
export function judgeFigures(figures: StageFigures, limits: GuardLimits): readonly GuardResult[] {
  const results = [
    successOf(figures, limits),
    latencyOf(figures, limits),
    servfailOf(figures, limits),
    loadOf(figures, limits),
  ];
  return results.filter((one) => one !== null);
}

function successOf(
  { staged, others }: StageFigures,
  { successMinRatio }: GuardLimits,
): GuardResult | null {
  const count = staged.passed + staged.failed;
  if (count === 0) return null;
  const least = successMinRatio * passedRatio(others);
  const holds = !isMore(staged.failed, count * (1 - least));
  const text = `${percentText(passedRatio(staged))} of ${count} probes of new endpoints passed, of others ${percentText(passedRatio(others))}`;
  return { guard: "success", holds, text };
}

function latencyOf(
  { latency }: StageFigures,
  { latencyMaxRatio }: GuardLimits,
): GuardResult | null {
  if (latency === null) return null;
  const { pop, stagedMs, othersMs } = latency;
  const most = Math.max(othersMs * latencyMaxRatio, othersMs + LATENCY_MIN_MS);
  const text = `P95 of probes at ${pop}: ${msText(stagedMs)}, of other endpoints ${msText(othersMs)}`;
  return { guard: "latency", holds: stagedMs <= most, text };
}

function servfailOf(
  { answers, servfail, servfailBefore }: StageFigures,
  { servfailMaxRatio }: GuardLimits,
): GuardResult | null {
  if (answers === 0) return null;
  const holds = !isMore(servfail, answers * (servfailBefore + servfailMaxRatio));
  const text = `${percentText(servfail / answers)} of ${answers} answers, before ${percentText(servfailBefore)}`;
  return { guard: "servfail", holds, text };
}

function loadOf({ load }: StageFigures, { loadMaxRatio }: GuardLimits): GuardResult | null {
  if (load === null) return null;
  const { endpoint, ratio, before } = load;
  // An endpoint that was full before is no reason to withdraw the revision.
  const holds = ratio <= Math.max(loadMaxRatio, before);
  const text = `${endpoint} is at ${percentText(ratio)} of its capacity`;
  return { guard: "load", holds, text };
}

/** Whether a count is higher than chance explains. */
function isMore(count: number, expected: number): boolean {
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
