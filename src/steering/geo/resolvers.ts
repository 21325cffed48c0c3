// SPDX-License-Identifier: Apache-2.0
/**
 * Where the users of resolvers are. A query without a client subnet comes from its resolver, which
 * may be in another country than its users.
 *
 * The list has a line for each network of resolvers with the location path of its users, as
 * `192.0.2.53,EU/DE`; or a line for each observed use of a resolver, with the addresses of the
 * resolver and the user. For such lines the networks of users are counted, since one network may
 * appear a thousand times. Without a title the resolver comes first.
 *
 * Invariant
 *   V1  A resolver that is known only from observed uses has a place if at least USERS_MIN networks
 *       have used it, and more than half of them are in one country. Otherwise the location of its
 *       own address is used.
 */
import { fieldsOf, shorten } from "./columns.ts";
import { ancestors, parseLocation } from "./location.ts";
import {
  type Address,
  cut,
  keyHigh,
  keyLow,
  type Prefix,
  type PrefixRefusal,
  parseLogged,
  parsePrefix,
  printPrefix,
} from "./prefix.ts";
import { pathOfRecord } from "./regions.ts";
import type { MapRules, WalkedDatabase } from "./types.ts";

/** Below it a majority is the luck of a few. */
export const USERS_MIN = 20;

export interface ResolverNetwork {
  readonly prefix: Prefix;
  /** Location path. */
  readonly path: string;
}

/** A client was seen to use a resolver: both as networks of a provider's customers or servers. */
interface Use {
  readonly resolver: Prefix;
  readonly user: Prefix;
}

export interface ResolverList {
  readonly rows: readonly ResolverNetwork[];
  readonly uses: readonly Use[];
  /** Lines that are neither, the first of them, and what is wrong with it. */
  readonly skipped: number;
  readonly firstSkipped: number;
  readonly why: string;
  readonly order: ColumnOrder;
}

/**
 * Whether the first address of a use is that of the resolver, as a title or the addresses show; `few` if
 * no network occurs beside USERS_MIN others, so that nothing follows from the uses.
 */
type ColumnOrder = "right" | "turned" | "unknown" | "few";

/** Indexes of the columns that a title names. */
interface Columns {
  readonly resolver: number;
  readonly other: number;
}

