// SPDX-License-Identifier: Apache-2.0
/**
 * What each release treats differently with an unchanged configuration, and how to recognise whom that concerns.
 * A release that changes answers or probes adds a row here.
 */
import { isHidden } from "../../base/alias-id.ts";
import { hasHeaders, hasTls, isOutside, probeChoiceOf } from "../../base/probe.ts";
import { remembered } from "../../base/remembered.ts";
import type { NodeConfig } from "../../config/node.ts";
import { hadOtherArea } from "../../geo/routes.ts";
import type { Region } from "../../geo/types.ts";
import { reachOf } from "../../resource/chain.ts";
import type { DesiredState, Endpoint, Policy, Pool, Probe } from "../../resource/types.ts";

/** What the rows need to know of a server. */
export interface Setting {
  readonly state: DesiredState;
  readonly node: Pick<NodeConfig, "cluster" | "databases">;
  readonly hasIpv6: boolean;
  readonly listRegions: (map: string) => readonly Region[];
  /** Zones with keys that a signed primary zone of this server delegates. */
  readonly signedChildren: readonly string[];
}

export interface ReleaseChange {
  readonly since: string;
  /** Continues "since 0.4.0, ". */
  readonly change: string;
  readonly concernsEndpoint?: (
    endpoint: Endpoint,
    probes: readonly Probe[],
    setting: Setting,
  ) => boolean;
  /** `pools`: all that may answer for it. */
  readonly concernsPolicy?: (policy: Policy, pools: readonly Pool[], setting: Setting) => boolean;
  readonly listZones?: (setting: Setting) => readonly string[];
}

export const RELEASE_CHANGES: readonly ReleaseChange[] = [
  {
    since: "0.2.0",
    change: "IPv4 and IPv6 fail over separately, unless the policy has `families: together`",
    concernsEndpoint: isProbedInBothFamilies,
  },
  {
    since: "0.2.0",
    change:
      "clients whose pools are all down get those of other `match` rules, unless the policy has `fence: true`",
    concernsPolicy: ({ match, fence }, pools) => match.length > 1 && pools.length > 1 && !fence,
  },
  {
    since: "0.3.0",
    change: "CNAME targets are probed, and lose their clients if they fail",
    concernsEndpoint: (endpoint, probes) => isLookedUpTarget(endpoint) && probes.length > 0,
  },
  {
    since: "0.3.0",
    change: "a POP overflows at 90 % of its capacity, unless the pool has `targetRatio: 1`",
    concernsPolicy: (_, pools) => pools.some(({ load, targetRatio }) => load && targetRatio !== 1),
  },
  {
    since: "0.3.0",
    change: "A and AAAA fall back separately, even with `families: together`",
    concernsPolicy: ({ families }) => families === "together",
  },
  {
    since: "0.3.0",
    change: "a `TYPE65401` record with a name as its data is an ALIAS",
    concernsPolicy: ({ id }) => isHidden(id),
  },
  {
    since: "0.4.0",
    change:
      "a CNAME target is probed with the `host` of its probe. If it answers only under its own name, it is down until you set `probe.host` of the endpoint",
    concernsEndpoint: getsHostOfProbe,
  },
  {
    since: "0.4.0",
    change:
      "`rendezvous` picks differently among 33 to 256 endpoints of a POP, so most clients get another one, once",
    concernsPolicy: ({ picker }, pools) => picker === "rendezvous" && pools.some(hasMediumGroup),
  },
  {
    since: "0.4.0",
    change:
      "an ALIAS to a name with `picker: name` gets the endpoints of that name, so its clients move once",
    concernsPolicy: ({ copyOf, picker }) => copyOf !== undefined && picker === "name",
  },
  {
    since: "0.4.0",
    change:
      "`match` rules with state codes apply although the database has only the names of states",
    concernsPolicy: (policy, _, { listRegions }) =>
      matchesByStateCode(policy, listRegions(policy.map)),
  },
  {
    since: "0.4.0",
    change:
      "a `host` serves only its latest addresses, with at most their own TTL, down to `ttlMinSecs`",
    concernsEndpoint: ({ host }) => host !== undefined,
  },
  {
    since: "0.4.0",
    change:
      "Kubernetes Pods that were never ready get no clients, and a load balancer needs ready Pods: grant `list` and `watch` on `endpointslices`",
    concernsPolicy: (_, pools, { state: { sources = [] } }) =>
      sources.some(
        ({ id, lookup }) =>
          lookup.kind === "kubernetes" && pools.some(({ discover }) => discover?.includes(id)),
      ),
  },
  {
    since: "0.4.0",
    change: "AAAA follows the health of IPv4, because this server has no IPv6",
    concernsEndpoint: (endpoint, probes, { hasIpv6 }) =>
      !hasIpv6 && isProbedInBothFamilies(endpoint, probes),
  },
  {
    since: "0.4.0",
    change: "pushed verdicts do not expire while the cluster has no majority",
    concernsEndpoint: (_, probes, { node }) =>
      Boolean(node.cluster) && probes.some(({ kind }) => kind === "push"),
  },
  {
    since: "0.4.0",
    change: "servers with the same entry in `node.databases` use the same version of that database",
    concernsPolicy: (policy, _, setting) => usesSharedDatabase(policy, setting),
  },
  {
    since: "0.5.0",
    change:
      "Azimuth both maintains the DS of a zone in a parent on the same server, and removes a DS that it added when the zone is gone",
    listZones: ({ signedChildren }) => signedChildren,
  },
  {
    since: "0.5.0",
    change:
      "a POP now belongs to the same part of the world as the cities around it, so it may get other clients",
    concernsPolicy: ({ map, order }, pools, { state, listRegions }) =>
      order === "nearest" &&
      listRegions(map).some(({ isRouted }) => isRouted) &&
      pools.some(({ endpoints }) => endpoints.some(({ pop }) => listMovedPops(state).has(pop))),
  },
  {
    since: "0.5.0",
    change:
      "measured POPs are compared by the same client networks, and `costKm` and `bias` count for them too",
    concernsPolicy: ({ scorer = "distance" }) => scorer !== "distance" && scorer !== "static",
  },
];

