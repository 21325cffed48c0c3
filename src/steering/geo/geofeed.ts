// SPDX-License-Identifier: Apache-2.0
/**
 * Parses geofeeds (RFC 8805), in which network operators publish where their networks are:
 * `192.0.2.0/24,US,US-CA,San Jose,`.
 *
 * A feed does not prove that its publisher owns these networks. So no line and no feed may claim
 * more addresses than the largest operators have.
 */

import { continentOf } from "../../base/common/countries.ts";
import { shorten, splitListColumns } from "./columns.ts";
import { listPathAncestors } from "./location.ts";
import {
  type Prefix,
  parseLoggedAddress,
  parsePrefix,
  printPrefix,
  truncateToPrefix,
} from "./prefix.ts";
import { pathOfRecord } from "./regions.ts";
import { findStateCode } from "./states.ts";
import type { GeoRecord, MapRules } from "./types.ts";

/**
 * Matches an empty state column after the country, as a spreadsheet writes it. Other runs of tabs
 * only align columns.
 */
const NO_STATE = /(?<=\t[a-z]{2}\t)(?=\t(?![a-z]{2}-\w{1,3}(\s|$)))/i;

export interface Geofeed {
  readonly rows: readonly { readonly prefix: Prefix; readonly place: GeoRecord }[];
  /** The number of unusable lines, the line number of the first, and what is wrong with it. */
  readonly skipped: number;
  readonly firstSkipped: number;
  readonly why: string;
}

/**
 * Prefix lengths by family. `least`: the largest plausible network. `most`: longer prefixes are cut
 * to this. `all`: the limit for all networks of a feed together.
 */
const LENGTHS = { 4: { least: 8, most: 32, all: 4 }, 6: { least: 19, most: 64, all: 12 } } as const;

/** Enough for over a million lines. */
export const FEED_SIZE_MAX = 64 * 1024 * 1024;

const EMPTY_RECORD = { continent: "", latitude: null, longitude: null, asn: 0 };

/**
 * Ignores headings, comments, empty lines, and networks whose country is deliberately empty or
 * `ZZ`.
 */
export function readGeofeed(text: string): Geofeed {
  const rows = new Map<string, Geofeed["rows"][number]>();
  const places = new Map<string, GeoRecord>();
  const problems = { skipped: 0, firstSkipped: 0, why: "" };

  for (const [i, line] of text.split(/\r\n|\r|\n/).entries()) {
    if (/^[\s,;"]*(#|$)/.test(line)) continue;
    const [network = "", code = "", state = "", city = ""] = splitListColumns(
      line.replace(NO_STATE, '""'),
    );
    // A heading before the first entry is not an error.
    if (rows.size + problems.skipped === 0 && !/^(\d|[\da-f]*:)/i.test(network)) continue;

    const [prefix, country] = [parseFeedNetwork(network), code.toUpperCase()];
    const isPlaced = continentOf(country) !== null;
    if (typeof prefix !== "string" && isPlaced) {
      const subdivision = state
        .toUpperCase()
        .replace(/^([A-Z]{2})[-_ ]/, (all, of) => (of === country ? "" : all));
      const key = `${country}/${subdivision}/${city}`;
      if (!places.has(key)) places.set(key, { ...EMPTY_RECORD, country, subdivision, city });
      // If a network appears twice, the first line wins.
      const name = printPrefix(prefix);
      if (!rows.has(name)) rows.set(name, { prefix, place: places.get(key)! });
    } else if (typeof prefix === "string" || (country !== "" && country !== "ZZ")) {
      const why =
        typeof prefix === "string"
          ? `${shorten(network)}: ${prefix}`
          : `${shorten(code)} is not a country code`;
      if (problems.skipped === 0) [problems.firstSkipped, problems.why] = [i + 1, why];
      problems.skipped += 1;
    }
  }

  return { rows: [...rows.values()], ...problems };
}

/** A returned string is the error message. */
function parseFeedNetwork(text: string): Prefix | string {
  const address = parseLoggedAddress(text);
  const prefix = address === null ? parsePrefix(text) : { ...address, length: 128 };
  if (typeof prefix === "string") return prefix;

  const { least, most } = LENGTHS[prefix.family];
  return prefix.length < least
    ? `a network larger than /${least} is not plausible`
    : truncateToPrefix(prefix, Math.min(most, prefix.length));
}

/** Returns why a feed must not be used, or null if it may. */
export function findFeedProblem({ rows }: Geofeed): string | null {
  if (rows.length === 0) return "it has no entries";
  for (const family of [4, 6] as const) {
    const addressShare = rows.reduce(
      (sum, { prefix }) => sum + (prefix.family === family ? 2 ** -prefix.length : 0),
      0,
    );
    const { all } = LENGTHS[family];
    if (addressShare > 2 ** -all)
      return `its IPv${family} networks add up to more than a /${all}, which is not plausible`;
  }
  return null;
}

/**
 * Returns the location path for a place in a feed. A state or city is used only if the database
 * knows it, since a feed has no coordinates. `known` maps the database's paths, and their aliases,
 * to those paths.
 */
export function findFeedPlacePath(
  place: GeoRecord,
  granularity: MapRules["granularity"],
  known: ReadonlyMap<string, string>,
): string {
  const subdivision = findStateCode(place.country, place.subdivision) ?? place.subdivision;
  const paths = listPathAncestors(pathOfRecord({ ...place, subdivision }, granularity));
  const path = paths.find((candidate) => known.has(candidate) || candidate.split("/").length <= 2)!;
  return known.get(path) ?? path;
}
