// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the Steering segment from the desired state: policies, endpoints and POPs, to which plans
 * and answers refer by number.
 *
 * All of it is in one segment, because it changes only with pools or
 * policies. Values that change with health and load are in plan memory.
 *
 * Invariants
 *   G1  Policies, endpoints and POPs are sorted by id (code-unit order), so equal states give equal
 *       numbers on every node. An endpoint's id is `pool/endpoint`.
 *   G2  The `hashSeed` of an endpoint is the first 4 octets of SHA-256 of its id. It does not
 *       change when other endpoints are added or removed, so rendezvous hashing moves only the
 *       clients that it must.
 */

import { addressFromText } from "../../../base/common/address.ts";
import { type Fault, type FaultKey, fault } from "../../../base/common/faults.ts";
import { remembered } from "../../../base/common/remembered.ts";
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
import type {
  DesiredState,
  Endpoint,
  Policy,
  Pool,
  Pop,
} from "../../../steering/resource/types.ts";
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

/** A steering segment ready to be placed, with the numbers that it has assigned. */
export interface BuiltSteering extends BuiltSegment {
  /** Policy id → index into Steering.policies. */
  readonly policyIndex: ReadonlyMap<string, number>;
  /** `pool/endpoint` → index into Steering.endpoints. */
  readonly endpointIndex: ReadonlyMap<string, number>;
  /** POP id → index into Steering.pops. */
  readonly popIndex: ReadonlyMap<string, number>;
  /** `hashSeed` of each endpoint, by index. */
  readonly endpointSeeds: readonly number[];
  /**
   * The number of plan rows of each policy, in the order of policyIndex. A policy has one row in
   * plan memory for each region.
   */
  readonly policyRows: readonly number[];
  /** What the next build needs to copy unchanged policies from this segment. */
  readonly written: WrittenPolicies;
}

/**
 * Builds the segment. `maps` are those of the directory; policies refer to them by their index in
 * the order of ids. Faults: TABLE_REFERENCE for a reference to something missing, and
 * TABLE_TOO_MANY. Unchanged policies are copied from the segment `before`.
 */
