// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates, before a steering change is stored, whether the table has room for its maps, policies
 * and endpoints.
 */

import { remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { ENDPOINT_SIZE, POLICY_SIZE } from "../../base/layout/gen/table.ts";
import type { FieldError } from "../../runtime/http/problem.ts";
import { BARE_MAP_SIZE, describeShortage, measureRoom } from "../../serving/table/room.ts";
import type { TableImage } from "../../serving/table/table-image.ts";
import { findResource } from "../../steering/resource/changes.ts";
import type { DesiredState, Endpoint, GeoMap } from "../../steering/resource/types.ts";
import type { CoreView } from "../core/state.ts";

/**
 * The assumed size of a map if the table has no similar one. Measured with the bundled databases.
 */
const USUAL_MAP_MIB = { builtin: 14.5, other: 12 };
/** Octets for each prefix in `networks`. A prefix splits a network of the database into several. */
const PREFIX_SIZE = 100;

export function findRoomErrors(
  core: Pick<CoreView, "maps">,
  image: TableImage,
  [before, after]: readonly [DesiredState, DesiredState],
): FieldError[] {
  const parts = ["maps", "pools", "policies"] as const;
  if (parts.every((part) => before[part] === after[part])) return [];

  const sizes = new Map(image.maps.map(({ id, size }) => [id, size]));
  const changed = after.maps.filter((map) => !sameValue(map, findResource(before.maps, map.id)));
  const replaced = before.maps.filter((map) => !sameValue(map, findResource(after.maps, map.id)));
  // Changed maps and the whole segment of steering are written anew, and their old versions are
  // freed afterwards.
  const written = sum(changed, (map) => estimateMap(core, sizes, map)) + estimateSteering(after);
  const freed = sum(replaced, ({ id }) => sizes.get(id) ?? 0) + estimateSteering(before);

  const growth = written - freed;
  if (growth <= 0 && changed.length === 0) return [];

  // The table keeps a reserve of free room. Records and new maps must leave all of it free, other
  // steering only half. So policies and endpoints can still be added when records and maps are
  // refused.
  const addsMap = after.maps.length > before.maps.length;
  // `copies` is the size of the old versions, which stay in the table until the publication.
  const need = { growth, copies: freed, reserveShare: addsMap ? 1 : 0.5 };
  const detail = describeShortage(measureRoom(image), need);
  return detail === null ? [] : [{ field: changed.length > 0 ? "maps" : "policies", detail }];
}

function sum<T>(list: readonly T[], measure: (item: T) => number): number {
  return list.reduce((total, item) => total + measure(item), 0);
}

/**
 * Estimates the size of a map, because compiling it would take seconds. It takes the size of a map
 * in the table with the same database, and corrects for the networks.
 */
function estimateMap(
  { maps }: Pick<CoreView, "maps">,
  sizes: ReadonlyMap<string, number>,
  map: GeoMap,
): number {
  const measureNetworks = ({ networks }: GeoMap): number =>
    PREFIX_SIZE * sum(networks, ({ prefixes }) => prefixes.length);
  const nameDatabase = ({ isBuiltin, cityFile, countryFile }: GeoMap): string =>
    isBuiltin ? "builtin" : cityFile || countryFile;
  if (nameDatabase(map) === "") return BARE_MAP_SIZE + measureNetworks(map);

  // `source[0]` is the configuration that a map was compiled from. A `bare` map was compiled
  // without its database, so its size is no guide.
  const alike = [...maps.values()]
    .filter(({ bare, source: [other] }) => !bare && sizes.has(other.id))
    .map(({ source }) => source[0])
    .filter((other) => nameDatabase(other) === nameDatabase(map));
  // The best model is the map's own old version, then a map of the same granularity, then any.
  const model =
    alike.find(({ id }) => id === map.id) ??
    alike.find(({ granularity }) => granularity === map.granularity) ??
    alike[0];
  const usualMiB = USUAL_MAP_MIB[map.isBuiltin ? "builtin" : "other"];
  if (model === undefined) return usualMiB * 2 ** 20 + measureNetworks(map);
  return sizes.get(model.id)! + measureNetworks(map) - measureNetworks(model);
}

/** Estimates the size of the segment that holds all policies and endpoints, with their names. */
function estimateSteering({ policies, pools }: DesiredState): number {
  const measureData = ({ target, records = [] }: Endpoint): number =>
    (target?.length ?? 0) + sum(records, ({ data }) => sum(data, ({ length }) => length));
  const poolsSize = sum(pools, ({ id, endpoints }) =>
    sum(
      endpoints,
      (endpoint) => ENDPOINT_SIZE + id.length + endpoint.id.length + measureData(endpoint),
    ),
  );
  return poolsSize + measurePolicies(policies);
}

const measurePolicies = remembered((policies: DesiredState["policies"]) =>
  sum(policies, ({ id }) => POLICY_SIZE + id.length),
);
