// SPDX-License-Identifier: Apache-2.0
/**
 * Combines the configuration in force with a *staged* revision, which is being rolled out to only a
 * share of the clients. Both go into one table, and a hash of the client selects one
 * (src/serving/answer/pick.ts D5).
 *
 * Policies are staged, together with the pools, maps, probes, sources and loads that they use. A
 * resource that differs is added beside the version in force, under another id (staged-id.ts).
 * Equal resources are shared.
 *
 * Invariants
 *   S1  Clients outside the share get exactly the answers of the configuration in force.
 *   S2  Settings that cannot differ by the client's address are not staged, and take effect with
 *       the whole revision: records of zones, which names are steered by which policy, and the
 *       place, capacity and state of POPs.
 *   S3  A policy, a pool or a map that differs only in its id picks the same endpoints for a
 *       client, because hashes use the plain id. So no staged client moves when the rollout
 *       completes.
 */
import { sameValue } from "../../base/common/same-value.ts";
import { stagedId } from "../../base/common/staged-id.ts";
import { policyIdFromEntry } from "./chain.ts";
import type { DesiredState, GeoMap, Policy, Pool } from "./types.ts";
import type { DiscoverySource } from "./types-sources.ts";

/** A revision for a part of the clients. */
export interface Staged {
  readonly revision: number;
  readonly state: DesiredState;
  /** 256ths of the clients, 1..255. */
  readonly share: number;
}

/** The message for a change by API that cannot go into the staged revision. */
export const lostToRolloutText = (cause: string): string =>
  `the revision that is being rolled out ${cause}: this change lasts only until the rollout is complete`;

export interface WithStaged {
  readonly state: DesiredState;
  /** Policies that differ, by their plain ids. */
  readonly policies: readonly string[];
}

interface Resource {
  readonly id: string;
}

type Kind = "policies" | "pools" | "maps" | "probes" | "loads" | "sources" | "pops";

/** Collects the staged resources of one kind that the result needs. */
interface StagedSection<T extends Resource> {
  /**
   * Returns the id of the staged version in the result, and adds that version if it differs or is
   * new.
   */
  take(id: string): string;
  readonly added: readonly T[];
}

/**
 * Returns the configuration in force, `before`, plus the staged versions. Each changed policy
 * points to its staged version in `staged`.
 */
export function withStaged(before: DesiredState, { revision, state, share }: Staged): WithStaged {
  const { pops, probes, loads, maps, sources, pools, policies } = createStagedSections(
    before,
    state,
    revision,
  );
  const changed = takeChangedPolicies(before, state, policies);

  const inForce = before.policies.map((policy) => {
    const stagedPolicyId = changed.get(policy.id);
    return stagedPolicyId === undefined
      ? policy
      : { ...policy, staged: { policy: stagedPolicyId, share } };
  });

  return {
    policies: [...changed.keys()],
    state: {
      ...before,
      pops: mergeAdded(before.pops, pops),
      pools: mergeAdded(before.pools, pools),
      probes: mergeAdded(before.probes, probes),
      loads: mergeAdded(before.loads ?? [], loads),
      ...(sources.added.length > 0 && { sources: mergeAdded(before.sources ?? [], sources) }),
      maps: mergeAdded(before.maps, maps),
      policies: mergeAdded(inForce, policies),
    },
  };
}

/**
 * Creates a section for each kind. `before` is the configuration in force, and `state` the staged
 * one. To *take* a resource is to put its staged version into the result, which also takes those
 * that it refers to.
 */