export function buildSteering(
  state: Pick<DesiredState, "pops" | "pools" | "policies">,
  maps: readonly MapSize[],
  digest: Digest,
  before?: BuiltSteering,
): Result<BuiltSteering> {
  // A policy with `shares` splits its clients among several pools. Each share becomes a further
  // policy, a "branch" (shares.ts).
  const policies = withBranches(state.policies);
  const pops = sortById(state.pops, (pop) => pop.id);
  const endpoints = sortById(state.pools.flatMap(listNamedEndpoints), (named) => named.id);
  const sortedMaps = sortById(maps, (map) => map.id);
  const mapIndex = indexById(sortedMaps);
  const popIndex = indexById(pops);

  const faults = findReferenceFaults(policies, endpoints, mapIndex, popIndex);
  const rows = countPolicyRows(policies, (policy) =>
    countRegions(policy, sortedMaps[mapIndex.get(policy.map) ?? -1]),
  );
  faults.push(...findSizeFaults(rows, endpoints.length, pops.length));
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

  // Reads back the offset of one of the three lists that were reserved above.
  const listAt = (field: number): number => w.view.getUint32(head + field, true);
  // `known` remembers the RRsets that are written already, so that endpoints share equal ones.
  const records: RecordWriter = { w, known: new Map() };
  const input = { state, maps: sortedMaps, digest, before };
  const written = putPolicies(w, listAt(layout.STEERING_POLICIES), input);

  const weightOf = createWeightLookup(endpoints);
  endpoints.forEach((named, i) => {
    const at = listAt(layout.STEERING_ENDPOINTS) + i * layout.ENDPOINT_SIZE;
    putEndpoint(records, at, named, popIndex.get(named.endpoint.pop)!, digest);
    put16(w, at + layout.ENDPOINT_WEIGHT, weightOf(named));
  });
  pops.forEach((pop, i) => {
    putPop(w, listAt(layout.STEERING_POPS) + i * layout.POP_SIZE, pop);
  });

  endSegment(w, start);
  return good({
    ...sealLeaf(w, digest),
    policyIndex: indexById(written.policies),
    endpointIndex: indexById(endpoints),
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

function sortById<T>(list: readonly T[], idOf: (resource: T) => string): readonly T[] {
  return [...list].sort((a, b) => (idOf(a) < idOf(b) ? -1 : idOf(a) > idOf(b) ? 1 : 0));
}

function indexById(list: readonly { readonly id: string }[]): Map<string, number> {
  const index = new Map<string, number>();
  for (let i = 0; i < list.length; i += 1) index.set(list[i]!.id, i);
  return index;
}

function tableFault(key: FaultKey, detail: string): Fault {
  return fault(key, { file: "", line: 0, column: 0 }, detail);
}

function findSizeFaults(rows: number, endpoints: number, pops: number): Fault[] {
  const faults: Fault[] = [];
  if (rows > POLICY_REGIONS_MAX) {
    faults.push(tableFault("TABLE_TOO_MANY", `${rows} plan rows: policies times regions`));
  }
  if (endpoints > ENDPOINTS_MAX || pops > ENDPOINTS_MAX) {
    faults.push(tableFault("TABLE_TOO_MANY", `${endpoints} endpoints, ${pops} POPs`));
  }
  return faults;
}

function findReferenceFaults(
  policies: readonly Policy[],
  endpoints: readonly NamedEndpoint[],
  mapIndex: ReadonlyMap<string, number>,
  popIndex: ReadonlyMap<string, number>,
): Fault[] {
  const faults: Fault[] = [];
  const report = (detail: string): void => {
    faults.push(tableFault("TABLE_REFERENCE", detail));
  };

  // Policies of one "kind" have the same map, so one sample of each kind shows whether any map is
  // missing. Only then are all policies sorted and visited.
  const lacksMap = listPolicyKinds(policies).some(({ sample }) => !mapIndex.has(sample.map));
  for (const policy of lacksMap ? sortById(policies, ({ id }) => id) : []) {
    if (!mapIndex.has(policy.map)) report(`the policy ${policy.id} names the map ${policy.map}`);
  }

  for (const { id, endpoint, v4, v6 } of endpoints) {
    if (!popIndex.has(endpoint.pop)) report(`the endpoint ${id} names the POP ${endpoint.pop}`);
    if (endpoint.v4 !== null && v4?.length !== 4) {
      report(`the endpoint ${id} has the IPv4 address ${endpoint.v4}`);
    }
    if (endpoint.v6 !== null && v6?.length !== 16) {
      report(`the endpoint ${id} has the IPv6 address ${endpoint.v6}`);
    }
    if (endpoint.target !== null && nameFromText(endpoint.target) === null) {
      report(`the endpoint ${id} has the target ${endpoint.target}`);
    }
    for (const rrset of endpoint.records ?? []) {
      if (rdatasFromText(typeNumber(rrset.type), rrset.data) !== null) continue;
      report(`the endpoint ${id} has the ${rrset.type} ${rrset.data.join(", ")}`);
    }
  }
  return faults;
}

const seeds = new WeakMap<Endpoint, { readonly id: string; readonly seed: number }>();

/**
 * Returns the `hashSeed` of an endpoint (G2). It is cached, because service discovery rebuilds the
 * segment every second, with mostly the same endpoints.
 */
function getEndpointSeed(id: string, endpoint: Endpoint, digest: Digest): number {
  const cached = seeds.get(endpoint);
  if (cached?.id === id) return cached.seed;
  // `plainId` removes the mark of a staged rollout, so both versions of an endpoint have one seed.
  const seed = hashSeed(plainId(seedName(id, endpoint)), digest);
  seeds.set(endpoint, { id, seed });
  return seed;
}

/**
 * Fills the endpoint's entry at `at`, and appends its target, its records and its id. `pop` is the
 * index of its POP.
 */
function putEndpoint(
  records: RecordWriter,
  at: number,
  { id, endpoint, v4, v6 }: NamedEndpoint,
  pop: number,
  digest: Digest,
): void {
  // The format has no endpoint without data, so one without addresses, records and target gets the
  // root as its target. It is never in an answer.
  const isBare = (endpoint.v4 ?? endpoint.v6 ?? endpoint.records) === undefined;
  const name = endpoint.target ?? (isBare ? "." : null);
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

  // RRsets of other types than A, AAAA and CNAME. ENDPOINT_FLAG_OTHER means that the endpoint has
  // such RRsets or a CNAME target.
  const rrsetRefs = (endpoint.records ?? []).map((row) => putRecords(records, row));
  if (target !== null || rrsetRefs.length > 0) {
    flags |= ENDPOINT_FLAG_OTHER;
    // Without a target, the field still marks where the node of the records begins.
    put32(w, at + layout.ENDPOINT_TARGET, target === null ? w.at : putOctets(w, lowerName(target)));
    put16(w, at + layout.ENDPOINT_TARGET_SIZE, target?.length ?? 0);
    align(w, 4);
  }
  if (rrsetRefs.length > 0) {
    flags |= ENDPOINT_FLAG_RECORDS;
    putRecordNode(w, rrsetRefs);
  }

  put16(w, at + layout.ENDPOINT_POP, pop);
  put16(w, at + layout.ENDPOINT_FLAGS, flags);
  put32(w, at + layout.ENDPOINT_HASH_SEED, getEndpointSeed(id, endpoint, digest));
  put32(w, at + layout.ENDPOINT_NAME, putText(w, id));
}

interface NamedEndpoint {
  readonly id: string;
  readonly endpoint: Endpoint;
  /** Null also for a text that is no address. */
  readonly v4: Uint8Array | null;
  readonly v6: Uint8Array | null;
}

/** Cached, since most changes touch one pool. */
const listNamedEndpoints = remembered(({ id, endpoints }: Pool): readonly NamedEndpoint[] =>
  endpoints.map((endpoint) => {
    const [v4, v6] = [endpoint.v4, endpoint.v6].map((text) =>
      text === null ? null : addressFromText(text),
    );
    return { id: `${id}/${endpoint.id}`, endpoint, v4: v4!, v6: v6! };
  }),
);

/**
 * Returns a function that gives the stored weight of an endpoint. An endpoint with a host name is
 * replaced by one "member" endpoint for each address. The members of one address family split its
 * weight: with weight 90 and three IPv4 addresses, each stores 30. The picker `name` takes an
 * endpoint whose planned weight is below the stored one to be in slow start, so a member must not
 * store the whole weight.
 */
function createWeightLookup(endpoints: readonly NamedEndpoint[]): (named: NamedEndpoint) => number {
  // `from` records where a generated endpoint comes from. Only that of a member has a `seat`, its
  // number within the endpoint. A member's id is that of the endpoint, `@` and a suffix. The result
  // is a key that is equal for the members of one endpoint and family, and null for other
  // endpoints.
  const familyKeyOf = ({ id, endpoint: { from, v4 } }: NamedEndpoint): string | null =>
    from !== undefined && "seat" in from
      ? `${v4 === null} ${id.slice(0, id.lastIndexOf("@"))}`
      : null;
  const families = Map.groupBy(endpoints, familyKeyOf);
  return (named) => {
    const [family, { weight }] = [familyKeyOf(named), named.endpoint];
    return family === null ? weight : Math.floor(weight / families.get(family)!.length);
  };
}

/**
 * The name that the seed is hashed from. The first member of a host endpoint uses the endpoint's
 * own id, and so gets the clients that a single address would.
 */
function seedName(id: string, { from }: Endpoint): string {
  if (from === undefined || !("seat" in from)) return id;
  const configuredId = id.slice(0, id.lastIndexOf("@"));
  return from.seat === 0 ? configuredId : `${configuredId}@${from.seat}`;
}

function putPop(w: Writer, at: number, pop: Pop): void {
  put32(w, at + layout.POP_LATITUDE, microdegrees(pop.latitude));
  put32(w, at + layout.POP_LONGITUDE, microdegrees(pop.longitude));
  put32(w, at + layout.POP_NAME, putText(w, pop.id));
}
