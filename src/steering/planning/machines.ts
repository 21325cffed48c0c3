// SPDX-License-Identifier: Apache-2.0
/**
 * Supports commands that name a machine by its address, such as `azimuth drain 192.0.2.1`. A
 * machine is all endpoints with that address, in any pool.
 *
 * It has no forced state of its own: an order about it gives each of these endpoints one.
 */
import { isHidden } from "../../base/common/alias-id.ts";
import { firstLines, listText } from "../../base/common/list-text.ts";
import { plainId } from "../../base/common/staged-id.ts";
import type { DesiredState, Endpoint } from "../resource/types.ts";
import { type EndpointIndex, listVisibleEndpoints } from "../rules/endpoints.ts";
import { type ForcedTable, findForcedState } from "./forced.ts";

const NAMED_MAX = 5;

export const listAddresses = ({ v4, v6 }: Pick<Endpoint, "v4" | "v6">): string[] =>
  [v4, v6].filter((address) => address !== null);

/** Lists the endpoints with an address, as `pool/endpoint`. `address` must be normalised. */
export function findEndpointsAt({ pools }: Pick<DesiredState, "pools">, address: string): string[] {
  const ids = pools
    .filter(({ id }) => !isHidden(id))
    .flatMap((pool) =>
      pool.endpoints
        .filter(({ v4, v6 }) => v4 === address || v6 === address)
        .map(({ id }) => plainId(`${pool.id}/${id}`)),
    );
  return [...new Set(ids)];
}

/**
 * Warns of addresses of the endpoints `ids` that other endpoints keep in service. `verb` is the
 * action to suggest.
 */
export function warnOfOtherEndpoints(
  index: EndpointIndex,
  table: ForcedTable,
  ids: ReadonlySet<string>,
  verb: string,
): string[] {
  const visible = listVisibleEndpoints(index);
  const addresses = new Set(
    visible.filter(({ id }) => ids.has(id)).flatMap(({ endpoint }) => listAddresses(endpoint)),
  );

  const uses = visible
    .filter(({ id }) => !ids.has(id))
    .filter((other) => (findForcedState(table, other)?.state ?? "up") === "up")
    .flatMap(({ id, endpoint }) => listAddresses(endpoint).map((address) => ({ id, address })));
  const servingByAddress = Map.groupBy(uses, ({ address }) => address);

  const lines = [...addresses].flatMap((address) => {
    const serving = servingByAddress.get(address);
    if (serving === undefined) return [];

    const names = listText([...new Set(serving.map(({ id }) => plainId(id)))], NAMED_MAX);
    return `${address} is still in service as ${names}; to take it out of service in all pools, ${verb} the machine ${address}`;
  });
  return firstLines(lines, NAMED_MAX);
}

/**
 * A machine may have separate endpoints for IPv4 and IPv6, and nothing connects them. So this warns if an order
 * for one address leaves a POP of a pool with more endpoints of the other family than of its own.
 */
export function warnOfOtherFamily(
  index: EndpointIndex,
  table: ForcedTable,
  ids: ReadonlySet<string>,
  verb: string,
): string[] {
  const single = listVisibleEndpoints(index).filter(
    ({ endpoint }) => listAddresses(endpoint).length === 1,
  );
  const serving = single.filter((other) => (findForcedState(table, other)?.state ?? "up") === "up");

  const addresses = single
    .filter(({ id }) => ids.has(id))
    .flatMap(({ pool, pop, endpoint }) => {
      const neighbours = serving.filter((other) => other.pool === pool && other.pop.id === pop.id);
      const others = neighbours.filter((other) => !other.endpoint.v4 !== !endpoint.v4);
      const sameFamilyCount = neighbours.length - others.length;
      if (others.length <= sameFamilyCount) return [];

      return others.flatMap((other) => listAddresses(other.endpoint));
    });
  if (addresses.length === 0) return [];

  const named = listText([...new Set(addresses)], NAMED_MAX);
  return [
    `addresses of the other IP version stay in service at this POP (${named}); if one belongs to the same machine, run \`azimuth ${verb}\` for it too`,
  ];
}
