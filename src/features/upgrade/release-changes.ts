// SPDX-License-Identifier: Apache-2.0
/**
 * The table of changes of behaviour: what each release treats differently with an unchanged
 * configuration, and tests for the servers, endpoints, policies or names that this concerns. After
 * an upgrade, the matching rows are shown to the operator. Each such change in the changelog has a
 * row here, if a server can detect that it applies.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { hasHeaders, hasTls, isOutside } from "../../base/common/probe.ts";
import { remembered } from "../../base/common/remembered.ts";
import { CAP_NET_RAW } from "../../base/system/capabilities.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { hadOtherArea } from "../../steering/geo/routes.ts";
import type { Region } from "../../steering/geo/types.ts";
import type { DesiredState, Endpoint, Policy, Pool, Probe } from "../../steering/resource/types.ts";
import type { DiscoverySource } from "../../steering/resource/types-sources.ts";
import { isFlattened } from "../../steering/rules/flatten.ts";

/** The facts about a server that the rows test. setting.ts gathers them. */
export interface Setting {
  readonly state: DesiredState;
  readonly node: NodeConfig;
  readonly hasIpv6: boolean;
  /** systemd runs it. */
  readonly isService: boolean;
  /** systemd passes key files to it. */
  readonly hasKeyFiles: boolean;
  /** The ambient Linux capabilities of the process, by number. */
  readonly capabilities: readonly number[];
  readonly isTableNearlyFull: boolean;
  readonly isMemoryNearlyFull: boolean;
  readonly listRegions: (map: string) => readonly Region[];
  /** Zones with keys that a signed primary zone of this server delegates. */
  readonly signedChildren: readonly string[];
  /** Ids of sources whose kubeconfig runs a program. */
  readonly sourcesWithPlugin: readonly string[];
  /** Ids of maps whose file of latencies has lines that 0.4.0 read differently. */
  readonly mapsWithOtherLatencies: readonly string[];
  /** The names that have a REFLECT record. It searches the table, so it runs on demand. */
  readonly listReflectOwners: () => readonly string[];
}

export interface ReleaseChange {
  /** The release that made the change. */
  readonly since: string;
  /** The text that follows, for example, "since 0.4.0, ". */
  readonly change: string;
  /** The first release with this row, if that is later than `since`. */
  readonly namedSince?: string;
  /**
   * The row takes back a change of this release, so it is not shown after an upgrade from an
   * earlier one.
   */
  readonly reverts?: string;
  /** A row has one of the following four tests, by what it concerns. */
  readonly concernsServer?: (setting: Setting) => boolean;
  readonly concernsEndpoint?: (
    endpoint: Endpoint,
    probes: readonly Probe[],
    setting: Setting,
  ) => boolean;
  /** `pools` are all pools that may answer for the policy. */
  readonly concernsPolicy?: (policy: Policy, pools: readonly Pool[], setting: Setting) => boolean;
  readonly listNames?: (setting: Setting) => readonly string[];
}

