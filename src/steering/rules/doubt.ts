// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the report of each site with the answers that named it. A site that seems idle gets the
 * overflow of all others, so a broken exporter would overload it.
 *
 * The other sites of the pool show how much load a client causes. That differs between regions, and
 * a server may see only a part of the queries. So only gross contradictions count. For example, the
 * other sites are busy and report 2 for each client, and this one has 500 clients, so about 1,000
 * is expected. If it reports 10 for DOUBT_MS, the report is doubted, and 1,000 is used instead.
 *
 * Invariants
 *   D1  A doubt never lowers a load: an attack, or the clients of another name, are real load.
 *   D2  A doubt begins only for a site with many of the pool's answers, while other sites are busy,
 *       and after the contradiction has lasted DOUBT_MS.
 *   D3  It ends when the report fits again, and not because the site has lost clients by the doubt.
 *   D4  Sites that are overloaded or doubted are not used as the reference for others.
 */
import { type Demand, TRUSTED, type Trust } from "./demand.ts";
import type { PoolAtPop, SiteLoads } from "./sites.ts";
import type { Share } from "./spill.ts";

const DOUBT_MS = 15_000;
/**
 * The most time that one evaluation counts for, because nothing is known about a pause before it.
 */
const STEP_MAX_MS = 5000;
/**
 * A report is too low below LOW_RATIO of the expected load, and plausible again from FITS_RATIO.
 */
const LOW_RATIO = 1 / 20;
const FITS_RATIO = 1 / 5;
/** An unchanging report counts as frozen when the expected load exceeds it by this factor. */
const FROZEN_RATIO = 1.25;
/** Below this part of its capacity a site is idle. */
const IDLE_RATIO = 0.05;
/**
 * A doubt begins only for a site with ANSWERS_MIN recent answers and SHARE_MIN of an equal share
 * (D2).
 */
const ANSWERS_MIN = 50;
const SHARE_MIN = 0.25;
/** Bound of `Trust.cost`: the load that a client causes at a site, relative to the other sites. */
const COST_MAX = 4;

export interface Evidence {
  readonly sites: readonly PoolAtPop[];
  /**
   * `load` is smoothed and `latest` is the last report. `still` marks the sites whose reports do
   * not change.
   */
  readonly loads: SiteLoads;
  /** By region: its recent answers. */
  readonly answers: readonly number[];
  readonly stepMs: number;
}

/** The reference that a site is compared with: the medians of the other sites of its pool. */
interface Measure {
  readonly loadPerClient: number;
  /** Load ÷ capacity; 0 if they have no capacities. */
  readonly fullness: number;
}

/** What is known about one site at one evaluation. */
interface SiteEvidence {
  readonly site: number;
  readonly loads: SiteLoads;
  /** Null if no other site can serve as the reference. */
  readonly measure: Measure | null;
  /** The clients that caused its smoothed load. */
  readonly reportedClients: number;
  /** The clients that it has now. */
  readonly currentClients: number;
  /** Whether it gets enough of the pool's answers to be doubted (D2). */
  readonly hasManyAnswers: boolean;
}

/** The load that a site should have, judging by the other sites. */
interface Expectation {
  /** Its smoothed load if a client cost the same as elsewhere. Null without a measure. */
  readonly usual: number | null;
  /** The same at the site's own cost. It replaces a doubted load. */
  readonly estimate: number;
  /** The estimate scaled to the current clients, to be compared with the latest report. */
  readonly expected: number;
  /** Whether the site should be busy: `expected` is at least IDLE_RATIO of its capacity. */
  readonly isBusy: boolean;
}

/** Brings `demand.trust` up to date. */
export function judgeReports(demand: Demand, { sites, loads, answers, stepMs }: Evidence): void {
  const { trust } = demand;
  // Both shares lag behind the plan: `settling` by cached answers, and `present` also by the delay
  // of the reports.
  const reportedClients = sumBySite(demand.present, demand.clients, sites.length);
  const currentClients = sumBySite(demand.settling, demand.clients, sites.length);
  const siteAnswers = sumBySite(demand.settling, answers, sites.length);

  for (const poolSites of Map.groupBy(sites.keys(), (site) => sites[site]!.pool).values()) {
    const measureFor = createMeasure(poolSites, trust, loads, reportedClients);
    const poolClients = poolSites.reduce((sum, site) => sum + currentClients[site]!, 0);
    const equalShare = poolClients / poolSites.length;

    for (const site of poolSites) {
      const before = trust[site]!;
      // A site without a report is not doubted. A `cause` of null means "believed" throughout.
      if (Number.isNaN(loads.load[site]!)) {
        trust[site] = { ...TRUSTED, cost: before.cost };
        continue;
      }

      const measure = measureFor(site);
      if (measure === null && before.cause === null) continue;

      const evidence: SiteEvidence = {
        site,
        loads,
        measure,
        reportedClients: reportedClients[site]!,
        currentClients: currentClients[site]!,
        hasManyAnswers:
          siteAnswers[site]! >= ANSWERS_MIN && currentClients[site]! >= SHARE_MIN * equalShare,
      };
      const expectation = estimateSiteLoad(before, evidence);
      if (before.cause === null)
        trust[site] = judgeTrustedSite(before, evidence, expectation, stepMs);
      else reviewDoubtedSite(demand, evidence, expectation);
    }
  }
}

/** Raises each doubted report to its estimate. It lowers none, because an attack is real load (D1). */
export function raiseDoubtedLoads(loads: SiteLoads, trust: readonly Trust[]): SiteLoads {
  const hasDoubts = trust.some(({ cause }) => cause !== null);
  if (!hasDoubts) return loads;

  const load = loads.load.map((reported, site) => Math.max(reported, trust[site]!.estimate));
  return { ...loads, load };
}

