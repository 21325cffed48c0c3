// SPDX-License-Identifier: Apache-2.0
/**
 * Puts the subnets of many dynamic records of octoDNS (dynamic.ts) into one shared map, because
 * each map has a whole copy of its database. Each record has its own policy, and every subnet is a
 * network of the map. A policy's *row* for a network is its entry `net/<name>` in `match`; the type
 * `Row` is any resource as written. Decision 48 has the alternatives.
 *
 * Invariants
 *   own-rules-only  No record changes the answers of another. A policy has a row for each network inside its own
 *                   subnets. In other networks it goes by the client's location, which src/steering/geo/build.ts keeps.
 *   private-apart   A listed private network ends the fallback to the resolver's address for all policies of the map.
 *                   So records with private subnets have maps of their own, which list all private blocks.
 *
 * Example: record A has 192.0.2.0/24, and record B is added with 192.0.2.128/25. The policy of A
 * gets a second row, for the network of B, with the same pools as its first. When B is removed,
 * that network no longer makes a difference, and is removed too.
 */
import { nameRecordNetwork } from "../../../base/common/record-network.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import { covers, type Prefix, parsePrefix, printPrefix } from "../../geo/prefix.ts";
import { embeddedPrefixes, privatePrefixes } from "../../geo/private.ts";
import { comparePrefixes } from "../../geo/rules.ts";
import { nameMap, type Row } from "./dynamic-rows.ts";

/** A map or policy, with its value as in azimuth.yaml. */
interface Resource {
  readonly id: string;
  readonly value: unknown;
}

/**
 * The limit for policies times regions of one map. Each pair is planned, so further records are
 * cheaper in a second map.
 */
const PLAN_ROWS_MAX = 1_000_000;
/**
 * The limit for *borrowed* rows that one record may cause: those in its policy for the networks of
 * others, and those in other policies for its networks.
 */
const BORROWED_ROWS_MAX = 256;
/** About the number of countries. */
const PLACES_MAX = 250;

/** The one network that has the private blocks which no record lists (private-apart). */
const PRIVATE_NETWORK = nameRecordNetwork("private");
const PRIVATE_BLOCKS = privatePrefixes
  .filter((text) => !embeddedPrefixes.includes(text))
  .map((text) => parsePrefix(text) as Prefix);

/** The keys of a map that this file reads. */
export interface WrittenMap extends Row {
  readonly networks?: Readonly<Record<string, { readonly prefixes: readonly string[] }>>;
}

/** The value of a row of `match`. */
type Pools = unknown;

interface Network {
  readonly prefix: Prefix;
  /** The estimated number of its regions: one for each place that its clients are in. */
  readonly regions: number;
  /** The row that each policy has for this network, by the id of the policy. */
  readonly rows: Map<string, Pools>;
}

interface SharedMap {
  /** All keys of the map except `networks`. */
  readonly base: Row;
  /** The map is for records with private subnets (private-apart). */
  readonly isPrivate: boolean;
  /** By name. */
  readonly networks: Map<string, Network>;
  readonly policies: Set<string>;
}

/** A subnet of a record, with the pools of its rule. */
interface Subnet {
  readonly prefix: Prefix;
  readonly pools: Pools;
}

export interface ChangedRows {
  readonly maps: ReadonlyMap<string, Row>;
  readonly policies: ReadonlyMap<string, Row>;
}

/**
 * Collects the changes to dynamic records of one request or import. `finish` returns the rows to
 * write.
 */
export class SharedMaps {
  /** The maps and policies before the changes, by id. */
  readonly #givenMaps: ReadonlyMap<string, Row>;
  readonly #givenPolicies: ReadonlyMap<string, Row>;
  /** The policies with the changes so far. Their rows for networks are rewritten in `finish`. */
  readonly #policies: Map<string, Row>;
  /** The shared maps that were read or created so far, by id. */
  readonly #shared = new Map<string, SharedMap>();
  readonly #touched = new Set<string>();
  /** Maps without subnets, by id. Equal ones just share an id. */
  readonly #mapsWithoutSubnets = new Map<string, Row>();

