// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the report of each site with the answers that named it. A site that seems idle gets the
 * overflow of all others, so a broken exporter would overload it.
 *
 * The other sites of the pool tell how much load a client brings. That differs between regions, and a
 * server may see only a part of the queries. So only gross contradictions count.
 *
 * Invariants
 *   D1  A doubt never lowers a load: an attack, or the clients of another name, are real load.
 *   D2  A doubt begins only for a site with many of the pool's answers, while other sites are busy,
 *       and after the contradiction has lasted DOUBT_MS.
 *   D3  It ends when the report fits again, and not because the site has lost clients by the doubt.
 *   D4  Sites that are overloaded or doubted are no measure for others.
 */
import { type Demand, TRUSTED, type Trust } from "./demand.ts";
import type { PoolAtPop, SiteLoads } from "./sites.ts";
import type { Share } from "./spill.ts";

const DOUBT_MS = 15_000;
/** The most that one look counts for: after a pause nothing is known of the time between. */
const LOOK_MS = 5000;
/** A report is low below this part of what the others suggest, and fits again above the second. */
const LOW_RATIO = 1 / 20;
const FITS_RATIO = 1 / 5;
/** A number that stands still is frozen when so much more is expected. */
const FROZEN_RATIO = 1.25;
/** Below this part of its capacity a site is idle. */
const IDLE_RATIO = 0.05;
/** D2: recent answers, and their part of an equal share. */
const ANSWERS_MIN = 50;
const SHARE_MIN = 0.25;
const COST_MAX = 4;

export interface Evidence {
  readonly sites: readonly PoolAtPop[];
  readonly loads: SiteLoads;
  /** By region: its recent answers. */
  readonly answers: readonly number[];
  readonly stepMs: number;
}

/** What the other sites of a pool are like. */
interface Measure {
  readonly loadPerClient: number;
  /** Load ÷ capacity; 0 if they have no capacities. */
  readonly fullness: number;
}

/** Brings `demand.trust` up to date. */
export function judgeReports(demand: Demand, { sites, loads, answers, stepMs }: Evidence): void {
  const { trust, lead } = demand;
  const { load, latest, capacity, still } = loads;
  const clients = bySite(demand.present, demand.clients, sites.length);
  const soon = bySite(demand.settling, demand.clients, sites.length);
  const given = bySite(demand.settling, answers, sites.length);
  for (const own of Map.groupBy(sites.keys(), (site) => sites[site]!.pool).values()) {
    const measureFor = createMeasure(own, trust, loads, clients);
    const equalShare = own.reduce((sum, site) => sum + soon[site]!, 0) / own.length;
    for (const site of own) {
      const before = trust[site]!;
      if (Number.isNaN(load[site]!)) trust[site] = { ...TRUSTED, cost: before.cost };
      const measure = measureFor(site);
      if (Number.isNaN(load[site]!) || (measure === null && before.cause === null)) continue;
      // Without a measure the last estimate stays.
      const usual = measure === null ? null : measure.loadPerClient * clients[site]!;
      const estimate = usual === null ? before.estimate : usual * before.cost;
      const expected = usual ? (estimate * soon[site]!) / clients[site]! : estimate;
      const isBusy = expected >= IDLE_RATIO * finite(capacity[site]!);
      if (before.cause !== null) {
        const fits = before.cause === "low" ? latest[site]! >= FITS_RATIO * expected : !still[site];
        trust[site] = fits || !isBusy ? { ...TRUSTED, cost: before.cost } : { ...before, estimate };
        // The smoothed load still has the wrong reports in it.
        if (fits) lead[site] = Math.max(0, Math.min(estimate, latest[site]!) - load[site]!);
        continue;
      }
      const counts = isBusy && given[site]! >= ANSWERS_MIN && soon[site]! >= SHARE_MIN * equalShare;
      const cause = counts ? contradiction(loads, site, expected, measure!) : null;
      const againstMs = cause === null ? 0 : before.againstMs + Math.min(stepMs, LOOK_MS);
      const isCalm = !still[site] && Math.abs(latest[site]! / load[site]! - 1) < 0.1;
      const cost = isCalm && cause === null && usual ? costOf(load[site]! / usual) : before.cost;
      trust[site] =
        againstMs >= DOUBT_MS
          ? { cost, againstMs, cause, estimate }
          : { ...TRUSTED, cost, againstMs };
    }
  }
}

/** D1 */
export function withDoubts(loads: SiteLoads, trust: readonly Trust[]): SiteLoads {
  if (trust.every(({ cause }) => cause === null)) return loads;
  return { ...loads, load: loads.load.map((one, site) => Math.max(one, trust[site]!.estimate)) };
}

function contradiction(
  { latest, capacity, still }: SiteLoads,
  site: number,
  expected: number,
  { fullness }: Measure,
): Trust["cause"] {
  const report = latest[site]!;
  // Answers alone prove nothing: this server may be the one that the clients of the site ask.
  const isEmpty = report <= LOW_RATIO * fullness * finite(capacity[site]!);
  if (isEmpty && report < LOW_RATIO * expected) return "low";
  const hasRoom = report < capacity[site]!;
  return still[site] && hasRoom && expected > FROZEN_RATIO * report ? "frozen" : null;
}

/** D4: the lower medians of the other sites; null if none of them is busy. */
function createMeasure(
  own: readonly number[],
  trust: readonly Trust[],
  { load, latest, capacity }: SiteLoads,
  clients: Float64Array,
): (site: number) => Measure | null {
  const fullness = (site: number): number => load[site]! / capacity[site]!;
  const perClient = (site: number): number => load[site]! / clients[site]!;
  const usable = own.filter((site) => {
    const isBusy = load[site]! > IDLE_RATIO * finite(capacity[site]!) && clients[site]! > 0;
    return isBusy && latest[site]! <= capacity[site]! && trust[site]!.againstMs === 0;
  });
  const [loadOf, fullnessOf] = [perClient, fullness].map((of) => {
    const sorted = usable.toSorted((a, b) => of(a) - of(b));
    return (site: number): number => {
      const at = sorted.indexOf(site);
      const middle = (sorted.length - (at < 0 ? 1 : 2)) >> 1;
      return of(sorted[at >= 0 && at <= middle ? middle + 1 : middle]!);
    };
  });
  return (site) =>
    usable.some((other) => other !== site)
      ? { loadPerClient: loadOf!(site), fullness: fullnessOf!(site) }
      : null;
}

function bySite(
  shares: readonly (readonly Share[])[],
  amounts: ArrayLike<number>,
  sites: number,
): Float64Array {
  const sum = new Float64Array(sites);
  shares.forEach((own, region) => {
    for (const { group, part } of own) sum[group] = sum[group]! + part * amounts[region]!;
  });
  return sum;
}

/** A site that has always reported next to nothing has taught nothing. */
function costOf(ratio: number): number {
  return ratio < LOW_RATIO ? 1 : Math.min(COST_MAX, ratio);
}

const finite = (capacity: number): number => (Number.isFinite(capacity) ? capacity : 0);
