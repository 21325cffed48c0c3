// SPDX-License-Identifier: Apache-2.0
/**
 * Transforms the rows of an imported route (form.ts). `withoutInherited` drops those that equal the
 * row of the surrounding location, so an importer may simply give a row for every place.
 */
import { listPathAncestors } from "../geo/location.ts";
import type { Route, Tier } from "./form.ts";

type Rows = Route["rows"];

/** Applies `change` to the rows of a route, and to those of all routes nested in it. */
export function mapRouteRows(route: Route, change: (rows: Rows) => Rows): Route {
  const results = new Map<Tier, Tier>();
  const mapTier = (tier: Tier): Tier => {
    if ("members" in tier) return tier;
    if (results.has(tier)) return results.get(tier)!;

    if ("rows" in tier) {
      const rows = new Map(
        [...tier.rows].map(([location, tiers]) => [location, tiers.map(mapTier)]),
      );
      results.set(tier, { ...tier, rows: change(rows) });
    } else {
      const branches = tier.branches.map((branch) => ({
        ...branch,
        tiers: branch.tiers.map(mapTier),
      }));
      results.set(tier, { ...tier, branches });
    }
    return results.get(tier)!;
  };
  return mapTier(route) as Route;
}

export const isPlace = (location: string): boolean => !/^(?:default$|net\/|asn\/)/.test(location);

/** Drops the row of each place that has the same tiers as the place around it. */
export function withoutInherited(rows: Rows): Rows {
  const contents = new Map(
    [...rows].map(([location, tiers]) => [location, tiers.map(describeTier).join()]),
  );
  const defaultContent = contents.get("default") ?? "";
  const areAllEqual = [...contents.values()].every((content) => content === defaultContent);

  const isNeeded = (location: string): boolean => {
    // A network may be in any place or in another network, so its row is dropped only if all rows
    // are equal.
    if (!isPlace(location)) return location === "default" || !areAllEqual;
    const parent = listPathAncestors(location).find((path) => path !== location && rows.has(path));
    return (
      contents.get(location) !== (parent === undefined ? defaultContent : contents.get(parent))
    );
  };

  return new Map([...rows].filter(([location]) => isNeeded(location)));
}

const contentCache = new WeakMap<Tier, string>();

/** A text that is equal for tiers that answer alike, whatever their labels and ids. */
function describeTier(tier: Tier): string {
  const content =
    contentCache.get(tier) ??
    JSON.stringify(tier, (key, value: unknown) => {
      if (key === "label" || key === "ids") return undefined;
      return value instanceof Map ? [...value] : value;
    });
  contentCache.set(tier, content);
  return content;
}
