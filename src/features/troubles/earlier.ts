// SPDX-License-Identifier: Apache-2.0
/** The traffic of POPs before a failure: the rates of regions, divided by the plans of some seconds ago. */

import { isHidden } from "../../base/common/alias-id.ts";
import { stripProvider } from "../../base/common/provider-region.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import { rowsInForce } from "../../steering/planning/destinations.ts";
import type { Traffic } from "../../steering/planning/traffic.ts";
import { isBranch } from "../../steering/resource/shares.ts";
import type { Rates } from "./onsets.ts";
import { createParts } from "./plans.ts";

type Plans = Pick<CoreView, "policies" | "planned">;
type ByPop = Map<string, Map<string, number>>;

export interface EarlierTraffic {
  /** After each look. `now`: milliseconds of a monotonic clock. */
  remember(now: number): void;
  /** Undefined if it had none, or if that is not known. */
  of(pop: string): Generator<void, Rates | undefined>;
}

/** The machines of a POP are found to be down one after the other, within so many milliseconds. */
const AGE_MS = 10_000;
/** Countries of one POP that are kept by name. The rest is under "". */
const COUNTRIES_MAX = 50;

/** `EU/DE` of `EU/DE/BE`. */
export const countryOf = (region: string): string => stripProvider(region).split("/", 2).join("/");

export function createEarlierTraffic(core: CoreView, traffic: () => Traffic): EarlierTraffic {
  /** The oldest first. */
  let kept: readonly Plans[] = [];
  let keptAt = Number.NEGATIVE_INFINITY;
  /** For all POPs that one look finds. */
  const sums = new Map<Plans, ByPop>();
  return {
    remember(now) {
      sums.clear();
      if (now < keptAt + AGE_MS || core.policies.size === 0) return;
      const [last, { planned }] = [kept.at(-1), core];
      const next = last?.planned === planned ? last : { policies: new Map(core.policies), planned };
      [kept, keptAt] = [[...kept.slice(-1), next], now];
    },
    *of(pop) {
      for (const plans of kept) {
        if (!sums.has(plans)) sums.set(plans, yield* sumsOf(core, plans, traffic()));
        const all = [...(sums.get(plans)!.get(pop) ?? [])].sort((a, b) => b[1] - a[1]);
        if (all.length === 0) continue;
        const rest = all.splice(COUNTRIES_MAX).reduce((sum, [, rate]) => sum + rate, 0);
        return Object.fromEntries([...all, ["", rest]]);
      }
      return undefined;
    },
  };
}

function* sumsOf(core: CoreView, plans: Plans, traffic: Traffic): Generator<void, ByPop> {
  const byPop: ByPop = new Map();
  const partsOf = createParts(plans);
  for (const [id, record] of plans.policies) {
    yield;
    const { regions } = record.structure;
    const isSame = core.policies.get(id)?.structure.regions.length === regions.length;
    if (isBranch(id) || isHidden(id) || !isSame || !traffic.ofPolicy(id)) continue;
    const rows = rowsInForce(plans.policies, record);
    traffic.byRegion(id)!.forEach((rate, region) => {
      const country = countryOf(regions[region]!.name);
      for (const [pop, part] of rate > 0 ? partsOf(rows[region]!) : []) {
        const own = byPop.get(pop) ?? new Map<string, number>();
        byPop.set(pop, own.set(country, (own.get(country) ?? 0) + part * rate));
      }
    });
  }
  return byPop;
}
