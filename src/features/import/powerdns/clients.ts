// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the classes of clients that get different answers from a dynamic record of PowerDNS, such
 * as a LUA record. It evaluates the record for synthetic clients, and observes which of their
 * properties it tests. So countries are tried only if the record tests the country, and networks
 * only if it names them.
 *
 * Each named network stands for its addresses outside any longer named one, since all of these pass
 * the same tests. If a record names 10.0.0.0/8 and 10.1.0.0/16, it is evaluated once for each. A
 * map then finds the right result by the longest match, in whatever order the script tests them.
 */
import { addressText } from "../../../base/common/address.ts";
import {
  covers,
  type Prefix,
  parseAddress,
  printPrefix,
  truncateToPrefix,
} from "../../../steering/geo/prefix.ts";
import { privatePrefixes } from "../../../steering/geo/private.ts";
import type { Geography } from "../../../steering/translate/form.ts";
import { chooseFreeId } from "../../../steering/translate/ids.ts";
import type { Databases, Location } from "./geography.ts";

/** Thrown with the reason why a name cannot be converted. */
export class Unconvertible extends Error {}

/**
 * A test that a record applies to a client. `place` is 0 for the continent, 1 for the country, 2
 * for the region.
 */
export type Question =
  | { readonly place: 0 | 1 | 2 }
  | { readonly networks: readonly Prefix[] }
  | { readonly asns: readonly number[] };

export interface Client {
  /** Identifies the client: clients with the same key have the same properties. */
  readonly key: string;
  /**
   * For a place, returns its code in lower case or `unknown`. For a list, returns whether the
   * client is in one of its entries.
   */
  ask(question: Question): string | boolean;
}

export interface Classes<T> {
  /** The result for each row of the map: `default`, a location, `net/<id>` or `asn/<id>`. */
  readonly rows: ReadonlyMap<string, T>;
  readonly geography: Geography;
  /** What the rows cannot express. */
  readonly differences: readonly string[];
}

/**
 * Parses a network as PowerDNS does: a single address is allowed, and bits beyond the length are
 * ignored.
 */
export function parsePdnsNetmask(text: string): Prefix {
  const [, host = "", length] = /^([^/]*)(?:\/(\d+))?$/.exec(text.trim()) ?? [];
  const address = parseAddress(host);
  // Without a length, the comparison below is false, and the address is a network of its own.
  const bits = (address?.octets.length ?? 0) * 8;
  if (address === null || Number(length) > bits)
    throw new Unconvertible(`${text} is not a network`);
  return truncateToPrefix(address, Number(length ?? bits));
}

/** Clients outside of all named networks are taken to use IPv4. */
const ALL_V4 = parsePdnsNetmask("0.0.0.0/0");
export const ALL_V6 = parsePdnsNetmask("::/0");
const PRIVATE = privatePrefixes.map(parsePdnsNetmask);

/**
 * The properties of a synthetic client. `codes` are its continent, country and region. The
 * functions are called only if the record asks, since they may read a database.
 */
interface Traits {
  readonly codes?: () => readonly string[];
  readonly network?: Prefix;
  readonly asn?: () => number;
}

/**
 * Calls `evaluate` for each class of clients, and returns the results as rows of a map. `keyOf`
 * must return the same value for equal results.
 */
export function classifyClients<T>(
  databases: () => Databases,
  evaluate: (client: Client) => T,
  keyOf: (result: T) => unknown,
): Classes<T> {
  // Grows during the evaluations, and so tells which clients to try next.
  const tested: Tested = { networks: new Map(), asns: new Set(), questions: new WeakSet() };
  const evaluateFor = (key: string, traits: Traits): Run<T> => {
    const { ask, asked } = createAsker(tested, traits);
    const result = evaluate({ key, ask });
    return { result, depth: asked.depth, asksAsn: asked.asn, key: keyOf(result) };
  };

  // First the places, starting from a client of which nothing is known.
  const defaultRun = evaluateFor("default", {});
  const rows = new Map([["default", defaultRun.result]]);
  const search: Search<T> = {
    databases,
    evaluateFor,
    tested,
    defaultRun,
    rows,
    networkGroups: createGroups("net", rows),
    asnGroups: createGroups("asn", rows),
    differences: new Set(),
  };
  if (defaultRun.depth > 0) addPlaces(search, databases().world, defaultRun);
  const hasPlaces = rows.size > 1;

  addNetworksAndAsns(search);
  const files = findDatabaseFiles(search, hasPlaces);
  const geography = {
    ...files,
    networks: search.networkGroups.members,
    asns: search.asnGroups.members,
  };
  return { rows, geography, differences: [...search.differences] };
}