function estimateSiteLoad(before: Trust, evidence: SiteEvidence): Expectation {
  const { site, loads, measure, reportedClients, currentClients } = evidence;

  // Without a measure the last estimate stays.
  const usual = measure === null ? null : measure.loadPerClient * reportedClients;
  const estimate = usual === null ? before.estimate : usual * before.cost;
  const expected = usual ? (estimate * currentClients) / reportedClients : estimate;
  const isBusy = expected >= IDLE_RATIO * finiteOrZero(loads.capacity[site]!);
  return { usual, estimate, expected, isBusy };
}

/** Begins a doubt once a contradiction has lasted DOUBT_MS (D2). A steady, plausible report updates the cost. */
function judgeTrustedSite(
  before: Trust,
  { site, loads, measure, hasManyAnswers }: SiteEvidence,
  { usual, estimate, expected, isBusy }: Expectation,
  stepMs: number,
): Trust {
  const { load, latest, still } = loads;
  const cause =
    isBusy && hasManyAnswers ? findContradiction(loads, site, expected, measure!) : null;
  const againstMs = cause === null ? 0 : before.againstMs + Math.min(stepMs, STEP_MAX_MS);

  // Calm: the reports change, but the latest is within 10% of the smoothed load.
  const isCalm = !still[site] && Math.abs(latest[site]! / load[site]! - 1) < 0.1;
  const cost = isCalm && cause === null && usual ? ratioToCost(load[site]! / usual) : before.cost;

  if (againstMs >= DOUBT_MS) return { cost, againstMs, cause, estimate };
  return { ...TRUSTED, cost, againstMs };
}

/** Ends the doubt if the report fits again (D3) or the site should be idle. Otherwise renews the estimate. */
function reviewDoubtedSite(
  { trust, surgeLoad }: Demand,
  { site, loads }: SiteEvidence,
  { estimate, expected, isBusy }: Expectation,
): void {
  const { load, latest, still } = loads;
  const before = trust[site]!;
  // A low report fits when it has risen enough, and a frozen one when it changes again.
  const fits = before.cause === "low" ? latest[site]! >= FITS_RATIO * expected : !still[site];
  trust[site] = fits || !isBusy ? { ...TRUSTED, cost: before.cost } : { ...before, estimate };

  // The smoothed load still contains the wrong reports, so it is raised for a while.
  if (fits) surgeLoad[site] = Math.max(0, Math.min(estimate, latest[site]!) - load[site]!);
}

/**
 * Returns "low" if the report is far below both the fullness of the other sites and the expected
 * load. Returns "frozen" if it does not change although the site has room and should report more.
 * Otherwise null.
 */
function findContradiction(
  { latest, capacity, still }: SiteLoads,
  site: number,
  expected: number,
  { fullness }: Measure,
): Trust["cause"] {
  const report = latest[site]!;
  // Answers alone prove nothing: the clients of the site may happen to query mostly this server.
  const isEmpty = report <= LOW_RATIO * fullness * finiteOrZero(capacity[site]!);
  if (isEmpty && report < LOW_RATIO * expected) return "low";

  const hasRoom = report < capacity[site]!;
  return still[site] && hasRoom && expected > FROZEN_RATIO * report ? "frozen" : null;
}

/**
 * Returns a function that gives the lower medians of the other sites of the pool, or null if none
 * of them is busy. Overloaded and doubted sites are left out (D4).
 */
function createMeasure(
  poolSites: readonly number[],
  trust: readonly Trust[],
  { load, latest, capacity }: SiteLoads,
  clients: Float64Array,
): (site: number) => Measure | null {
  const fullness = (site: number): number => load[site]! / capacity[site]!;
  const perClient = (site: number): number => load[site]! / clients[site]!;
  const usable = poolSites.filter((site) => {
    const isBusy = load[site]! > IDLE_RATIO * finiteOrZero(capacity[site]!) && clients[site]! > 0;
    return isBusy && latest[site]! <= capacity[site]! && trust[site]!.againstMs === 0;
  });

  const [loadOf, fullnessOf] = [perClient, fullness].map((metric) => {
    const sorted = usable.toSorted((a, b) => metric(a) - metric(b));
    return (site: number): number => {
      const position = sorted.indexOf(site);
      // The index of the lower median once the site itself is taken out of the list.
      const middle = (sorted.length - (position < 0 ? 1 : 2)) >> 1;
      return metric(sorted[position >= 0 && position <= middle ? middle + 1 : middle]!);
    };
  });

  return (site) =>
    usable.some((other) => other !== site)
      ? { loadPerClient: loadOf!(site), fullness: fullnessOf!(site) }
      : null;
}

function sumBySite(
  shares: readonly (readonly Share[])[],
  amounts: ArrayLike<number>,
  sites: number,
): Float64Array {
  const sum = new Float64Array(sites);
  shares.forEach((regionShares, region) => {
    for (const { group, part } of regionShares) sum[group] = sum[group]! + part * amounts[region]!;
  });
  return sum;
}

/** A ratio near zero is taken for a broken report and not learned as the cost. */
function ratioToCost(ratio: number): number {
  return ratio < LOW_RATIO ? 1 : Math.min(COST_MAX, ratio);
}

/** An unknown capacity is Infinity. It counts as 0 here. */
const finiteOrZero = (capacity: number): number => (Number.isFinite(capacity) ? capacity : 0);
