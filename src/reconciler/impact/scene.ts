// SPDX-License-Identifier: Apache-2.0
/**
 * Builds a "scene": where the clients of each region go in one version of the steering, once all
 * slow starts are over. It calls the planner of the live server, with the present health and load.
 * A "spread" gives the fraction of a region's clients that goes to each site (a pool at one POP)
 * and endpoint. An "outlet" is one weighted set of endpoints, which many spreads share. Each policy
 * has two lists of plans, by region: `plans` are the "calm" ones, made before load or scores move
 * clients, and `rows` are those in force after that.
 */

import { getOrCompute } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import { VERDICT_UNPROBED } from "../../steering/health/verdict.ts";
import { createSteeringCore } from "../../steering/planning/core.ts";
import { findRowsInForce } from "../../steering/planning/destinations.ts";
import { buildForcedTable } from "../../steering/planning/forced.ts";
import { overlayForced } from "../../steering/planning/forced-verdicts.ts";
import { markNewcomers } from "../../steering/planning/newcomers.ts";
import { planAll } from "../../steering/planning/plan.ts";
import { settleVerdict } from "../../steering/planning/preview.ts";
import { createServedFinder, type Served } from "../../steering/planning/served.ts";
import type { PlanSet, PolicyRecord } from "../../steering/planning/state.ts";
import { indexEndpoints } from "../../steering/rules/endpoints.ts";
import type { LearnedBalance } from "../../steering/rules/learned.ts";
import type { PolicyStructure } from "../../steering/rules/lines.ts";
import {
  describePosition,
  type PlanVector,
  planAt,
  planInVector,
  type RegionPlans,
} from "../../steering/rules/plan-vectors.ts";
import { isScored } from "../../steering/rules/preferences.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";
import type { Version } from "./change.ts";
import type { ImpactJob } from "./job.ts";
import { createSpreads, NOWHERE, type Outlet, type Spread } from "./spread.ts";

/** Where the clients of one region go, and how well they are served. */
export interface Outcome {
  /** The spread of the plan in force. */
  readonly spread: Spread;
  /** The spread of the plan before load or scores move any client. */
  readonly calm: Spread;
  /** The plan in force. A scene keeps the plans of the one before that the change does not affect. */
  readonly plan: RegionPlan;
  /** With shares: the outcome of each branch. `plan` then has only the choice among them. */
  readonly branches: readonly Outcome[];
  /** The POPs and pools that answer, and how healthy their endpoints are. */
  findServed(): Served;
  /** True if scores such as latencies, and not load alone, make `spread` differ from `calm`. */
  readonly isScored: boolean;
}

export interface Scene extends PlanSet {
  /**
   * Returns the outcome of each region. Only the last list is cached, because those of all policies
   * would be too large.
   */
  listOutcomes(policy: string): readonly Outcome[];
  /** The outlets of all outcomes that were listed so far. */
  readonly outlets: readonly Outlet[];
}

/** Without a clock, gradual drains count as complete. */
const NO_CLOCK = null;
const PLANNED_AT = 0;

/**
 * Plans one version in a scratch core. `learned` has the estimated load of each region. The plans
 * of `earlier` are reused where the change does not affect them.
 */
export function planScene(
  job: ImpactJob,
  { state, forced, judged }: Version,
  maps: ImpactJob["maps"],
  learned: LearnedBalance,
  earlier?: PlanSet,
): Scene {
  const core = Object.assign(createSteeringCore(), job.facts);
  for (const [id, fact] of job.lastLoads) core.loadTable.lastFacts.set(id, fact);
  core.mapFacts = maps;
  // Load sharing starts from the estimated demand in `learned`, as a restarted server starts from
  // what it had saved. Here that never expires.
  core.earlierBalance = { balance: learned, until: Number.POSITIVE_INFINITY };
  // Only the calm plans are taken over. The moves by load and scores are computed anew.
  if (earlier !== undefined) {
    core.planned = { ...earlier.planned, balance: null };
    for (const [id, record] of earlier.policies)
      core.policies.set(id, { ...record, rows: record.plans, moved: null });
  }

  const endpoints = indexEndpoints(state);
  // `settleVerdict` counts a slow start as over. An endpoint without a verdict is new, and counts
  // as unprobed.
  const settled = endpoints.endpoints.map(({ id }) =>
    settleVerdict(judged.get(id) ?? VERDICT_UNPROBED),
  );
  const forcedTable = buildForcedTable(state, forced, job.drains);
  const withForced = overlayForced(endpoints, settled, forcedTable, NO_CLOCK);
  const verdicts = markNewcomers(endpoints, new Set(job.newcomers), withForced);
  return createScene(planAll(core, PLANNED_AT, { ...core, desired: state, endpoints, verdicts }));
}

function createScene({ policies, planned }: PlanSet): Scene {
  const { outlets, findSpread } = createSpreads(planned);
  const findServed = createServedFinder(planned.endpoints, planned.strengths);
  // If all endpoints are down, clients reach them only if the policy has `allDown: all`.
  const spreadPlan = ({ policy }: PolicyStructure, plan: RegionPlan, branches?: Outcome[]) =>
    plan.state === planStates.ALL_DOWN && policy.allDown !== "all"
      ? NOWHERE
      : findSpread(
          plan,
          branches?.map(({ spread }) => spread),
        );

  // By position. The policies that share a vector have the same options, so any stands for all.
  const byVector = new Map<PlanVector, readonly Outcome[]>();
  const listCalm = (structure: PolicyStructure, vector: PlanVector): readonly Outcome[] =>
    getOrCompute(byVector, vector, () => {
      const lists = vector.fork?.branches.map((branch) => listCalm(structure, branch));
      const known = new Map<string | number, Outcome>();
      return Array.from(vector.planOf, (index, position) =>
        getOrCompute(known, lists ? describePosition(vector, position) : index, () => {
          const [plan, branches] = [vector.plans[index]!, lists?.map((list) => list[position]!)];
          const spread = spreadPlan(structure, plan, branches);
          return {
            spread,
            calm: spread,
            plan,
            branches: branches ?? [],
            findServed: () => findServed(structure, planInVector(vector, position)),
            isScored: false,
          };
        }),
      );
    });

  const createOutcomes = ({ structure, plans }: PolicyRecord, rows: RegionPlans) => {
    const lists = plans.vectors.map((vector) => listCalm(structure, vector));
    const outcomes: Outcome[] = [];
    for (let region = 0; region < plans.lineOf.length; region += 1) {
      const calm = lists[plans.lineOf[region]!]![plans.positionOf[region]!]!;
      const plan = rows === plans ? null : planAt(rows, region);
      if (plan === null || plan === planAt(plans, region)) outcomes.push(calm);
      else {
        // `by` is set if another policy, to which this one refers, decides the answers of the plan.
        const moved = { plan, branches: [], isScored: isScored(plan.by ?? structure.policy) };
        outcomes.push({ ...calm, ...moved, spread: spreadPlan(structure, plan) });
      }
    }
    return outcomes;
  };

  let last:
    | { readonly inputs: readonly unknown[]; readonly outcomes: readonly Outcome[] }
    | undefined;
  const listOutcomes = (policy: string): readonly Outcome[] => {
    const record = policies.get(policy)!;
    const plansInForce = findRowsInForce(policies, record);
    // Consecutive policies with the same inputs get the same list.
    const inputs = [plansInForce, record.plans];
    if (!last?.inputs.every((input, i) => input === inputs[i]))
      last = { inputs, outcomes: createOutcomes(record, plansInForce) };
    return last.outcomes;
  };
  return { policies, planned, outlets, listOutcomes };
}
