// SPDX-License-Identifier: Apache-2.0
/** One look at the reports and the queries: all that changes the estimate of demand, in its order. */
import { type Demand, observeLoad } from "./demand.ts";
import { judgeReports, withDoubts } from "./doubt.ts";
import { plannedShares } from "./preferences.ts";
import { type BalanceInput, type Rows, rowAt } from "./rows.ts";
import type { SiteLoads } from "./sites.ts";
import type { Share } from "./spill.ts";
import { anticipate, leadLoads } from "./surge.ts";

/** What reports are late by, the smoothing over the last half minute included. Milliseconds. */
const REPORT_DELAY_MS = 38_000;

interface Observed {
  readonly rows: Rows;
  readonly demand: Demand;
  /** By row: the shares in force. */
  readonly shares: readonly (readonly Share[])[];
}

/** Takes the reports into the demand of `old`. `concerned` is by policy. */
export function observe(
  input: BalanceInput,
  old: Observed,
  loads: SiteLoads,
  concerned: readonly boolean[],
  stepMs: number,
): void {
  const { rows, demand } = old;
  const { clients } = demand;
  const guess = old.shares.map(() => 0);
  const rise = old.shares.map(() => 1);
  const ttlMs = old.shares.map(() => 1000);
  const shares = old.shares.map((own, row) => {
    if (!concerned[rows.policyOf[row]!]) return own;
    const at = rowAt(input, rows, row);
    const { policy } = at.structure;
    const plan = input.policies[at.policy]!.plans[at.region]!;
    // Answers from before a failure have the normal TTL, and a TTL may have grown beyond it.
    const ttls = (plan.asked ?? [policy]).map(({ ttlSecs }) => ttlSecs);
    const normalSecs = Math.min(...ttls, plan.ttlLimitSecs ?? Number.POSITIVE_INFINITY);
    const ms = 1000 * Math.max(1, normalSecs, plan.ttlSecs);
    ttlMs[row] = ms;
    guess[row] = input.asked?.(policy.id, at.region) ?? 0;
    // With the TTL of trouble the same clients ask more often.
    const isNormal = plan.ttlSecs >= normalSecs;
    if (isNormal) rise[row] = input.rise?.(policy.id, at.region) ?? 1;
    const pace = clients[row] === 0 ? 1 : isNormal ? Math.min(1, stepMs / ms) : 0;
    clients[row] = clients[row]! + pace * (guess[row]! * Math.max(1, plan.ttlSecs) - clients[row]!);
    // While no site is known to be up nothing is shared, and clients go where the plan says.
    return own.length > 0 ? own : plannedShares(input, rows, at);
  });
  anticipate(demand, rise);
  judgeReports(demand, { sites: rows.sites.sites, loads, answers: guess, stepMs });
  const load = leadLoads(demand, withDoubts(loads, demand.trust), shares, stepMs);
  observeLoad(demand, { guess, load, shares, stepMs, ttlMs, delayMs: REPORT_DELAY_MS });
}
