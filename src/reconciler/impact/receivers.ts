// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the part of an impact report that lists the receivers of traffic, POPs and endpoints, with
 * their queries and load before and after a change. Only those that the change affects are listed.
 */
import type { Impact } from "../../state/documents/documents.ts";
import type { Pair } from "../../steering/planning/moves/compare.ts";
import {
  type Choice,
  type SiteKey,
  splitSiteKey,
  toSiteKey,
} from "../../steering/planning/moves/spread.ts";
import type { PlannedWith } from "../../steering/planning/state.ts";
import { type Amount, addAmount, computeSiteCosts } from "./demand.ts";
import type { ImpactJob } from "./job.ts";

export interface ReceiversInput {
  readonly job: ImpactJob;
  readonly planned: Pair<PlannedWith>;
  /** The clients that each choice of endpoints gets. */
  readonly received: Pair<ReadonlyMap<Choice, Amount>>;
  readonly hasQueries: boolean;
  /** The load of sites to which no client is steered. */
  readonly background: ReadonlyMap<SiteKey, number>;
  /** Rounds a rate for the report. It returns null if no queries were counted at all. */
  readonly formatRate: (rate: number) => number | null;
}

const NO_CLIENTS: Readonly<Amount> = { rate: 0, weight: 0, load: 0 };

/** A POP or an endpoint in one version. */
interface ReceiverState extends Omit<Amount, "load"> {
  /** Load divided by capacity, or null if either is unknown. */
  readonly fullRatio: number | null;
}

const ROWS_MAX = 24;
/** Smaller relative differences are errors of rounding. */
const CHANGE_MIN = 1e-4;

export function reportReceivers(
  input: ReceiversInput,
): Pick<Impact, "pops" | "morePops" | "endpoints" | "moreEndpoints"> {
  const [old, next] = [createReceiverView(input, 0), createReceiverView(input, 1)];
  // Without queries, the weight still shows a change, because it also counts the addresses of
  // regions.
  const measure = input.hasQueries ? "rate" : "weight";
  const pops = [...new Set([...old.pops.keys(), ...next.pops.keys()])]
    .map((pop) => ({ pop, before: old.ofPop(pop), after: next.ofPop(pop) }))
    .filter(
      ({ before, after }) =>
        differs(before[measure], after[measure]) || before.fullRatio !== after.fullRatio,
    );

  const ids = [...new Set([...old.endpoints.keys(), ...next.endpoints.keys()])];
  const bySite = Map.groupBy(ids, (id) => next.endpoints.get(id) ?? old.endpoints.get(id)!);
  const endpoints = [...bySite].flatMap(([site, siteEndpoints]) => {
    // Endpoints are listed only if their parts within the site change. If the site has no clients
    // in one version, the part is NaN, which `differs` treats as no change.
    if (!siteEndpoints.some((id) => differs(old.partOf(id, site), next.partOf(id, site))))
      return [];
    const { pop } = splitSiteKey(site);
    return siteEndpoints.map((id) => {
      return { endpoint: id, pop, before: old.ofEndpoint(id), after: next.ofEndpoint(id) };
    });
  });

  return {
    pops: selectTopRows(pops, input),
    morePops: Math.max(0, pops.length - ROWS_MAX),
    endpoints: selectTopRows(endpoints, input),
    moreEndpoints: Math.max(0, endpoints.length - ROWS_MAX),
  };
}

const differs = (a: number, b: number): boolean => Math.abs(a - b) > CHANGE_MIN * Math.max(a, b);

/**
 * Returns the first ROWS_MAX rows for the report: those that exceed their capacity, then the
 * largest changes.
 */
function selectTopRows<T extends { readonly before: ReceiverState; readonly after: ReceiverState }>(
  rows: readonly T[],
  { formatRate }: ReceiversInput,
) {
  // 1 if the change leaves the receiver at or above its capacity and fuller than before, else 0.
  const rankOverflow = ({ before, after }: T): number =>
    Number((after.fullRatio ?? 0) >= 1 && after.fullRatio! > (before.fullRatio ?? 0));
  const measureChange = ({ before, after }: T): number => Math.abs(after.weight - before.weight);
  const formatState = ({ rate, fullRatio }: ReceiverState) => ({
    queriesPerSecond: formatRate(rate),
    fullRatio,
  });

  return rows
    .toSorted((a, b) => rankOverflow(b) - rankOverflow(a) || measureChange(b) - measureChange(a))
    .slice(0, ROWS_MAX)
    .map(({ before, after, ...names }) => {
      return { ...names, before: formatState(before), after: formatState(after) };
    });
}

