// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the classes of clients that get different answers from a dynamic record of PowerDNS, such
 * as a LUA record. It evaluates the record for synthetic clients, and observes which of their
 * properties it tests. So countries are tried only if the record tests the country, and networks
 * only if it names them.
 *
 * Each named network represents its addresses outside any longer named one. All of these pass the
 * same tests, so the first match of a script becomes the longest match of a map.
 */
import { addressText } from "../../../base/common/address.ts";
import {
  covers,
  cut,
  type Prefix,
  parseAddress,
  printPrefix,
} from "../../../steering/geo/prefix.ts";
import { privatePrefixes } from "../../../steering/geo/private.ts";
import type { Geography } from "../../../steering/translate/form.ts";
import { freeId } from "../../../steering/translate/ids.ts";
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
export function netmaskOf(text: string): Prefix {
  const [, host = "", length] = /^([^/]*)(?:\/(\d+))?$/.exec(text.trim()) ?? [];
  const address = parseAddress(host);
  const bits = (address?.octets.length ?? 0) * 8;
  if (address === null || Number(length) > bits)
    throw new Unconvertible(`${text} is not a network`);
  return cut(address, Number(length ?? bits));
}

/** Clients outside of all named networks are taken to use IPv4. */
const ALL_V4 = netmaskOf("0.0.0.0/0");
export const ALL_V6 = netmaskOf("::/0");
const PRIVATE = privatePrefixes.map(netmaskOf);

/** The properties of a synthetic client. `codes` are its continent, country and region. */
interface Traits {
  readonly codes?: () => readonly string[];
  readonly network?: Prefix;
  readonly asn?: () => number;
}

/**
 * Calls `evaluate` for each class of clients, and returns the results as rows of a map. `keyOf`
 * must return the same value for equal results.
 */
export function classify<T>(
  databases: () => Databases,
  evaluate: (client: Client) => T,
  keyOf: (result: T) => unknown,
): Classes<T> {
  // The networks and AS numbers that the record has tested so far.
  const networks = new Map<string, Prefix>();
  const asns = new Set<number>();
  const seen = new WeakSet<Question>();

  // Evaluates the record for one client. `depth` is the finest level of place that it tested; 0 for
  // none.
  const evaluateFor = (key: string, { codes, network = ALL_V4, asn }: Traits) => {
    let depth = 0;
    let asksAsn = false;
    const ask = (question: Question): string | boolean => {
      if ("place" in question) {
        depth = Math.max(depth, question.place + 1);
        return codes?.()[question.place] || "unknown";
      }

      if ("asns" in question) {
        asksAsn = true;
        for (const number of question.asns) asns.add(number);
        return question.asns.includes(asn?.() ?? 0);
      }

      for (const prefix of seen.has(question) ? [] : question.networks) {
        const named = prefix.length === 0 ? ALL_V6 : prefix;
        networks.set(printPrefix(named), named);
      }
      seen.add(question);
      return question.networks.some((prefix) => covers(prefix, network));
    };

    const result = evaluate({ key, ask });
    return { result, depth, asksAsn, key: keyOf(result) };
  };

  // First the places, starting from a client of which nothing is known.
  const defaultRun = evaluateFor("default", {});
  const rows = new Map([["default", defaultRun.result]]);
  const addPlaces = (parent: Location, parentRun: typeof defaultRun): void => {
    for (const place of parent.parts) {
      const isOnOtherContinent = place.codes[0] !== parent.codes[0];
      if (parentRun.depth < place.codes.length && !isOnOtherContinent) continue;
      const placeRun = evaluateFor(place.path, { codes: () => place.codes });
      if (placeRun.key !== parentRun.key) rows.set(place.path, placeRun.result);
      addPlaces(place, placeRun);
    }
  };
  if (defaultRun.depth > 0) addPlaces(databases().world, defaultRun);
  const hasPlaces = rows.size > 1;

  // Then the AS numbers and networks.
  const differences = new Set<string>();
  const groups = {
    net: createGroups<string, T>("net", rows),
    asn: createGroups<number, T>("asn", rows),
  };

  const addAsn = (number: number): void => {
    if (databases().files.asn === undefined) return;
    const asnRun = evaluateFor(`AS${number}`, { asn: () => number });
    if (asnRun.depth > 0)
      differences.add(`all clients of AS${number} are treated as having no location`);
    groups.asn.add(number, `as${number}`, asnRun);
  };

  const differsByFamily = (key: string, traits: Traits) => {
    const v6Run = evaluateFor(`IPv6 ${key}`, { ...traits, network: ALL_V6 });
    return { depth: v6Run.depth, differs: v6Run.key !== evaluateFor(key, traits).key };
  };

  const hasIpv6Difference = (parent: Location, testedDepth: number): boolean =>
    parent.parts.some((place) => {
      if (testedDepth < place.codes.length) return false;
      const { depth, differs } = differsByFamily(place.path, { codes: () => place.codes });
      return differs || hasIpv6Difference(place, depth);
    });

  const addNetwork = (text: string, network: Prefix): void => {
    const networkRun = evaluateFor(text, lookUpTraits(databases, network));
    const usesAsn = networkRun.asksAsn && databases().files.asn !== undefined;
    if (network === ALL_V6 && networkRun.key === defaultRun.key) {
      // A row for IPv6 would hide the rows of places and of AS numbers.
      const differsForIpv6 =
        (networkRun.depth > 0 && hasIpv6Difference(databases().world, networkRun.depth)) ||
        (usesAsn &&
          [...asns].some(
            (number) => differsByFamily(`AS${number}`, { asn: () => number }).differs,
          ));
      if (differsForIpv6) differences.add("clients with IPv6 get the answers for those with IPv4");
      return;
    }

    if (!PRIVATE.some((block) => covers(block, network))) {
      const subject = `all clients in ${text} are treated as being`;
      if (networkRun.depth > 0) differences.add(`${subject} where its first address is`);
      if (usesAsn) differences.add(`${subject} in the AS of its first address`);
    }
    groups.net.add(text, network === ALL_V6 ? "ipv6" : text, networkRun);
  };

  // Evaluating one class may reveal further networks or AS numbers, so repeat until all are done.
  const done = new Set<string | number>();
  while (done.size < networks.size + asns.size) {
    for (const [text, network] of networks) if (addIfNew(done, text)) addNetwork(text, network);
    for (const number of asns) if (addIfNew(done, number)) addAsn(number);
  }

  const { files, problem } =
    hasPlaces || asns.size > 0 ? databases() : { files: {}, problem: null };
  if (problem && hasPlaces && !("database" in files)) {
    differences.add(`its clients are located with the built-in database, since ${problem}`);
  }
  if (problem && asns.size > 0 && !("asn" in files)) {
    differences.add(`AS numbers have no effect, since ${problem}`);
  }

  const geography = { ...files, networks: groups.net.members, asns: groups.asn.members };
  return { rows, geography, differences: [...differences] };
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

/** Networks or AS numbers with the same result share a row, which has the name of the first. */
function createGroups<Member, T>(kind: string, rows: Map<string, T>) {
  const members: Record<string, Member[]> = {};
  const ids = new Map<unknown, string>();
  const add = (member: Member, name: string, { key, result }: { key: unknown; result: T }) => {
    const id =
      ids.get(key) ?? freeId(name, { has: (candidate) => Object.hasOwn(members, candidate) });
    ids.set(key, id);
    rows.set(`${kind}/${id}`, result);
    members[id] ??= [];
    members[id].push(member);
  };
  return { members, add };
}
