// SPDX-License-Identifier: Apache-2.0
/**
 * Geofeeds (RFC 8805), in which operators say where their networks are: `192.0.2.0/24,US,US-CA,San Jose,`.
 *
 * Nothing in a feed shows whose networks these are. So no line and no feed may claim more than the largest operators have.
 */

import { continentOf } from "../../base/common/countries.ts";
import { fieldsOf, shorten } from "./columns.ts";
import { ancestors } from "./location.ts";
import { cut, type Prefix, parseLogged, parsePrefix, printPrefix } from "./prefix.ts";
import { pathOfRecord } from "./regions.ts";
import { stateCode } from "./states.ts";
import type { GeoRecord, MapRules } from "./types.ts";

/** An empty column behind the country, as a spreadsheet writes it. Other runs of tabs only align columns. */
const NO_STATE = /(?<=\t[a-z]{2}\t)(?=\t(?![a-z]{2}-\w{1,3}(\s|$)))/i;

export interface Geofeed {
  readonly rows: readonly { readonly prefix: Prefix; readonly place: GeoRecord }[];
  /** Lines that cannot be used, the first of them, and what is wrong with it. */
  readonly skipped: number;
  readonly firstSkipped: number;
  readonly why: string;
}

/** By family, prefix lengths: of the largest and the smallest network, and of all networks of a feed together. */
const LENGTHS = { 4: { least: 8, most: 32, all: 4 }, 6: { least: 19, most: 64, all: 12 } } as const;

/** Over a million lines. */
export const FEED_SIZE_MAX = 64 * 1024 * 1024;

const NOWHERE = { continent: "", latitude: null, longitude: null, asn: 0 };

/** Titles, comments and empty lines do not count, nor do networks whose place is left out on purpose. */
export function readGeofeed(text: string): Geofeed {
  const rows = new Map<string, Geofeed["rows"][number]>();
  const places = new Map<string, GeoRecord>();
  const seen = { skipped: 0, firstSkipped: 0, why: "" };
  for (const [i, line] of text.split(/\r\n|\r|\n/).entries()) {
    if (/^[\s,;"]*(#|$)/.test(line)) continue;
    const [network = "", code = "", state = "", city = ""] = fieldsOf(line.replace(NO_STATE, '""'));
    if (rows.size + seen.skipped === 0 && !/^(\d|[\da-f]*:)/i.test(network)) continue;
    const [prefix, country] = [networkOf(network), code.toUpperCase()];
    const isPlaced = continentOf(country) !== null;
    if (typeof prefix !== "string" && isPlaced) {
      const subdivision = state.toUpperCase().replace(`${country}-`, "");
      const key = `${country}/${subdivision}/${city}`;
      if (!places.has(key)) places.set(key, { ...NOWHERE, country, subdivision, city });
      // Of equal networks the first counts.
      const name = printPrefix(prefix);
      if (!rows.has(name)) rows.set(name, { prefix, place: places.get(key)! });
    } else if (typeof prefix === "string" || (country !== "" && country !== "ZZ")) {
      const why =
        typeof prefix === "string"
          ? `${shorten(network)}: ${prefix}`
          : `${shorten(code)} is not a country code`;
      if (seen.skipped === 0) [seen.firstSkipped, seen.why] = [i + 1, why];
      seen.skipped += 1;
    }
  }
  return { rows: [...rows.values()], ...seen };
}

function networkOf(text: string): Prefix | string {
  const address = parseLogged(text);
  const prefix = address === null ? parsePrefix(text) : { ...address, length: 128 };
  if (typeof prefix === "string") return prefix;
  const { least, most } = LENGTHS[prefix.family];
  return prefix.length < least
    ? `a network larger than /${least} is not plausible`
    : cut(prefix, Math.min(most, prefix.length));
}

/** Why a feed must not be used; null if it may. */
export function feedProblem({ rows }: Geofeed): string | null {
  if (rows.length === 0) return "it has no entries";
  for (const family of [4, 6] as const) {
    const part = rows.reduce(
      (sum, { prefix }) => sum + (prefix.family === family ? 2 ** -prefix.length : 0),
      0,
    );
    const { all } = LENGTHS[family];
    if (part > 2 ** -all)
      return `its IPv${family} networks add up to more than a /${all}, which is not plausible`;
  }
  return null;
}

/**
 * The location path of a place of a feed. States and cities count only if the database knows them, since a feed has no
 * coordinates. `known`: their paths, each also by its alias.
 */
export function pathInMap(
  place: GeoRecord,
  granularity: MapRules["granularity"],
  known: ReadonlyMap<string, string>,
): string {
  const subdivision = stateCode(place.country, place.subdivision) ?? place.subdivision;
  const paths = ancestors(pathOfRecord({ ...place, subdivision }, granularity));
  const path = paths.find((one) => known.has(one) || one.split("/").length <= 2)!;
  return known.get(path) ?? path;
}
