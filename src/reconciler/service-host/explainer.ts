// SPDX-License-Identifier: Apache-2.0
/**
 * Explains an answer for `azimuth explain` and the API. It runs the query through a private kernel
 * (the code that answers queries), and adds the reasons from the control core: the order of POPs,
 * health, and the sharing of load.
 *
 * A running server and `--offline` both use it. Each passes in its own table and core.
 *
 * Words:
 *   site        the endpoints of one pool at one POP
 *   group       a numbered set of endpoints: a site, or a whole pool
 *   strength    which endpoints of a group serve now, and with which weight
 *   plan        the groups that the clients of one region get from one policy
 *   candidate   an endpoint from which the kernel picks; the policy's other endpoints are *dropped*
 *   branch      one of the ways among which a policy splits its clients by shares
 *   hint        an address in an SVCB or HTTPS record that follows the steering of its target
 */

import { addressFromText } from "../../base/common/address.ts";
import { isHidden, policyText } from "../../base/common/alias-id.ts";
import { stripProvider } from "../../base/common/provider-region.ts";
import { COUNTER_BLOCK_WORDS } from "../../base/layout/gen/counters.ts";
import { SETTINGS_FLAGS } from "../../base/layout/gen/settings.ts";
import { settingsFlags } from "../../base/layout/settings.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import { composeQuery } from "../../dns/protocol/compose.ts";
import { Rcode, typeNumber, typeText } from "../../dns/protocol/iana.ts";
import { isMessage, readMessage } from "../../dns/protocol/message.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { messageToText } from "../../dns/protocol/text.ts";
import { countPlanMemoryRows, type Memory } from "../../runtime/dataplane/memory.ts";
import { explain } from "../../serving/answer/explain.ts";
import { createKernel, type Kernel } from "../../serving/answer/scratch.ts";
import { createSelector } from "../../serving/answer/select.ts";
import { readPlanTtl } from "../../serving/table/plans.ts";
import { currentEpoch, currentRoot } from "../../serving/table/publish.ts";
import type {
  ExplainDocument,
  ExplainQuery,
  ExplainRefusal,
  SelectDocument,
} from "../../state/documents/documents.ts";
import type { EndpointTargets } from "../../steering/health/targets.ts";
import { browsersPlace } from "../../steering/health/verdict.ts";
import { createFullnessReader, listComparedLatencies } from "../../steering/planning/balance.ts";
import {
  BRANCH_WORDS,
  describeRegionDestination,
  describeSharingMethod,
} from "../../steering/planning/destinations.ts";
import { forcedText } from "../../steering/planning/forced.ts";
import { describePassedPool, listPassedPools } from "../../steering/planning/in-service.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { printServer } from "../../steering/resource/server-address.ts";
import { policyOfBranch, wayOfBranch } from "../../steering/resource/shares.ts";
import type { Forwarding } from "../../steering/resource/types.ts";
import { applyAbsences, findAbsentGroups } from "../../steering/rules/absent.ts";
import type { EndpointIndex } from "../../steering/rules/endpoints.ts";
import { type ExplainedSite, explainSites } from "../../steering/rules/explain.ts";
import { computeBranchParts } from "../../steering/rules/forks.ts";
import { isScored } from "../../steering/rules/preferences.ts";
import type { RegionBranch } from "../../steering/rules/region-plan.ts";
import type { CoreView } from "../core/state.ts";
import { findClientInRegion } from "./region-client.ts";

export interface Explainer {
  /** `allowQuery` is enforced if the query names a client, unless `ignoresAccess` is set. */
  explain(query: ExplainQuery, options?: { ignoresAccess: true }): ExplainDocument | ExplainRefusal;
  /**
   * Returns the endpoints that a client gets at present. Returns null if no plan decides this, or
   * if the client may not query the zone. The arguments must be valid. The type "" means A, or AAAA
   * if A has no endpoint.
   */
  select(name: string, client: string, type?: string): SelectDocument | null;
}

/** The client address of a query that names none. */
const CLIENT_DEFAULT = "127.0.0.1";

const admitEverybody = (): boolean => true;

/**
 * Creates a kernel that answers from `memory` and has its own counters, so that it changes no
 * metric. It also answers for private zones, because trials of steering query as clients from all
 * over the map.
 */
