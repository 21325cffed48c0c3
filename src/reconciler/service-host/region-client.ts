// SPDX-License-Identifier: Apache-2.0
/**
 * Finds a client address in a region that an operator names for `azimuth explain`: `Brazil`, `BR`,
 * `SA/BR`, `Berlin` or `net/office`. That client is then explained like any other, so regions need
 * no separate way to compute an answer.
 */
import { addressText } from "../../base/common/address.ts";
import { continents, countries } from "../../base/common/countries.ts";
import { findLargestNetwork, findMapById, regionNames } from "../../serving/table/map-search.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { SITE_REGION } from "../../steering/geo/location.ts";
import { printPrefix } from "../../steering/geo/prefix.ts";
import type { Region } from "../../steering/geo/types.ts";

/** The prefix lengths that resolvers send as the client subnet (RFC 7871 §11.1). */
const SUBNET_BITS = { 4: 24, 6: 56 } as const;

/**
 * Returns a resolver address and a subnet that are both in the region, because a policy may use
 * either. Returns null if the map has no network there. `known` gives the names of subdivisions.
 */
export function findClientInRegion(
  table: TableViews,
  root: number,
  mapId: string,
  text: string,
  known: readonly Region[] = [],
): { readonly client: string; readonly subnet: string } | null {
  // "site" is the server's own region, which gets the resolvers that no map locates, such as 127.0.0.1.
  if (text === SITE_REGION) return { client: "127.0.0.1", subnet: "" };

  const map = findMapById(table, root, mapId);
  if (map === null) return null;
  const network = findLargestNetwork(
    table,
    map,
    matchRegions(regionNames(table, map), text, known),
  );
  if (network === null) return null;

  // The subnet is no wider than the network, and no wider than what resolvers send.
  const length = Math.max(network.length, SUBNET_BITS[network.family]);
  return { client: addressText(network.octets), subnet: printPrefix({ ...network, length }) };
}

/** Removes case, accents and punctuation. */
const normalizeName = (text: string): string =>
  text
    .normalize("NFD")
    .replace(/[^\p{L}\p{N}]/gu, "")
    .toLowerCase();

/**
 * Returns the indexes in `names` of the regions that a text means. Names are paths, such as
 * `EU/DE/BE`. The result is the region with the text's path; or else all regions below that path;
 * or else its continent, in a map of continents; or none.
 */
export function matchRegions(
  names: readonly string[],
  text: string,
  known: readonly Region[] = [],
): readonly number[] {
  const path = names.includes(text)
    ? text
    : (findPlacePath(text) ?? findSubdivisionPath(names, text, known));
  if (names.includes(path)) return [names.indexOf(path)];

  const parts = [...names.keys()].filter((i) => names[i]!.startsWith(`${path}/`));
  // If the map has only continents, a country is found as its continent.
  const hasCountries = names.some((name) => /^[A-Z]{2}\//.test(name));
  const continent = hasCountries ? -1 : names.indexOf(path.split("/")[0]!);
  return parts.length > 0 || continent < 0 ? parts : [continent];
}

/** Common names of countries that neither the list of countries nor `Intl` has. */
const OTHER_NAMES = new Map([
  ["uk", "GB"],
  ["usa", "US"],
  ["turkey", "TR"],
]);

/** Finds the path of a continent or a country, such as `SA/BR`, by its code or English name. */
function findPlacePath(text: string): string | undefined {
  const wanted = normalizeName(text);
  const english = new Intl.DisplayNames("en", { type: "region" });
  const isMeant = (...names: string[]): boolean =>
    names.some((name) => normalizeName(name) === wanted);

  for (const [code, { name }] of continents) if (isMeant(code, name)) return code;
  for (const [code, { name, continent }] of countries) {
    const isCountry = isMeant(code, name, english.of(code)!) || OTHER_NAMES.get(wanted) === code;
    if (isCountry) return `${continent}/${code}`;
  }
  return undefined;
}

/**
 * Finds the path of a subdivision, a city or a rule by its last part, or by a text such as
 * `Germany, BE`. Returns the text itself if nothing matches.
 */
function findSubdivisionPath(
  names: readonly string[],
  text: string,
  known: readonly Region[],
): string {
  const [first = "", ...rest] = text.split(/\s*,\s*/);
  const country = rest.length === 0 ? undefined : findPlacePath(first);
  const wanted = (country === undefined ? text : [country, ...rest].join("/")).toLowerCase();

  /**
   * If the path `written` contains the wanted labels, returns `name` up to the same depth. For
   * "berlin", `EU/DE/Berlin` and the name `EU/DE/BE`, that is `EU/DE/BE`.
   */
  const cutAtMatch = (written: string, name: string): string | undefined => {
    const lower = `/${written.toLowerCase()}/`;
    const offset = lower.indexOf(`/${wanted}/`);
    if (offset < 0) return undefined;
    const writtenUpToMatch = lower.slice(1, offset + 1 + wanted.length);
    const depth = writtenUpToMatch.split("/").length;
    return name.split("/", depth).join("/");
  };

  // A region's `alias` is its path with the subdivision's name instead of its code, or the reverse.
  // Aliases are searched first, and then the names.
  const path =
    known
      .values()
      .map(({ alias = "", name }) => cutAtMatch(alias, name))
      .find(Boolean) ??
    names
      .values()
      .map((name) => cutAtMatch(name, name))
      .find(Boolean);
  return path ?? text;
}
