// SPDX-License-Identifier: Apache-2.0
/**
 * Where the clients of each region go in one version of the steering, once all slow starts are over.
 * The plans are made by the code that makes those in force, with the present health and demand.
 */
import { getOrCompute, remembered } from "../../base/remembered.ts";
import { createSteeringCore } from "../../control/core.ts";
import { createWeights, rowsInForce, textOf } from "../../control/destinations.ts";
import { forcedTable, overlayForced } from "../../control/forced.ts";
import { planAll } from "../../control/plan.ts";
import { type Served, servedBy } from "../../control/preview.ts";
import type { PlannedWith } from "../../control/state.ts";
import type { Region } from "../../geo/types.ts";
import { VERDICT_UNPROBED } from "../../health/verdict.ts";
import { planStates } from "../../layout/plan.ts";
import { endpointFlags } from "../../layout/table.ts";
import { isBranch } from "../../resource/shares.ts";
import { indexEndpoints } from "../../steer/endpoints.ts";
import type { LearnedBalance } from "../../steer/learned.ts";
import type { PolicyStructure } from "../../steer/lines.ts";
import type { RegionPlan } from "../../steer/region-plan.ts";
import type { ImpactJob, Version } from "./job.ts";

/** The part of a pool at a POP, as `pool pop`. */
export type Site = string;

export const siteOf = (pool: string, pop: string): Site => `${pool} ${pop}`;

export function partsOfSite(site: Site): { readonly pop: string; readonly pool: string } {
  const [pool, pop] = site.split(" ");
  return { pop: pop!, pool: pool! };
}

export function add<K>(sums: Map<K, number>, key: K, amount: number): void {
  sums.set(key, (sums.get(key) ?? 0) + amount);
}

/** How a plan divides its clients, in parts of 1. Equal plans have the same object. */
export interface Spread {
  readonly endpoints: ReadonlyMap<string, number>;
  readonly sites: ReadonlyMap<Site, number>;
  /** IPv4 and IPv6 go to different sites. */
  readonly isByFamily: boolean;
}

export const NOWHERE: Spread = { endpoints: new Map(), sites: new Map(), isByFamily: false };

export interface Outcome {
  readonly spread: Spread;
  /** If there were room everywhere. */
  readonly calm: Spread;
  readonly served: Served;
}

export interface PolicyScene {
  readonly regions: readonly Region[];
  outcome(region: number): Outcome;
}

export interface Scene {
  readonly planned: PlannedWith;
  readonly policies: ReadonlyMap<string, PolicyScene>;
}

export function sceneOf(
  job: ImpactJob,
  { state, forced, judged }: Version,
  maps: ImpactJob["maps"],
  learned: LearnedBalance,
): Scene {
  const core = Object.assign(createSteeringCore(), job.facts);
  for (const [id, fact] of job.lastLoads) core.loadTable.lastFacts.set(id, fact);
  core.mapFacts = maps;
  core.earlierBalance = { balance: learned, until: Number.POSITIVE_INFINITY };
  const endpoints = indexEndpoints(state);
  const settled = endpoints.endpoints.map(({ id }) => {
    const verdict = judged.get(id) ?? VERDICT_UNPROBED;
    return { ...verdict, recoveredAt: null, returnedAt: null, suspect: false };
  });
  const verdicts = overlayForced(endpoints, settled, forcedTable(state, forced, job.drains), null);
  const { policies, planned } = planAll(core, 0, { ...core, desired: state, endpoints, verdicts });
  const spreadOf = createSpreads(planned);
  const byPlan = remembered((_: RegionPlan) => new Map<RegionPlan, Outcome>());
  const byText = new Map<string, Outcome>();
  const describe = (structure: PolicyStructure, row: RegionPlan, plan: RegionPlan): Outcome => {
    const key = [textOf(row), textOf(plan), plan.failed, !plan.left, structure.policy.allDown];
    return getOrCompute(byText, key.join("|"), () => ({
      spread: spreadOf(structure, row),
      calm: spreadOf(structure, plan),
      served: servedBy(structure, plan, planned.strengths, endpoints),
    }));
  };

  const scenes = new Map<string, PolicyScene>();
  for (const [id, record] of policies) {
    if (isBranch(id)) continue;
    const { structure, plans } = record;
    const rows = rowsInForce(policies, record);
    const outcome = (region: number): Outcome => {
      const [row, plan] = [rows[region]!, plans[region]!];
      return getOrCompute(byPlan(plan), row, () => describe(structure, row, plan));
    };
    scenes.set(id, { regions: structure.regions, outcome });
  }
  return { planned, policies: scenes };
}

/** Queries are not counted by type, so A and AAAA count as equally frequent. */
function createSpreads(planned: PlannedWith) {
  const { endpoints: index } = planned;
  const weightsOf = createWeights({ planned }, ({ id }) => id);
  const known = new Map<string, Spread>();
  const make = (plan: RegionPlan): Spread => {
    const addresses = [endpointFlags.V4, endpointFlags.V6]
      .map((flag) => weightsOf(plan, flag))
      .filter(({ size }) => size > 0);
    const families = addresses.length > 0 ? addresses : [weightsOf(plan, endpointFlags.OTHER)];
    const [endpoints, sites] = [new Map<string, number>(), new Map<Site, number>()];
    const counts = families.map((weights) => {
      const all = families.length * [...weights.values()].reduce((sum, one) => sum + one, 0);
      const own = new Set<Site>();
      for (const [id, weight] of weights) {
        const { pool, pop } = index.endpoints[index.at.get(id)!]!;
        add(endpoints, id, weight / all);
        add(sites, siteOf(pool, pop.id), weight / all);
        own.add(siteOf(pool, pop.id));
      }
      return own.size;
    });
    return { endpoints, sites, isByFamily: counts.some((count) => count < sites.size) };
  };
  return ({ policy }: PolicyStructure, plan: RegionPlan): Spread => {
    if (plan.state === planStates.ALL_DOWN && policy.allDown !== "all") return NOWHERE;
    const key = textOf({ ...plan, considered: [], gates: [] });
    const spread = known.get(key) ?? make(plan);
    known.set(key, spread);
    return spread;
  };
}
