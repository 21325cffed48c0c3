// SPDX-License-Identifier: Apache-2.0
/**
 * Desired state → Steering segment: policies, endpoints and POPs, to which plans and answers refer
 * by number.
 *
 * All of it is in one segment, because it is small and changes only with pools or
 * policies. Values that change with health and load are in plan memory.
 *
 * Invariants
 *   G1  Policies, endpoints and POPs are sorted by id (code-unit order), so equal states give equal
 *       numbers on every node. An endpoint's id is `pool/endpoint`.
 *   G2  A hashSeed is the first 4 octets of SHA-256 of the id. It does not change when other
 *       endpoints are added or removed, so rendezvous picking moves only the clients that it must.
 */

import { addressFromText } from "../../base/address.ts";
import { type Fault, type FaultKey, fault } from "../../base/faults.ts";
import { nameHash } from "../../base/hash.ts";
import { bad, good, type Result } from "../../base/result.ts";
import { plainId } from "../../base/staged-id.ts";
import { typeNumber } from "../../dns/iana.ts";
import { lowerName, nameFromText } from "../../dns/names.ts";
import { rdatasFromText } from "../../dns/rdata-text.ts";
import {
  ENDPOINT_FLAG_OTHER,
  ENDPOINT_FLAG_RECORDS,
  ENDPOINT_FLAG_V4,
  ENDPOINT_FLAG_V6,
  POLICY_FLAG_BUNDLED_V4,
  POLICY_FLAG_IGNORE_ECS,
  POLICY_FLAG_SITE,
  POLICY_FLAG_TARGET_HASH,
  SEGMENT_KIND_STEERING,
} from "../../layout/gen/enums.ts";
import * as layout from "../../layout/gen/table.ts";
import { ENDPOINTS_MAX, POLICY_REGIONS_MAX } from "../../layout/limits.ts";
import { countPlanRows } from "../../resource/equal-policies.ts";
import { withBranches } from "../../resource/shares.ts";
import type { DesiredState, Endpoint, Policy, Pop } from "../../resource/types.ts";
import { bundledFamilies } from "../../steer/bundles.ts";
import type { Digest } from "../digest.ts";
import { microdegrees } from "./build-map.ts";
import { putRecordNode, putRecords, type RecordWriter } from "./endpoint-records.ts";
import {
  align,
  type BuiltSegment,
  beginSegment,
  createWriter,
  endSegment,
  put8,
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
}

/** What steering needs of a map: its id and its number of regions. */
export type MapSize = Readonly<{ id: string; regionCount: number }>;

/**
 * Builds the segment. `maps` are those of the directory; policies name them by their place in the
 * order of ids. Faults: TABLE_REFERENCE if something names what is not there, TABLE_TOO_MANY.
 */
export function buildSteering(
  state: Pick<DesiredState, "pops" | "pools" | "policies">,
  maps: readonly MapSize[],
  digest: Digest,
): Result<BuiltSteering> {
  const policies = byId(withBranches(state.policies), (one) => one.id);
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
  const countRegions = (one: Policy): number =>
    (sortedMaps[mapIndex.get(one.map) ?? -1]?.regionCount ?? 0) + siteRows(one);
  const policyRows = policies.map(countRegions);
  faults.push(...sizeFaults(countPlanRows(policies, countRegions), endpoints.length, pops.length));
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
  const bundledOf = bundledFamilies(state);
  // Earlier versions refuse the flag, so it is set only where it can matter.
  const picksByName = policies.some(({ picker }) => picker === "name");
  policies.forEach((one, i) => {
    const at = listAt(layout.STEERING_POLICIES) + i * layout.POLICY_SIZE;
    const target = picksByName && one.target !== undefined ? nameFromText(one.target) : null;
    if (target !== null) put32(w, skip(w, 4), nameHash(target, 0, target.length) >>> 0);
    putPolicy(w, at, one, mapIndex.get(one.map)!, policyRows[i]!, digest);
    const bundled = bundledOf(one) * POLICY_FLAG_BUNDLED_V4;
    const named = target === null ? 0 : POLICY_FLAG_TARGET_HASH;
    put16(w, at + layout.POLICY_FLAGS, CLIENT_FLAGS[one.client] | bundled | named);
  });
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
    policyIndex: indexOf(policies),
    endpointIndex: indexOf(endpoints),
    endpointSeeds: endpoints.map((_, i) =>
      w.view.getUint32(
        listAt(layout.STEERING_ENDPOINTS) + i * layout.ENDPOINT_SIZE + layout.ENDPOINT_HASH_SEED,
        true,
      ),
    ),
    popIndex,
    policyRows,
  });
}

/** The first 4 octets of SHA-256 of an id, as a number (G2). */
export function hashSeed(id: string, digest: Digest): number {
  const octets = digest(new TextEncoder().encode(id));
  return (octets[0]! | (octets[1]! << 8) | (octets[2]! << 16) | (octets[3]! << 24)) >>> 0;
}

function byId<T>(list: readonly T[], idOf: (one: T) => string): readonly T[] {
  return [...list].sort((a, b) => (idOf(a) < idOf(b) ? -1 : idOf(a) > idOf(b) ? 1 : 0));
}

function indexOf(list: readonly { readonly id: string }[]): Map<string, number> {
  return new Map(list.map((one, i) => [one.id, i]));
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
  for (const one of policies) {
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

const CLIENT_FLAGS = { ecs: 0, resolver: POLICY_FLAG_IGNORE_ECS, site: POLICY_FLAG_SITE } as const;

/** Rows beside those of the map's regions. */
function siteRows({ client }: Pick<Policy, "client">): number {
  return client === "site" ? 1 : 0;
}

function putPolicy(
  w: Writer,
  at: number,
  one: Policy,
  map: number,
  regionCount: number,
  digest: Digest,
): void {
  put16(w, at + layout.POLICY_MAP, map);
  put32(w, at + layout.POLICY_HASH_SEED, policySeed(one, digest));
  put32(w, at + layout.POLICY_REGION_COUNT, regionCount);
  put8(w, at + layout.POLICY_STICKY_V4_BITS, one.stickyV4Bits);
  put8(w, at + layout.POLICY_STICKY_V6_BITS, one.stickyV6Bits);
  put16(w, at + layout.POLICY_NEGATIVE_TTL_SECS, Math.min(one.negativeTtlSecs, 0xffff));
  put32(w, at + layout.POLICY_NAME, putText(w, one.id));
}

const policySeeds = new WeakMap<Policy, number>();

/** Thousands of ALIAS records keep their policies from one segment to the next. */
function policySeed(policy: Policy, digest: Digest): number {
  const seed = policySeeds.get(policy) ?? hashSeed(plainId(policy.copyOf ?? policy.id), digest);
  policySeeds.set(policy, seed);
  return seed;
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
