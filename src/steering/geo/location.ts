// SPDX-License-Identifier: Apache-2.0
/**
 * Parses location paths (`EU`, `EU/DE`, `EU/DE/BE`, `EU/DE/BE/Berlin`), and finds the row of a
 * policy that applies to a region.
 *
 * A location is a path and not four fields, because a policy's row may use any depth, and the most
 * specific row that contains a region wins (semantics 2.5). A city without a subdivision is below
 * `-`, so that the depth of a part shows its kind: `AS/SG/-/Singapore`.
 *
 * The continent of a country always comes from countries.ts and not from a database: otherwise
 * `EU/CY` in a policy would match with one database and not with the next.
 */
import { continentOf, continents } from "../../base/common/countries.ts";
import { stripPlace } from "../../base/common/record-network.ts";
import type { Region } from "./types.ts";

/** The placeholder for the subdivision of a city that has none. */
export const NO_SUBDIVISION = "-";

/** The region of the server itself (src/steering/rules/site-region.ts). No map has a region of this name. */
export const SITE_REGION = "site";

const DEPTH_MAX = 4;

/**
 * Splits a path into its 1 to 4 parts. Null if it is invalid, as with a country under the wrong
 * continent.
 */
export function parseLocation(path: string): readonly string[] | null {
  const parts = path.split("/");
  const [continent, country, subdivision, city] = parts;

  if (parts.length > DEPTH_MAX || parts.some((p) => p === "" || p !== cleanPathPart(p)))
    return null;
  if (!continents.has(continent!)) return null;
  if (country !== undefined && continentOf(country) !== continent) return null;
  if (subdivision === NO_SUBDIVISION && city === undefined) return null;
  return city === NO_SUBDIVISION ? null : parts;
}

/** Lists a path and the paths that contain it, most specific first. Empty for "". */
export function listPathAncestors(path: string): readonly string[] {
  if (path === "") return [];
  const parts = path.split("/");
  const paths = parts.map((_, i) => parts.slice(0, parts.length - i).join("/"));
  return paths.filter((p) => !p.endsWith("/" + NO_SUBDIVISION));
}

/**
 * Lists the names by which a policy's row can match a region, the strongest first: its network or
 * AS rule, its location and the locations around it, and finally `default`. This also holds for the
 * region `default`, because unknown clients are assumed to be at the map's default location.
 */
export function listRegionMatchNames(region: MatchedRegion): readonly string[] {
  const isRule = region.name.startsWith("net/") || region.name.startsWith("asn/");
  const aliasPaths = listPathAncestors(region.alias ?? "");
  const places = listPathAncestors(region.location).flatMap((path, i) => {
    const alias = aliasPaths[i] ?? path;
    return alias === path ? [path] : [path, alias];
  });
  return [...(isRule ? [stripPlace(region.name)] : []), ...places, "default"];
}

type MatchedRegion = Pick<Region, "name" | "location" | "alias">;

/** Index of the row that decides for a region; −1 if not even `default` is among the rows. */
export function matchLocation(
  region: MatchedRegion,
  rows: readonly { readonly location: string }[],
): number {
  for (const name of listRegionMatchNames(region)) {
    const index = rows.findIndex((row) => row.location === name);
    if (index >= 0) return index;
  }
  return -1;
}

/** Makes a name from a database usable as a part of a path: no slashes, no control characters. */
export function cleanPathPart(text: string): string {
  const clean = text
    .replace(/[\u0000-\u001f\u007f-\u009f]/g, " ")
    .replaceAll("/", " ")
    .replace(/\s+/g, " ");
  return clean.trim();
}