export function createIsolatedKernel(memory: Memory, udpSizeMax: number): Kernel {
  return createKernel(
    {
      table: memory.table,
      plans: memory.plans,
      settings: memory.settings,
      counters: new Float64Array(COUNTER_BLOCK_WORDS),
      planRows: countPlanMemoryRows(memory.plans.buffer),
    },
    { udpSizeMax, admitsToZone: admitEverybody },
  );
}

/**
 * `core` supplies the reasons of the control plane. It is null for a saved table from the past.
 * `isToBeSigned` is for callers without a server: it marks the names that a server would sign,
 * since their table is unsigned.
 */
export function createExplainer(
  memory: Memory,
  core: CoreView | null,
  udpSizeMax: number,
  isToBeSigned: Kernel["isToBeSigned"] = null,
): Explainer {
  const kernel = createIsolatedKernel(memory, udpSizeMax);
  kernel.isToBeSigned = isToBeSigned;
  const explainQuery = (query: ExplainQuery) => explainAnswer(kernel, memory, core, query);
  return {
    explain(query, options) {
      const { region = "" } = query;
      const checksAccess = query.client !== "" && region === "" && !options?.ignoresAccess;
      // With null, the kernel applies the zone's own `allowQuery`.
      kernel.admitsToZone = checksAccess ? null : admitEverybody;

      const first = explainQuery(query);
      if ("error" in first || region === "") return first;

      // A query for a region runs twice: the first run finds the map of the name's policy, and the
      // second asks as a client in that region. Without a map, all clients get the same answer.
      const { map = "" } = first.steering ?? first.hints[0]?.steering ?? {};
      if (map === "") return first;

      const regionClient = findClientInRegion(
        kernel.table,
        kernel.root,
        map,
        region,
        core?.maps.get(map)?.regions,
      );
      if (regionClient !== null) return explainQuery({ ...query, ...regionClient });
      return { error: `the map ${map} has no country or region "${region}"`, field: "region" };
    },
    select: createSelect(memory, core, kernel),
  };
}

function createSelect(memory: Memory, core: CoreView | null, kernel: Kernel): Explainer["select"] {
  const selector = createSelector(kernel);
  return (name, client, type = "") => {
    kernel.root = currentRoot(memory.control);
    kernel.admitsToZone = null;
    const address = addressFromText(client)!;
    const owner = `${name.replace(/\.$/, "")}.`;

    const selectByType = (type: string) => selector(owner, type, address);
    const first = selectByType(type === "" ? "A" : type);
    const hasNoEndpoint = first === null || first.endpoints.length === 0;
    const selection = hasNoEndpoint && type === "" ? (selectByType("AAAA") ?? first) : first;
    if (selection === null) return null;
    if (core === null) return null;

    const { endpoints: index } = core.planned;
    return {
      name,
      client,
      /** `kernel.picked` describes the last selection. */
      ttlSecs: readPlanTtl(kernel.plans, kernel.picked.row),
      epoch: currentEpoch(memory.control),
      endpoints: selection.endpoints.flatMap((id) => {
        const indexed = index.endpoints[index.at.get(id) ?? -1];
        if (indexed === undefined) return [];
        const { v4, v6, target, host, records = [] } = indexed.endpoint;
        const queriedRecords = records.find((row) => typeNumber(row.type) === typeNumber(type));
        const data = queriedRecords === undefined ? {} : { records: queriedRecords.data };
        const named = toShownEndpoint({ endpoint: id, pop: indexed.pop.id });
        return [{ ...named, v4, v6, target, ...(host && { host }), ...data }];
      }),
    };
  };
}

