// SPDX-License-Identifier: Apache-2.0
/**
 * Flattens steered names into plain records for secondaries that cannot steer (`transferSteered:
 * flatten`). They get what the public gets while all endpoints are healthy. Health does not count,
 * because secondaries follow far too slowly. They give all records to everybody, which would multiply
 * a canary, so small shares and weights are left out.
 *
 * Example: `match: { net/office: [staging], EU: [eu, us], default: [us, sorry] }` gives the endpoints of `us` and `eu`.
 * While all of `us` is drained, it gives those of `sorry` and `eu`.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { findRow } from "../../base/common/sorted-list.ts";
import { plainId } from "../../base/common/staged-id.ts";
import { typeNumber } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { rdatasFromText } from "../../dns/protocol/rdata-text.ts";
import { collectPolicyReach, policyIdFromEntry } from "../resource/chain.ts";
import { listRuleSteps } from "../resource/shares.ts";
import type { DesiredState, Endpoint, GeoMatch, Policy, Pool, Zone } from "../resource/types.ts";
import { isFixed } from "./bundles.ts";
import { NO_ORDERS, type Orders } from "./orders.ts";

/** A share or weight below this part of the largest beside it is not sent: 60 and 40 are, of 70 and 30 only 70. */
const SENT_RATIO_MIN = 0.5;

export function isFlattened({ transfer, steered }: Zone): boolean {
  return transfer.steered === "flatten" && steered.length > 0;
}

/**
 * Whether transfers of a zone with these policies carry flattened records. An ALIAS, which has a
 * hidden policy, is flattened even without the option.
 */
export function sendsFlattened(zone: Zone, policies: readonly string[]): boolean {
  return isFlattened(zone) || (zone.transfer.allowTransfer.length > 0 && policies.some(isHidden));
}

/** What secondaries get for a policy. Types are mnemonics. */
export interface Choice {
  /**
   * The endpoints to send for a record type. The first comes from the default rule, if that gives
   * any.
   */
  listSent(type: string): readonly Endpoint[];
  /** All that may serve the public, also as a standby or after a failover. */
  listPublic(): readonly Endpoint[];
  /** The public endpoints that are drained or forced down, as `pool/endpoint STATE`. */
  listWithheld(): readonly string[];
  readonly ttlSecs: number;
}

/** `orders` has the forced states, such as drains, by `pool/endpoint`, `pool:ID` or `pop:ID`. */
type Steering = Pick<DesiredState, "pools"> & { readonly orders?: Orders | undefined };

interface Sources {
  readonly pools: readonly Pool[];
  readonly policies: ReadonlyMap<string, Policy>;
  readonly orders: Orders;
}

/** Returns what secondaries get for the policy `id`. An unknown policy gives no endpoints. */
export function createFlattenedChoice(
  { pools, orders = NO_ORDERS }: Steering,
  policies: ReadonlyMap<string, Policy>,
  id: string,
): Choice {
  const policy = policies.get(id);
  if (policy === undefined) return createFixedChoice([], 0);

  const sources = { pools, policies, orders };
  // The hidden policy of an ALIAS with fixed addresses, which are never drained.
  if (isFixed(policy)) {
    // The default row is the first. If it has no addresses, those of a region are better than none.
    const [first] = policy.match.flatMap((row) => row.pools);
    const endpoints = first === undefined ? [] : findPool(sources, first)!.endpoints;
    return createFixedChoice(endpoints, policy.ttlSecs);
  }

  // Every public location that the policy, or one that it refers to, has a rule for.
  const reached = [...collectPolicyReach(policy, policies).policies];
  const written = reached.flatMap(({ match }) => match.filter(isPublic).map((row) => row.location));
  const locations = [...new Set(["default", ...written])];
  const listPools = (): Pool[] => [
    ...new Set(locations.flatMap((location) => listRulePools(sources, policy, location))),
  ];

  const sent = new Map<string, readonly Endpoint[]>();
  return {
    ttlSecs: Math.min(...reached.map(({ ttlSecs }) => ttlSecs)),
    listSent(type) {
      if (!sent.has(type)) sent.set(type, chooseEndpoints(sources, policy, locations, type));
      return sent.get(type)!;
    },
    listPublic: () => listPools().flatMap(({ endpoints }) => endpoints),
    listWithheld: () =>
      listPools().flatMap((pool) =>
        pool.endpoints.flatMap((endpoint) => {
          const state = findState(orders, pool, endpoint);
          return state === "up" ? [] : `${pool.id}/${endpoint.id} ${state}`;
        }),
      ),
  };
}

