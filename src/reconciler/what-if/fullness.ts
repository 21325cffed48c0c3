// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the load that the clients of a trial cause at each endpoint, and the resulting
 * utilisation of the POPs.
 */

import type { SteeredName } from "../../steering/resource/types.ts";
import { capacityOf } from "../../steering/rules/sites.ts";
import type { SampleClient } from "./samples.ts";
import { createSampleAsker } from "./shared-samples.ts";
import type { Trial } from "./trial.ts";

/** By endpoint. `load` is that of all names together, of which each has an equal part. `isShared`: see shared-samples.ts. */
export function loadsOf(
  trial: Trial,
  asking: readonly { readonly name: SteeredName; readonly clients: readonly SampleClient[] }[],
  load: number,
  isShared = false,
): ReadonlyMap<string, number> {
  const askShared = createSampleAsker<ReadonlyMap<string, number>>([trial]);
  const uses = new Map<ReadonlyMap<string, number>, number>();
  for (const { name, clients } of asking) {
    const ask = (some: readonly SampleClient[]) => trial.shares(name, some);
    const results = isShared
      ? askShared({ names: [name], types: name.types, clients }, ask)
      : [ask(clients)];
    for (const shares of results) uses.set(shares, (uses.get(shares) ?? 0) + 1);
  }

  const loads = new Map<string, number>();
  for (const [shares, count] of uses) {
    for (const [id, part] of shares)
      loads.set(id, (loads.get(id) ?? 0) + (count * part * load) / asking.length);
  }
  return loads;
}

/** By further resource: how much of it one unit of load uses. */
export type Mix = Readonly<Record<string, number>>;

/** `resources`: what all clients together use of each, at this load. */
export function mixOf(load: number | null, resources: Mix = {}): Mix {
  return Object.fromEntries(
    Object.entries(resources).map(([name, all]) => [name, all / (load ?? 1)]),
  );
}

/** Load ÷ capacity by POP, of its fullest resource: of the endpoints that have one, and of the POP. */
export function fullness(
  { compiled }: Trial,
  loads: ReadonlyMap<string, number>,
  mix: Mix = {},
): ReadonlyMap<string, number> {
  const { endpoints, pops } = compiled.core.endpoints;
  const full = new Map<string, number>();
  for (const pop of pops) {
    const own = endpoints.filter((one) => one.pop.id === pop.id);
    // Members have the load of a host endpoint, which has the capacity.
    const sum = (list: typeof own): number =>
      list.reduce((all, { id }) => all + (loads.get(id) ?? 0), 0);
    const ratios = [[null, 1] as const, ...Object.entries(mix)].flatMap(([resource, each]) => {
      const limited = own.filter(({ endpoint }) => capacityOf(endpoint, resource) > 0);
      const capacity = limited.reduce((all, one) => all + capacityOf(one.endpoint, resource), 0);
      const most = capacityOf(pop, resource);
      return [
        ...(capacity === 0 ? [] : [(each * sum(limited)) / capacity]),
        ...(most === 0 ? [] : [(each * sum(own)) / most]),
      ];
    });
    if (ratios.length > 0) full.set(pop.id, Math.max(...ratios));
  }
  return full;
}
