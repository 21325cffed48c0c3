// SPDX-License-Identifier: Apache-2.0
/**
 * Flattens the machine's routing rules and routes into one table for the XDP program: for each
 * destination, the next hops that Linux would choose for an answer from a given source address. The
 * result can change only at a prefix that a route, a rule or a neighbour names, so each of those is
 * looked up once.
 */
import { type Network, type NextHop, type Route, RT_TABLE, type Rule } from "./network.ts";
import { type Prefix, PrefixTable, prefixFamily, prefixLength } from "./prefix.ts";

/**
 * Returns the narrowest source prefix of any rule or route that contains `source`. Sources with the
 * same result have the same next hops.
 */
export function classifySource({ rules, routes }: Network, source: Prefix): string {
  let narrowest = `${prefixFamily(source)}`;
  for (const { from } of [...rules, ...routes]) {
    if (from.length > narrowest.length && source.startsWith(from)) narrowest = from;
  }
  return narrowest;
}

/**
 * Returns the next hops by destination. An empty list means that it is unreachable, or that its
 * route cannot be determined.
 */
export function listNextHops(network: Network, source: Prefix): Map<Prefix, readonly NextHop[]> {
  const family = `${prefixFamily(source)}`;
  const routes = network.routes.filter(({ from }) => source.startsWith(from));
  const rules = network.rules.filter(({ from }) => source.startsWith(from));
  if (rules.every(({ table }) => table === null)) {
    // A kernel without policy routing.
    for (const table of [RT_TABLE.LOCAL, RT_TABLE.MAIN]) {
      rules.push({ from: family, to: family, table, suppressedLength: -1, isCertain: true });
    }
  }

  const tables = new Map<number, PrefixTable<Route>>();
  for (const route of routes.sort((a, b) => b.from.length - a.from.length || a.metric - b.metric)) {
    const table = tables.get(route.table) ?? new PrefixTable();
    tables.set(route.table, table);
    if (!table.values.has(route.to)) table.set(route.to, route);
  }

  const destinations = [
    ...[...routes, ...rules].map(({ to }) => to),
    ...network.neighbours.map(({ address }) => address).filter((to) => to.startsWith(family)),
  ];
  return new Map(destinations.map((to) => [to, findNextHops(rules, tables, to)]));
}

/**
 * Follows the rules as Linux does. A rule is uncertain if it depends on more than addresses: with
 * `fwmark 1 lookup 100` before the main table, only hops in both tables are safe. Uncertain rules
 * that reject a packet or keep it on the machine, as VPNs and proxies add them, are ignored: if
 * they applied, the sockets could not answer either.
 */
function findNextHops(
  rules: readonly Rule[],
  tables: ReadonlyMap<number, PrefixTable<Route>>,
  destination: Prefix,
): readonly NextHop[] {
  const uncertainRoutes: Route[] = [];

  for (const { to, table, suppressedLength, isCertain } of rules) {
    if (!destination.startsWith(to)) continue;
    if (table === null) {
      if (isCertain) return [];
      continue;
    }

    const route = tables.get(table)?.find(destination);
    if (route === undefined || route.kind === "throw") continue;
    if (route.kind === "unicast" && prefixLength(route.to) <= suppressedLength) continue;
    if (isCertain)
      return route.hops.filter((hop) => uncertainRoutes.every((other) => hasHop(other, hop)));
    if (route.kind === "unicast") uncertainRoutes.push(route);
  }
  return [];
}

function hasHop({ hops }: Route, { interfaceIndex, gateway }: NextHop): boolean {
  return hops.some((hop) => hop.interfaceIndex === interfaceIndex && hop.gateway === gateway);
}
