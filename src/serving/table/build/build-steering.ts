// SPDX-License-Identifier: Apache-2.0
/**
 * Desired state → Steering segment: policies, endpoints and POPs, to which plans and answers refer
 * by number.
 *
 * All of it is in one segment, because it changes only with pools or
 * policies. Values that change with health and load are in plan memory.
 *
 * Invariants
 *   G1  Policies, endpoints and POPs are sorted by id (code-unit order), so equal states give equal
 *       numbers on every node. An endpoint's id is `pool/endpoint`.
 *   G2  A hashSeed is the first 4 octets of SHA-256 of the id. It does not change when other
 *       endpoints are added or removed, so rendezvous picking moves only the clients that it must.
 */

import { addressFromText } from "../../../base/common/address.ts";
import { type Fault, type FaultKey, fault } from "../../../base/common/faults.ts";
import { bad, good, type Result } from "../../../base/common/result.ts";
import { plainId } from "../../../base/common/staged-id.ts";
import {
  ENDPOINT_FLAG_OTHER,
  ENDPOINT_FLAG_RECORDS,
  ENDPOINT_FLAG_V4,
  ENDPOINT_FLAG_V6,
  SEGMENT_KIND_STEERING,
} from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { ENDPOINTS_MAX, POLICY_REGIONS_MAX } from "../../../base/layout/limits.ts";
import { typeNumber } from "../../../dns/protocol/iana.ts";
import { lowerName, nameFromText } from "../../../dns/protocol/names.ts";
import { rdatasFromText } from "../../../dns/protocol/rdata-text.ts";
import { countPolicyRows, listPolicyKinds } from "../../../steering/resource/equal-policies.ts";
import { withBranches } from "../../../steering/resource/shares.ts";
import type { DesiredState, Endpoint, Policy, Pop } from "../../../steering/resource/types.ts";
import type { Digest } from "../digest.ts";
import { microdegrees } from "./build-map.ts";
import { putRecordNode, putRecords, type RecordWriter } from "./endpoint-records.ts";
import {
  countRegions,
  hashSeed,
  type MapSize,
  putPolicies,
  type WrittenPolicies,
} from "./steering-policies.ts";
import {
  align,
  type BuiltSegment,
  beginSegment,
  createWriter,
  endSegment,
  put16,
  put32,
  putOctets,
  putText,
  sealLeaf,
  skip,
  type Writer,
} from "./writer.ts";

/** A steering segment ready to be placed, with the numbers that it gave out. */
export interface BuiltSteering extends BuiltSegment {
  /** Policy id → index into Steering.policies. */
  readonly policyIndex: ReadonlyMap<string, number>;
  /** `pool/endpoint` → index into Steering.endpoints. */
  readonly endpointIndex: ReadonlyMap<string, number>;
  /** POP id → index into Steering.pops. */
  readonly popIndex: ReadonlyMap<string, number>;
  /** `hashSeed` of each endpoint, by index. */
  readonly endpointSeeds: readonly number[];
  /** Per policy, in the order of policyIndex: its plan rows. */
  readonly policyRows: readonly number[];
  readonly written: WrittenPolicies;
}

/**
 * Builds the segment. `maps` are those of the directory; policies name them by their place in the
 * order of ids. Faults: TABLE_REFERENCE if something names what is not there, TABLE_TOO_MANY.
 * Unchanged policies are copied from the segment `before`.
 */
