// SPDX-License-Identifier: Apache-2.0
/**
 * Gives endpoints without a datacenter, such as those of multifo, the POP that their address has in
 * other resources. A drain of that POP then takes the machine out of all names.
 */
import { findWrittenPop, type Sections, UNPLACED_POP } from "../../../steering/translate/ids.ts";

interface EndpointRow {
  readonly pop: string;
  readonly v4?: string;
  readonly v6?: string;
}

interface PolicyRow {
  readonly order?: string;
  readonly match?: object;
  readonly pool?: string;
  readonly pools?: object;
  readonly shares?: object;
}

export function placeKnownMachines(sections: Sections): void {
  const unplaced = findWrittenPop(sections, UNPLACED_POP);
  if (unplaced === undefined) return;

  const placed = listAllEndpoints(sections).filter(({ pop }) => pop !== unplaced);
  const byAddress = Map.groupBy(placed, addressOf);
  const place = (endpoint: EndpointRow): EndpointRow => {
    const address = addressOf(endpoint);
    const pops = new Set(byAddress.get(address)?.map(({ pop }) => pop));
    // An address at several POPs, as with anycast, is no single machine.
    const isKnown = endpoint.pop === unplaced && address !== undefined && pops.size === 1;
    return isKnown ? { ...endpoint, pop: [...pops][0]! } : endpoint;
  };

  const byDistance = listEntriesOrderedByDistance(sections);
  for (const [id, pool] of sections.pools) {
    const endpoints = Object.entries(endpointsOf(pool));
    // There, several POPs would change the answers.
    if (endpoints.length === 0 || (endpoints.length > 1 && byDistance.has(id))) continue;
    const rows = endpoints.map(([name, endpoint]) => [name, place(endpoint)]);
    sections.pools.set(id, { ...pool, endpoints: Object.fromEntries(rows) });
  }
  if (listAllEndpoints(sections).every(({ pop }) => pop !== unplaced))
    sections.pops.delete(unplaced);
}

const addressOf = ({ v4, v6 }: EndpointRow): string | undefined => v4 ?? v6;

const endpointsOf = ({ endpoints = {} }: { endpoints?: Record<string, EndpointRow> }) => endpoints;

const listAllEndpoints = ({ pools }: Sections): readonly EndpointRow[] =>
  [...pools.values()].flatMap((pool) => Object.values(endpointsOf(pool)));

function listEntriesOrderedByDistance({ policies }: Sections): ReadonlySet<string> {
  // A rule is an id, a list of steps, or weights by id.
  const listEntries = (rule: unknown): readonly string[] => {
    if (typeof rule === "string") return [rule];
    return Array.isArray(rule) ? rule.flatMap(listEntries) : Object.keys(rule ?? {});
  };
  return new Set(
    [...policies.values()].flatMap(({ order, match = {}, pool, pools, shares }: PolicyRow) =>
      order === "weight" ? [] : listEntries([pool, pools, shares, Object.values(match)]),
    ),
  );
}
