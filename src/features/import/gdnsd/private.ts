// SPDX-License-Identifier: Apache-2.0
/**
 * Private networks that a database of the operator's own places. gdnsd follows the database there.
 * Our maps do not (src/steering/geo/private.ts), so these become networks of the map, at the same locations.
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
import { freeId } from "../../../steering/translate/ids.ts";
import { note } from "../draft.ts";
import { HARMLESS } from "./effects.ts";
import { type GranularityInput, prefixOfWords } from "./grain.ts";

const prefixOf = (text: string): Prefix => parsePrefix(text) as Prefix;

/** Both servers look up clients with an IPv4 address inside an IPv6 one as IPv4. */
const AS_IPV4 = [...embeddedPrefixes, "::/64", "64:ff9b::/64"];
const BLOCKS = privatePrefixes.filter((text) => !AS_IPV4.includes(text)).map(prefixOf);

/** Rows of `networks` by id. They leave out the networks of the input, which go before the database. */
export function privateNetworks(
  { draft, at, map, database, networks }: GranularityInput,
  granularity: MapRules["granularity"],
): Readonly<Record<string, object>> {
  if (database === null) return {};
  const own = Object.values(networks).flatMap(({ prefixes }) => prefixes.map(prefixOf));
  const paths = database.records.map((record) => pathOfRecord(record, granularity));
  const byLocation = new Map<string, string[]>();
  const add = (record: number, network: Prefix): void => {
    const location = paths[record]!;
    for (const block of location === "" ? [] : BLOCKS) {
      const common = covers(block, network) ? network : covers(network, block) ? block : null;
      const left = common === null ? [] : subtractPrefixes(common, own);
      for (const prefix of left) {
        if (!byLocation.has(location)) byLocation.set(location, []);
        byLocation.get(location)!.push(printPrefix(prefix));
      }
    }
  };
  const { v4Starts, v4Lengths, v4Records, v6High, v6Low, v6Lengths, v6Records } = database;
  v4Records.forEach((record, i) => {
    if (!mayBePrivate(4, v4Starts[i]!, v4Lengths[i]!)) return;
    add(record, prefixOfWords([v4Starts[i]!], v4Lengths[i]!));
  });
  v6Records.forEach((record, i) => {
    if (!mayBePrivate(6, v6High[i]!, v6Lengths[i]!)) return;
    add(record, prefixOfWords([v6High[i]!, v6Low[i]!, 0, 0], v6Lengths[i]!));
  });
  if (byLocation.size === 0) return {};
  const text = "the private networks of the database are copied into `networks`";
  note(draft, at, `map ${map}: ${text}: import again when they change`, HARMLESS);
  const taken = new Map<string, object>(Object.entries(networks));
  const rows = [...byLocation].map(([location, prefixes]) => {
    const id = freeId(`private-${location.replaceAll("/", "-")}`, taken);
    taken.set(id, {});
    return [id, { prefixes, location }];
  });
  return Object.fromEntries(rows);
}

/** By the first 32 bits, without allocations: a database has millions of networks. */
export function mayBePrivate(family: 4 | 6, high: number, length: number): boolean {
  return BLOCKS.some(
    (block) =>
      block.family === family &&
      Math.clz32(high ^ keyHigh(block.octets)) >= Math.min(length, block.length, 32),
  );
}