export function buildSteering(
  state: Pick<DesiredState, "pops" | "pools" | "policies">,
  maps: readonly MapSize[],
  digest: Digest,
  before?: BuiltSteering,
): Result<BuiltSteering> {
  const policies = withBranches(state.policies);
  const pops = byId(state.pops, (one) => one.id);
  const endpoints = byId(
    state.pools.flatMap((pool) =>
      pool.endpoints.map((endpoint) => ({ id: `${pool.id}/${endpoint.id}`, endpoint })),
    ),
    (one) => one.id,
  );
  const sortedMaps = byId(maps, (one) => one.id);
  const mapIndex = indexOf(sortedMaps);
  const popIndex = indexOf(pops);
  const faults = findFaults(policies, endpoints, mapIndex, popIndex);
  const rows = countPolicyRows(policies, (policy) =>
    countRegions(policy, sortedMaps[mapIndex.get(policy.map) ?? -1]),
  );
  faults.push(...sizeFaults(rows, endpoints.length, pops.length));
  if (faults.length > 0) return bad(faults);

  const w = createWriter(4096 + endpoints.length * 96 + policies.length * 64);
  const start = beginSegment(w, SEGMENT_KIND_STEERING, layout.STEERING_SIZE);
  const head = start + layout.SEGMENT_SIZE;
  put32(w, head + layout.STEERING_POLICY_COUNT, policies.length);
  put32(w, head + layout.STEERING_POLICIES, skip(w, policies.length * layout.POLICY_SIZE));
  put32(w, head + layout.STEERING_ENDPOINT_COUNT, endpoints.length);
  put32(w, head + layout.STEERING_ENDPOINTS, skip(w, endpoints.length * layout.ENDPOINT_SIZE));
  put32(w, head + layout.STEERING_POP_COUNT, pops.length);
  put32(w, head + layout.STEERING_POPS, skip(w, pops.length * layout.POP_SIZE));
  const listAt = (field: number): number => w.view.getUint32(head + field, true);
  const records: RecordWriter = { w, known: new Map() };
  const input = { state, maps: sortedMaps, digest, before };
  const written = putPolicies(w, listAt(layout.STEERING_POLICIES), input);
  const weightOf = ownWeights(endpoints);
  endpoints.forEach((one, i) => {
    const at = listAt(layout.STEERING_ENDPOINTS) + i * layout.ENDPOINT_SIZE;
    putEndpoint(records, at, one.id, one.endpoint, popIndex.get(one.endpoint.pop)!, digest);
    put16(w, at + layout.ENDPOINT_WEIGHT, weightOf(one));
  });
  pops.forEach((one, i) => {
    putPop(w, listAt(layout.STEERING_POPS) + i * layout.POP_SIZE, one);
  });
  endSegment(w, start);
  return good({
    ...sealLeaf(w, digest),
    policyIndex: indexOf(written.policies),
    endpointIndex: indexOf(endpoints),
    endpointSeeds: endpoints.map((_, i) =>
      w.view.getUint32(
        listAt(layout.STEERING_ENDPOINTS) + i * layout.ENDPOINT_SIZE + layout.ENDPOINT_HASH_SEED,
        true,
      ),
    ),
    popIndex,
    policyRows: written.rows,
    written,
  });
}

function byId<T>(list: readonly T[], idOf: (one: T) => string): readonly T[] {
  return [...list].sort((a, b) => (idOf(a) < idOf(b) ? -1 : idOf(a) > idOf(b) ? 1 : 0));
}

function indexOf(list: readonly { readonly id: string }[]): Map<string, number> {
  const index = new Map<string, number>();
  for (let i = 0; i < list.length; i += 1) index.set(list[i]!.id, i);
  return index;
}

function tableFault(key: FaultKey, detail: string): Fault {
  return fault(key, { file: "", line: 0, column: 0 }, detail);
}

function sizeFaults(rows: number, endpoints: number, pops: number): Fault[] {
  const found: Fault[] = [];
  if (rows > POLICY_REGIONS_MAX) {
    found.push(tableFault("TABLE_TOO_MANY", `${rows} plan rows: policies times regions`));
  }
  if (endpoints > ENDPOINTS_MAX || pops > ENDPOINTS_MAX) {
    found.push(tableFault("TABLE_TOO_MANY", `${endpoints} endpoints, ${pops} POPs`));
  }
  return found;
}

function findFaults(
  policies: readonly Policy[],
  endpoints: readonly { readonly id: string; readonly endpoint: Endpoint }[],
  mapIndex: ReadonlyMap<string, number>,
  popIndex: ReadonlyMap<string, number>,
): Fault[] {
  const found: Fault[] = [];
  const missing = (detail: string): void => {
    found.push(tableFault("TABLE_REFERENCE", detail));
  };
  const lacksMap = listPolicyKinds(policies).some(({ sample }) => !mapIndex.has(sample.map));
  for (const one of lacksMap ? byId(policies, ({ id }) => id) : []) {
    if (!mapIndex.has(one.map)) missing(`the policy ${one.id} names the map ${one.map}`);
  }
  for (const { id, endpoint } of endpoints) {
    if (!popIndex.has(endpoint.pop)) missing(`the endpoint ${id} names the POP ${endpoint.pop}`);
    if (endpoint.v4 !== null && addressFromText(endpoint.v4)?.length !== 4) {
      missing(`the endpoint ${id} has the IPv4 address ${endpoint.v4}`);
    }
    if (endpoint.v6 !== null && addressFromText(endpoint.v6)?.length !== 16) {
      missing(`the endpoint ${id} has the IPv6 address ${endpoint.v6}`);
    }
    if (endpoint.target !== null && nameFromText(endpoint.target) === null) {
      missing(`the endpoint ${id} has the target ${endpoint.target}`);
    }
    for (const one of endpoint.records ?? []) {
      if (rdatasFromText(typeNumber(one.type), one.data) !== null) continue;
      missing(`the endpoint ${id} has the ${one.type} ${one.data.join(", ")}`);
    }
  }
  return found;
}

