// SPDX-License-Identifier: Apache-2.0
/**
 * Turns further resources of an endpoint, such as bandwidth beside requests, into limits of the
 * load. Demand has one unit, that of the load. So a resource limits a site to the load at which it
 * would run out with the present "mix": the amount of the resource used per unit of load.
 */
import type { LoadFact } from "../health/load.ts";

/** By site: one resource, or the load itself. The fields are those of `SiteLoads`. */
export interface Amounts {
  readonly load: Float64Array;
  readonly held: Float64Array;
  readonly capacity: Float64Array;
}

/**
 * The mix of a nearly idle site does not predict that of the clients that it would get. So the site
 * counts as if it also had this part of an average site's load, with the usual mix.
 */
const USUAL_PART = 0.05;

/** By site: the load at which the resource is used up; Infinity if it never is. `pools` is by site. */
export function computeResourceLimits(
  resource: Amounts,
  main: Amounts,
  pools: readonly string[],
): Float64Array {
  const findUsualMix = (sites: readonly number[]) => {
    const reporting = sites.filter((site) => main.load[site]! > 0 && resource.load[site]! >= 0);
    const mixes = reporting
      .map((site) => resource.load[site]! / main.load[site]!)
      .sort((a, b) => a - b);
    const mean = reporting.reduce((sum, site) => sum + main.load[site]!, 0) / reporting.length;
    // The median, since one site may be under attack.
    return reporting.length === 0
      ? null
      : { mix: mixes[(reporting.length - 1) >> 1]!, load: USUAL_PART * mean };
  };

  const usualOverall = findUsualMix([...pools.keys()]);
  const byPool = new Map(
    [...Map.groupBy(pools.keys(), (site) => pools[site]!)].map(([pool, poolSites]) => [
      pool,
      findUsualMix(poolSites),
    ]),
  );

  return resource.capacity.map((capacity, site) => {
    const usual = byPool.get(pools[site]!) ?? usualOverall;
    if (usual === null) return Number.POSITIVE_INFINITY;

    // In an overload, `held` is used, so that the limit does not wait for the smoothing.
    const field = resource.held[site]! > capacity ? "held" : "load";
    const [used, load] = [resource[field][site]!, main[field][site]!];
    const mix = Number.isNaN(used + load)
      ? usual.mix
      : (used + usual.mix * usual.load) / (load + usual.load);
    return mix > 0 ? capacity / mix : Number.POSITIVE_INFINITY;
  });
}

/** Load ÷ capacity of the fullest resource of an endpoint. Null if no capacity is known. */
export function findHighestUtilisation({
  load,
  capacity,
  resources = {},
}: LoadFact): number | null {
  const ratios = [{ load, capacity }, ...Object.values(resources)].flatMap((resource) =>
    resource.capacity > 0 ? [resource.load / resource.capacity] : [],
  );
  return ratios.length === 0 ? null : Math.max(...ratios);
}