function explainAnswer(
  kernel: Kernel,
  memory: Memory,
  core: CoreView | null,
  query: ExplainQuery,
): ExplainDocument | ExplainRefusal {
  const name = nameFromText(query.name.endsWith(".") ? query.name : `${query.name}.`);
  if (name === null) return { error: `${query.name} is not a name` };
  const type = typeNumber(query.type.toUpperCase());
  if (type < 0) return { error: `${query.type} is not a type` };
  const client = addressFromText(query.client === "" ? CLIENT_DEFAULT : query.client);
  if (client === null) return { error: `${query.client} is not an address` };
  const subnet = query.subnet === "" ? null : parseSubnet(query.subnet);
  if (subnet === "bad") return { error: `${query.subnet} is not a subnet such as 192.0.2.0/24` };

  // This runs on the thread that publishes, so no segment of the root can be reclaimed meanwhile.
  kernel.root = currentRoot(memory.control);
  const octets = composeQuery({
    name,
    type,
    edns: {},
    ...(subnet === null ? {} : { ecs: subnet }),
  });

  const runQuery = () => explain(kernel, octets, client, query.transport);
  const first = runQuery();
  const zone = first.apex === null ? null : nameToText(first.apex);
  const forward = core?.zones.get(zone ?? "")?.zone.forward;
  // The first run finds the zone. For a forwarded zone the query runs again, with forwarding on.
  const explained = forward === undefined ? first : withForwarding(kernel, runQuery);

  const reply = readMessage(explained.reply);
  const steering = explained.steering;
  return {
    question: { name: nameToText(name), type: typeText(type) },
    client: query.client === "" ? CLIENT_DEFAULT : query.client,
    subnet: query.subnet,
    zone,
    serial: explained.serial,
    epoch: currentEpoch(memory.control),
    synthesized: explained.synthesized,
    /** A REFLECT record has decided the answer. */
    ...(explained.reflected && { reflected: true }),
    /** A refusal for a zone of this server comes from its access rules. */
    ...(zone !== null && isMessage(reply) && reply.rcode === Rcode.REFUSED && { prohibited: true }),
    steering: steering && withoutHidden({ ...steering, ...explainPlanning(core, steering) }),
    hints: explained.hints.map((hint) => ({
      key: hint.key,
      steering: withoutHidden({ ...hint.steering, ...explainPlanning(core, hint.steering) }),
    })),
    /** A forwarded query has no reply here. */
    replyText: isMessage(reply) ? messageToText(reply) : forwardText(forward),
    replyBase64: Buffer.from(explained.reply).toString("base64"),
  };
}

type Explained = NonNullable<ExplainDocument["steering"]>;

/**
 * Replaces the hidden ids in the steering of an ALIAS. An ALIAS is served by a generated policy and
 * pool, whose ids are not shown to the operator. Its policy is shown under the name of the record,
 * and its fixed addresses without pool, POP or map.
 */
function withoutHidden(steering: Explained): Explained {
  const { policy, map, branch, shares, candidates, sites, dropped } = steering;
  if (!isHidden(policy)) return steering;
  // The id of a branch begins with that of its policy. Only that part is replaced.
  const toShownId = (id: string): string => {
    const policyId = policyOfBranch(id);
    return policyText(policyId) + id.slice(policyId.length);
  };
  return {
    ...steering,
    policy: toShownId(policy),
    map: isHidden(map) ? "" : map,
    ...(branch !== undefined && { branch: toShownId(branch) }),
    ...(shares && {
      shares: shares.map((share) => ({ ...share, branch: toShownId(share.branch) })),
    }),
    candidates: candidates.map(toShownEndpoint),
    sites: sites.filter(({ pool }) => !isHidden(pool)),
    dropped: dropped.filter(({ endpoint }) => !isHidden(endpoint)),
  };
}

/** Strips the hidden pool from the id `pool/endpoint`, and blanks the hidden POP. */
function toShownEndpoint<T extends { readonly endpoint: string; readonly pop: string }>(
  entry: T,
): T {
  return isHidden(entry.pop)
    ? { ...entry, endpoint: entry.endpoint.split("/")[1]!, pop: "" }
    : entry;
}

/**
 * Runs a query with forwarding turned on, as the answering threads do. They make no reply of their
 * own for a forwarded zone.
 */
function withForwarding<T>({ settings }: Kernel, runQuery: () => T): T {
  const flagsIndex = SETTINGS_FLAGS >> 2;
  const before = settings.i32[flagsIndex]!;
  settings.i32[flagsIndex] = before | settingsFlags.FORWARD;
  const result = runQuery();
  settings.i32[flagsIndex] = before;
  return result;
}

function forwardText(forward: Forwarding | undefined): string {
  if (forward === undefined) return "";
  return `;; The query is forwarded to ${forward.upstreams.map(printServer).join(", ")}.\n`;
}

type Steering = NonNullable<ReturnType<typeof explain>["steering"]>;

/** The most endpoints that are listed as dropped, that is, as not being candidates. */
const DROPPED_MAX = 100;

/**
 * Adds what the control plane knows about the client's region: the ranking of the sites, the health
 * of each candidate, and why other endpoints are dropped.
 */
