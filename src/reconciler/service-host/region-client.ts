// SPDX-License-Identifier: Apache-2.0
/**
 * Finds a client in a region that somebody names: `Brazil`, `BR`, `SA/BR`, `Berlin` or `net/office`.
 * The client is then explained like any other, so there is no second way to an answer.
 */
import { addressText } from "../../base/common/address.ts";
import { continents, countries } from "../../base/common/countries.ts";
import { largestNetwork, mapNamed, regionNames } from "../../serving/table/map-search.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { SITE_REGION } from "../../steering/geo/location.ts";
import { printPrefix } from "../../steering/geo/prefix.ts";
import type { Region } from "../../steering/geo/types.ts";

/** What resolvers send of an address (RFC 7871 §11.1). */
const SUBNET_BITS = { 4: 24, 6: 56 } as const;

/**
 * Resolver and subnet are both in the region, because a policy may go by either. Null if the map has no
 * network there. `known` gives the names of subdivisions.
 */
export function clientIn(
  table: TableViews,
  root: number,
  mapId: string,
  text: string,
  known: readonly Region[] = [],
): { readonly client: string; readonly subnet: string } | null {
  // Resolvers that no map places are in the region of the server.
  if (text === SITE_REGION) return { client: "127.0.0.1", subnet: "" };
  const map = mapNamed(table, root, mapId);
  if (map === null) return null;
  const network = largestNetwork(table, map, regionsMeant(regionNames(table, map), text, known));
  if (network === null) return null;
  const length = Math.max(network.length, SUBNET_BITS[network.family]);
  return { client: addressText(network.octets), subnet: printPrefix({ ...network, length }) };
}

/** Without case, accents and punctuation. */
const fold = (text: string): string =>
  text
    .normalize("NFD")
    .replace(/[^\p{L}\p{N}]/gu, "")
    .toLowerCase();

/** The numbers of the regions among `names` that a text means: the place itself, or else its parts. */
export function regionsMeant(
  names: readonly string[],
  text: string,
  known: readonly Region[] = [],
): readonly number[] {
  const path = names.includes(text) ? text : (placeNamed(text) ?? partNamed(names, text, known));
  if (names.includes(path)) return [names.indexOf(path)];
  const parts = [...names.keys()].filter((i) => names[i]!.startsWith(`${path}/`));
  // A map of continents has the country in its continent.
  const hasCountries = names.some((name) => /^[A-Z]{2}\//.test(name));
  const continent = hasCountries ? -1 : names.indexOf(path.split("/")[0]!);
  return parts.length > 0 || continent < 0 ? parts : [continent];
}

const OTHER_NAMES = new Map([
  ["uk", "GB"],
  ["usa", "US"],
  ["turkey", "TR"],
]);

/** The path of a continent or a country, by its code or its English name. */
function placeNamed(text: string): string | undefined {
  const wanted = fold(text);
  const english = new Intl.DisplayNames("en", { type: "region" });
  const isMeant = (...names: string[]): boolean => names.some((name) => fold(name) === wanted);
  for (const [code, { name }] of continents) if (isMeant(code, name)) return code;
  for (const [code, { name, continent }] of countries) {
    const isCountry = isMeant(code, name, english.of(code)!) || OTHER_NAMES.get(wanted) === code;
    if (isCountry) return `${continent}/${code}`;
  }
  return undefined;
}

/** The path of a subdivision, a city or a rule by its last part; also `Germany, BE`. Else the text. */
function partNamed(names: readonly string[], text: string, known: readonly Region[]): string {
  const [first = "", ...rest] = text.split(/\s*,\s*/);
  const country = rest.length === 0 ? undefined : placeNamed(first);
  const wanted = (country === undefined ? text : [country, ...rest].join("/")).toLowerCase();
  /** The beginning of `name` that is as long as that of `written` which ends in the text. */
  const upTo = (written: string, name: string): string | undefined => {
    const lower = `/${written.toLowerCase()}/`;
    const at = lower.indexOf(`/${wanted}/`);
    if (at < 0) return undefined;
    return name.split("/", lower.slice(1, at + 1 + wanted.length).split("/").length).join("/");
  };
  const found =
    known
      .values()
      .map(({ alias = "", name }) => upTo(alias, name))
      .find(Boolean) ??
    names
      .values()
      .map((name) => upTo(name, name))
      .find(Boolean);
  return found ?? text;
}
