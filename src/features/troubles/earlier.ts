// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates the traffic that a POP had before it failed, by country. It keeps snapshots of the
 * steering plans of some seconds ago, and splits the query rates of the regions among the POPs as
 * those plans did.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { stripProvider } from "../../base/common/provider-region.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import { findRowsInForce } from "../../steering/planning/destinations.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import { isBranch } from "../../steering/resource/shares.ts";
import { planAt } from "../../steering/rules/plan-vectors.ts";
import type { Rates } from "./onsets.ts";
import { createPopFractions } from "./plans.ts";

type PlanSnapshot = Pick<CoreView, "policies" | "planned">;
/** Query rates by POP and country. */
type RatesByPop = Map<string, Map<string, number>>;

export interface EarlierTraffic {
  /**
   * Call it after each scan for symptoms. It takes a snapshot at most every AGE_MS. `now` is in
   * milliseconds of a monotonic clock.
   */
  remember(now: number): void;
  /** Returns the POP's earlier rates; undefined if it had no traffic, or if that is not known. */
  of(pop: string): Generator<void, Rates | undefined>;
}

/** The machines of a POP are found to be down one after the other, within this time. */
const AGE_MS = 10_000;
/** Countries of one POP that are kept by name. The rest are summed under "". */
const COUNTRIES_MAX = 50;

/** Returns the country of a region: `EU/DE` for `EU/DE/BE`. */
export const countryOf = (region: string): string => stripProvider(region).split("/", 2).join("/");

export function createEarlierTraffic(core: CoreView, traffic: () => Traffic): EarlierTraffic {
  /** The last two snapshots, the oldest first. */
  let snapshots: readonly PlanSnapshot[] = [];
  let snapshotAt = Number.NEGATIVE_INFINITY;
  /** Caches the rates of each snapshot for all failed POPs that one scan finds. */
  const ratesCache = new Map<PlanSnapshot, RatesByPop>();

  return {
    remember(now) {
      ratesCache.clear();
      if (now < snapshotAt + AGE_MS || core.policies.size === 0) return;

      const [last, { planned }] = [snapshots.at(-1), core];
      const next = last?.planned === planned ? last : { policies: new Map(core.policies), planned };
      [snapshots, snapshotAt] = [[...snapshots.slice(-1), next], now];
    },
    *of(pop) {
      for (const plans of snapshots) {
        if (!ratesCache.has(plans))
          ratesCache.set(plans, yield* sumRatesByPop(core, plans, traffic()));
        const rates = [...(ratesCache.get(plans)!.get(pop) ?? [])].sort((a, b) => b[1] - a[1]);
        if (rates.length === 0) continue;

        const rest = rates.splice(COUNTRIES_MAX).reduce((sum, [, rate]) => sum + rate, 0);
        return Object.fromEntries([...rates, ["", rest]]);
      }
      return undefined;
    },
  };
}

function* sumRatesByPop(
  core: CoreView,
  plans: PlanSnapshot,
  traffic: Traffic,
): Generator<void, RatesByPop> {
  const byPop: RatesByPop = new Map();
  const partsOf = createPopFractions(plans);
  for (const [id, record] of plans.policies) {
    yield;
    const { regions } = record.structure;
    const hasSameRegions = core.policies.get(id)?.structure.regions.length === regions.length;
    if (isBranch(id) || isHidden(id) || !hasSameRegions || !traffic.ofPolicy(id)) continue;

    const rows = findRowsInForce(plans.policies, record);
    traffic.byRegion(id)!.forEach((rate, region) => {
      const country = countryOf(regions[region]!.name);
      for (const [pop, part] of rate > 0 ? partsOf(planAt(rows, region)) : []) {
        const byCountry = byPop.get(pop) ?? new Map<string, number>();
        byPop.set(pop, byCountry.set(country, (byCountry.get(country) ?? 0) + part * rate));
      }
    });
  }
  return byPop;
}
