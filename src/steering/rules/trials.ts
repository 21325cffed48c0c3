// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the POPs that a few networks of a region try, so that the agents there can measure them.
 *
 * A hash puts each client network into one of TRIAL_BUCKETS. A trial sends one bucket to another POP, and each
 * round takes other buckets. All other clients keep their endpoints.
 */
import { TRIAL_BUCKETS, TRIALS_MAX } from "../../base/layout/limits.ts";
import { CLEAR_GAIN_MS } from "../learn/figure.ts";
import type { Trial } from "./overlay.ts";
import { listNearSites, listSiteCandidates } from "./preferences.ts";
import type { BalanceInput, Row, Rows } from "./rows.ts";
import { type Candidate, findCostMs, findLightSpeedMs } from "./score.ts";
import type { SiteLoads } from "./sites.ts";
import type { Share } from "./spill.ts";

/** A round lasts longer than the usual TTL, and than a few reports of an agent. */
export const TRIAL_ROUND_MS = 600_000;

/** The fastest POP is usually among this many nearest ones. */
const NEAR_POPS = 4;
/**
 * Farther POPs win only where the routes to the near ones are bad, so a trial needs this larger
 * possible gain.
 */
const FAR_GAIN_MS = 20;

const NO_TRIALS: readonly Trial[] = [];

/** `shares`: the sites that serve the row. Only their pool is tried, so no fence is crossed. */
export function chooseTrials(
  input: BalanceInput,
  rows: Rows,
  loads: SiteLoads,
  row: Row,
  shares: readonly Share[],
): readonly Trial[] {
  const { trials, index } = input;
  const { policy, regions } = row.structure;
  if (trials === undefined || row.by.learn === undefined || row.skip > 0) return NO_TRIALS;

  const key = `${policy.map} ${regions[row.region]!.name}`;
  const settled = trials.settled[key];
  if (settled === undefined) return NO_TRIALS;

  const candidates = listSiteCandidates(input, rows, loads, row, listNearSites(input, rows, row));
  const serving = candidates.filter(({ site }) => shares.some(({ group }) => group === site));
  const measured = serving.flatMap((site) =>
    site.rttMs === null ? [] : site.rttMs + findCostMs(site),
  );
  if (measured.length === 0) return NO_TRIALS;

  const isWorthTrying = (candidate: Candidate): boolean => {
    const { pop, pool } = rows.sites.sites[candidate.site]!;
    if (serving.includes(candidate) || settled.includes(pop.id) || !trials.pops.includes(pop.id))
      return false;
    if ((candidate.utilisation ?? 0) >= index.pools.get(pool)!.targetRatio) return false;

    const toBeatMs = Math.max(...measured) - findCostMs(candidate);
    return mayBeFaster(candidates.indexOf(candidate), candidate.directKm ?? 0, toBeatMs);
  };
  const urgent = candidates.filter(({ site }) =>
    trials.urgent?.[key]?.includes(rows.sites.sites[site]!.pop.id),
  );
  // The nearest one gets the whole budget: it is the most likely to win, and may make the others hopeless.
  const tried = [...urgent, ...candidates].find(isWorthTrying);
  if (tried === undefined) return NO_TRIALS;

  return Array.from({ length: TRIALS_MAX }, (_, i) => ({
    group: rows.groupAt[row.policy]![tried.site]!,
    bucket: findTrialBucket(trials.round, i),
  }));
}

/** The bucket of the trial with this index. */
export function findTrialBucket(round: number, index: number): number {
  return 1 + ((round * TRIALS_MAX + index) % TRIAL_BUCKETS);
}

/** Whether the speed of light lets a POP beat this time clearly. `rank` is 0 for the nearest POP. */
export function mayBeFaster(rank: number, km: number, toBeatMs: number): boolean {
  return findLightSpeedMs(km) + (rank < NEAR_POPS ? CLEAR_GAIN_MS : FAR_GAIN_MS) < toBeatMs;
}