/** The networks and AS numbers that the record has tested so far. */
interface Tested {
  readonly networks: Map<string, Prefix>;
  readonly asns: Set<number>;
  /** The questions whose networks are already in `networks`. */
  readonly questions: WeakSet<Question>;
}

/** The evaluation of the record for one client. */
interface Run<T> {
  readonly result: T;
  /**
   * The finest level of place that the record tested: 0 for none, 1 for the continent, 2 for the
   * country, 3 for the region.
   */
  readonly depth: number;
  readonly asksAsn: boolean;
  /** Equal for equal results. */
  readonly key: unknown;
}

/** The state of the search for the classes of one record. */
interface Search<T> {
  readonly databases: () => Databases;
  readonly evaluateFor: (key: string, traits: Traits) => Run<T>;
  readonly tested: Tested;
  readonly defaultRun: Run<T>;
  readonly rows: Map<string, T>;
  readonly networkGroups: ReturnType<typeof createGroups<string, T>>;
  readonly asnGroups: ReturnType<typeof createGroups<number, T>>;
  readonly differences: Set<string>;
}

/** Creates the `ask` of a client. It records the questions in `asked` and `tested`. */
function createAsker(tested: Tested, { codes, network = ALL_V4, asn }: Traits) {
  const asked = { depth: 0, asn: false };
  const ask = (question: Question): string | boolean => {
    if ("place" in question) {
      asked.depth = Math.max(asked.depth, question.place + 1);
      return codes?.()[question.place] || "unknown";
    }

    if ("asns" in question) {
      asked.asn = true;
      for (const number of question.asns) tested.asns.add(number);
      return question.asns.includes(asn?.() ?? 0);
    }

    // Remember the networks, once for each question. A test for all of one family (length 0) makes
    // IPv6 clients a class, since the default client already stands for IPv4.
    for (const prefix of tested.questions.has(question) ? [] : question.networks) {
      const named = prefix.length === 0 ? ALL_V6 : prefix;
      tested.networks.set(printPrefix(named), named);
    }
    tested.questions.add(question);
    return question.networks.some((prefix) => covers(prefix, network));
  };
  return { ask, asked };
}

/** Adds a row for each place below `parent` whose result differs from that of the place around it. */
function addPlaces<T>(search: Search<T>, parent: Location, parentRun: Run<T>): void {
  for (const place of parent.parts) {
    // Skip a place if the run for its parent tested nothing that fine. A country that the database
    // has on another continent is always tried, since even a test of the continent may differ.
    const isOnOtherContinent = place.codes[0] !== parent.codes[0];
    if (parentRun.depth < place.codes.length && !isOnOtherContinent) continue;
    const placeRun = search.evaluateFor(place.path, { codes: () => place.codes });
    if (placeRun.key !== parentRun.key) search.rows.set(place.path, placeRun.result);
    addPlaces(search, place, placeRun);
  }
}

function addNetworksAndAsns<T>(search: Search<T>): void {
  const { networks, asns } = search.tested;
  // Evaluating one class may reveal further networks or AS numbers, so repeat until all are done.
  const done = new Set<string | number>();
  while (done.size < networks.size + asns.size) {
    for (const [text, network] of networks)
      if (addIfNew(done, text)) addNetwork(search, text, network);
    for (const number of asns) if (addIfNew(done, number)) addAsn(search, number);
  }
}

function addAsn<T>(search: Search<T>, number: number): void {
  if (search.databases().files.asn === undefined) return;
  const asnRun = search.evaluateFor(`AS${number}`, { asn: () => number });
  if (asnRun.depth > 0)
    search.differences.add(`all clients of AS${number} are treated as having no location`);
  search.asnGroups.add(number, `as${number}`, asnRun);
}

/**
 * Evaluates the record for a client at the first address of a network, and adds its row. The row
 * applies to the whole network, so a test of place or AS is only approximated.
 */
