// SPDX-License-Identifier: Apache-2.0
/**
 * Copies the private networks that an operator's own GeoIP database locates. gdnsd uses the
 * database for private addresses, but our maps do not (src/steering/geo/private.ts). So these
 * networks become explicit networks of the map, at the same locations.
 */
import {
  covers,
  keyHigh,
  type Prefix,
  parsePrefix,
  printPrefix,
} from "../../../steering/geo/prefix.ts";
import { embeddedPrefixes, privatePrefixes } from "../../../steering/geo/private.ts";
import { pathOfRecord } from "../../../steering/geo/regions.ts";
import { subtractPrefixes } from "../../../steering/geo/subtract.ts";
import type { MapRules } from "../../../steering/geo/types.ts";
import { chooseFreeId } from "../../../steering/translate/ids.ts";
import { note } from "../draft.ts";
import { HARMLESS } from "./effects.ts";
import { type GranularityInput, prefixOfWords } from "./grain.ts";

const prefixOf = (text: string): Prefix => parsePrefix(text) as Prefix;

/** IPv6 networks that embed an IPv4 address. Both servers look up such clients as IPv4. */
const AS_IPV4 = [...embeddedPrefixes, "::/64", "64:ff9b::/64"];
const PRIVATE_BLOCKS = privatePrefixes.filter((text) => !AS_IPV4.includes(text)).map(prefixOf);

/**
 * Returns further entries for `networks`, by id. They exclude the map's own networks, which take
 * precedence over the database.
 */
export function copyPrivateNetworks(
  { draft, at, map, database, networks }: GranularityInput,
  granularity: MapRules["granularity"],
): Readonly<Record<string, object>> {
  if (database === null) return {};

  const mapNetworks = Object.values(networks).flatMap(({ prefixes }) => prefixes.map(prefixOf));
  const paths = database.records.map((record) => pathOfRecord(record, granularity));
  const byLocation = new Map<string, string[]>();

  const addPrivateParts = (record: number, network: Prefix): void => {
    const location = paths[record]!;
    for (const block of location === "" ? [] : PRIVATE_BLOCKS) {
      const overlap = covers(block, network) ? network : covers(network, block) ? block : null;
      const remaining = overlap === null ? [] : subtractPrefixes(overlap, mapNetworks);
      for (const prefix of remaining) {
        if (!byLocation.has(location)) byLocation.set(location, []);
        byLocation.get(location)!.push(printPrefix(prefix));
      }
    }
  };

  const { v4Starts, v4Lengths, v4Records, v6High, v6Low, v6Lengths, v6Records } = database;
  v4Records.forEach((record, i) => {
    if (!mayBePrivate(4, v4Starts[i]!, v4Lengths[i]!)) return;
    addPrivateParts(record, prefixOfWords([v4Starts[i]!], v4Lengths[i]!));
  });
  v6Records.forEach((record, i) => {
    if (!mayBePrivate(6, v6High[i]!, v6Lengths[i]!)) return;
    addPrivateParts(record, prefixOfWords([v6High[i]!, v6Low[i]!, 0, 0], v6Lengths[i]!));
  });

  if (byLocation.size === 0) return {};
  const text = "the private networks of the database are copied into `networks`";
  note(draft, at, `map ${map}: ${text}: import again when they change`, HARMLESS);

  const taken = new Map<string, object>(Object.entries(networks));
  const rows = [...byLocation].map(([location, prefixes]) => {
    const id = chooseFreeId(`private-${location.replaceAll("/", "-")}`, taken);
    taken.set(id, {});
    return [id, { prefixes, location }];
  });
  return Object.fromEntries(rows);
}

/**
 * A quick test of the first 32 bits that allocates nothing, because a database has millions of
 * networks.
 */
export function mayBePrivate(family: 4 | 6, high: number, length: number): boolean {
  return PRIVATE_BLOCKS.some(
    (block) =>
      block.family === family &&
      Math.clz32(high ^ keyHigh(block.octets)) >= Math.min(length, block.length, 32),
  );
}
