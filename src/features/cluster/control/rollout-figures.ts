// SPDX-License-Identifier: Apache-2.0
/**
 * Measures what the guards of a rollout compare (src/state/revision/rollout-guard.ts): probes of endpoints that
 * only the staged revision has beside those of all others, SERVFAIL, and load.
 *
 * Everything is of the last five minutes, so a guard notices a failure as soon at the end of a long
 * stage as at its beginning. What was normal before is measured all the time, because a rollout begins
 * without notice. A server that has started only after that does not judge SERVFAIL and load.
 */

import { isStagedId, plainId } from "../../../base/common/staged-id.ts";
import type { ProbeCounts, StageFigures } from "../../../state/revision/rollout-guard.ts";
import type { LoadFact } from "../../../steering/health/load.ts";
import type { Outcome } from "../../../steering/health/types.ts";
import type { SteeringCore } from "../../../steering/planning/state.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import { shownEndpoints } from "../../../steering/rules/endpoints.ts";
import { fullestOf } from "../../../steering/rules/resources.ts";

/** Totals since the start of the server. */
export interface AnswerTotals {
  readonly answers: number;
  readonly servfail: number;
}

export interface RolloutMeter {
  /** Results of probes. */
  probed(outcomes: readonly Outcome[], now: number): void;
  /** To be called often; figures only during a rollout. `revision`: the staged one, null for none. */
  sample(totals: AnswerTotals, revision: number | null, now: number): StageFigures | null;
}

const WINDOW_MS = 300_000;
const SLICE_MS = 30_000;
/** Probe times of one POP that are kept in a slice; and how many a P95 needs. */
const TIMES_MAX = 500;
const TIMES_MIN = 20;

/** The users of a target: only endpoints of the staged revision, or others too. */
interface Role {
  readonly isNew: boolean;
  readonly pops: ReadonlySet<string>;
}

/** Probes of one kind of endpoints in one slice of time. */
interface Tally {
  passed: number;
  failed: number;
  /** Milliseconds by POP. */
  readonly times: Map<string, number[]>;
}

interface Slice {
  readonly at: number;
  readonly staged: Tally;
  readonly others: Tally;
}

interface Sample extends AnswerTotals {
  readonly at: number;
  readonly load: Load | null;
}

interface Load {
  readonly endpoint: string;
  readonly ratio: number;
}

interface Before {
  readonly servfail: number;
  readonly load: number;
}

type Measured = Pick<SteeringCore, "desired" | "targets" | "endpoints" | "loads">;

export function createRolloutMeter(core: Measured): RolloutMeter {
  const rolesNow = createRoles(core);
  let slices: Slice[] = [];
  let samples: Sample[] = [];
  let staged: number | null = null;
  let before: Before | null = null;
  return {
    probed(outcomes, now) {
      if (staged === null) return;
      const roles = rolesNow();
      if (slices.length === 0 || slices.at(-1)!.at + SLICE_MS <= now) {
        const kept = slices.filter(({ at }) => at + WINDOW_MS > now);
        slices = [...kept, { at: now, staged: newTally(), others: newTally() }];
      }
      const slice = slices.at(-1)!;
      for (const outcome of outcomes) {
        const role = roles.get(outcome.key);
        if (role === undefined || outcome.abstained || outcome.noVerdict) continue;
        count(role.isNew ? slice.staged : slice.others, role, outcome);
      }
    },
    sample(totals, revision, now) {
      const sample: Sample = { at: now, ...totals, load: highestLoad(core.loads) };
      if (revision !== null && revision !== staged) {
        // One that follows another at once is compared with what was before both.
        if (staged === null) before = samples.length === 0 ? null : beforeOf([...samples, sample]);
        slices = [];
        samples = [];
      }
      staged = revision;
      if (samples.length === 0 || samples.at(-1)!.at + SLICE_MS <= now) {
        samples = [...samples.filter(({ at }) => at + WINDOW_MS > now), sample];
      }
      if (staged === null) return null;
      return { ...probesOf(slices), ...answersOf([...samples, sample], before) };
    },
  };
}

