// SPDX-License-Identifier: Apache-2.0
/**
 * All endpoints of a configuration in one order, and the endpoints of a pool by their position in
 * it.
 *
 * The order is that of the table: `pool/endpoint` sorted by UTF-16 code units, whatever the order
 * of the pools, so that an endpoint's index is the same on every node (`Steering.endpoints`).
 */
import { isHidden } from "../../base/common/alias-id.ts";
import { assert } from "../../base/common/assert.ts";
import { hashLabel, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { DelayRule } from "../health/delay.ts";
import type { DesiredState, Endpoint, Pool, Pop } from "../resource/types.ts";

export interface IndexedEndpoint {
  /** `pool/endpoint`. */
  readonly id: string;
  readonly pool: string;
  readonly pop: Pop;
  readonly endpoint: Endpoint;
  /** Of a member of a host endpoint: the index of the written one, which has the weight and the load. */
  readonly parent?: number;
}

/** Endpoints of one pool in one POP, as indices into `EndpointIndex.endpoints`, ascending. */
export interface PoolSite {
  readonly pop: Pop;
  readonly endpoints: readonly number[];
}

/** The sites of a pool by POP id: of the endpoints in service, and of those of weight 0. */
export interface IndexedPool {
  readonly service: readonly PoolSite[];
  readonly standby: readonly PoolSite[];
  /** Part of their capacity up to which its sites are filled before clients go farther. */
  readonly targetRatio: number;
  /** With a smaller part of its weight up it serves after the next pools. */
  readonly minUpRatio: number;
  /** When its endpoints leave and return; null: at once. */
  readonly delay: DelayRule | null;
}

const TARGET_RATIO = 0.7;

export interface EndpointIndex {
  readonly endpoints: readonly IndexedEndpoint[];
  /** By pool id. */
  readonly pools: ReadonlyMap<string, IndexedPool>;
  /** Index by `pool/endpoint`. */
  readonly at: ReadonlyMap<string, number>;
  /** All POPs, sorted by id. */
  readonly pops: readonly Pop[];
}

export function indexEndpoints(state: Pick<DesiredState, "pools" | "pops">): EndpointIndex {
  const byId = new Map(state.pops.map((pop) => [pop.id, pop]));
  const endpoints: IndexedEndpoint[] = [];
  for (const pool of state.pools) {
    for (const endpoint of pool.endpoints) {
      const pop = byId.get(endpoint.pop);
      assert(pop !== undefined, `endpoint ${pool.id}/${endpoint.id} has no POP`);
      endpoints.push({ id: `${pool.id}/${endpoint.id}`, pool: pool.id, pop, endpoint });
    }
  }
  endpoints.sort((a, b) => (a.id < b.id ? -1 : 1));
  const at = new Map(endpoints.map((entry, index) => [entry.id, index]));
  endpoints.forEach((entry, index) => {
    const written = writtenId(entry);
    if (written !== entry.id) endpoints[index] = { ...entry, parent: at.get(written)! };
  });
  const members = Map.groupBy(endpoints.keys(), (index) => endpoints[index]!.pool);
  const pools = new Map(
    state.pools.map((pool) => {
      const { id, targetRatio = TARGET_RATIO, minUpRatio = 0 } = pool;
      const own = members.get(id) ?? [];
      const serves = (index: number): boolean => endpoints[index]!.endpoint.weight > 0;
      const waits = (index: number): boolean => !serves(index);
      const service = sitesOf(own.filter(serves), endpoints);
      const standby = sitesOf(own.filter(waits), endpoints);
      return [id, { service, standby, targetRatio, minUpRatio, delay: delayRuleOf(pool) }];
    }),
  );
  return {
    endpoints,
    pools,
    at,
    pops: [...state.pops].sort((a, b) => (a.id < b.id ? -1 : 1)),
  };
}

/** `pool/endpoint` of the host endpoint that a member belongs to; of all others their own. */
export function writtenId({ id, pool, endpoint: { from } }: IndexedEndpoint): string {
  return from !== undefined && "endpoint" in from ? `${pool}/${from.endpoint}` : id;
}

/** Those that the operator sees. The hidden ones of ALIAS records sort last, so indices stay. */
export function shownEndpoints({ endpoints }: EndpointIndex): readonly IndexedEndpoint[] {
  const end = endpoints.findLastIndex(({ id }) => !isHidden(id)) + 1;
  return end === endpoints.length ? endpoints : endpoints.slice(0, end);
}

/** Without probes nothing is ever down. */
function delayRuleOf(pool: Pool): DelayRule | null {
  const { failoverDelaySecs = 0, failbackDelaySecs = 0, manualResume: manual = false } = pool;
  if (failoverDelaySecs + failbackDelaySecs === 0 && !manual) return null;
  if (pool.probes.length === 0 && !pool.endpoints.some(({ probes }) => probes?.length)) return null;
  return { failoverMs: failoverDelaySecs * 1000, failbackMs: failbackDelaySecs * 1000, manual };
}

/** What an endpoint can answer with: V4, V6 and OTHER of endpointFlags. */
export function familiesOf({ v4, v6, target, records }: Endpoint): number {
  return (
    (v4 === null ? 0 : endpointFlags.V4) |
    (v6 === null ? 0 : endpointFlags.V6) |
    (target === null && records === undefined ? 0 : endpointFlags.OTHER)
  );
}

function sitesOf(own: readonly number[], endpoints: readonly IndexedEndpoint[]): PoolSite[] {
  const sites = Map.groupBy(own, (index) => endpoints[index]!.pop);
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
