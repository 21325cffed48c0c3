// SPDX-License-Identifier: Apache-2.0
/** For a policy that learns: what browsers should measure, and what was found. */

import { TRIAL_BUCKETS } from "../layout/limits.ts";
import { ranksOf } from "../steer/lines.ts";
import { findBalancedId } from "../steer/merged-lines.ts";
import { candidatesOf } from "../steer/preferences.ts";
import { rowAt, siteLoads } from "../steer/rows.ts";
import { latenciesOf, scorers } from "../steer/score.ts";
import { TRIED_POPS_MAX } from "../steer/trials.ts";
import { inputOf } from "./balance.ts";
import type { SteeringCore } from "./state.ts";

/**
 * Three POPs: the one that serves, the nearest other one, and one of the next. `chance` is in 0..1. POPs that
 * browsers cannot reach stay in the list, so that their return is noticed.
 */
export function chooseBrowserTargets(
  { policies }: Pick<SteeringCore, "policies">,
  policy: string,
  region: number,
  chance: number,
): readonly string[] {
  const { structure, rows } = policies.get(policy)!;
  const { groups, lines, lineOf } = structure;
  const served = rows[region]!.entries[0]?.group;
  const section = lines[lineOf[region]!]!.own.find(
    ({ pool }) => pool === groups[served ?? -1]?.pool,
  );
  if (served === undefined || section === undefined) return [];

  const near = ranksOf(structure, region, section).take(TRIED_POPS_MAX).toArray().flat();
  const pops = [served, ...near].flatMap((group) => groups[group]!.pop?.id ?? []);
  const all = [...new Set(pops)].slice(0, TRIED_POPS_MAX);
  const third = 2 + Math.floor(chance * (all.length - 2));
  return all.filter((_, i) => i < 2 || i === third);
}

export interface LearnedRegion {
  readonly region: string;
  readonly mapPop: string;
  readonly bestPop: string;
  readonly bestMs: number;
  /** Null unless both POPs were measured. */
  readonly gainMs: number | null;
  readonly triedPop: string | null;
  /** On average over all clients of the region. */
  readonly trialCostMs: number;
}

/** The measured regions of a policy. `bestPop` is where `learn: on` sends them while it has room. */
export function listLearnedRegions(core: SteeringCore, policy: string): readonly LearnedRegion[] {
  const { balance } = core.planned;
  const record = core.policies.get(policy);
  if (balance === null || record === undefined) return [];

  const { rows } = balance;
  const input = inputOf(core, core.planned, [...core.policies.values()]);
  const loads = siteLoads(input, rows);
  const places = new Map(input.policies.map(({ structure }, i) => [structure.policy.id, i]));
  const round = (ms: number): number => Math.round(100 * ms) / 100;

  return record.structure.regions.flatMap(({ name }, region) => {
    const { entries, branches, trials = [] } = record.rows[region]!;
    const place = places.get(
      findBalancedId(rows.merging, policy, record.structure.lineOf[region]!),
    );
    if (place === undefined || entries.length === 0 || branches !== undefined) return [];

    const sites = candidatesOf(input, rows, loads, rowAt(input, rows, rows.first[place]! + region));
    if (sites.every(({ rttMs }) => rttMs === null)) return [];

    const [ms, scores] = [latenciesOf(sites), scorers.rtt(sites)];
    const pops = sites.map(({ site }) => rows.sites.sites[site]!.pop.id);
    const [served, tried] = [entries[0], trials[0]].map((entry) =>
      sites.findIndex(({ site }) => site === rows.sites.ofGroup[entry?.group ?? -1]),
    ) as [number, number];
    const best = scores.indexOf(Math.max(...scores));
    const isCompared = sites[0]!.rttMs !== null && sites[best]!.rttMs !== null;
    const detourMs = tried < 0 || served < 0 ? 0 : ms[tried]! - ms[served]!;
    return {
      region: name,
      mapPop: pops[0]!,
      bestPop: pops[best]!,
      bestMs: round(ms[best]!),
      gainMs: isCompared ? round(ms[0]! - ms[best]!) : null,
      triedPop: pops[tried] ?? null,
      trialCostMs: round((detourMs * trials.length) / TRIAL_BUCKETS),
    };
  });
}
