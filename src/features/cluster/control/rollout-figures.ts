// SPDX-License-Identifier: Apache-2.0
/**
 * Measures the figures that the guards of a staged rollout compare
 * (src/state/revision/rollout-guard.ts). A staged revision is a new configuration that only some
 * clients get so far, and a guard withdraws it if it does harm. There are three figures: the rate
 * of SERVFAIL, the highest load, and probe results. The latter compare the endpoints that only the
 * staged revision has with all others.
 *
 * All figures cover the last five minutes, so a guard notices a failure as quickly at the end of a
 * long stage as at its beginning. The baseline is the SERVFAIL rate and the load before the
 * rollout. It is measured all the time, because a rollout begins without notice. A server that
 * started during the rollout has no baseline, and does not judge SERVFAIL and load.
 */

import { isStagedId, plainId } from "../../../base/common/staged-id.ts";
import type { ProbeCounts, StageFigures } from "../../../state/revision/rollout-guard.ts";
import type { LoadFact } from "../../../steering/health/load.ts";
import type { Outcome } from "../../../steering/health/types.ts";
import type { SteeringCore } from "../../../steering/planning/state.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import { listVisibleEndpoints } from "../../../steering/rules/endpoints.ts";
import { findHighestUtilisation } from "../../../steering/rules/resources.ts";

/** Totals since the start of the server. */
export interface AnswerTotals {
  readonly answers: number;
  readonly servfail: number;
}

export interface RolloutMeter {
  /** Counts the results of probes, during a rollout only. */
  probed(outcomes: readonly Outcome[], now: number): void;
  /**
   * Takes a sample, and must be called regularly. Returns figures only during a rollout. `revision`
   * is the staged revision, or null.
   */
  sample(totals: AnswerTotals, revision: number | null, now: number): StageFigures | null;
}

/** The figures cover a sliding window, which is kept in slices. */
const WINDOW_MS = 300_000;
const SLICE_MS = 30_000;
/**
 * A slice keeps at most `TIMES_MAX` round-trip times for each POP. A P95 needs at least
 * `TIMES_MIN`.
 */
const TIMES_MAX = 500;
const TIMES_MIN = 20;

/**
 * How a probe target (one distinct probe request, which endpoints may share) is used. `isNew`: only
 * endpoints of the staged revision use it. `pops`: the POPs of its endpoints.
 */
interface TargetUse {
  readonly isNew: boolean;
  readonly pops: ReadonlySet<string>;
}

/** The probe results of either the staged or the other endpoints, in one slice of time. */
interface Tally {
  passed: number;
  failed: number;
  /** Round-trip times in milliseconds, by POP. */
  readonly times: Map<string, number[]>;
}

/** The probe results of `SLICE_MS`, beginning at the time `at`. */
interface Slice {
  readonly at: number;
  readonly staged: Tally;
  readonly others: Tally;
}

/**
 * The counters and the highest load at the time `at`. Rates are differences between two samples.
 */
interface Sample extends AnswerTotals {
  readonly at: number;
  readonly load: Load | null;
}

/** `ratio` is the endpoint's load divided by its capacity. */
interface Load {
  readonly endpoint: string;
  readonly ratio: number;
}

/** The share of SERVFAIL answers and the highest load ratio before the rollout began. */
interface Baseline {
  readonly servfail: number;
  readonly load: number;
}

type Measured = Pick<SteeringCore, "desired" | "targets" | "endpoints" | "loads">;

export function createRolloutMeter(core: Measured): RolloutMeter {
  const getTargetUses = cacheTargetUses(core);
  let slices: Slice[] = [];
  let samples: Sample[] = [];
  let stagedRevision: number | null = null;
  let baseline: Baseline | null = null;

  return {
    probed(outcomes, now) {
      if (stagedRevision === null) return;

      const uses = getTargetUses();
      if (slices.length === 0 || slices.at(-1)!.at + SLICE_MS <= now) {
        const kept = slices.filter(({ at }) => at + WINDOW_MS > now);
        slices = [...kept, { at: now, staged: newTally(), others: newTally() }];
      }

      const slice = slices.at(-1)!;
      // An outcome counts only if the probe was sent (not `abstained`) and had a result (not
      // `noVerdict`).
      for (const outcome of outcomes) {
        const use = uses.get(outcome.key);
        if (use === undefined || outcome.abstained || outcome.noVerdict) continue;
        countOutcome(use.isNew ? slice.staged : slice.others, use, outcome);
      }
    },
    sample(totals, revision, now) {
      const sample: Sample = { at: now, ...totals, load: findHighestLoad(core.loads) };

      // A new rollout begins: the samples so far become its baseline, and the window starts empty.
      if (revision !== null && revision !== stagedRevision) {
        // A rollout that directly follows another keeps the baseline from before both.
        if (stagedRevision === null)
          baseline = samples.length === 0 ? null : computeBaseline([...samples, sample]);
        slices = [];
        samples = [];
      }
      stagedRevision = revision;

      if (samples.length === 0 || samples.at(-1)!.at + SLICE_MS <= now) {
        samples = [...samples.filter(({ at }) => at + WINDOW_MS > now), sample];
      }

      if (stagedRevision === null) return null;
      return { ...summarizeProbes(slices), ...summarizeAnswers([...samples, sample], baseline) };
    },
  };
}

