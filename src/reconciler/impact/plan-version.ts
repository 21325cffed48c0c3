// SPDX-License-Identifier: Apache-2.0
/** Plans one version of the steering beside the server's own plans, as it will be once all slow starts are over. */

import { VERDICT_UNPROBED } from "../../steering/health/verdict.ts";
import { createSteeringCore } from "../../steering/planning/core.ts";
import { buildForcedTable } from "../../steering/planning/forced.ts";
import { overlayForced } from "../../steering/planning/forced-verdicts.ts";
import { markNewcomers } from "../../steering/planning/newcomers.ts";
import { planAll } from "../../steering/planning/plan.ts";
import { settleVerdict } from "../../steering/planning/preview.ts";
import type { MapFacts, PlanSet, SteeringCore } from "../../steering/planning/state.ts";
import { indexEndpoints } from "../../steering/rules/endpoints.ts";
import type { LearnedBalance } from "../../steering/rules/learned.ts";
import type { Version } from "./change.ts";

export interface Circumstances {
  readonly now: number;
  readonly maps: ReadonlyMap<string, MapFacts>;
  /** Load reports, the scores of strategies, measured latencies, and what other servers have found about health. */
  readonly facts: Partial<
    Pick<SteeringCore, "loads" | "scores" | "measured" | "vantages" | "following">
  >;
  /** By endpoint id: the last load report, for endpoints that have none in `facts.loads`. */
  readonly lastLoads?: SteeringCore["loadTable"]["lastFacts"];
  /** The ids of the endpoints whose agents ask for no new clients. */
  readonly drains?: readonly string[];
  /** The endpoints that were added and have never been up (src/steering/planning/newcomers.ts). */
  readonly newcomers?: readonly string[];
  /** The estimated load of each region, from which load sharing starts. */
  readonly demand?: LearnedBalance;
  /** Its plans are kept where this version does not affect them. */
  readonly earlier?: PlanSet;
}

/** Without a clock, gradual drains count as complete. */
const NO_CLOCK = null;

export function planVersion(
  { state, forced, judged }: Version,
  { now, maps, facts, lastLoads = new Map(), drains, newcomers, demand, earlier }: Circumstances,
): SteeringCore {
  const core = Object.assign(createSteeringCore(), facts, { mapFacts: maps });
  for (const [id, fact] of lastLoads) core.loadTable.lastFacts.set(id, fact);
  // Load sharing starts from `earlierBalance`, as it does from its saved state after a restart.
  if (demand !== undefined) core.earlierBalance = { balance: demand, until: Infinity };

  // Load sharing is computed anew, so the plans with its moves (`rows`) are set back to those without (`plans`).
  if (earlier !== undefined) {
    core.planned = { ...earlier.planned, balance: null };
    core.overloadedSince = earlier.planned.overloadedSince;
    for (const [id, record] of earlier.policies)
      core.policies.set(id, { ...record, rows: record.plans, moved: null });
  }

  const endpoints = indexEndpoints(state);
  // Ends the slow starts. A new endpoint has no verdict, and counts as one that needs no probe.
  const settled = endpoints.endpoints.map(({ id }) =>
    settleVerdict(judged.get(id) ?? VERDICT_UNPROBED),
  );
  const forcedTable = buildForcedTable(state, forced, drains);
  const withForced = overlayForced(endpoints, settled, forcedTable, NO_CLOCK);
  const verdicts = markNewcomers(endpoints, new Set(newcomers), withForced);
  const judgedCore = { ...core, desired: state, endpoints, verdicts };
  return { ...judgedCore, ...planAll(core, now, judgedCore) };
}
