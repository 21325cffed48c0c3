// SPDX-License-Identifier: Apache-2.0
/**
 * One step of demand estimation: feeds the load reports and the query counts to surge.ts, doubt.ts
 * and demand.ts, in the right order.
 */
import { type Demand, observeLoad } from "./demand.ts";
import { judgeReports, raiseDoubtedLoads } from "./doubt.ts";
import { computePlannedShares } from "./preferences.ts";
import { type BalanceInput, type Rows, resolveRow } from "./rows.ts";
import type { SiteLoads } from "./sites.ts";
import type { Share } from "./spill.ts";
import { addSurgeLoads, anticipateDemand } from "./surge.ts";

/**
 * How far reports lag behind the real load, including their smoothing over the last half minute.
 */
const REPORT_DELAY_MS = 38_000;

interface Observed {
  readonly rows: Rows;
  readonly demand: Demand;
  /** By row: the shares in force. */
  readonly shares: readonly (readonly Share[])[];
}

/**
 * Updates `old.demand` in place. `concerned` says for each policy whether load or scores affect it.
 */
export function updateDemandEstimate(
  input: BalanceInput,
  old: Observed,
  loads: SiteLoads,
  concerned: readonly boolean[],
  stepMs: number,
): void {
  const { rows, demand } = old;
  const { clients } = demand;
  const queries = old.shares.map(() => 0);
  const rise = old.shares.map(() => 1);
  const ttlMs = old.shares.map(() => 1000);

  const shares = old.shares.map((rowShares, row) => {
    if (!concerned[rows.policyOf[row]!]) return rowShares;
    const rowInfo = resolveRow(input, rows, row);
    const { policy } = rowInfo.structure;
    const plan = input.policies[rowInfo.policy]!.plans[rowInfo.region]!;

    // Answers from before a failure have the normal TTL, and a TTL may have grown beyond it.
    const ttls = (plan.asked ?? [policy]).map(({ ttlSecs }) => ttlSecs);
    const normalSecs = Math.min(...ttls, plan.ttlLimitSecs ?? Number.POSITIVE_INFINITY);
    const cachedMs = 1000 * Math.max(1, normalSecs, plan.ttlSecs);
    ttlMs[row] = cachedMs;

    queries[row] = input.asked?.(policy.id, rowInfo.region) ?? 0;
    // With the degraded TTL the same clients query more often, which must not count as a rise.
    const isNormal = plan.ttlSecs >= normalSecs;
    if (isNormal) rise[row] = input.rise?.(policy.id, rowInfo.region) ?? 1;
    const pace = clients[row] === 0 ? 1 : isNormal ? Math.min(1, stepMs / cachedMs) : 0;
    clients[row] =
      clients[row]! + pace * (queries[row]! * Math.max(1, plan.ttlSecs) - clients[row]!);

    // While no site is known to be up there are no shares, and clients go where the plan sends
    // them.
    return rowShares.length > 0 ? rowShares : computePlannedShares(input, rows, rowInfo);
  });

  anticipateDemand(demand, rise);
  judgeReports(demand, { sites: rows.sites.sites, loads, answers: queries, stepMs });
  const load = addSurgeLoads(demand, raiseDoubtedLoads(loads, demand.trust), shares, stepMs);
  observeLoad(demand, { guess: queries, load, shares, stepMs, ttlMs, delayMs: REPORT_DELAY_MS });
}