const seeds = new WeakMap<Endpoint, { readonly id: string; readonly seed: number }>();

/** Discovery has the segment built every second, with mostly the same endpoints. */
function endpointSeed(id: string, endpoint: Endpoint, digest: Digest): number {
  const known = seeds.get(endpoint);
  if (known?.id === id) return known.seed;
  const seed = hashSeed(plainId(seedName(id, endpoint)), digest);
  seeds.set(endpoint, { id, seed });
  return seed;
}

function putEndpoint(
  records: RecordWriter,
  at: number,
  id: string,
  one: Endpoint,
  pop: number,
  digest: Digest,
): void {
  const v4 = one.v4 === null ? null : addressFromText(one.v4);
  const v6 = one.v6 === null ? null : addressFromText(one.v6);
  // The format has no endpoint without data. No group answers with one, so the root stands in.
  const isBare = (one.v4 ?? one.v6 ?? one.records) === undefined;
  const name = one.target ?? (isBare ? "." : null);
  const target = name === null ? null : nameFromText(name);
  const { w } = records;
  let flags = 0;
  if (v4 !== null) {
    flags |= ENDPOINT_FLAG_V4;
    w.octets.set(v4, at + layout.ENDPOINT_V4);
  }
  if (v6 !== null) {
    flags |= ENDPOINT_FLAG_V6;
    w.octets.set(v6, at + layout.ENDPOINT_V6);
  }
  const refs = (one.records ?? []).map((row) => putRecords(records, row));
  if (target !== null || refs.length > 0) {
    flags |= ENDPOINT_FLAG_OTHER;
    put32(w, at + layout.ENDPOINT_TARGET, target === null ? w.at : putOctets(w, lowerName(target)));
    put16(w, at + layout.ENDPOINT_TARGET_SIZE, target?.length ?? 0);
    align(w, 4);
  }
  if (refs.length > 0) {
    flags |= ENDPOINT_FLAG_RECORDS;
    putRecordNode(w, refs);
  }
  put16(w, at + layout.ENDPOINT_POP, pop);
  put16(w, at + layout.ENDPOINT_FLAGS, flags);
  put32(w, at + layout.ENDPOINT_HASH_SEED, endpointSeed(id, one, digest));
  put32(w, at + layout.ENDPOINT_NAME, putText(w, id));
}

interface Named {
  readonly id: string;
  readonly endpoint: Endpoint;
}

/**
 * A member of a host endpoint has its part of the weight. With the whole of it, the picker `name` would take
 * the member for one that starts slowly.
 */
function ownWeights(endpoints: readonly Named[]): (one: Named) => number {
  const familyOf = ({ id, endpoint: { from, v4 } }: Named): string | null =>
    from !== undefined && "seat" in from
      ? `${v4 === null} ${id.slice(0, id.lastIndexOf("@"))}`
      : null;
  const families = Map.groupBy(endpoints, familyOf);
  return (one) => {
    const [family, { weight }] = [familyOf(one), one.endpoint];
    return family === null ? weight : Math.floor(weight / families.get(family)!.length);
  };
}

/** The first member of a host endpoint has the clients that the endpoint would have with one address. */
function seedName(id: string, { from }: Endpoint): string {
  if (from === undefined || !("seat" in from)) return id;
  const written = id.slice(0, id.lastIndexOf("@"));
  return from.seat === 0 ? written : `${written}@${from.seat}`;
}

function putPop(w: Writer, at: number, one: Pop): void {
  put32(w, at + layout.POP_LATITUDE, microdegrees(one.latitude));
  put32(w, at + layout.POP_LONGITUDE, microdegrees(one.longitude));
  put32(w, at + layout.POP_NAME, putText(w, one.id));
}
