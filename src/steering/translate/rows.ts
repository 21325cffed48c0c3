// SPDX-License-Identifier: Apache-2.0
/** Drops the rows of a route that say nothing new. An importer may then give a row for every place. */
import { ancestors } from "../geo/location.ts";
import type { Route, Tier } from "./form.ts";

type Rows = Route["rows"];

/** The route with `change` applied to its rows, and to those of all routes in it. */
export function mapRows(route: Route, change: (rows: Rows) => Rows): Route {
  const done = new Map<Tier, Tier>();
  const changed = (tier: Tier): Tier => {
    if ("members" in tier) return tier;
    if (done.has(tier)) return done.get(tier)!;
    if ("rows" in tier) {
      const rows = new Map([...tier.rows].map(([at, tiers]) => [at, tiers.map(changed)]));
      done.set(tier, { ...tier, rows: change(rows) });
    } else {
      const branches = tier.branches.map((one) => ({ ...one, tiers: one.tiers.map(changed) }));
      done.set(tier, { ...tier, branches });
    }
    return done.get(tier)!;
  };
  return changed(route) as Route;
}

export const isPlace = (location: string): boolean => !/^(?:default$|net\/|asn\/)/.test(location);

/** Without places that get the same as the place around them. */
export function withoutInherited(rows: Rows): Rows {
  const contents = new Map([...rows].map(([at, tiers]) => [at, tiers.map(contentOf).join()]));
  const usual = contents.get("default") ?? "";
  const isAlike = [...contents.values()].every((content) => content === usual);
  const isNew = (at: string): boolean => {
    // A network may lie in any place, or in another network.
    if (!isPlace(at)) return at === "default" || !isAlike;
    const around = ancestors(at).find((path) => path !== at && rows.has(path));
    return contents.get(at) !== (around === undefined ? usual : contents.get(around));
  };
  return new Map([...rows].filter(([at]) => isNew(at)));
}

const contents = new WeakMap<Tier, string>();

/** What a tier answers, whatever its name. */
function contentOf(tier: Tier): string {
  const content =
    contents.get(tier) ??
    JSON.stringify(tier, (key, value: unknown) => {
      if (key === "label" || key === "ids") return undefined;
      return value instanceof Map ? [...value] : value;
    });
  contents.set(tier, content);
  return content;
}
