// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of policy rules for states and cities that the database of their map lacks or spells
 * differently.
 */
import { type Fault, fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import { listRegionMatchNames } from "../geo/location.ts";
import { findStateCode } from "../geo/states.ts";
import type { Region } from "../geo/types.ts";
import type { PlaceOf } from "../resource/place.ts";
import { suggestionText } from "../resource/suggest.ts";
import type { Policy } from "../resource/types.ts";

const depthOf = (path: string): number => path.split("/").length;

const NAMED_MAX = 20;

/** Suggests how to correct a location. `known` lists the places of the map in its country. */
function suggestRemedy(
  location: string,
  known: readonly string[],
  regions: readonly Region[],
): string {
  const [continent, country, state = ""] = location.split("/");
  if (known.length === 0) {
    return `; its database has no states in ${country}: write ${continent}/${country}, or use a database of cities`;
  }

  const states = known.map((path) => path.split("/")[2]!);
  const uncoded = regions.flatMap(({ name, alias, parent }) => {
    const [, inCountry, stateName = ""] = (parent ?? name).split("/");
    return inCountry === country && alias === undefined && /[a-z]/.test(stateName) ? stateName : [];
  });
  const names = [...new Set(uncoded)];

  if (/[a-z]/.test(state) || states.includes(state) || names.length === 0)
    return suggestionText(location, known);
  return `; if you mean one of these states, whose codes are not known, write its name: ${listText(names.sort(), NAMED_MAX)}`;
}

/**
 * Warnings STEER_ROW_UNUSED. Rules that are finer than all regions of the map are left to the check
 * of the configuration.
 */
export function findUnusedRowFaults(
  policies: readonly Policy[],
  regions: ReadonlyMap<string, readonly Region[]>,
  placeOf: PlaceOf,
): Fault[] {
  const byMap = new Map<string, { readonly names: ReadonlySet<string>; readonly depth: number }>();
  const placesOf = (map: string) => {
    const names = byMap.get(map)?.names ?? new Set(regions.get(map)?.flatMap(listRegionMatchNames));
    const depth =
      byMap.get(map)?.depth ??
      names.values().reduce((deepest, path) => Math.max(deepest, depthOf(path)), 0);
    byMap.set(map, { names, depth });
    return { names, depth };
  };

  return policies.flatMap(({ id, map, match }) =>
    match.flatMap(({ location }) => {
      if (depthOf(location) < 3) return [];
      const { names, depth } = placesOf(map);
      if (names.has(location) || depthOf(location) > depth) return [];

      const [continent, country, state] = location.split("/");
      const coded = `${continent}/${country}/${findStateCode(country!, state!)}`;
      const inCountry = names
        .values()
        .filter((path) => path.startsWith(`${continent}/${country}/`));
      const hint =
        depthOf(location) === 3 && names.has(coded)
          ? `; did you mean ${coded}?`
          : suggestRemedy(location, [...inCountry], regions.get(map)!);
      const detail = `policy ${id}: no network of map ${map} is in ${location}${hint}`;
      return fault("STEER_ROW_UNUSED", placeOf(["policies", id, "match", location], "key"), detail);
    }),
  );
}
