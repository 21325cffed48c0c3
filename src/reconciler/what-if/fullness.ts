// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the load that the clients of a trial cause at each endpoint, and the resulting
 * utilisation of the POPs.
 */

import type { SteeredName } from "../../steering/resource/types.ts";
import { type EndpointIndex, writtenId } from "../../steering/rules/endpoints.ts";
import { findConfiguredCapacity } from "../../steering/rules/sites.ts";
import type { SampleClient } from "./samples.ts";
import type { Trial } from "./trial.ts";

/** Returns the load of each endpoint, from real answers. `load` is the total, which is divided equally among the names. */
export function computeEndpointLoads(
  trial: Trial,
  queried: readonly { readonly name: SteeredName; readonly clients: readonly SampleClient[] }[],
  load: number,
): ReadonlyMap<string, number> {
  const loads = new Map<string, number>();
  for (const { name, clients } of queried) {
    for (const [id, part] of trial.shares(name, clients))
      loads.set(id, (loads.get(id) ?? 0) + (part * load) / queried.length);
  }
  return loads;
}

/** For each further resource besides load: how much of it one unit of load uses. */
export type Mix = Readonly<Record<string, number>>;

/** `resources` is how much of each resource all clients together use at this load. */
export function computeResourceMix(load: number | null, resources: Mix = {}): Mix {
  return Object.fromEntries(
    Object.entries(resources).map(([name, total]) => [name, total / (load ?? 1)]),
  );
}

/**
 * Returns the utilisation (load divided by capacity) of each POP that has a capacity. It is the
 * highest ratio over all resources, taking both the summed capacities of the endpoints and that of
 * the POP itself.
 */
export function computePopFullness(
  { compiled }: Trial,
  loads: ReadonlyMap<string, number>,
  mix: Mix = {},
): ReadonlyMap<string, number> {
  const { endpoints, pops } = compiled.core.endpoints;
  const resources = [PLAIN_LOAD, ...Object.entries(mix)];
  const fullnessByPop = new Map<string, number>();
  for (const pop of pops) {
    const popEndpoints = endpoints.filter((entry) => entry.pop.id === pop.id);
    const sumLoads = (list: Endpoints): number =>
      list.reduce((total, { id }) => total + (loads.get(id) ?? 0), 0);

    const ratios: number[] = [];
    for (const [resource, perUnit] of resources) {
      const { limited, capacity } = sumEndpointCapacities(popEndpoints, resource);
      const popCapacity = findConfiguredCapacity(pop, resource);
      if (capacity !== 0) ratios.push((perUnit * sumLoads(limited)) / capacity);
      if (popCapacity !== 0) ratios.push((perUnit * sumLoads(popEndpoints)) / popCapacity);
    }
    if (ratios.length > 0) fullnessByPop.set(pop.id, Math.max(...ratios));
  }
  return fullnessByPop;
}

/** Load itself, as an entry of a `Mix`. It has no name, and one unit of load uses one of it. */
const PLAIN_LOAD = [null, 1] as const;

type Endpoints = EndpointIndex["endpoints"];

/**
 * Returns the summed capacity of the endpoints, and those whose load counts against it. An endpoint that is a host name
 * has the capacity, but the load is at one further endpoint for each of its addresses. `writtenId` gives all these its id.
 */
function sumEndpointCapacities(endpoints: Endpoints, resource: string | null) {
  const withCapacity = endpoints.filter(
    (entry) =>
      writtenId(entry) === entry.id && findConfiguredCapacity(entry.endpoint, resource) > 0,
  );
  const ids = new Set(withCapacity.map(({ id }) => id));
  const limited = endpoints.filter((entry) => ids.has(writtenId(entry)));
  const capacity = withCapacity.reduce(
    (total, entry) => total + findConfiguredCapacity(entry.endpoint, resource),
    0,
  );
  return { limited, capacity };
}