function createFixedChoice(endpoints: readonly Endpoint[], ttlSecs: number): Choice {
  return {
    ttlSecs,
    listSent: (type) => endpoints.filter((endpoint) => hasType(endpoint, type)),
    listPublic: () => endpoints,
    listWithheld: () => [],
  };
}

/** Rules for a network or an AS are not for the public. */
const isPublic = ({ location }: GeoMatch): boolean => !/^(net|asn)\//.test(location);

const findPool = ({ pools }: Sources, id: string): Pool | undefined =>
  findRow(pools, id, (pool) => pool.id);

/**
 * The most specific rule for the clients at a location. For `EU/DE` it tries `EU/DE`, `EU` and then
 * `default`.
 */
function findRule({ match }: Policy, location: string): GeoMatch {
  for (let path = location; path !== ""; path = path.slice(0, Math.max(0, path.lastIndexOf("/")))) {
    const rule = match.find((row) => row.location === path);
    if (rule !== undefined) return rule;
  }
  return match.find((row) => row.location === "default")!;
}

/** The pools of the rule for a location, with referenced policies replaced by their pools. */
function listRulePools(sources: Sources, policy: Policy, location: string): Pool[] {
  return findRule(policy, location).pools.flatMap((entry) => {
    const named = sources.policies.get(policyIdFromEntry(entry) ?? "");
    return named ? listRulePools(sources, named, location) : (findPool(sources, entry) ?? []);
  });
}

interface Search extends Sources {
  readonly type: string;
  /** Only endpoints in this state are taken. */
  readonly state: "up" | "draining";
  /** Whether endpoints and shares of weight 0 are taken too. */
  readonly takesStandby: boolean;
}

/** As in a plan, a rule's standby comes after all its pools, and drained endpoints serve if nothing else does. */
function chooseEndpoints(
  sources: Sources,
  policy: Policy,
  locations: readonly string[],
  type: string,
): Endpoint[] {
  for (const state of ["up", "draining"] as const) {
    const chosen = locations.flatMap((location) => {
      const search = { ...sources, type, state, takesStandby: false };
      const outer = { familyRule: undefined, isFirst: true };
      const usual = chooseAt(search, policy, location, outer);
      return usual.length > 0
        ? usual
        : chooseAt({ ...search, takesStandby: true }, policy, location, outer);
    });
    if (chosen.length > 0)
      return [...new Set(chosen)].filter((endpoint) => hasType(endpoint, type));
  }
  return [];
}

/**
 * The endpoints of the first step that has any. A pool that closes the wanted family (plans.ts) gives those of
 * the other family. `familyRule` is the option `families` of the policies around this one.
 */