function createStagedSections(before: DesiredState, state: DesiredState, revision: number) {
  const sectionFor = <T extends Resource>(
    kind: Kind,
    adapt: (one: T) => T = (one) => one,
  ): StagedSection<T> =>
    createStagedSection(
      toMapById((before[kind] ?? []) as unknown as readonly T[]),
      toMapById((state[kind] ?? []) as unknown as readonly T[]),
      revision,
      adapt,
    );

  const pops = sectionFor("pops");
  const probes = sectionFor("probes");
  const loads = sectionFor("loads");

  // A POP that both revisions have is taken from the configuration in force (S2).
  const popsInForce = new Set(before.pops.map(({ id }) => id));
  const newPops = new Set(state.pops.map(({ id }) => id).filter((id) => !popsInForce.has(id)));
  const takePop = (id: string | null): void => {
    if (id !== null && newPops.has(id)) pops.take(id);
  };

  const maps: StagedSection<GeoMap> = sectionFor("maps", (map) => {
    // A network rule may be located at a POP, even at one without endpoints.
    for (const { location } of [...map.networks, ...map.asns]) takePop(location);
    return map;
  });
  const sources: StagedSection<DiscoverySource> = sectionFor("sources", (source) => {
    // A label may name any POP.
    for (const pop of newPops) takePop(pop);
    return source;
  });

  const pools: StagedSection<Pool> = sectionFor("pools", (pool) => {
    for (const { pop } of pool.endpoints) takePop(pop);
    const load = pool.load ? { load: loads.take(pool.load) } : {};
    const discover = pool.discover && { discover: pool.discover.map(sources.take) };
    const discovery = { ...discover, ...stageAllowAddresses(pool, before, state) };
    return { ...withProbes(pool, probes.take), ...load, ...discovery };
  });

  const policies: StagedSection<Policy> = sectionFor("policies", (policy) => ({
    ...policy,
    map: maps.take(policy.map),
    match: policy.match.map((row) => ({ ...row, pools: row.pools.map(takePoolOrPolicy) })),
  }));
  const takePoolOrPolicy = (entry: string): string => {
    const policyId = policyIdFromEntry(entry);
    return policyId === null ? pools.take(entry) : `policy:${policies.take(policyId)}`;
  };

  return { pops, probes, loads, maps, sources, pools, policies };
}

/**
 * Takes the policies that both revisions have. Returns the staged id of each that differs, by its
 * plain id.
 */
function takeChangedPolicies(
  before: DesiredState,
  state: DesiredState,
  policies: StagedSection<Policy>,
): ReadonlyMap<string, string> {
  const staged = toMapById(state.policies);
  const changed = new Map<string, string>();
  for (const { id } of before.policies) {
    const resultId = staged.has(id) ? policies.take(id) : id;
    if (resultId !== id) changed.set(id, resultId);
  }
  return changed;
}

function mergeAdded<T extends Resource>(
  inForce: readonly T[],
  { added }: { added: readonly Resource[] },
) {
  return [...inForce, ...(added as readonly T[])].sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Replaces the ids of probes, also those of single endpoints. */
function withProbes(pool: Pool, take: (id: string) => string): Pool {
  const endpoints = pool.endpoints.map((endpoint) =>
    endpoint.probes === undefined ? endpoint : { ...endpoint, probes: endpoint.probes.map(take) },
  );
  return { ...pool, endpoints, probes: pool.probes.map(take) };
}

/**
 * If `allowAddresses` differs in the staged revision, a pool that gets addresses from outside
 * carries its own copy.
 */
function stageAllowAddresses(
  pool: Pool,
  before: DesiredState,
  { allowAddresses = [] }: DesiredState,
) {
  // Truthy if the pool has discovery sources, or an endpoint that is given by name.
  const hasLookups = pool.discover ?? pool.endpoints.some(({ host, target }) => host ?? target);
  // False if no copy is needed; spreading it adds nothing.
  return (
    hasLookups && !sameValue(before.allowAddresses ?? [], allowAddresses) && { allowAddresses }
  );
}

/**
 * `adapt` rewrites the references of a resource, and so also takes the resources that it refers to.
 */
function createStagedSection<T extends Resource>(
  before: ReadonlyMap<string, T>,
  staged: ReadonlyMap<string, T>,
  revision: number,
  adapt: (resource: T) => T,
): StagedSection<T> {
  const taken = new Map<string, string>();
  const added: T[] = [];
  return {
    added,
    take(id) {
      const cachedId = taken.get(id);
      if (cachedId !== undefined) return cachedId;

      const adapted = adapt(staged.get(id)!);
      const inForce = before.get(id);
      // A new resource keeps its id and is added. An equal one is shared. One that differs is added
      // under an id such as `www~12`. References are rewritten first, so a policy differs if one of
      // its pools does.
      const resultId =
        inForce === undefined || sameValue(inForce, adapted) ? id : stagedId(id, revision);
      taken.set(id, resultId);
      if (inForce === undefined || resultId !== id) added.push({ ...adapted, id: resultId });
      return resultId;
    },
  };
}

function toMapById<T extends Resource>(list: readonly T[]): ReadonlyMap<string, T> {
  return new Map(list.map((resource) => [resource.id, resource]));
}
