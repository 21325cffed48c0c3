// SPDX-License-Identifier: Apache-2.0
/**
 * Numbers all endpoints of a configuration, and lists those of each pool by POP. The rules of
 * steering refer to an endpoint by this index.
 *
 * The order is that of the table: `pool/endpoint` sorted by UTF-16 code units, whatever the order
 * of the pools, so that an endpoint's index is the same on every node (`Steering.endpoints`).
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { assert } from "../../base/common/assert.ts";
import { hashLabel, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import { getOrCompute, indexById, remembered } from "../../base/common/remembered.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { DelayRule } from "../health/delay.ts";
import type { DesiredState, Endpoint, Pool, Pop } from "../resource/types.ts";

export interface IndexedEndpoint {
  /** `pool/endpoint`. */
  readonly id: string;
  readonly pool: string;
  readonly pop: Pop;
  readonly endpoint: Endpoint;
  /**
   * For a member (a resolved address) of a host endpoint: the index of the configured endpoint,
   * which has the weight and the load.
   */
  readonly parent?: number;
}

/** Endpoints of one pool in one POP, as indices into `EndpointIndex.endpoints`, ascending. */
export interface PoolSite {
  readonly pop: Pop;
  readonly endpoints: readonly number[];
}

/**
 * The sites of a pool, sorted by POP id. `service` has the endpoints with a weight, and `standby`
 * those of weight 0.
 */
export interface IndexedPool {
  readonly service: readonly PoolSite[];
  readonly standby: readonly PoolSite[];
  /** Part of their capacity up to which its sites are filled before clients go farther. */
  readonly targetRatio: number;
  /** If less than this part of its weight is up, the pool is tried after the next pools. */
  readonly minUpRatio: number;
  /** When its endpoints leave and return; null: at once. */
  readonly delay: DelayRule | null;
  /** Its endpoints are asked for their load. */
  readonly hasLoad: boolean;
}

/** The default of a pool's `targetRatio`. */
const TARGET_RATIO = 0.7;

/** The endpoints of one configuration. */
export interface EndpointIndex {
  readonly endpoints: readonly IndexedEndpoint[];
  /** By pool id. */
  readonly pools: ReadonlyMap<string, IndexedPool>;
  /** Index by `pool/endpoint`. */
  readonly at: ReadonlyMap<string, number>;
  /** All POPs, sorted by id. */
  readonly pops: readonly Pop[];
}

/** Cached, so that all that follows from an index survives a change of policies. */
export function indexEndpoints({
  pools,
  pops,
}: Pick<DesiredState, "pools" | "pops">): EndpointIndex {
  return getOrCompute(findIndices(pools), pops, () => buildIndex({ pools, pops }));
}

const findIndices = remembered((_: readonly Pool[]) => new WeakMap<object, EndpointIndex>());

/** Returns a function that lists the endpoints of a pool. It is cached, since most changes touch one pool. */
const createEndpointLister = remembered((pops: readonly Pop[]) =>
  remembered((pool: Pool) =>
    pool.endpoints.map((endpoint): IndexedEndpoint => {
      const pop = indexById(pops).get(endpoint.pop);
      assert(pop !== undefined, "an endpoint has a POP");
      return { id: `${pool.id}/${endpoint.id}`, pool: pool.id, pop, endpoint };
    }),
  ),
);

function buildIndex(state: Pick<DesiredState, "pools" | "pops">): EndpointIndex {
  const endpoints = state.pools.flatMap((pool) => createEndpointLister(state.pops)(pool));
  endpoints.sort((a, b) => (a.id < b.id ? -1 : 1));

  const at = new Map<string, number>();
  for (let index = 0; index < endpoints.length; index += 1) at.set(endpoints[index]!.id, index);
  endpoints.forEach((entry, index) => {
    // A member, which is an address that a host name resolved to, points to its configured
    // endpoint.
    const written = writtenId(entry);
    if (written !== entry.id) endpoints[index] = { ...entry, parent: at.get(written)! };
  });

  const members = Map.groupBy(endpoints.keys(), (index) => endpoints[index]!.pool);
  const pools = new Map(
    state.pools.map((pool) => {
      const { id, targetRatio = TARGET_RATIO, minUpRatio = 0 } = pool;
      const poolEndpoints = members.get(id) ?? [];
      const hasWeight = (index: number): boolean => endpoints[index]!.endpoint.weight > 0;
      const isStandby = (index: number): boolean => !hasWeight(index);
      const service = groupByPop(poolEndpoints.filter(hasWeight), endpoints);
      const standby = groupByPop(poolEndpoints.filter(isStandby), endpoints);
      const [delay, hasLoad] = [buildDelayRule(pool), Boolean(pool.load)];
      return [id, { service, standby, targetRatio, minUpRatio, delay, hasLoad }];
    }),
  );

  return {
    endpoints,
    pools,
    at,
    pops: [...state.pops].sort((a, b) => (a.id < b.id ? -1 : 1)),
  };
}

/**
 * The `pool/endpoint` that the operator has configured: that of the host endpoint for a member,
 * otherwise its own.
 */
export function writtenId({ id, pool, endpoint: { from } }: IndexedEndpoint): string {
  return from !== undefined && "endpoint" in from ? `${pool}/${from.endpoint}` : id;
}

/**
 * Lists the endpoints that the operator sees. The hidden ones of ALIAS records sort last, so the
 * indices stay valid.
 */
export function listVisibleEndpoints({ endpoints }: EndpointIndex): readonly IndexedEndpoint[] {
  const end = endpoints.findLastIndex(({ id }) => !isHidden(id)) + 1;
  return end === endpoints.length ? endpoints : endpoints.slice(0, end);
}

/**
 * Null if the pool has no delays, or no probes: without probes nothing is ever down. With `manual`,
 * an endpoint that has left service returns only by a command.
 */
function buildDelayRule(pool: Pool): DelayRule | null {
  const { failoverDelaySecs = 0, failbackDelaySecs = 0, manualResume: manual = false } = pool;
  if (failoverDelaySecs + failbackDelaySecs === 0 && !manual) return null;
  if (pool.probes.length === 0 && !pool.endpoints.some(({ probes }) => probes?.length)) return null;
  return { failoverMs: failoverDelaySecs * 1000, failbackMs: failbackDelaySecs * 1000, manual };
}

/** What an endpoint can answer with: V4, V6 and OTHER of endpointFlags. */
export function findEndpointFamilies({ v4, v6, target, records }: Endpoint): number {
  return (
    (v4 === null ? 0 : endpointFlags.V4) |
    (v6 === null ? 0 : endpointFlags.V6) |
    (target === null && records === undefined ? 0 : endpointFlags.OTHER)
  );
}

function groupByPop(indices: readonly number[], endpoints: readonly IndexedEndpoint[]): PoolSite[] {
  const sites = Map.groupBy(indices, (index) => endpoints[index]!.pop);
  return [...sites]
    .map(([pop, members]) => ({ pop, endpoints: members }))
    .sort((a, b) => (a.pop.id < b.pop.id ? -1 : 1));
}

const encoder = new TextEncoder();

/** A name's hash for choices among equals. Signed 32 bits, unmixed. */
export function textHash(text: string): number {
  const octets = encoder.encode(text);
  return hashLabel(NAME_HASH_ROOT, octets, 0, octets.length);
}