function addNetwork<T>(search: Search<T>, text: string, network: Prefix): void {
  const { databases, differences } = search;
  const networkRun = search.evaluateFor(text, lookUpTraits(databases, network));
  const usesAsn = networkRun.asksAsn && databases().files.asn !== undefined;
  if (network === ALL_V6 && networkRun.key === search.defaultRun.key) {
    // All of IPv6 gives the default result, so it gets no row: that would hide the rows of places
    // and of AS numbers. Only report if the families differ for some place or AS.
    const differsForIpv6 =
      (networkRun.depth > 0 &&
        hasIpv6PlaceDifference(search, databases().world, networkRun.depth)) ||
      (usesAsn && hasIpv6AsnDifference(search));
    if (differsForIpv6) differences.add("clients with IPv6 get the answers for those with IPv4");
    return;
  }

  if (!PRIVATE.some((block) => covers(block, network))) {
    const subject = `all clients in ${text} are treated as being`;
    if (networkRun.depth > 0) differences.add(`${subject} where its first address is`);
    if (usesAsn) differences.add(`${subject} in the AS of its first address`);
  }
  search.networkGroups.add(text, network === ALL_V6 ? "ipv6" : text, networkRun);
}

/**
 * Whether IPv4 and IPv6 clients get different results in some place below `parent`, down to the
 * depth that the record tests.
 */
function hasIpv6PlaceDifference<T>(
  search: Search<T>,
  parent: Location,
  testedDepth: number,
): boolean {
  return parent.parts.some((place) => {
    if (testedDepth < place.codes.length) return false;
    const { depth, differs } = compareFamilies(search, place.path, { codes: () => place.codes });
    return differs || hasIpv6PlaceDifference(search, place, depth);
  });
}

function hasIpv6AsnDifference<T>(search: Search<T>): boolean {
  return [...search.tested.asns].some(
    (number) => compareFamilies(search, `AS${number}`, { asn: () => number }).differs,
  );
}

/** Evaluates the record for the same client with IPv6 and with IPv4. */
function compareFamilies<T>({ evaluateFor }: Search<T>, key: string, traits: Traits) {
  const v6Run = evaluateFor(`IPv6 ${key}`, { ...traits, network: ALL_V6 });
  return { depth: v6Run.depth, differs: v6Run.key !== evaluateFor(key, traits).key };
}

/** Returns the database files if the rows need any, and adds a difference for each missing one. */
function findDatabaseFiles<T>(
  { databases, tested, differences }: Search<T>,
  hasPlaces: boolean,
): Databases["files"] {
  const hasAsns = tested.asns.size > 0;
  if (!hasPlaces && !hasAsns) return {};

  // `problem` says why a database of PowerDNS cannot be used; it is null if none is missing.
  const { files, problem } = databases();
  if (problem && hasPlaces && !("database" in files)) {
    differences.add(`its clients are located with the built-in database, since ${problem}`);
  }
  if (problem && hasAsns && !("asn" in files)) {
    differences.add(`AS numbers have no effect, since ${problem}`);
  }
  return files;
}

/** Adds `value` to the set, and returns whether it was missing. */
const addIfNew = <T>(done: Set<T>, value: T): boolean =>
  !done.has(value) && done.add(value).size > 0;

/** Returns the properties of a client at the first address of a network. */
function lookUpTraits(databases: () => Databases, network: Prefix): Traits {
  const lookUpRecords = () => databases().lookUp(addressText(network.octets));
  return {
    network,
    codes() {
      const record = lookUpRecords().find(({ continent, country }) => continent || country);
      const codes = record ? [record.continent, record.country, record.subdivision] : [];
      return codes.map((code) => code.toLowerCase());
    },
    asn: () => lookUpRecords().find(({ asn }) => asn > 0)?.asn ?? 0,
  };
}

/**
 * Creates the groups of networks or of AS numbers (`kind` is `net` or `asn`). Those with the same
 * result share a row, which has the name of the first. `add` also writes that row to `rows`.
 */
function createGroups<Member, T>(kind: string, rows: Map<string, T>) {
  const members: Record<string, Member[]> = {};
  const ids = new Map<unknown, string>();
  const add = (member: Member, name: string, { key, result }: { key: unknown; result: T }) => {
    const id =
      ids.get(key) ?? chooseFreeId(name, { has: (candidate) => Object.hasOwn(members, candidate) });
    ids.set(key, id);
    rows.set(`${kind}/${id}`, result);
    members[id] ??= [];
    members[id].push(member);
  };
  return { members, add };
}