function explainPlanning(core: CoreView | null, steering: Steering) {
  if (core === null) {
    const candidates = steering.candidates.map((candidate) => ({ ...candidate, notes: [] }));
    return { candidates, sites: [], dropped: [] };
  }

  const resolverFile = core.desired.maps.find(({ id }) => id === steering.map)?.resolverFile;
  // A policy with shares has a separate plan for each branch.
  const plannedId = steering.branch ?? steering.policy;
  const ranking = rankSites(core, plannedId, steering.region);
  const { record, region, plan, findPassedPool } = ranking;

  const siteByEndpoint = indexSitesByEndpoint(core, ranking.sites);
  const candidates = explainCandidates(core, steering, siteByEndpoint);

  const sharing = explainSharing(core, plannedId, region);
  const candidateIds = new Set(steering.candidates.map(({ endpoint }) => endpoint));
  const dropped = [...siteByEndpoint].filter(([id]) => !candidateIds.has(id));
  const latencies = listComparedLatencies(core, plannedId, region);
  return {
    candidates,
    /** The map's list of resolvers has located the client, so the file is named. */
    ...(steering.layer === "resolvers" && resolverFile !== undefined ? { list: resolverFile } : {}),
    ...(sharing === undefined ? {} : { shared: sharing }),
    ...(steering.branch !== undefined && { shares: explainBranches(core, steering, region) }),
    sites: annotateSites(core, ranking, { regionName: steering.region, candidateIds, latencies }),
    dropped: explainDropped(core, dropped, findPassedPool),
    ...(plan &&
      !isHidden(plannedId) && { destination: describeRegionDestination(core, record!, region) }),
  };
}

type Ranking = ReturnType<typeof rankSites>;

/**
 * Finds the plan of a region, its sites in order, and the groups that the plan does not use.
 * `plannedId` is the id of a policy or branch. In the result, `region` is the index of the region,
 * or -1 if it is unknown.
 */
function rankSites(core: CoreView, plannedId: string, regionName: Steering["region"]) {
  const { groups, strengths } = core.planned;
  // `record` is the core's state of the policy, and `structure` its part that does not depend on
  // health.
  const record = core.policies.get(plannedId);
  const structure = record?.structure;
  const region = structure?.regions.findIndex((candidate) => candidate.name === regionName) ?? -1;
  const plan = record?.plans[region];

  const regionStructure = structure?.regions[region];
  // The groups that are down for the clients of this region only.
  const absent = regionStructure && findAbsentGroups(regionStructure, strengths);
  const sites =
    structure === undefined || region < 0
      ? []
      : explainSites(structure, region, applyAbsences(strengths, absent));

  // `plan.left` has the groups of the best POPs that the option `skip` leaves out. With scores, the
  // order of the sites is a different one, and it does not apply. `plan.by` is the policy whose
  // options apply, if this one refers to others.
  const leftOutGroups =
    plan === undefined || isScored(plan.by ?? structure!.policy) ? null : plan.left;
  const passedPools = plan === undefined ? [] : listPassedPools(plan, core.planned);
  /**
   * A pool is passed over if less than its `minUpRatio` is up. If that holds for the pool of this
   * site, returns the group of the whole pool.
   */
  const findPassedPool = (siteGroup: number) =>
    passedPools.find((poolGroup) =>
      groups[poolGroup]!.endpoints.includes(groups[siteGroup]!.endpoints[0]!),
    );

  return { record, region, plan, sites, absent, leftOutGroups, findPassedPool };
}

/** Maps each endpoint to the first site that has it. */
function indexSitesByEndpoint(
  core: CoreView,
  sites: readonly ExplainedSite[],
): ReadonlyMap<string, ExplainedSite> {
  const { endpoints, groups } = core.planned;
  const siteByEndpoint = new Map<string, ExplainedSite>();
  // In reverse order, so that earlier sites overwrite later ones.
  for (const site of sites.toReversed()) {
    for (const index of groups[site.group]!.endpoints)
      siteByEndpoint.set(endpoints.endpoints[index]!.id, site);
  }
  return siteByEndpoint;
}

/** Adds to each candidate its health and the rank of its site. */
function explainCandidates(
  core: CoreView,
  steering: Steering,
  siteByEndpoint: ReadonlyMap<string, ExplainedSite>,
) {
  const { endpoints } = core.planned;
  return annotateHostMembers(steering.candidates, endpoints).map((candidate) => {
    const site = siteByEndpoint.get(candidate.endpoint);
    const notes = [describeHealth(core, candidate.endpoint), ...candidate.notes];
    return { ...candidate, rank: site?.rank ?? candidate.rank, notes };
  });
}

interface SiteContext {
  readonly regionName: Steering["region"];
  readonly candidateIds: ReadonlySet<string>;
  readonly latencies: ReturnType<typeof listComparedLatencies>;
}

