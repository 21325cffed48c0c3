// SPDX-License-Identifier: Apache-2.0
/**
 * Explains why the control core gives the clients of a region their endpoints: the order of POPs,
 * health, and the sharing of load. explainer.ts adds this to the answer of the kernel.
 *
 * Words:
 *   site        the endpoints of one pool at one POP
 *   group       a numbered set of endpoints: a site, or a whole pool
 *   strength    which endpoints of a group serve now, and with which weight
 *   plan        the groups that the clients of one region get from one policy
 *   candidate   an endpoint from which the kernel picks; the policy's other endpoints are *dropped*
 *   branch      one of the ways among which a policy splits its clients by shares
 *   thin pool   a pool that is passed over, because less than its `minUpRatio` is up
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { stripProvider } from "../../base/common/provider-region.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { explain } from "../../serving/answer/explain.ts";
import type { ExplainDocument } from "../../state/documents/documents.ts";
import { browsersPlace } from "../../steering/health/verdict.ts";
import { createFullnessReader, listComparedLatencies } from "../../steering/planning/balance.ts";
import {
  BRANCH_WORDS,
  describeSharingMethod,
} from "../../steering/planning/destination-reasons.ts";
import { describeRegionDestination } from "../../steering/planning/destinations.ts";
import { describePassedPool, listPassedPools } from "../../steering/planning/in-service.ts";
import { wayOfBranch } from "../../steering/resource/shares.ts";
import { applyAbsences, findAbsentGroups } from "../../steering/rules/absent.ts";
import type { EndpointIndex } from "../../steering/rules/endpoints.ts";
import { type ExplainedSite, explainSites } from "../../steering/rules/explain.ts";
import { computeBranchParts } from "../../steering/rules/forks.ts";
import type { PolicyStructure } from "../../steering/rules/lines.ts";
import { findPlanAt, planAt } from "../../steering/rules/plan-vectors.ts";
import { isScored } from "../../steering/rules/preferences.ts";
import type { RegionBranch, RegionPlan } from "../../steering/rules/region-plan.ts";
import type { CoreView } from "../core/state.ts";
import { describeHealth, findHealthFacts } from "./explain-health.ts";

type Steering = NonNullable<ReturnType<typeof explain>["steering"]>;

/** The most endpoints that are listed as dropped, that is, as not being candidates. */
const DROPPED_MAX = 100;

/**
 * Adds what the control plane knows about the client's region: the ranking of the sites, the health
 * of each candidate, and why other endpoints are dropped.
 */