function chooseAt(
  search: Search,
  policy: Policy,
  location: string,
  outer: { readonly familyRule: Policy["families"]; readonly isFirst: boolean },
): readonly Endpoint[] {
  const { type, takesStandby } = search;
  const familyRule = policy.families ?? outer.familyRule;

  const chooseOfEntry = (entry: string, isFirst: boolean): readonly Endpoint[] => {
    const named = search.policies.get(policyIdFromEntry(entry) ?? "");
    if (named !== undefined) return chooseAt(search, named, location, { familyRule, isFirst });

    const pool = findPool(search, entry);
    const usable = pool?.endpoints.filter(({ weight }) => takesStandby || weight > 0) ?? [];
    const mayClose = familyRule !== "apart" && (type === "AAAA" || (type === "A" && isFirst));
    const isClosed = mayClose && !usable.some((endpoint) => hasType(endpoint, type));
    const chosen = usable
      .filter((endpoint) => hasType(endpoint, isClosed ? OTHER_FAMILY[type] : type))
      .filter((endpoint) => findState(search.orders, pool!, endpoint) === search.state);
    return dropSmallWeights(policy, chosen);
  };

  for (const [i, step] of listRuleSteps(findRule(policy, location)).entries()) {
    const serving = (typeof step === "string" ? [{ entry: step, weight: 1 }] : step)
      .filter(({ weight }) => takesStandby || weight > 0)
      .map(({ entry, weight }) => ({
        weight,
        chosen: chooseOfEntry(entry, outer.isFirst && i === 0),
      }))
      .filter(({ chosen }) => chosen.length > 0)
      // The largest share gives the CNAME.
      .sort((a, b) => b.weight - a.weight);
    if (serving.length > 0) return keepLarge(serving).flatMap(({ chosen }) => chosen);
  }
  return [];
}

const OTHER_FAMILY = { A: "AAAA", AAAA: "A" } as const;

/** Weights count among the endpoints that share clients: those of a POP, or of the whole pool. */
function dropSmallWeights({ picker, order, spread }: Policy, endpoints: readonly Endpoint[]) {
  if (picker === "all") return endpoints;
  if (order === "weight" || spread > 1) return keepLarge(endpoints);
  return [...Map.groupBy(endpoints, ({ pop }) => pop).values()].flatMap(keepLarge);
}

function keepLarge<T extends { readonly weight: number }>(rivals: readonly T[]): readonly T[] {
  const largest = rivals.reduce((most, { weight }) => Math.max(most, weight), 0);
  return rivals.filter(({ weight }) => weight >= largest * SENT_RATIO_MIN);
}

/**
 * The forced state of an endpoint, by the precedence of src/steering/planning/forced.ts. An order
 * for the endpoint, or for the host name that it was resolved from, wins. Next comes a drain in the
 * configuration, which an order "down" for the pool or POP makes "down". Then comes the order for
 * the pool, and last that for the POP.
 */
function findState(orders: Orders, pool: Pool, endpoint: Endpoint): "up" | "draining" | "down" {
  const poolId = plainId(pool.id);
  const host = endpoint.from && "endpoint" in endpoint.from ? endpoint.from.endpoint : endpoint.id;
  const endpointState = orders.get(`${poolId}/${endpoint.id}`) ?? orders.get(`${poolId}/${host}`);
  if (endpointState !== undefined) return endpointState;

  const [ofPool, ofPop] = [orders.get(`pool:${poolId}`), orders.get(`pop:${endpoint.pop}`)];
  // Any order for the pool replaces the pool's configured drain, but not that of the endpoint.
  const isConfigured = endpoint.drain === true || (ofPool === undefined && pool.drain === true);
  if (isConfigured) return ofPool === "down" || ofPop === "down" ? "down" : "draining";
  return ofPool ?? ofPop ?? "up";
}

export function hasType({ v4, v6, target, records = [] }: Endpoint, type: string): boolean {
  if (type === "A") return v4 !== null;
  if (type === "AAAA") return v6 !== null;
  return type === "CNAME" ? target !== null : records.some((set) => set.type === type);
}

/** The records of a type, by its mnemonic; there may be none. */
export function listFlattenedRdatas(type: string, endpoints: readonly Endpoint[]): Uint8Array[] {
  if (type === "CNAME") {
    const target = endpoints.find((endpoint) => endpoint.target !== null)?.target ?? null;
    return target === null ? [] : [nameFromText(target)!];
  }

  const texts = endpoints.flatMap(({ v4, v6, records = [] }) => {
    if (type === "A" || type === "AAAA") return (type === "A" ? v4 : v6) ?? [];
    return records.find((rrset) => rrset.type === type)?.data ?? [];
  });
  return rdatasFromText(typeNumber(type), [...new Set(texts)].sort()) ?? [];
}