/** Sums the clients of each site and endpoint. */
function sumReceived(received: ReadonlyMap<Choice, Amount>) {
  const [bySite, byEndpoint] = [new Map<SiteKey, Amount>(), new Map<string, Amount>()];
  for (const [{ sites, presence, size }, amount] of received) {
    for (const [site, part] of sites) addAmount(bySite, site, amount, part);
    for (const [{ id }, part] of presence) addAmount(byEndpoint, id, amount, part / size);
  }
  return { bySite, byEndpoint };
}

/**
 * Returns functions that give the queries and load of a POP or an endpoint, before the change
 * (`side` 0) or after it (1).
 */
function createReceiverView({ job, planned, received, background }: ReceiversInput, side: 0 | 1) {
  const { endpoints: endpointIndex, balance } = planned[side];
  const { bySite, byEndpoint } = sumReceived(received[side]);
  const costs = computeSiteCosts(job);

  // By endpoint id (`pool/endpoint`): the present load report, or else the last one.
  const reports = new Map([...job.lastLoads, ...job.facts.loads]);
  const reportingPools = new Set(Array.from(reports.keys(), (id) => id.split("/")[0]));
  const capacities = new Map<SiteKey, number>();
  balance?.rows.sites.sites.forEach(({ pool, pop }, i) => {
    capacities.set(toSiteKey(pool, pop.id), balance.capacity[i]!);
  });

  // Returns null if no endpoint of the pool reports load, or the capacity or the load is unknown.
  const computeFullRatio = (site: SiteKey, load: number, capacity = Number.POSITIVE_INFINITY) => {
    if (!reportingPools.has(splitSiteKey(site).pool) || capacity === Number.POSITIVE_INFINITY)
      return null;
    const ratio = load === 0 ? 0 : load / capacity;
    return Number.isFinite(ratio) ? Math.round(100 * ratio) / 100 : null;
  };

  const computeSiteRatio = (site: SiteKey): number | null => {
    const capacity = capacities.get(site);
    const steeredLoad = (bySite.get(site)?.load ?? 0) * (costs.get(site) ?? 1);
    // The capacity is 0 if no endpoint of the site serves, as after a drain. Its background load is
    // then left out, so that it shows as empty unless clients are steered to it.
    return computeFullRatio(
      site,
      steeredLoad + (capacity === 0 ? 0 : (background.get(site) ?? 0)),
      capacity,
    );
  };

  // By endpoint id: its site.
  const endpoints = new Map(
    endpointIndex.endpoints.map(({ id, pool, pop }) => [id, toSiteKey(pool, pop.id)]),
  );
  // By POP id: its sites.
  const pops = Map.groupBy(new Set(endpoints.values()), (site) => splitSiteKey(site).pop);
  return {
    endpoints,
    pops,
    /** The endpoint's fraction of the clients of its site. */
    partOf: (id: string, site: SiteKey): number =>
      (byEndpoint.get(id)?.weight ?? 0) / (bySite.get(site)?.weight ?? Number.NaN),
    ofPop(pop: string): ReceiverState {
      const sites = pops.get(pop) ?? [];
      const sum = (key: keyof Amount): number =>
        sites.reduce((total, site) => total + (bySite.get(site)?.[key] ?? 0), 0);
      const ratios = sites.flatMap((site) => computeSiteRatio(site) ?? []);
      // A POP is as full as its fullest site.
      const fullRatio = ratios.length === 0 ? null : Math.max(...ratios);
      return { rate: sum("rate"), weight: sum("weight"), fullRatio };
    },
    ofEndpoint(id: string): ReceiverState {
      const { rate, weight, load } = byEndpoint.get(id) ?? NO_CLIENTS;
      const site = endpoints.get(id);
      if (site === undefined) return { rate, weight, fullRatio: null };

      const { endpoint } = endpointIndex.endpoints[endpointIndex.at.get(id)!]!;
      // The configured capacity counts, or else the reported one. 0 means that there is none.
      const capacity = endpoint.capacity || reports.get(id)?.capacity || undefined;
      return {
        rate,
        weight,
        fullRatio: computeFullRatio(site, load * (costs.get(site) ?? 1), capacity),
      };
    },
  };
}