export function explainPlanning(core: CoreView | null, steering: Steering) {
  if (core === null) {
    const candidates = steering.candidates.map((candidate) => ({ ...candidate, notes: [] }));
    return { candidates, sites: [], dropped: [] };
  }

  const resolverFile = core.desired.maps.find(({ id }) => id === steering.map)?.resolverFile;
  const isLocatedByResolverFile = steering.layer === "resolvers" && resolverFile !== undefined;
  // A policy with shares has a separate plan for each branch.
  const plannedId = steering.branch ?? steering.policy;
  const ranking = rankSites(core, plannedId, steering.region);
  const { policyState, region, plan, findThinPool } = ranking;

  const siteByEndpoint = indexSitesByEndpoint(core, ranking.sites);
  const candidates = explainCandidates(core, steering, siteByEndpoint);

  const loadSharing = explainLoadSharing(core, plannedId, region);
  const candidateIds = new Set(steering.candidates.map(({ endpoint }) => endpoint));
  const dropped = [...siteByEndpoint].filter(([id]) => !candidateIds.has(id));
  const latencies = listComparedLatencies(core, plannedId, region);
  return {
    candidates,
    ...(isLocatedByResolverFile && { list: resolverFile }),
    ...(loadSharing !== undefined && { shared: loadSharing }),
    ...(steering.branch !== undefined && { shares: explainBranches(core, steering, region) }),
    sites: annotateSites(core, ranking, { regionName: steering.region, candidateIds, latencies }),
    dropped: explainDropped(core, dropped, findThinPool),
    ...(plan &&
      !isHidden(plannedId) && {
        destination: describeRegionDestination(core, policyState!, region),
      }),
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
  const policyState = core.policies.get(plannedId);
  const structure = policyState?.structure;
  const region = structure?.regions.findIndex((candidate) => candidate.name === regionName) ?? -1;
  const plan = findPlanAt(policyState?.plans, region);

  const regionStructure = structure?.regions[region];
  // A group may be down for this region alone, and still serve others.
  const groupsDownHere = regionStructure && findAbsentGroups(regionStructure, strengths);
  const sites =
    structure === undefined || region < 0
      ? []
      : explainSites(structure, region, applyAbsences(strengths, groupsDownHere));

  const skippedGroups = plan && findSkippedGroups(plan, structure!);
  const thinPools = plan === undefined ? [] : listPassedPools(plan, core.planned);
  /** Returns the group of the site's whole pool, if that pool is thin. */
  const findThinPool = (siteGroup: number) =>
    thinPools.find((poolGroup) =>
      groups[poolGroup]!.endpoints.includes(groups[siteGroup]!.endpoints[0]!),
    );

  return { policyState, region, plan, sites, groupsDownHere, skippedGroups, findThinPool };
}

/**
 * Returns the groups of the best POPs, which the option `skip` leaves out. It returns none if
 * scores order the POPs, because other POPs may then be the best.
 */
function findSkippedGroups(plan: RegionPlan, structure: PolicyStructure) {
  return isScored(findDecidingPolicy(plan, structure)) ? undefined : plan.left;
}

/** Returns the policy whose options apply to a plan: its own, or one that its own refers to. */
function findDecidingPolicy(plan: RegionPlan, structure: PolicyStructure) {
  return plan.by ?? structure.policy;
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

/**
 * An endpoint with a host name has a member endpoint for each address. Members get a note on the
 * weight that they share. The host endpoint is left out, unless it could be picked itself.
 */
function annotateHostMembers(candidates: Steering["candidates"], { endpoints, at }: EndpointIndex) {
  // `parent` is the index of a member's host endpoint. Other endpoints have none.
  const hostOf = (id: string) => endpoints[endpoints[at.get(id) ?? -1]?.parent ?? -1];
  const hosts = new Set(candidates.map(({ endpoint }) => hostOf(endpoint)?.id));
  return candidates.flatMap((candidate) => {
    const { kept: canBePicked } = candidate;
    if (hosts.has(candidate.endpoint) && !canBePicked) return [];
    const host = hostOf(candidate.endpoint);
    const notes = host ? [`shares the weight ${host.endpoint.weight} of ${host.id}`] : [];
    return [{ ...candidate, notes }];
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
  { sites, groupsDownHere, skippedGroups, findThinPool }: Ranking,
  { regionName, candidateIds, latencies }: SiteContext,
) {
  const { endpoints, groups, strengths } = core.planned;
  // `absent` lists the places for which a group is down. Browsers report for a region, such as "EU/DE", which also
  // applies to its providers, such as "EU/DE AS3320".
  const isUnreachedByBrowsers = (group: number) =>
    strengths[group]!.absent?.[browsersPlace(stripProvider(regionName))];
  return sites.map(({ group, ...site }) => ({
    ...site,
    ...latencies.get(site.pop ?? ""),
    serves: groups[group]!.endpoints.some((index) =>
      candidateIds.has(endpoints.endpoints[index]!.id),
    ),
    ...(skippedGroups?.has(group) ? { leftOut: true } : {}),
    ...(findThinPool(group) === undefined ? {} : { belowMinUpRatio: true }),
    ...(groupsDownHere?.has(group) ? { downHere: true } : {}),
    ...(isUnreachedByBrowsers(group) ? { unreached: true } : {}),
  }));
}

/** Explains why endpoints are not candidates, beginning with those of the best-ranked sites. */
function explainDropped(
  core: CoreView,
  dropped: [endpoint: string, site: ExplainedSite][],
  findThinPool: (group: number) => number | undefined,
) {
  const { endpoints } = core.planned;
  return dropped
    .sort(([, a], [, b]) => a.rank - b.rank)
    .slice(0, DROPPED_MAX)
    .map(([endpoint, site]) => {
      const { pop } = endpoints.endpoints[endpoints.at.get(endpoint)!]!;
      const health = describeHealth(core, endpoint);
      const thinPool = findThinPool(site.group);
      const cause = thinPool === undefined ? "" : `; ${describePassedPool(core.planned, thinPool)}`;
      return {
        endpoint,
        why: `${describeSiteRank(site)}; ${health}${cause}`,
        pop: pop.id,
        health,
        ...findHealthFacts(core, endpoint),
      };
    });
}

function describeSiteRank(site: ExplainedSite): string {
  const { rank, distanceKm, standby, otherRow: isLastResort } = site;
  const words = [`rank ${rank}`, distanceKm === null ? "by weight" : `${distanceKm} km`];
  if (standby) words.push("standby of weight 0");
  if (isLastResort) words.push("last resort");
  return words.join(", ");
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
  return listBranches(findPlanAt(policies.get(policy)?.plans, region)?.branches);
}

/**
 * Explains how load or scores divide the region's clients among POPs. Returns undefined if they
 * have moved none.
 */
function explainLoadSharing(core: CoreView, id: string, region: number) {
  const { planned, policies } = core;
  const policyState = policies.get(id);
  if (policyState === undefined) return undefined;

  const { structure, plans, moved: sharingByMatchRule } = policyState;
  const matchRule = structure.lineOf[region]!;
  const sharing = sharingByMatchRule?.[matchRule]?.get(region);
  if (sharing === undefined) return undefined;

  const fullnessOf = createFullnessReader(core);
  const pops = sharing.shares.map(({ group, part }) => ({
    pop: planned.groups[group]!.pop!.id,
    part,
    ...fullnessOf(group),
  }));
  return { by: describeSharingMethod(findDecidingPolicy(planAt(plans, region), structure)), pops };
}
