// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the operator's list of resolvers, and finds where the users of each are. A query without a
 * client subnet is located by its resolver, which may be in another country than its users.
 *
 * A line has one of two forms. A *row* gives a network of resolvers and the location path of its
 * users, as in `192.0.2.53,EU/DE`. A *use* gives the addresses of a resolver and of a user that was
 * seen to use it. For uses, the distinct networks of users are counted, since one network may
 * appear a thousand times. Without a header line, the resolver is the first column.
 *
 * Invariant
 *   V1  A resolver that is known only from observed uses has a place if at least USERS_MIN networks
 *       have used it, and more than half of them are in one country. Otherwise the location of its
 *       own address is used.
 */
import { shorten, splitListColumns } from "./columns.ts";
import { listPathAncestors, parseLocation } from "./location.ts";
import {
  type Address,
  keyHigh,
  keyLow,
  type Prefix,
  type PrefixRefusal,
  parseLoggedAddress,
  parsePrefix,
  printPrefix,
  truncateToPrefix,
} from "./prefix.ts";
import { pathOfRecord } from "./regions.ts";
import type { MapRules, WalkedDatabase } from "./types.ts";

/** With fewer networks of users, a majority could be chance. */
export const USERS_MIN = 20;

export interface ResolverNetwork {
  readonly prefix: Prefix;
  /** Location path. */
  readonly path: string;
}

/** A client was seen to use a resolver. Both addresses are cut to their /24 or /48. */
interface Use {
  readonly resolver: Prefix;
  readonly user: Prefix;
}

export interface ResolverList {
  readonly rows: readonly ResolverNetwork[];
  readonly uses: readonly Use[];
  /** The number of unusable lines, the line number of the first, and what is wrong with it. */
  readonly skipped: number;
  readonly firstSkipped: number;
  readonly why: string;
  readonly order: ColumnOrder;
}

/**
 * Whether the resolver is in the expected column, judged by the header or by the addresses.
 * `right`: it is. `turned`: the columns seem to be swapped. `unknown`: both columns look equally
 * like resolvers. `few`: no network is paired with USERS_MIN others, so the uses locate no
 * resolver.
 */
type ColumnOrder = "right" | "turned" | "unknown" | "few";

/** Indexes of the columns that a header line names. */
interface Columns {
  readonly resolver: number;
  /** The column of the user's address or of the location. */
  readonly other: number;
}