const listMovedPops = remembered(
  ({ pops }: DesiredState) =>
    new Set(pops.filter((pop) => hadOtherArea(pop, pop.country)).map(({ id }) => id)),
);

export interface Affected {
  /** `pool/endpoint`. */
  readonly endpoints: readonly string[];
  /** With those that answer with one of the endpoints, or by way of another affected policy. */
  readonly policies: ReadonlySet<string>;
  readonly zones: readonly string[];
}

export function findAffected(row: ReleaseChange, setting: Setting): Affected {
  const { state } = setting;
  const [probeById, poolById, policyById] = [
    indexById(state.probes),
    indexById(state.pools),
    indexById(state.policies),
  ];

  const endpoints: string[] = [];
  const affectedPools = new Set<string>();
  for (const pool of state.pools.filter(({ id }) => !isHidden(id))) {
    for (const endpoint of pool.endpoints) {
      const isAddressOfHost = endpoint.from !== undefined && "endpoint" in endpoint.from;
      const probes = probeChoiceOf(pool, endpoint).probes.flatMap((id) => probeById.get(id) ?? []);
      if (isAddressOfHost || !row.concernsEndpoint?.(endpoint, probes, setting)) continue;
      endpoints.push(`${pool.id}/${endpoint.id}`);
      affectedPools.add(pool.id);
    }
  }

  const policies = state.policies.filter((policy) => {
    const reach = reachOf(policy, policyById);
    if (reach.pools.values().some((id) => affectedPools.has(id))) return true;
    const pools = [...reach.pools].flatMap((id) => poolById.get(id) ?? []);
    return reach.policies.values().some((inner) => row.concernsPolicy?.(inner, pools, setting));
  });

  return {
    endpoints,
    policies: new Set(policies.map(({ id }) => id)),
    zones: row.listZones?.(setting) ?? [],
  };
}

function indexById<Row extends { readonly id: string }>(rows: readonly Row[]): Map<string, Row> {
  return new Map(rows.map((row) => [row.id, row]));
}

function isProbedInBothFamilies(
  { v4, v6, probeAddress }: Endpoint,
  probes: readonly Probe[],
): boolean {
  return (
    v4 !== null &&
    v6 !== null &&
    probeAddress === null &&
    probes.some(({ kind }) => !isOutside(kind))
  );
}

function isLookedUpTarget({ target, host, v4, v6, probeAddress }: Endpoint): boolean {
  return target !== null && (host ?? v4 ?? v6 ?? probeAddress) === null;
}

function getsHostOfProbe(endpoint: Endpoint, probes: readonly Probe[]): boolean {
  if (!isLookedUpTarget(endpoint) || endpoint.probe?.host !== undefined) return false;
  return probes
    .filter(({ kind }) => hasHeaders(kind) || hasTls(kind))
    .some(({ host, forceHost }) => host !== "" && `${host}.` !== endpoint.target && !forceHost);
}

/** Thousands of policies may share a pool of thousands of endpoints. */
const groupsByPool = new WeakMap<Pool, ReadonlyMap<string, readonly Endpoint[]>>();

function hasMediumGroup(pool: Pool): boolean {
  // Standby endpoints form a group of their own.
  const groups =
    groupsByPool.get(pool) ??
    Map.groupBy(pool.endpoints, ({ pop, weight }) => `${pop} ${weight > 0}`);
  groupsByPool.set(pool, groups);
  return groups.values().some(({ length }) => length >= 33 && length <= 256);
}

/** `NA/US/CA`, or a city there. */
const STATE_CODE_PATH = /^[A-Z]{2}\/[A-Z]{2}\/[A-Z\d]{1,3}(\/|$)/;

/** The `alias` of a region has the code only if the database lacks it. */
function matchesByStateCode({ match }: Policy, regions: readonly Region[]): boolean {
  return match
    .filter(({ location }) => STATE_CODE_PATH.test(location))
    .some(({ location }) => regions.some(({ alias }) => `${alias}/`.startsWith(`${location}/`)));
}

function usesSharedDatabase(policy: Policy, { state, node }: Setting): boolean {
  const map = state.maps.find(({ id }) => id === policy.map);
  if (!node.cluster || map === undefined) return false;
  const files = [map.cityFile, map.countryFile, map.asnFile];
  return (node.databases ?? []).some(({ file }) => files.includes(file));
}