/** Adds to each site its latency, whether it serves the client, and the reasons why it may not. */
function annotateSites(
  core: CoreView,
  { sites, absent, leftOutGroups, findPassedPool }: Ranking,
  { regionName, candidateIds, latencies }: SiteContext,
) {
  const { endpoints, groups, strengths } = core.planned;
  return sites.map(({ group, ...site }) => ({
    ...site,
    ...latencies.get(site.pop ?? ""),
    serves: groups[group]!.endpoints.some((index) =>
      candidateIds.has(endpoints.endpoints[index]!.id),
    ),
    ...(leftOutGroups?.has(group) ? { leftOut: true } : {}),
    ...(findPassedPool(group) === undefined ? {} : { belowMinUpRatio: true }),
    ...(absent?.has(group) ? { downHere: true } : {}),
    /** Browsers in this region report that they cannot reach the site. */
    ...(strengths[group]!.absent?.[browsersPlace(stripProvider(regionName))]
      ? { unreached: true }
      : {}),
  }));
}

/** Explains why endpoints are not candidates, beginning with those of the best-ranked sites. */
function explainDropped(
  core: CoreView,
  dropped: [endpoint: string, site: ExplainedSite][],
  findPassedPool: (group: number) => number | undefined,
) {
  const { endpoints } = core.planned;
  return dropped
    .sort(([, a], [, b]) => a.rank - b.rank)
    .slice(0, DROPPED_MAX)
    .map(([endpoint, site]) => {
      const { pop } = endpoints.endpoints[endpoints.at.get(endpoint)!]!;
      const health = describeHealth(core, endpoint);
      const poolGroup = findPassedPool(site.group);
      const cause =
        poolGroup === undefined ? "" : `; ${describePassedPool(core.planned, poolGroup)}`;
      return {
        endpoint,
        why: `${describeSiteRank(site)}; ${health}${cause}`,
        pop: pop.id,
        health,
        ...findHealthFacts(core, endpoint),
      };
    });
}

/**
 * Describes an endpoint's health. A probed endpoint also gets the number of probes that it needs
 * or, if its state is forced, the status that its probes alone would give.
 */
function describeHealth(core: CoreView, id: string): string {
  const { endpoints, verdicts } = core.planned;
  // `verdicts` has the final health of each endpoint, and `byProbes` that by its probes alone. Each
  // has its own numbering of the endpoints, which `at` gives.
  const { byProbes, endpoints: probedIndex, targets: probeTargets } = servingConfiguration(core);
  const verdict = verdicts[endpoints.at.get(id) ?? -1];
  if (verdict === undefined) return "unknown";

  const text = verdict.reason === "" ? verdict.status : `${verdict.status}: ${verdict.reason}`;
  const endpointTargets = probeTargets.endpoints.get(id);
  if (!isProbed(endpointTargets))
    return `${text}, ${endpointTargets?.observed ? "only observed" : "not probed"}`;

  const probeVerdict = byProbes[probedIndex.at.get(id) ?? -1];
  return verdict.forced === null || probeVerdict === undefined
    ? text +
        (endpointTargets?.upMin === undefined
          ? ""
          : `; needs ${endpointTargets.upMin} of its probes`)
    : `${text}; according to its probes ${probeVerdict.status}`;
}

type HealthFacts = Pick<Explained["dropped"][number], "status" | "reason" | "decidedBy">;

/** Returns the main facts of `describeHealth` as fields, for programs. */
function findHealthFacts(core: CoreView, id: string): HealthFacts {
  const { endpoints, verdicts } = core.planned;
  const verdict = verdicts[endpoints.at.get(id) ?? -1];
  if (verdict === undefined) return {};

  const { status, reason, forced } = verdict;
  // "order" means that a forced state decides.
  if (forced?.state === status) return { status, reason: forcedText(forced), decidedBy: "order" };
  const isByProbes =
    forced === null && isProbed(servingConfiguration(core).targets.endpoints.get(id));
  return { status, reason, ...(isByProbes && { decidedBy: "probes" }) };
}

/**
 * Whether any probe decides the health of one of its address families, or of the whole endpoint.
 */
function isProbed(endpointTargets: EndpointTargets | undefined): boolean {
  return (
    [endpointTargets?.v4, endpointTargets?.v6, endpointTargets?.whole].flatMap((keys) => keys ?? [])
      .length > 0
  );
}

