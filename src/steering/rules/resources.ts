// SPDX-License-Identifier: Apache-2.0
/**
 * Further resources of an endpoint, such as bandwidth beside requests. Demand has one unit, that of the
 * load. So a resource limits a site by the load at which it would run out, with the present mix.
 */
import type { LoadFact } from "../health/load.ts";

/** By site: one resource, or the load itself. The fields are those of `SiteLoads`. */
export interface Amounts {
  readonly load: Float64Array;
  readonly held: Float64Array;
  readonly capacity: Float64Array;
}

/**
 * The mix of a nearly idle site says nothing about the clients that it would get. So it counts as if it
 * also had this part of an average site's load, with the usual mix.
 */
const USUAL_PART = 0.05;

/** By site: the load at which the resource is used up; Infinity if it never is. `pools` is by site. */
export function limitsBy(resource: Amounts, main: Amounts, pools: readonly string[]): Float64Array {
  const usualOf = (sites: readonly number[]) => {
    const known = sites.filter((site) => main.load[site]! > 0 && resource.load[site]! >= 0);
    const mixes = known
      .map((site) => resource.load[site]! / main.load[site]!)
      .sort((a, b) => a - b);
    const mean = known.reduce((sum, site) => sum + main.load[site]!, 0) / known.length;
    // The median, since one site may be under attack.
    return known.length === 0
      ? null
      : { mix: mixes[(known.length - 1) >> 1]!, load: USUAL_PART * mean };
  };
  const all = usualOf([...pools.keys()]);
  const byPool = new Map(
    [...Map.groupBy(pools.keys(), (site) => pools[site]!)].map(([pool, own]) => [
      pool,
      usualOf(own),
    ]),
  );
  return resource.capacity.map((capacity, site) => {
    const usual = byPool.get(pools[site]!) ?? all;
    if (usual === null) return Number.POSITIVE_INFINITY;
    // An overload does not wait for the smoothing.
    const of = resource.held[site]! > capacity ? "held" : "load";
    const [used, load] = [resource[of][site]!, main[of][site]!];
    const mix = Number.isNaN(used + load)
      ? usual.mix
      : (used + usual.mix * usual.load) / (load + usual.load);
    return mix > 0 ? capacity / mix : Number.POSITIVE_INFINITY;
  });
}

/** Load ÷ capacity of the fullest resource of an endpoint; null if it knows no capacity. */
export function fullestOf({ load, capacity, resources = {} }: LoadFact): number | null {
  const ratios = [{ load, capacity }, ...Object.values(resources)].flatMap((one) =>
    one.capacity > 0 ? [one.load / one.capacity] : [],
  );
  return ratios.length === 0 ? null : Math.max(...ratios);
}