/** Titles, comments and empty lines do not count. */
export function readResolvers(text: string): ResolverList {
  const rows: ResolverNetwork[] = [];
  const uses: Use[] = [];
  const paths = new Map<string, string>();
  const seen = { skipped: 0, firstSkipped: 0, why: "" };
  let columns: Columns | null = null;
  text.split(/\r\n|\r|\n/).forEach((line, i) => {
    if (/^[\s,;"]*(#|$)/.test(line)) return;
    const fields = fieldsOf(line);
    const mayBeTitle = rows.length + uses.length + seen.skipped === 0;
    if (mayBeTitle && !fields.some((field) => /^(\d|[\da-f]*:)/i.test(field))) {
      columns = columnsOf(fields) ?? columns;
      return;
    }
    const found = readLine(fields, columns, paths);
    if (typeof found !== "string") {
      if ("path" in found) rows.push(found);
      else uses.push(found);
    } else {
      if (seen.skipped === 0) [seen.firstSkipped, seen.why] = [i + 1, found];
      seen.skipped += 1;
    }
  });
  const order = columns !== null || uses.length === 0 ? "right" : orderOf(uses);
  return { rows, uses, ...seen, order };
}

/** Parses a title such as `resolver,user` or `client;DNS server`. Null if it does not name both. */
function columnsOf(fields: readonly string[]): Columns | null {
  const resolver = fields.findIndex((field) => /resolver|dns/i.test(field));
  const other = fields.findIndex(
    (field, i) => i !== resolver && /user|client|browser|location|country|place/i.test(field),
  );
  return resolver < 0 || other < 0 ? null : { resolver, other };
}

/** Parses a line, or returns its error. `paths`: of the networks before it; this one is added. */
function readLine(
  fields: readonly string[],
  columns: Columns | null,
  paths: Map<string, string>,
): ResolverNetwork | Use | string {
  const filled = fields.filter((field) => field !== "");
  const named = columns === null ? filled : [fields[columns.resolver], fields[columns.other]];
  const [left = "", right = ""] = named;
  // Only the addresses of a resolver and a user look alike.
  const isTurned = locationOf(left) !== null && locationOf(right) === null;
  const [first, second] = isTurned ? [right, left] : [left, right];
  const prefix = networkOf(first);
  if (typeof prefix === "string") return `${shorten(first)}: ${prefix}`;
  const location = locationOf(second);
  if (location !== null) {
    const key = printPrefix(prefix);
    const path = paths.get(key) ?? location;
    paths.set(key, path);
    return path === location
      ? { prefix, path }
      : `${key} already has the location ${path} from an earlier line`;
  }
  const [resolver, user] = [parseLogged(first), parseLogged(second)];
  if (resolver !== null && user !== null)
    return { resolver: networkAround(resolver), user: networkAround(user) };
  return second === ""
    ? `${shorten(first)} has no location`
    : `${shorten(second)} is not a location such as EU/DE`;
}

/** A location path, in whatever case its codes are written; null if it is none. */
function locationOf(text: string): string | null {
  // What is not UTF-8 would be a city that no policy can name.
  if (!/^[a-z]{2}(\/|$)/i.test(text) || text.includes("\ufffd")) return null;
  const path = text
    .split("/")
    .map((part, depth) =>
      depth < 2 || (depth === 2 && part.length <= 3) ? part.toUpperCase() : part,
    )
    .join("/");
  return parseLocation(path) === null ? null : path;
}

/** Why a list must not replace the one before it; null if nothing speaks against it. */
export function problemOf(list: ResolverList): string | null {
  if (list.rows.length + list.uses.length === 0) return "it has no entries";
  return list.order === "turned" ? `its columns seem to be swapped: ${TITLE_HELP}` : null;
}

/** What else an operator should know of a list that is used; null if there is nothing. */
export function doubtOf({ order }: ResolverList): string | null {
  if (order === "few") {
    return `no resolver is listed with users from ${USERS_MIN} or more networks, so the addresses of users are too few to locate any resolver`;
  }
  return order === "unknown" ? `it is unclear which column has the resolvers: ${TITLE_HELP}` : null;
}

const TITLE_HELP = "name the columns in the first line, as in resolver,user or user,resolver";

/**
 * Public resolvers that most people know, by the networks in which they answer. Where they query from
 * is mostly elsewhere, so this only helps with lists that were made on the side of users.
 */
const KNOWN_RESOLVERS = new Set([
  "1.0.0.0/24",
  "1.1.1.0/24",
  "8.8.4.0/24",
  "8.8.8.0/24",
  "9.9.9.0/24",
  "149.112.112.0/24",
  "208.67.220.0/24",
  "208.67.222.0/24",
  "2001:4860:4860::/48",
  "2606:4700:4700::/48",
  "2620:fe::/48",
  "2620:119:35::/48",
  "2620:119:53::/48",
]);

/**
 * A resolver has many users, and a user few resolvers. So the resolvers are in the column with more
 * networks that occur beside USERS_MIN others.
 */
function orderOf(uses: readonly Use[]): ColumnOrder {
  const partners = [new Map<string, Set<string>>(), new Map<string, Set<string>>()] as const;
  const known = [0, 0] as [number, number];
  for (const { resolver, user } of uses) {
    const pair = [printPrefix(resolver), printPrefix(user)] as const;
    for (const side of [0, 1] as const) {
      const own = partners[side].get(pair[side]) ?? new Set();
      partners[side].set(pair[side], own);
      if (own.size < USERS_MIN) own.add(pair[1 - side]!);
      if (KNOWN_RESOLVERS.has(pair[side])) known[side] += 1;
    }
  }
  const busy = partners.map(
    (side) => [...side.values()].filter(({ size }) => size >= USERS_MIN).length,
  );
  const lead = known[0] - known[1] || busy[0]! - busy[1]!;
  if (lead !== 0) return lead > 0 ? "right" : "turned";
  return busy[0] === 0 ? "few" : "unknown";
}

/** All networks of resolvers with a place. The list takes precedence over observations. */
export function placeResolvers(
  { rows, uses }: Pick<ResolverList, "rows" | "uses">,
  geo: WalkedDatabase | null,
  granularity: MapRules["granularity"],
): readonly ResolverNetwork[] {
  const users = new Map<string, { readonly prefix: Prefix; readonly paths: Map<string, string> }>();
  for (const { resolver, user } of geo === null ? [] : uses) {
    const key = printPrefix(resolver);
    const one = users.get(key) ?? { prefix: resolver, paths: new Map() };
    users.set(key, one);
    one.paths.set(printPrefix(user), pathOfAddress(geo!, user, granularity));
  }
  const found = [...users.values()].flatMap(({ prefix, paths }) => {
    const path = paths.size < USERS_MIN ? null : sharedPath([...paths.values()]);
    return path === null ? [] : [{ prefix, path }];
  });
  return [...found, ...rows];
}

/** The finest path in which more than half of them lie; null if that is not in one country. */
export function sharedPath(paths: readonly string[]): string | null {
  const counts = new Map<string, number>();
  for (const path of paths.flatMap(ancestors)) counts.set(path, (counts.get(path) ?? 0) + 1);
  const shared = [...counts].filter(([path, n]) => path.includes("/") && 2 * n > paths.length);
  return shared.map(([path]) => path).sort((a, b) => b.length - a.length)[0] ?? null;
}

/** The path of the network of a database in which an address lies; "" without one. */
function pathOfAddress(
  geo: WalkedDatabase,
  { family, octets }: Address,
  granularity: MapRules["granularity"],
): string {
  const isV4 = family === 4;
  const [highs, lengths, records] = isV4
    ? [geo.v4Starts, geo.v4Lengths, geo.v4Records]
    : [geo.v6High, geo.v6Lengths, geo.v6Records];
  const [high, low] = [keyHigh(octets), keyLow(octets)];
  const lowAt = (i: number): number => (isV4 ? 0 : geo.v6Low[i]!);
  let from = 0;
  let to = highs.length;
  while (from < to) {
    const middle = (from + to) >>> 1;
    const isBehind = highs[middle]! > high || (highs[middle] === high && lowAt(middle) > low);
    if (isBehind) to = middle;
    else from = middle + 1;
  }
  const i = from - 1;
  if (i < 0) return "";
  const length = lengths[i]!;
  const same = (a: number, b: number, bits: number): boolean =>
    bits <= 0 || (a ^ b) >>> (32 - Math.min(32, bits)) === 0;
  const isInside = same(high, highs[i]!, length) && same(low, lowAt(i), length - 32);
  return isInside ? pathOfRecord(geo.records[records[i]!]!, granularity) : "";
}

/** The half of an IPv6 address that maps look at. */
const V6_BITS = 64;

function networkOf(text: string): Prefix | PrefixRefusal {
  const address = parseLogged(text);
  if (address !== null) return cut(address, Math.min(V6_BITS, address.octets.length * 8));
  const prefix = text.includes("/") ? parsePrefix(text) : "not an address";
  return typeof prefix === "string" ? prefix : cut(prefix, Math.min(V6_BITS, prefix.length));
}

/** Addresses that one site or one provider has side by side. */
export function networkAround(address: Address): Prefix {
  return cut(address, address.family === 4 ? 24 : 48);
}
