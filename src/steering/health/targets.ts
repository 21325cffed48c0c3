// SPDX-License-Identifier: Apache-2.0
/**
 * Derives the probe targets from a configuration, and which endpoints depend on each.
 *
 * A target is one request to one address and port. Ten thousand names that lead to one address
 * share one target. Its key is the normalised probe itself, so sharing needs no bookkeeping, and a
 * target disappears with its last user.
 *
 * The two address families of an endpoint are different targets, since they fail independently. A
 * `probeAddress` represents the whole endpoint: it decides the status of all addresses in its
 * answers. An endpoint that only has a CNAME target is probed at the addresses of that name. Like
 * every endpoint without probes, it counts as up if nobody looks them up.
 *
 * Keys are saved, so the key of a probe must not change when settings are added that it does not use.
 */

import { addressFromText, addressText } from "../../base/common/address.ts";
import { hashText, mixHash, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import { isLimitedEndpoint } from "../../base/common/limited-endpoint.ts";
import {
  findKindFacts,
  hasHeaders,
  hasTls,
  isOutside,
  resolveProbeChoice,
} from "../../base/common/probe.ts";
import { indexById } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { plainId } from "../../base/common/staged-id.ts";
import { adaptProbeToEndpoint } from "./endpoint-probe.ts";
import { createOutsideTarget } from "./outside.ts";
import type {
  ProbedConfiguration,
  ProbedEndpoint,
  ProbedPool,
  ProbeSettings,
  ProbeTarget,
} from "./types.ts";
import { unresolvedStatus, unresolvedText } from "./unresolved.ts";

/**
 * The keys of the targets that an endpoint depends on. `v4` and `v6` are null if it has no address
 * of the family, and empty if that address is not probed and so counts as up. The targets in
 * `whole` judge the endpoint in all families.
 */
export interface EndpointTargets {
  readonly v4: readonly string[] | null;
  readonly v6: readonly string[] | null;
  readonly whole: readonly string[];
  /** How many probes of an address must be up. By default all. */
  readonly upMin?: number;
  /** For a CNAME target: the keys of `whole` by address. One of the addresses must be up. */
  readonly addresses?: readonly { readonly family: 4 | 6; readonly keys: readonly string[] }[];
  /** Set if the endpoint's host name has no address. This status then replaces that of probes. */
  readonly unresolved?: { readonly status: "up" | "unknown" | "down"; readonly reason: string };
  /**
   * The keys of its targets that only observe (`TargetPlan.observed`). Absent if there are none.
   */
  readonly observed?: readonly string[];
}

export interface TargetPlan {
  /** Sorted by key. */
  readonly targets: readonly ProbeTarget[];
  /**
   * The targets of probes that only observe. They are kept apart, so that no decision can depend on
   * them.
   */
  readonly observed: readonly ProbeTarget[];
  /** By `pool/endpoint`, for every endpoint of the configuration. */
  readonly endpoints: ReadonlyMap<string, EndpointTargets>;
}

/** The targets of one endpoint. */
interface OwnTargets {
  /** `pool/endpoint`. */
  readonly id: string;
  readonly keys: EndpointTargets;
  readonly targets: readonly ProbeTarget[];
}

interface PoolTargets {
  readonly pool: ProbedPool;
  readonly endpoints: readonly OwnTargets[];
}

/** What each plan was last made from. `pools` is by id. */
const inputsByPlan = new WeakMap<
  TargetPlan,
  Pick<ProbedConfiguration, "probes"> & { readonly pools: ReadonlyMap<string, PoolTargets> }
>();

/**
 * Every target that the configuration needs. Unknown probe ids and bad addresses are passed over.
 * Only pools that are other objects than for `before` are visited. If their targets are the same,
 * as after a change of weight, the result is `before` itself.
 */
export function planTargets(configuration: ProbedConfiguration, before?: TargetPlan): TargetPlan {
  const { probes } = configuration;
  const old = before && inputsByPlan.get(before);
  const pools = new Map<string, PoolTargets>();
  let isSame = old?.pools.size === configuration.pools.length;
  for (const pool of configuration.pools) {
    const known = old?.pools.get(pool.id);
    const next = planPoolTargets(pool, probes, known, old?.probes === probes);
    isSame &&= next.endpoints === known?.endpoints;
    pools.set(pool.id, next);
  }

  const plan = isSame ? before! : joinTargets([...pools.values()]);
  inputsByPlan.set(plan, { pools, probes });
  return plan;
}

/** Keeps the objects of `known` that are still right, since verdicts are cached by them. */
function planPoolTargets(
  pool: ProbedPool,
  probes: ProbedConfiguration["probes"],
  known: PoolTargets | undefined,
  hasSameProbes: boolean,
): PoolTargets {
  if (hasSameProbes && known?.pool === pool) return known;

  const hasSameRules =
    hasSameProbes &&
    known?.pool.probes === pool.probes &&
    known.pool.probesUpMin === pool.probesUpMin;
  const positions = new Map(known?.pool.endpoints.map(({ id }, i) => [id, i]));
  const endpoints = pool.endpoints.map((endpoint): OwnTargets => {
    const position = positions.get(endpoint.id) ?? -1;
    const old = known?.endpoints[position];
    if (hasSameRules && known.pool.endpoints[position] === endpoint) return old!;

    const byKey = new Map<string, ProbeTarget>();
    const keys = planEndpointTargets(pool, endpoint, indexById(probes), byKey);
    const next = { id: `${pool.id}/${endpoint.id}`, keys, targets: [...byKey.values()] };
    return sameValue(old, next) ? old! : next;
  });

  const isSame =
    known?.endpoints.length === endpoints.length &&
    known.endpoints.every((old, i) => old === endpoints[i]);
  return { pool, endpoints: isSame ? known.endpoints : endpoints };
}

function joinTargets(pools: readonly PoolTargets[]): TargetPlan {
  const byKey = new Map<string, ProbeTarget>();
  const endpoints = new Map<string, EndpointTargets>();
  for (const pool of pools) {
    for (const { id, keys, targets } of pool.endpoints) {
      endpoints.set(id, keys);
      addSharedTargets(byKey, targets);
    }
  }

  const sorted = [...byKey.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  const targets = sorted.filter(({ probe }) => !probe.observe);
  return { targets, observed: sorted.filter(({ probe }) => probe.observe), endpoints };
}

/** Adds the targets of one endpoint to those of all. */
function addSharedTargets(byKey: Map<string, ProbeTarget>, targets: readonly ProbeTarget[]): void {
  for (const target of targets) {
    // A "limited" endpoint was configured by an API user with limited rights, and is not probed at
    // addresses of this machine. If an endpoint of the operator shares its target, the unlimited
    // target wins.
    const shared = byKey.get(target.key);
    if (shared === undefined || shared.isLimited) byKey.set(target.key, target);
  }
}

/**
 * The key of a target: equal keys mean equal requests. Settings that its kind does not use are not
 * part of it.
 */
export function targetKey(probe: ProbeSettings, address: string, port: number): string {
  const { kind } = probe;
  const destination = [kind, address, port];
  const timeoutMs = probe.adaptsTimeout ? 0 : probe.timeoutMs;
  const pace = [probe.intervalMs, timeoutMs, probe.retries, probe.rise, probe.fall];
  const optional = optionalPart(probe);
  if (!hasHeaders(kind) && !hasTls(kind)) return JSON.stringify([destination, pace, ...optional]);

  const tls = hasTls(kind) ? [probe.verify, probe.ca] : [];
  const connection = [probe.host.toLowerCase(), probe.requestsPerConnection, ...tls];
  const request = isHttp(probe)
    ? [probe.method, probe.path, probe.expect, ...probe.statuses.flat()]
    : [probe.service];
  return JSON.stringify([destination, connection, request, pace, ...optional]);
}

function isHttp({ kind }: ProbeSettings): boolean {
  return findKindFacts(kind)?.requests === "http";
}

/** The part of a key that has the kind of its probe, the address and the port. */
export function targetKeyPrefix(key: string): string {
  return key.slice(0, key.indexOf("]") + 1);
}

/**
 * The part of a key for optional settings; empty if there are none. It is a digest, because they
 * can be long and keys are written to files. A probe that only observes adds its id, so that it
 * shares no target with one that decides.
 */
function optionalPart(probe: ProbeSettings): readonly string[] {
  const { sni, headers, withholdsSecrets, sendHex, expectHex } = probe;
  const expect = isHttp(probe) || probe.expect === "" ? undefined : probe.expect;
  const secrets = probe.secrets?.map(({ header, written, isToken }) => [header, written, isToken]);
  const text = JSON.stringify({
    sni,
    headers,
    secrets,
    withholdsSecrets,
    sendHex,
    expect,
    expectHex,
    invert: probe.invert || undefined,
    ...pickOwnSettings(probe),
  });

  const hash = (seed: number) => (mixHash(hashText(seed, text)) >>> 0).toString(16);
  // Two hashes with different seeds make 64 bits.
  const digest = text === "{}" ? [] : [`${hash(NAME_HASH_ROOT)}-${hash(text.length)}`];
  return probe.observe ? [...digest, `observe ${probeIdOf(probe)}`] : digest;
}

/** The values of the keys that the plug-in of its kind defines. */
function pickOwnSettings(probe: ProbeSettings): object | undefined {
  const keys = findKindFacts(probe.kind)?.ownKeys;
  return keys && Object.fromEntries(keys.map((key) => [key, probe[key as keyof ProbeSettings]]));
}

/**
 * The id of the probe that a target was made from. If several probes are equal, it is one of them.
 */
export function probeIdOf(probe: ProbeSettings & { readonly id?: string }): string {
  return plainId(probe.id ?? "");
}

/** `192.0.2.1:443`, `[2001:db8::1]:443`; only the address if there is no port. */
export function addressWithPort({ address, port, family }: ProbeTarget): string {
  if (port === 0) return address;
  return family === 6 ? `[${address}]:${port}` : `${address}:${port}`;
}

/** Adds the targets of one endpoint to `byKey`, and returns their keys. */
function planEndpointTargets(
  pool: ProbedPool,
  endpoint: ProbedEndpoint,
  probes: ReadonlyMap<string, ProbeSettings>,
  byKey: Map<string, ProbeTarget>,
): EndpointTargets {
  // Set if the endpoint's host name has given no address. Unless it counts as up even so, nothing
  // is probed.
  const unresolved = endpoint.unresolved && {
    status: unresolvedStatus(endpoint),
    reason: unresolvedText(endpoint),
  };
  if (unresolved && unresolved.status !== "up")
    return { v4: null, v6: null, whole: [], unresolved };

  // The probes that apply, and how many of them must be up. The endpoint may override its pool.
  const choice = resolveProbeChoice(pool, endpoint);
  const settings = choice.probes
    .flatMap((id) => probes.get(id) ?? [])
    .map((probe) => adaptProbeToEndpoint(probe, endpoint));
  const observed = new Set<string>();

  // Adds a target for each probe at this address, and returns the keys of those that decide. An
  // "outside" probe gets its verdict from elsewhere, and needs no address.
  const addTargetsFor = (text: string): readonly string[] => {
    const octets = addressFromText(text);
    const address = octets === null ? "" : addressText(octets);
    const keys = new Set<string>();
    for (const probe of settings) {
      let target = isOutside(probe.kind)
        ? createOutsideTarget(probe, pool.id, endpoint, address)
        : createNetworkTarget(probe, endpoint, address);
      if (target === null) continue;

      // Two probes can give the same key, as when they differ only in `host` and the endpoint is a
      // CDN that overrides it. Each needs its own key, to count in `probesUpMin`.
      if (choice.probesUpMin !== undefined && keys.has(target.key)) {
        target = { ...target, key: JSON.stringify([...JSON.parse(target.key), probeIdOf(probe)]) };
      }
      if (isLimitedEndpoint(pool, endpoint)) target = { ...target, isLimited: true };
      if (!byKey.has(target.key)) byKey.set(target.key, target);
      (probe.observe ? observed : keys).add(target.key);
    }
    return [...keys];
  };

  const isJudged = settings.some(({ observe }) => !observe);
  return {
    ...assignTargets(endpoint, addTargetsFor, isJudged),
    ...(unresolved && { unresolved }),
    ...(choice.probesUpMin !== undefined && { upMin: choice.probesUpMin }),
    ...(observed.size > 0 && { observed: [...observed] }),
  };
}

function createNetworkTarget(
  probe: ProbeSettings,
  { probePort }: ProbedEndpoint,
  address: string,
): ProbeTarget | null {
  if (address === "") return null;
  const hasNoPorts = findKindFacts(probe.kind)?.port === 0;
  // The endpoint's `probePort` replaces the port of the probe, unless it is 0 or the kind has no
  // ports.
  const port = probePort === 0 || hasNoPorts ? probe.port : probePort;
  const family = address.includes(":") ? 6 : 4;
  return { key: targetKey(probe, address, port), probe, address, port, family };
}

/**
 * Decides which addresses of an endpoint are probed, and for which families each counts. With
 * `probeAddress`, that one judges all families. Otherwise each address judges its own family. A
 * CNAME target is probed at `probeAddresses`, the addresses of its name. `isJudged` is false if all
 * probes only observe.
 */
function assignTargets(
  { v4, v6, probeAddress, probeAddresses }: ProbedEndpoint,
  addTargetsFor: (address: string) => readonly string[],
  isJudged: boolean,
): EndpointTargets {
  if (probeAddress !== null) {
    const noKeysFor = (text: string | null) => (text === null ? null : []);
    return { v4: noKeysFor(v4), v6: noKeysFor(v6), whole: addTargetsFor(probeAddress) };
  }

  if (probeAddresses === undefined) {
    // Verdicts from outside need no address.
    const whole = v4 === null && v6 === null ? addTargetsFor("") : [];
    return {
      v4: v4 === null ? null : addTargetsFor(v4),
      v6: v6 === null ? null : addTargetsFor(v6),
      whole,
    };
  }

  const addresses = probeAddresses.map(
    (address) => ({ family: address.includes(":") ? 6 : 4, keys: addTargetsFor(address) }) as const,
  );
  const whole = [...new Set(addresses.flatMap(({ keys }) => keys))];
  return { v4: null, v6: null, whole, ...(isJudged && { addresses }) };
}