  constructor(maps: ReadonlyMap<string, unknown>, policies: ReadonlyMap<string, unknown>) {
    this.#givenMaps = maps as ReadonlyMap<string, Row>;
    this.#givenPolicies = policies as ReadonlyMap<string, Row>;
    this.#policies = new Map(this.#givenPolicies);
  }

  static ofResources(maps: readonly Resource[], policies: readonly Resource[]): SharedMaps {
    const byId = (list: readonly Resource[]) => new Map(list.map(({ id, value }) => [id, value]));
    return new SharedMaps(byId(maps), byId(policies));
  }

  remove(id: string): void {
    const mapId = this.#policies.get(id)?.["map"];
    const map = typeof mapId === "string" ? this.#loadMap(mapId) : undefined;
    this.#policies.delete(id);
    if (map === undefined) return;

    map.policies.delete(id);
    for (const { rows } of map.networks.values()) rows.delete(id);
    this.#touched.add(mapId as string);
  }

  /**
   * Adds or replaces a policy. `ownMap` is the map that it would have alone; the policy's rows name
   * that map's networks.
   */
  put(id: string, policy: Row, ownMap: WrittenMap): void {
    this.remove(id);
    const { networks, ...base } = ownMap;
    if (networks === undefined) {
      this.#mapsWithoutSubnets.set(nameMap(base), base);
      this.#policies.set(id, { ...policy, map: nameMap(base) });
      return;
    }

    const subnets = Object.entries(networks).flatMap(([name, { prefixes }]) =>
      prefixes.map((text) => ({ prefix: readPrefix(text), pools: matchOf(policy)[`net/${name}`] })),
    );
    const mapId = this.#chooseMap(base, subnets, this.#givenPolicies.get(id)?.["map"]);
    addToSharedMap(this.#shared.get(mapId)!, id, subnets);
    this.#policies.set(id, { ...policy, map: mapId });
    this.#touched.add(mapId);
  }

  /**
   * Returns the maps and the changed policies. Removed policies, and maps that have lost their last
   * policy, are not included.
   */
  finish(): ChangedRows {
    const maps = new Map(this.#mapsWithoutSubnets);
    const policies = new Map(this.#policies);
    for (const mapId of this.#touched) {
      const map = this.#shared.get(mapId)!;
      if (map.policies.size === 0) continue;

      dropNeedlessNetworks(map);
      maps.set(mapId, writeMap(map));
      for (const [id, rows] of listRowsByPolicy(map))
        policies.set(id, withNetworkRows(policies.get(id)!, rows));
    }

    const isChanged = ([id, row]: [string, Row]) => !sameValue(row, this.#givenPolicies.get(id));
    return { maps, policies: new Map([...policies].filter(isChanged)) };
  }

  /** Chooses the record's previous map, or else the first with room for it, or else a new one. */
  #chooseMap(base: Row, subnets: readonly Subnet[], formerId: unknown): string {
    const isPrivate = subnets.some(({ prefix }) => touchesPrivate(prefix));
    const isSuitable = (map: SharedMap | undefined): boolean =>
      map?.isPrivate === isPrivate && sameValue(map.base, base) && hasRoom(map, subnets);
    if (typeof formerId === "string" && isSuitable(this.#loadMap(formerId))) return formerId;

    // Shared maps with one base are numbered. The loop ends at the first that is suitable, or at
    // the first unused id.
    for (let number = 0; ; number += 1) {
      const id = nameMap({ base, isPrivate, number });
      if (isSuitable(this.#loadMap(id))) return id;
      if (this.#shared.has(id) || this.#givenMaps.has(id)) continue;

      this.#shared.set(id, { base, isPrivate, networks: new Map(), policies: new Set() });
      return id;
    }
  }

  /** Parses a map on first use. Undefined if there is no such map, or if it is not a shared one. */
  #loadMap(id: string): SharedMap | undefined {
    const given = this.#givenMaps.get(id);
    if (!this.#shared.has(id) && given !== undefined && isSharedMap(given)) {
      const users = [...this.#policies].filter(([, policy]) => policy["map"] === id);
      this.#shared.set(id, readMap(given, users));
    }
    return this.#shared.get(id);
  }
}

const readPrefix = (text: string): Prefix => parsePrefix(text) as Prefix;
const matchOf = (policy: Row): Row => (policy["match"] ?? {}) as Row;
const nameNetwork = (prefix: Prefix): string => nameRecordNetwork(printPrefix(prefix));

function touchesPrivate(prefix: Prefix): boolean {
  return PRIVATE_BLOCKS.some((block) => covers(block, prefix) || covers(prefix, block));
}

export function hasPrivateSubnet({ networks = {} }: WrittenMap): boolean {
  const texts = Object.values(networks).flatMap(({ prefixes }) => prefixes);
  return texts.some((text) => touchesPrivate(readPrefix(text)));
}

/**
 * Whether all networks of the map were written by this file. False after an operator has added one,
 * which `writeMap` would drop.
 */
function isSharedMap({ networks = {} }: WrittenMap): boolean {
  const recordNetworks = Object.entries(networks).filter(([name]) => name !== PRIVATE_NETWORK);
  // This file writes each network with one prefix, no other key, and a name made from that prefix.
  const isWrittenHere = ([name, network]: (typeof recordNetworks)[number]): boolean =>
    sameValue(network, { prefixes: [network.prefixes[0]] }) &&
    name === nameRecordNetwork(network.prefixes[0]!);
  return recordNetworks.length > 0 && recordNetworks.every(isWrittenHere);
}

/** Parses a shared map. `users` are the policies that use it, with their ids. */
function readMap(written: WrittenMap, users: readonly (readonly [string, Row])[]): SharedMap {
  const { networks: writtenNetworks, ...base } = written;
  const networks = new Map<string, Network>();
  for (const [name, { prefixes }] of Object.entries(writtenNetworks!)) {
    if (name !== PRIVATE_NETWORK) networks.set(name, createNetwork(readPrefix(prefixes[0]!)));
  }

  for (const [id, policy] of users) {
    for (const [location, pools] of Object.entries(matchOf(policy)))
      networks.get(location.replace(/^net\//, ""))?.rows.set(id, pools);
  }

  const isPrivate = networks.values().some(({ prefix }) => touchesPrivate(prefix));
  return { base, isPrivate, networks, policies: new Set(users.map(([id]) => id)) };
}

function createNetwork(prefix: Prefix, rows: Network["rows"] = new Map()): Network {
  return { prefix, regions: estimateRegions(prefix), rows };
}

/**
 * A generous estimate: 1 for a /24 (IPv6: /48), 16 for a /16 (/32), and all countries for a /8
 * (/16).
 */
function estimateRegions(prefix: Prefix): number {
  if (PRIVATE_BLOCKS.some((block) => covers(block, prefix))) return 1;
  // The estimate doubles with every 2 bits by which an IPv4 prefix is shorter than /24, and with
  // every 4 bits of IPv6.
  const doublings = prefix.family === 4 ? (24 - prefix.length) / 2 : (48 - prefix.length) / 4;
  return Math.min(PLACES_MAX, 2 ** Math.max(0, doublings));
}

function findEnclosing<T extends { readonly prefix: Prefix }>(
  candidates: Iterable<T>,
  prefix: Prefix,
): T | undefined {
  let narrowest: T | undefined;
  for (const candidate of candidates) {
    const isNarrower = candidate.prefix.length > (narrowest?.prefix.length ?? -1);
    if (isNarrower && covers(candidate.prefix, prefix)) narrowest = candidate;
  }
  return narrowest;
}

/**
 * Whether one more record with these subnets fits within PLAN_ROWS_MAX and BORROWED_ROWS_MAX. An
 * empty map takes any record.
 */
function hasRoom({ networks, policies }: SharedMap, subnets: readonly Subnet[]): boolean {
  if (policies.size === 0) return true;

  const added = subnets.filter(({ prefix }) => !networks.has(nameNetwork(prefix)));
  let regions = PLACES_MAX;
  for (const network of networks.values()) regions += network.regions;
  for (const { prefix } of added) regions += estimateRegions(prefix);
  if ((policies.size + 1) * regions > PLAN_ROWS_MAX) return false;

  // The new policy borrows a row for each existing network inside its subnets, except those that
  // equal one of its subnets; the negative start discounts these. Other policies borrow a row for
  // each new network inside one of theirs.
  let borrowed = added.length - subnets.length;
  for (const { prefix } of networks.values()) if (findEnclosing(subnets, prefix)) borrowed += 1;
  for (const { prefix } of added)
    borrowed += findEnclosing(networks.values(), prefix)?.rows.size ?? 0;
  return borrowed <= BORROWED_ROWS_MAX;
}

/**
 * Adds a policy and its subnets to the map. A new network starts with the rows of the network
 * around it, so that other records keep their answers (own-rules-only).
 */
function addToSharedMap(
  { networks, policies }: SharedMap,
  id: string,
  subnets: readonly Subnet[],
): void {
  for (const { prefix } of subnets) {
    const name = nameNetwork(prefix);
    if (networks.has(name)) continue;
    const inherited = new Map(findEnclosing(networks.values(), prefix)?.rows);
    networks.set(name, createNetwork(prefix, inherited));
  }

  for (const { prefix, rows } of networks.values()) {
    const subnet = findEnclosing(subnets, prefix);
    if (subnet !== undefined) rows.set(id, subnet.pools);
  }
  policies.add(id);
}

/** Drops each network that all policies treat like the addresses around it. */
function dropNeedlessNetworks({ networks }: SharedMap): void {
  // `value` is only there because `comparePrefixes` wants it. It sorts by start, the outer network
  // first.
  const sorted = [...networks].map(([name, network]) => ({ name, ...network, value: 0 }));
  // A stack of the kept networks around the current one.
  const enclosing: Network[] = [];
  for (const network of sorted.sort(comparePrefixes)) {
    while (enclosing.length > 0 && !covers(enclosing.at(-1)!.prefix, network.prefix))
      enclosing.pop();

    const outer = enclosing.at(-1)?.rows ?? new Map();
    const isNeedless =
      network.rows.size === outer.size &&
      network.rows.entries().every(([id, pools]) => sameValue(pools, outer.get(id)));
    if (isNeedless) networks.delete(network.name);
    else enclosing.push(network);
  }
}

function writeMap({ base, isPrivate, networks }: SharedMap): Row {
  const written = [...networks].map(([name, { prefix }]) => {
    return [name, { prefixes: [printPrefix(prefix)] }] as const;
  });

  // A private map lists all private blocks, so it gets those that no network covers
  // (private-apart).
  const unlisted = PRIVATE_BLOCKS.filter((block) => !findEnclosing(networks.values(), block));
  if (isPrivate && unlisted.length > 0)
    written.push([PRIVATE_NETWORK, { prefixes: unlisted.map(printPrefix) as [string] }]);
  return { ...base, networks: Object.fromEntries(written.sort(byName)) };
}

type Entry = readonly [name: string, value: unknown];

const byName = ([a]: Entry, [b]: Entry): number => (a < b ? -1 : 1);

function listRowsByPolicy({ networks, policies }: SharedMap): ReadonlyMap<string, Entry[]> {
  const byPolicy = new Map([...policies].map((id): [string, Entry[]] => [id, []]));
  for (const [name, { rows }] of networks) {
    for (const [id, pools] of rows) byPolicy.get(id)!.push([`net/${name}`, pools]);
  }
  return byPolicy;
}

/** Replaces the rows for networks. An operator's policy without `match` has none, and stays as it is. */
function withNetworkRows(policy: Row, rows: Entry[]): Row {
  if (policy["match"] === undefined) return policy;

  const isKept = ([location]: Entry): boolean =>
    !location.startsWith("net/") || location === `net/${PRIVATE_NETWORK}`;
  const others = Object.entries(matchOf(policy)).filter(isKept);
  return { ...policy, match: Object.fromEntries([...rows.sort(byName), ...others]) };
}