type ExplainedBranch = NonNullable<NonNullable<ExplainDocument["steering"]>["shares"]>[number];

/**
 * Lists all branches at each split by shares on the client's way through the policy, and marks
 * those that it took.
 */
function explainBranches({ policies }: CoreView, { policy, branch }: Steering, region: number) {
  // The id of a branch is a path. A branch was taken if its id is that of the client's branch, or a
  // prefix of it.
  const isPicked = (id: string): boolean => `${branch}/`.startsWith(`${id}/`);
  const listBranches = (branches: readonly RegionBranch[] = []): ExplainedBranch[] =>
    branches.flatMap(({ id, share, state, plan }, i) => {
      // The fraction of the clients that this branch gets for IPv4, IPv6 or other types.
      const partOf = (flag: number): number => computeBranchParts(branches, flag)[i]!;
      const { V4, V6, OTHER } = endpointFlags;
      const parts = { partV4: partOf(V4), partV6: partOf(V6), partOther: partOf(OTHER) };
      const why = `${wayOfBranch(id)} ${BRANCH_WORDS[state]}${share === 0 ? ", as a standby" : ""}`;
      const explained = { branch: id, share, ...parts, state, why, picked: isPicked(id) };
      return [explained, ...(explained.picked ? listBranches(plan.branches) : [])];
    });
  return listBranches(policies.get(policy)?.plans[region]?.branches);
}

/**
 * Explains how load or scores divide the region's clients among POPs. Returns undefined if they
 * have moved none.
 */
function explainSharing(core: CoreView, id: string, region: number) {
  const { planned, policies } = core;
  const record = policies.get(id);
  // A policy has rules in `match`, and `lineOf` gives the line of rules that applies to a region.
  // `moved` has the shares that differ from the plan, by line and then by region.
  const sharing = record?.moved?.[record.structure.lineOf[region]!]?.get(region);
  if (record === undefined || sharing === undefined) return undefined;

  const fullnessOf = createFullnessReader(core);
  const pops = sharing.shares.map(({ group, part }) => ({
    pop: planned.groups[group]!.pop!.id,
    part,
    ...fullnessOf(group),
  }));
  return { by: describeSharingMethod(record.plans[region]!.by ?? record.structure.policy), pops };
}

function describeSiteRank({ rank, distanceKm, standby, otherRow }: ExplainedSite): string {
  const how = distanceKm === null ? "by weight" : `${distanceKm} km`;
  const last = otherRow ? ", last resort" : "";
  return `rank ${rank}, ${how}${standby ? ", standby of weight 0" : ""}${last}`;
}

function parseSubnet(
  text: string,
): { family: 1 | 2; source: number; scope: 0; address: Uint8Array } | "bad" {
  const [addressText, bitsText, more] = text.split("/");
  const address = addressFromText(addressText ?? "");
  if (address === null || more !== undefined) return "bad";

  const bitsMax = address.length * 8;
  const bits = bitsText === undefined ? bitsMax : Number(bitsText);
  if (!Number.isInteger(bits) || bits < 0 || bits > bitsMax || bitsText === "") return "bad";

  // The bits after the prefix are cleared, because people often type a host address. The mask has
  // as many leading ones as this octet has bits of the prefix: 0xf0 for 4.
  const network = address.map(
    (octet, i) => octet & (0xff00 >> Math.min(8, Math.max(0, bits - i * 8))),
  );
  // The families of ECS: 1 is IPv4, and 2 is IPv6.
  return { family: address.length === 4 ? 1 : 2, source: bits, scope: 0, address: network };
}

/**
 * An endpoint with a host name has a member endpoint for each address. Members get a note on the
 * weight that they share. The host endpoint is left out, unless it could be picked itself.
 */
function annotateHostMembers(candidates: Steering["candidates"], { endpoints, at }: EndpointIndex) {
  // `parent` is the index of a member's host endpoint. Other endpoints have none.
  const hostOf = (id: string) => endpoints[endpoints[at.get(id) ?? -1]?.parent ?? -1];
  const hosts = new Set(candidates.map(({ endpoint }) => hostOf(endpoint)?.id));
  return candidates.flatMap((candidate) => {
    // `kept` means that the candidate was available to be picked.
    if (hosts.has(candidate.endpoint) && !candidate.kept) return [];
    const host = hostOf(candidate.endpoint);
    const notes = host ? [`shares the weight ${host.endpoint.weight} of ${host.id}`] : [];
    return [{ ...candidate, notes }];
  });
}