function cacheTargetUses(core: Measured) {
  let lastInputs: readonly object[] = [];
  let uses: ReadonlyMap<string, TargetUse> = new Map();
  return (): ReadonlyMap<string, TargetUse> => {
    const inputs = [core.desired.policies, core.targets, core.endpoints];
    if (inputs.some((input, i) => input !== lastInputs[i])) uses = listTargetUses(core);
    lastInputs = inputs;
    return uses;
  };
}

function listTargetUses({ desired, targets, endpoints }: Measured): ReadonlyMap<string, TargetUse> {
  const isNewPool = createNewPoolTest(desired);
  const uses = new Map<string, { isNew: boolean; readonly pops: Set<string> }>();

  for (const { id, pool, pop } of listVisibleEndpoints(endpoints)) {
    // The keys of the endpoint's probe targets: for each address family, and for the endpoint as a
    // whole.
    const { v4, v6, whole } = targets.endpoints.get(id) ?? NOT_PROBED;
    for (const key of [...(v4 ?? []), ...(v6 ?? []), ...whole]) {
      const use = uses.get(key) ?? { isNew: true, pops: new Set() };
      use.isNew &&= isNewPool(pool);
      use.pops.add(plainId(pop.id));
      uses.set(key, use);
    }
  }
  return uses;
}

/**
 * Returns a test for pools of the staged revision. A pool that the revision changes has a staged
 * mark in its id. An entirely new pool has none, but only staged policies name it.
 */
function createNewPoolTest({
  policies,
}: Pick<DesiredState, "policies">): (pool: string) => boolean {
  const listNamedPools = (isStaged: boolean): ReadonlySet<string> => {
    const selected = policies.filter(({ id }) => isStagedId(id) === isStaged);
    return new Set(selected.flatMap(({ match }) => match.flatMap(({ pools }) => pools)));
  };
  const [staged, inForce] = [listNamedPools(true), listNamedPools(false)];
  return (pool) => isStagedId(pool) || (staged.has(pool) && !inForce.has(pool));
}

const NOT_PROBED = { v4: null, v6: null, whole: [] } as const;

const newTally = (): Tally => ({ passed: 0, failed: 0, times: new Map() });

function countOutcome(tally: Tally, { pops }: TargetUse, { passed, rttMs }: Outcome): void {
  if (!passed) {
    tally.failed += 1;
    return;
  }

  tally.passed += 1;
  // An external verdict has no round-trip time.
  if (rttMs === 0) return;
  for (const pop of pops) {
    const times = tally.times.get(pop) ?? [];
    if (times.length < TIMES_MAX) times.push(rttMs);
    tally.times.set(pop, times);
  }
}

/**
 * Adds up the probe results. `latency` is that of the POP where the staged endpoints are slowest
 * relative to the others.
 */
function summarizeProbes(
  slices: readonly Slice[],
): Pick<StageFigures, "staged" | "others" | "latency"> {
  const sum = (kind: "staged" | "others"): ProbeCounts => ({
    passed: slices.reduce((total, slice) => total + slice[kind].passed, 0),
    failed: slices.reduce((total, slice) => total + slice[kind].failed, 0),
  });
  const p95 = (kind: "staged" | "others", pop: string): number | null => {
    const times = slices.flatMap((slice) => slice[kind].times.get(pop) ?? []);
    times.sort((a, b) => a - b);
    return times.length < TIMES_MIN ? null : times[Math.floor(times.length * 0.95)]!;
  };

  const pops = new Set(slices.flatMap(({ staged }) => [...staged.times.keys()]));
  const latencies = [...pops].flatMap((pop) => {
    const [stagedMs, othersMs] = [p95("staged", pop), p95("others", pop)];
    return stagedMs === null || othersMs === null ? [] : [{ pop, stagedMs, othersMs }];
  });
  latencies.sort((a, b) => b.stagedMs / b.othersMs - a.stagedMs / a.othersMs);

  return { staged: sum("staged"), others: sum("others"), latency: latencies[0] ?? null };
}

function computeBaseline(samples: readonly Sample[]): Baseline {
  const [answers, servfail] = countAnswersBetween(samples);
  return {
    servfail: answers === 0 ? 0 : servfail / answers,
    load: Math.max(0, ...samples.map(({ load }) => load?.ratio ?? 0)),
  };
}

function summarizeAnswers(
  samples: readonly Sample[],
  baseline: Baseline | null,
): Pick<StageFigures, "answers" | "servfail" | "servfailBefore" | "load"> {
  if (baseline === null) return { answers: 0, servfail: 0, servfailBefore: 0, load: null };

  const [answers, servfail] = countAnswersBetween(samples);
  const load = samples.at(-1)!.load;
  return {
    answers,
    servfail,
    servfailBefore: baseline.servfail,
    load: load && { ...load, before: baseline.load },
  };
}

function countAnswersBetween(
  samples: readonly Sample[],
): readonly [answers: number, servfail: number] {
  const [first, last] = [samples[0]!, samples.at(-1)!];
  return [last.answers - first.answers, last.servfail - first.servfail];
}

/** Finds the fullest endpoint among those that report their capacity. */
function findHighestLoad(loads: ReadonlyMap<string, LoadFact>): Load | null {
  let highest: Load | null = null;
  for (const [endpoint, fact] of loads) {
    const ratio = findHighestUtilisation(fact);
    if (ratio === null) continue;
    if (highest === null || ratio > highest.ratio) highest = { endpoint: plainId(endpoint), ratio };
  }
  return highest;
}