/** Headers, comments and empty lines are not counted as skipped. */
export function readResolvers(text: string): ResolverList {
  const rows: ResolverNetwork[] = [];
  const uses: Use[] = [];
  const paths = new Map<string, string>();
  const problems = { skipped: 0, firstSkipped: 0, why: "" };
  let columns: Columns | null = null;

  text.split(/\r\n|\r|\n/).forEach((line, i) => {
    // Skips comments, and lines that have only separators.
    if (/^[\s,;"]*(#|$)/.test(line)) return;

    const fields = splitListColumns(line);
    // Before the first entry, a line is a title if none of its fields begins like an address.
    const mayBeTitle = rows.length + uses.length + problems.skipped === 0;
    if (mayBeTitle && !fields.some((field) => /^(\d|[\da-f]*:)/i.test(field))) {
      columns = parseHeader(fields) ?? columns;
      return;
    }

    const parsed = readLine(fields, columns, paths);
    if (typeof parsed !== "string") {
      if ("path" in parsed) rows.push(parsed);
      else uses.push(parsed);
    } else {
      if (problems.skipped === 0) [problems.firstSkipped, problems.why] = [i + 1, parsed];
      problems.skipped += 1;
    }
  });

  const order = columns !== null || uses.length === 0 ? "right" : guessColumnOrder(uses);
  return { rows, uses, ...problems, order };
}

/**
 * Parses a header such as `resolver,user` or `client;DNS server`. Null if it does not name both
 * columns.
 */
function parseHeader(fields: readonly string[]): Columns | null {
  const resolver = fields.findIndex((field) => /resolver|dns/i.test(field));
  const other = fields.findIndex(
    (field, i) => i !== resolver && /user|client|browser|location|country|place/i.test(field),
  );
  return resolver < 0 || other < 0 ? null : { resolver, other };
}

/**
 * Parses a line, or returns its error. `paths` has the locations of earlier rows by network; this
 * row is added.
 */
function readLine(
  fields: readonly string[],
  columns: Columns | null,
  paths: Map<string, string>,
): ResolverNetwork | Use | string {
  const filled = fields.filter((field) => field !== "");
  const columnValues =
    columns === null ? filled : [fields[columns.resolver], fields[columns.other]];
  const [left = "", right = ""] = columnValues;
  // A row may have its location first. Only the two addresses of a use cannot be told apart.
  const isSwapped = parseLocationAnyCase(left) !== null && parseLocationAnyCase(right) === null;
  const [first, second] = isSwapped ? [right, left] : [left, right];

  const prefix = parseResolverNetwork(first);
  if (typeof prefix === "string") return `${shorten(first)}: ${prefix}`;

  const location = parseLocationAnyCase(second);
  if (location !== null) {
    const key = printPrefix(prefix);
    const path = paths.get(key) ?? location;
    paths.set(key, path);
    return path === location
      ? { prefix, path }
      : `${key} already has the location ${path} from an earlier line`;
  }

  const [resolver, user] = [parseLoggedAddress(first), parseLoggedAddress(second)];
  if (resolver !== null && user !== null)
    return { resolver: networkAround(resolver), user: networkAround(user) };
  return second === ""
    ? `${shorten(first)} has no location`
    : `${shorten(second)} is not a location such as EU/DE`;
}

/** Parses a location path whose codes may be in any case. Null if it is invalid. */
function parseLocationAnyCase(text: string): string | null {
  // U+FFFD, left by a wrong conversion, would give a city that no policy can name.
  if (!/^[a-z]{2}(\/|$)/i.test(text) || text.includes("\ufffd")) return null;
  // Continent and country are codes, and so is a subdivision of up to three characters. Names keep
  // their case.
  const path = text
    .split("/")
    .map((part, depth) =>
      depth < 2 || (depth === 2 && part.length <= 3) ? part.toUpperCase() : part,
    )
    .join("/");
  return parseLocation(path) === null ? null : path;
}

/** Returns why a list must not replace the previous one, or null if it may. */
export function findResolverListProblem(list: ResolverList): string | null {
  if (list.rows.length + list.uses.length === 0) return "it has no entries";
  return list.order === "turned" ? `its columns seem to be swapped: ${TITLE_HELP}` : null;
}

/** Returns a warning about a list that is used nevertheless, or null. */
export function findResolverListWarning({ order }: ResolverList): string | null {
  if (order === "few") {
    return `no resolver is listed with users from ${USERS_MIN} or more networks, so the addresses of users are too few to locate any resolver`;
  }
  return order === "unknown" ? `it is unclear which column has the resolvers: ${TITLE_HELP}` : null;
}

const TITLE_HELP = "name the columns in the first line, as in resolver,user or user,resolver";

/**
 * The service networks of well-known public resolvers. They mostly query from other networks, so
 * this only helps with lists that were collected on the users' side.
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
 * Guesses which column has the resolvers. It is the one with more well-known resolvers, or else the
 * one with more networks that are paired with USERS_MIN others: a resolver has many users, and a
 * user few resolvers.
 */
function guessColumnOrder(uses: readonly Use[]): ColumnOrder {
  // For the first and the second column: the networks that each of its networks is paired with.
  const partners = [new Map<string, Set<string>>(), new Map<string, Set<string>>()] as const;
  const wellKnownCounts = [0, 0] as [number, number];

  for (const { resolver, user } of uses) {
    const pair = [printPrefix(resolver), printPrefix(user)] as const;
    for (const side of [0, 1] as const) {
      const pairedWith = partners[side].get(pair[side]) ?? new Set();
      partners[side].set(pair[side], pairedWith);
      if (pairedWith.size < USERS_MIN) pairedWith.add(pair[1 - side]!);
      if (KNOWN_RESOLVERS.has(pair[side])) wellKnownCounts[side] += 1;
    }
  }

  const busyCounts = partners.map(
    (side) => [...side.values()].filter(({ size }) => size >= USERS_MIN).length,
  );
  const firstColumnScore =
    wellKnownCounts[0] - wellKnownCounts[1] || busyCounts[0]! - busyCounts[1]!;
  if (firstColumnScore !== 0) return firstColumnScore > 0 ? "right" : "turned";
  return busyCounts[0] === 0 ? "few" : "unknown";
}

/** Returns all networks of resolvers that have a location. Rows take precedence over uses. */
export function placeResolvers(
  { rows, uses }: Pick<ResolverList, "rows" | "uses">,
  geo: WalkedDatabase | null,
  granularity: MapRules["granularity"],
): readonly ResolverNetwork[] {
  // By the network of a resolver: the location path of each distinct network of its users.
  const users = new Map<string, { readonly prefix: Prefix; readonly paths: Map<string, string> }>();
  for (const { resolver, user } of geo === null ? [] : uses) {
    const key = printPrefix(resolver);
    const entry = users.get(key) ?? { prefix: resolver, paths: new Map() };
    users.set(key, entry);
    entry.paths.set(printPrefix(user), lookUpPath(geo!, user, granularity));
  }

  const inferred = [...users.values()].flatMap(({ prefix, paths }) => {
    const path = paths.size < USERS_MIN ? null : findMajorityPath([...paths.values()]);
    return path === null ? [] : [{ prefix, path }];
  });
  return [...inferred, ...rows];
}

/**
 * Returns the most specific path that contains more than half of the paths. Null if no country
 * does.
 */
export function findMajorityPath(paths: readonly string[]): string | null {
  const counts = new Map<string, number>();
  for (const path of paths.flatMap(listPathAncestors))
    counts.set(path, (counts.get(path) ?? 0) + 1);
  // A path without a slash is only a continent. The majorities contain each other, so the longest
  // path is the most specific.
  const shared = [...counts].filter(([path, n]) => path.includes("/") && 2 * n > paths.length);
  return shared.map(([path]) => path).sort((a, b) => b.length - a.length)[0] ?? null;
}

/**
 * Looks an address up in a database by binary search. Returns its location path, or "" if it is not
 * found.
 */
function lookUpPath(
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
    const startsAfter = highs[middle]! > high || (highs[middle] === high && lowAt(middle) > low);
    if (startsAfter) to = middle;
    else from = middle + 1;
  }

  // The last network that starts at or before the address. The address may lie in the gap after it.
  const i = from - 1;
  if (i < 0) return "";
  const length = lengths[i]!;
  // Compares the highest `bits` bits of two 32-bit words.
  const haveSameBits = (a: number, b: number, bits: number): boolean =>
    bits <= 0 || (a ^ b) >>> (32 - Math.min(32, bits)) === 0;
  const isInside =
    haveSameBits(high, highs[i]!, length) && haveSameBits(low, lowAt(i), length - 32);
  return isInside ? pathOfRecord(geo.records[records[i]!]!, granularity) : "";
}

/** Maps use only the first 64 bits of an IPv6 address. */
const V6_BITS = 64;

/** Parses an address or a network, and cuts it to at most 64 bits. A string is the error. */
function parseResolverNetwork(text: string): Prefix | PrefixRefusal {
  const address = parseLoggedAddress(text);
  if (address !== null)
    return truncateToPrefix(address, Math.min(V6_BITS, address.octets.length * 8));
  const prefix = text.includes("/") ? parsePrefix(text) : "not an address";
  return typeof prefix === "string"
    ? prefix
    : truncateToPrefix(prefix, Math.min(V6_BITS, prefix.length));
}

/** The /24 or /48 of an address. Its addresses usually belong to one site or provider. */
export function networkAround(address: Address): Prefix {
  return truncateToPrefix(address, address.family === 4 ? 24 : 48);
}