/** Changes of 0.5.0 that the notice of that release did not list. */
const NAMED_LATE: readonly Omit<ReleaseChange, "since">[] = [
  {
    change: "command probes get none of the service's capabilities except CAP_NET_RAW",
    concernsEndpoint: (_, probes, { capabilities }) =>
      capabilities.some((number) => number !== CAP_NET_RAW) && probes.some(isCommand),
  },
  {
    change: "credential plugins of Kubernetes get none of the service's capabilities",
    concernsPolicy: (_, pools, { capabilities, sourcesWithPlugin }) =>
      capabilities.length > 0 &&
      pools.some(({ discover }) => discover?.some((id) => sourcesWithPlugin.includes(id))),
  },
  {
    change:
      'a file of latencies follows its header. Without one, a line with several numbers is left out: add a header that names the latency "ms"',
    concernsPolicy: (policy, _, { mapsWithOtherLatencies }) =>
      usesLatencies(policy) && mapsWithOtherLatencies.includes(policy.map),
  },
  {
    change:
      "a pool below `minUpRatio` is passed over for all its clients, also near its healthy POPs",
    concernsPolicy: (_, pools) => pools.some(({ minUpRatio = 0 }) => minUpRatio > 0),
  },
  {
    change: "a `TYPE65453` record is shown as REFLECT, and acts as one if its data is valid",
    listNames: ({ listReflectOwners }) => listReflectOwners(),
  },
  {
    change:
      "answers at XDP follow the routes of the machine, and XDP is off with more than 10,000 routes. `node.xdp.replyTo: sender` sends them to the sender of the query, as before",
    concernsServer: ({ node: { xdp } }) => xdp.interfaces.length > 0 && xdp.replyTo !== "sender",
  },
  {
    change:
      "the unit of the Debian package and of `azimuth install-service` leaves the service stopped after SIGTERM or `azimuth stop`. Restart it with `systemctl restart`",
    concernsServer: ({ isService }) => isService,
  },
  {
    change:
      "with the unit of the Debian package or of `azimuth install-service`, `systemctl reload` waits, and fails if a file is refused",
    concernsServer: ({ isService }) => isService,
  },
  {
    change:
      "with `node.requireForce`, `apply` refuses an edit that will not be served, and a revision that names files which the server lacks",
    concernsServer: ({ node }) => Boolean(node.cluster && node.requireForce),
  },
  {
    change:
      "a backup has the key files of the service, the programs of probes and the files of sources. A restore puts key files into /etc/azimuth/keys",
    concernsServer: ({ hasKeyFiles, node, state: { sources = [] } }) =>
      hasKeyFiles || node.commandsFolder !== undefined || sources.some(hasFiles),
  },
];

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
    listNames: ({ signedChildren }) => signedChildren,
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
      "measured POPs are compared by the same client networks, a region leaves its nearest POP only for 3 ms or more, and `costKm` and `bias` count for them too",
    concernsPolicy: usesLatencies,
  },
  ...NAMED_LATE.map((row) => ({ since: "0.5.0", namedSince: "0.6.0", ...row })),
  {
    since: "0.6.0",
    reverts: "0.5.0",
    change: "command probes get the service's CAP_NET_RAW again, so `ping` works in them",
    concernsEndpoint: (_, probes, { capabilities }) =>
      capabilities.includes(CAP_NET_RAW) && probes.some(isCommand),
  },
  {
    since: "0.6.0",
    change:
      "systemd can keep the sockets through a restart or a crash. Outside the Debian package, run `azimuth install-service` and `systemctl reload azimuth` for that. Either raises `net.core.rmem_max` to 4 MiB",
    concernsServer: ({ isService }) => isService,
  },
  {
    since: "0.6.0",
    change:
      "work leaves up to 128 MiB of memory free, and waits or is refused otherwise. This server has little more than that",
    concernsServer: ({ isMemoryNearlyFull }) => isMemoryNearlyFull,
  },
  {
    since: "0.6.0",
    change:
      "changes by API or UPDATE leave 1/32 of the table free. This server has less, so raise `node.limits.tableMiB`",
    concernsServer: ({ isTableNearlyFull }) => isTableNearlyFull,
  },
  {
    since: "0.6.0",
    change:
      "an interface that had another XDP program is tried again only at a reload, restart or upgrade",
    concernsServer: ({ node }) => node.xdp.interfaces.length > 0,
  },
  {
    since: "0.6.0",
    change:
      "dynamic records of octoDNS share their maps, where only the last change of subnets can be undone. Once it is rewritten, a record with a private subnet takes every private client subnet as it is",
    concernsPolicy: ({ map }, _, { state }) => listDynamicMaps(state).has(map),
  },
  {
    since: "0.6.0",
    change:
      "with `learn`, some clients also try POPs beyond the nearest four, and in smaller regions",
    concernsPolicy: ({ learn }) => learn !== undefined,
  },
  {
    since: "0.6.0",
    change:
      "secondaries get only the endpoints of public clients, and drains reach them. If the zone is unsigned, raise its serial once",
    listNames: ({ state }) =>
      [...state.zones]
        .filter((zone) => isFlattened(zone) && zone.transfer.allowTransfer.length > 0)
        .map(({ apex }) => apex),
  },
];

/** The maps that were made for the dynamic records of octoDNS, and have subnets. */
const listDynamicMaps = remembered(({ maps }: DesiredState) => {
  const dynamic = maps.filter(
    ({ id, networks }) => id.startsWith("octodns-") && networks.length > 0,
  );
  return new Set(dynamic.map(({ id }) => id));
});

/** The POPs that earlier releases placed in another part of the world. */
const listMovedPops = remembered(
  ({ pops }: DesiredState) =>
    new Set(pops.filter((pop) => hadOtherArea(pop, pop.country)).map(({ id }) => id)),
);

function usesLatencies({ scorer = "distance" }: Policy): boolean {
  return scorer !== "distance" && scorer !== "static";
}

function isCommand({ kind }: Probe): boolean {
  return kind === "command";
}

function hasFiles({ lookup }: DiscoverySource): boolean {
  if (lookup.kind === "srv") return false;
  if (lookup.kind === "file") return true;
  if (lookup.kind === "kubernetes") return lookup.kubeconfig !== "";
  return [lookup.tokenFile, lookup.ca, lookup.certificate].some(Boolean);
}

/**
 * The endpoint has both addresses, is probed at these and not at another one, and the server sends
 * a probe itself (the verdict does not come from outside).
 */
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

/**
 * A CNAME target without any address or host of its own, so that its name is looked up for probes.
 */
function isLookedUpTarget({ target, host, v4, v6, probeAddress }: Endpoint): boolean {
  return target !== null && (host ?? v4 ?? v6 ?? probeAddress) === null;
}

/**
 * The endpoint is such a target, and a probe with HTTP or TLS now sends another host than the
 * target's name. With `forceHost` it always did.
 */
function getsHostOfProbe(endpoint: Endpoint, probes: readonly Probe[]): boolean {
  if (!isLookedUpTarget(endpoint) || endpoint.probe?.host !== undefined) return false;
  return probes
    .filter(({ kind }) => hasHeaders(kind) || hasTls(kind))
    .some(({ host, forceHost }) => host !== "" && `${host}.` !== endpoint.target && !forceHost);
}

/** A cache, because thousands of policies may share a pool of thousands of endpoints. */
const groupsByPool = new WeakMap<Pool, ReadonlyMap<string, readonly Endpoint[]>>();

/** Whether a POP has 33 to 256 endpoints of this pool. */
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

/**
 * Whether a `match` rule names a state by a code that the database lacks. Only then does the
 * `alias` of a region have that code.
 */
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
