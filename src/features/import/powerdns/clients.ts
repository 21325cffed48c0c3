// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the classes of clients that a record tells apart, by evaluating it for made-up clients and
 * watching what it asks about them. Countries are tried only where a record asks for the country,
 * networks only if it names them.
 *
 * Each named network stands for its addresses outside of longer named ones. These get the same
 * answer to every question, so the first match of a script becomes the longest match of a map.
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

/** Why a name cannot be converted. */
export class Unconvertible extends Error {}

/** `place`: 0 for the continent, 1 for the country, 2 for the region. */
export type Question =
  | { readonly place: 0 | 1 | 2 }
  | { readonly networks: readonly Prefix[] }
  | { readonly asns: readonly number[] };

export interface Client {
  /** Equal for clients that give the same answers. */
  readonly key: string;
  /** A code in lower case or `unknown`; for lists, whether the client is in one of the entries. */
  ask(question: Question): string | boolean;
}

export interface Classes<T> {
  /** By the rows of the form. */
  readonly rows: ReadonlyMap<string, T>;
  readonly geography: Geography;
  /** What the rows cannot express. */
  readonly differences: readonly string[];
}

/** As PowerDNS reads it: an address alone is a network, and bits beyond the length do not count. */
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

interface Traits {
  readonly codes?: () => readonly string[];
  readonly network?: Prefix;
  readonly asn?: () => number;
}

/** `keyOf` is equal for equal results. */
export function classify<T>(
  databases: () => Databases,
  evaluate: (client: Client) => T,
  keyOf: (result: T) => unknown,
): Classes<T> {
  const networks = new Map<string, Prefix>();
  const asns = new Set<number>();
  const seen = new WeakSet<Question>();
  const run = (key: string, { codes, network = ALL_V4, asn }: Traits) => {
    let depth = 0;
    let asksAsn = false;
    const ask = (question: Question): string | boolean => {
      if ("place" in question) {
        depth = Math.max(depth, question.place + 1);
        return codes?.()[question.place] || "unknown";
      }
      if ("asns" in question) {
        asksAsn = true;
        for (const one of question.asns) asns.add(one);
        return question.asns.includes(asn?.() ?? 0);
      }
      for (const one of seen.has(question) ? [] : question.networks) {
        const named = one.length === 0 ? ALL_V6 : one;
        networks.set(printPrefix(named), named);
      }
      seen.add(question);
      return question.networks.some((one) => covers(one, network));
    };
    const result = evaluate({ key, ask });
    return { result, depth, asksAsn, key: keyOf(result) };
  };
  const usual = run("default", {});
  const rows = new Map([["default", usual.result]]);
  const visit = (outer: Location, around: typeof usual): void => {
    for (const place of outer.parts) {
      const isApart = place.codes[0] !== outer.codes[0];
      if (around.depth < place.codes.length && !isApart) continue;
      const own = run(place.path, { codes: () => place.codes });
      if (own.key !== around.key) rows.set(place.path, own.result);
      visit(place, own);
    }
  };
  if (usual.depth > 0) visit(databases().world, usual);
  const hasPlaces = rows.size > 1;
  const differences = new Set<string>();
  const groups = { net: groupsOf<string, T>("net", rows), asn: groupsOf<number, T>("asn", rows) };
  const addAsn = (number: number): void => {
    if (databases().files.asn === undefined) return;
    const own = run(`AS${number}`, { asn: () => number });
    if (own.depth > 0)
      differences.add(`all clients of AS${number} are treated as having no location`);
    groups.asn.add(number, `as${number}`, own);
  };
  const differsByFamily = (key: string, traits: Traits) => {
    const own = run(`IPv6 ${key}`, { ...traits, network: ALL_V6 });
    return { depth: own.depth, differs: own.key !== run(key, traits).key };
  };
  const hasOwnIpv6 = (outer: Location, asked: number): boolean =>
    outer.parts.some((place) => {
      if (asked < place.codes.length) return false;
      const { depth, differs } = differsByFamily(place.path, { codes: () => place.codes });
      return differs || hasOwnIpv6(place, depth);
    });
  const addNetwork = (text: string, network: Prefix): void => {
    const own = run(text, traitsOf(databases, network));
    const usesAsn = own.asksAsn && databases().files.asn !== undefined;
    if (network === ALL_V6 && own.key === usual.key) {
      // A row for IPv6 would hide the rows of places and of AS numbers.
      const isOwn =
        (own.depth > 0 && hasOwnIpv6(databases().world, own.depth)) ||
        (usesAsn &&
          [...asns].some((one) => differsByFamily(`AS${one}`, { asn: () => one }).differs));
      if (isOwn) differences.add("clients with IPv6 get the answers for those with IPv4");
      return;
    }
    if (!PRIVATE.some((one) => covers(one, network))) {
      const all = `all clients in ${text} are treated as being`;
      if (own.depth > 0) differences.add(`${all} where its first address is`);
      if (usesAsn) differences.add(`${all} in the AS of its first address`);
    }
    groups.net.add(text, network === ALL_V6 ? "ipv6" : text, own);
  };
  // The answer for one class may name further ones.
  const done = new Set<string | number>();
  while (done.size < networks.size + asns.size) {
    for (const [text, network] of networks) if (isNew(done, text)) addNetwork(text, network);
    for (const number of asns) if (isNew(done, number)) addAsn(number);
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

const isNew = <T>(done: Set<T>, one: T): boolean => !done.has(one) && done.add(one).size > 0;

function traitsOf(databases: () => Databases, network: Prefix): Traits {
  const found = () => databases().lookUp(addressText(network.octets));
  return {
    network,
    codes() {
      const record = found().find(({ continent, country }) => continent || country);
      const codes = record ? [record.continent, record.country, record.subdivision] : [];
      return codes.map((one) => one.toLowerCase());
    },
    asn: () => found().find(({ asn }) => asn > 0)?.asn ?? 0,
  };
}

/** Networks or AS numbers with the same result share a row, which has the name of the first. */
function groupsOf<Member, T>(kind: string, rows: Map<string, T>) {
  const members: Record<string, Member[]> = {};
  const ids = new Map<unknown, string>();
  const add = (member: Member, name: string, { key, result }: { key: unknown; result: T }) => {
    const id = ids.get(key) ?? freeId(name, { has: (one) => Object.hasOwn(members, one) });
    ids.set(key, id);
    rows.set(`${kind}/${id}`, result);
    members[id] ??= [];
    members[id].push(member);
  };
  return { members, add };
}