/** By key of the target; listed anew when there is another configuration. */
function createRoles(core: Measured) {
  let last: SteeringCore["targets"] | null = null;
  let roles: ReadonlyMap<string, Role> = new Map();
  return (): ReadonlyMap<string, Role> => {
    if (core.targets !== last) roles = rolesOf(core);
    last = core.targets;
    return roles;
  };
}

function rolesOf({ desired, targets, endpoints }: Measured): ReadonlyMap<string, Role> {
  const isNewPool = newPools(desired);
  const roles = new Map<string, { isNew: boolean; readonly pops: Set<string> }>();
  for (const { id, pool, pop } of shownEndpoints(endpoints)) {
    const { v4, v6, whole } = targets.endpoints.get(id) ?? NOT_ASKED;
    for (const key of [...(v4 ?? []), ...(v6 ?? []), ...whole]) {
      const role = roles.get(key) ?? { isNew: true, pops: new Set() };
      role.isNew &&= isNewPool(pool);
      role.pops.add(plainId(pop.id));
      roles.set(key, role);
    }
  }
  return roles;
}

/** A pool that is new altogether has no mark in its id, but only staged policies name it. */
function newPools({ policies }: Pick<DesiredState, "policies">): (pool: string) => boolean {
  const namedBy = (isStaged: boolean): ReadonlySet<string> => {
    const some = policies.filter(({ id }) => isStagedId(id) === isStaged);
    return new Set(some.flatMap(({ match }) => match.flatMap(({ pools }) => pools)));
  };
  const [staged, inForce] = [namedBy(true), namedBy(false)];
  return (pool) => isStagedId(pool) || (staged.has(pool) && !inForce.has(pool));
}

const NOT_ASKED = { v4: null, v6: null, whole: [] } as const;

const newTally = (): Tally => ({ passed: 0, failed: 0, times: new Map() });

function count(tally: Tally, { pops }: Role, { passed, rttMs }: Outcome): void {
  if (!passed) {
    tally.failed += 1;
    return;
  }
  tally.passed += 1;
  // A verdict from outside has no RTT.
  if (rttMs === 0) return;
  for (const pop of pops) {
    const times = tally.times.get(pop) ?? [];
    if (times.length < TIMES_MAX) times.push(rttMs);
    tally.times.set(pop, times);
  }
}

function probesOf(slices: readonly Slice[]): Pick<StageFigures, "staged" | "others" | "latency"> {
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

function beforeOf(samples: readonly Sample[]): Before {
  const [answers, servfail] = growthOf(samples);
  return {
    servfail: answers === 0 ? 0 : servfail / answers,
    load: Math.max(0, ...samples.map(({ load }) => load?.ratio ?? 0)),
  };
}

function answersOf(
  samples: readonly Sample[],
  before: Before | null,
): Pick<StageFigures, "answers" | "servfail" | "servfailBefore" | "load"> {
  if (before === null) return { answers: 0, servfail: 0, servfailBefore: 0, load: null };
  const [answers, servfail] = growthOf(samples);
  const load = samples.at(-1)!.load;
  return {
    answers,
    servfail,
    servfailBefore: before.servfail,
    load: load && { ...load, before: before.load },
  };
}

/** Answers and SERVFAILs between the first sample and the last. */
function growthOf(samples: readonly Sample[]): readonly [answers: number, servfail: number] {
  const [first, last] = [samples[0]!, samples.at(-1)!];
  return [last.answers - first.answers, last.servfail - first.servfail];
}

/** Of those that report their capacity. */
function highestLoad(loads: ReadonlyMap<string, LoadFact>): Load | null {
  let highest: Load | null = null;
  for (const [endpoint, fact] of loads) {
    const ratio = fullestOf(fact);
    if (ratio === null) continue;
    if (highest === null || ratio > highest.ratio) highest = { endpoint: plainId(endpoint), ratio };
  }
  return highest;
}
