// SPDX-License-Identifier: Apache-2.0
/**
 * Where the clients of each region go in one version of the steering, once all slow starts are over.
 * The plans are made by the code that makes those in force, with the present health and demand.
 */

import { planStates } from "../../base/layout/plan.ts";
import { VERDICT_UNPROBED } from "../../steering/health/verdict.ts";
import { createSteeringCore } from "../../steering/planning/core.ts";
import { rowsInForce } from "../../steering/planning/destinations.ts";
import { forcedTable, overlayForced } from "../../steering/planning/forced.ts";
import { markNewcomers } from "../../steering/planning/newcomers.ts";
import { planAll } from "../../steering/planning/plan.ts";
import { settleVerdict } from "../../steering/planning/preview.ts";
import { createServedFinder, type Served } from "../../steering/planning/served.ts";
import type { PlanSet, PolicyRecord } from "../../steering/planning/state.ts";
import { indexEndpoints } from "../../steering/rules/endpoints.ts";
import type { LearnedBalance } from "../../steering/rules/learned.ts";
import type { PolicyStructure } from "../../steering/rules/lines.ts";
import { isScored } from "../../steering/rules/preferences.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";
import type { ImpactJob, Version } from "./job.ts";
import { createSpreads, NOWHERE, type Outlet, type Spread } from "./spread.ts";

export interface Outcome {
  readonly spread: Spread;
  /** If there were room everywhere. */
  readonly calm: Spread;
  readonly served: Served;
  /** Scores, such as latencies, have moved it from `calm`, and not load alone. */
  readonly isScored: boolean;
}

export interface Scene extends PlanSet {
  /** By region. The lists of all policies together would be too large, so only the last one is kept. */
  listOutcomes(policy: string): readonly Outcome[];
  /** Of the outcomes that were listed. */
  readonly outlets: ReadonlyMap<string, Outlet>;
}

/** `earlier`: its plans are kept where they do not depend on the change. */
export function sceneOf(
  job: ImpactJob,
  { state, forced, judged }: Version,
  maps: ImpactJob["maps"],
  learned: LearnedBalance,
  earlier?: PlanSet,
): Scene {
  const core = Object.assign(createSteeringCore(), job.facts);
  for (const [id, fact] of job.lastLoads) core.loadTable.lastFacts.set(id, fact);
  core.mapFacts = maps;
  core.earlierBalance = { balance: learned, until: Number.POSITIVE_INFINITY };
  if (earlier !== undefined) {
    core.planned = { ...earlier.planned, balance: null };
    for (const [id, record] of earlier.policies)
      core.policies.set(id, { ...record, rows: record.plans, moved: null });
  }

  const endpoints = indexEndpoints(state);
  const settled = endpoints.endpoints.map(({ id }) =>
    settleVerdict(judged.get(id) ?? VERDICT_UNPROBED),
  );
  const ordered = overlayForced(endpoints, settled, forcedTable(state, forced, job.drains), null);
  const verdicts = markNewcomers(endpoints, new Set(job.newcomers), ordered);
  return createScene(planAll(core, 0, { ...core, desired: state, endpoints, verdicts }));
}

function createScene({ policies, planned }: PlanSet): Scene {
  const { outlets, findSpread } = createSpreads(planned);
  const findServed = createServedFinder(planned.endpoints, planned.strengths);
  const describe = (structure: PolicyStructure, row: RegionPlan, plan: RegionPlan): Outcome => {
    const divide = (given: RegionPlan): Spread =>
      given.state === planStates.ALL_DOWN && structure.policy.allDown !== "all"
        ? NOWHERE
        : findSpread(given);
    const spread = divide(row);
    return {
      spread,
      calm: row === plan ? spread : divide(plan),
      served: findServed(structure, plan),
      isScored: row !== plan && isScored(row.by ?? structure.policy),
    };
  };

  /** Of plans that many policies have. Those with shares belong to one, and would only fill the memory. */
  const common = new Map<RegionPlan, Outcome>();
  const describeAll = ({ structure, plans }: PolicyRecord, rows: readonly RegionPlan[]) => {
    const own = new Map<RegionPlan, Outcome>();
    return plans.map((plan, region) => {
      if (rows[region] !== plan) return describe(structure, rows[region]!, plan);

      const known =
        plan.branches === undefined && plan.state !== planStates.ALL_DOWN ? common : own;
      return known.get(plan) ?? known.set(plan, describe(structure, plan, plan)).get(plan)!;
    });
  };

  let last:
    | { readonly inputs: readonly unknown[]; readonly outcomes: readonly Outcome[] }
    | undefined;
  const listOutcomes = (policy: string): readonly Outcome[] => {
    const record = policies.get(policy)!;
    const rows = rowsInForce(policies, record);
    const inputs = [rows, record.plans, record.structure.policy.allDown];
    if (!last?.inputs.every((input, i) => input === inputs[i]))
      last = { inputs, outcomes: describeAll(record, rows) };
    return last.outcomes;
  };
  return { policies, planned, outlets, listOutcomes };
}
