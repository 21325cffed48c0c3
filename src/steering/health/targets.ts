// SPDX-License-Identifier: Apache-2.0
/**
 * Derives the probe targets from a configuration, and which endpoints depend on each.
 *
 * Ten thousand names that lead to one address share one target. Its key is the normalised probe
 * itself, so sharing needs no bookkeeping, and a target disappears with its last user.
 *
 * The two address families of an endpoint are different targets, since they fail independently. A
 * `probeAddress` represents the whole endpoint: it decides the status of all addresses in its
 * answers. An endpoint that only has a CNAME target is probed at the addresses of that name. Like
 * every endpoint without probes, it counts as up if nobody looks them up.
 *
 * Keys are saved, and compared between servers of different releases. So the key of a probe does not
 * change when settings are added that it does not use.
 */

import { addressFromText, addressText } from "../../base/common/address.ts";
import { hashText, mixHash, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import { isLimitedEndpoint } from "../../base/common/limited-endpoint.ts";
import {
  findKindFacts,
  hasHeaders,
  hasTls,
  isOutside,
  probeChoiceOf,
} from "../../base/common/probe.ts";
import { plainId } from "../../base/common/staged-id.ts";
import { probeFor } from "./endpoint-probe.ts";
import { outsideTarget } from "./outside.ts";
import type {
  ProbedConfiguration,
  ProbedEndpoint,
  ProbedPool,
  ProbeSettings,
  ProbeTarget,
} from "./types.ts";
import { unresolvedStatus, unresolvedText } from "./unresolved.ts";

/**
 * Keys of the targets that each way to an endpoint depends on. Null: the endpoint has no address
 * of the family. Empty: nothing is asked, so it is up. `whole` judges the endpoint in all families.
 */
export interface EndpointTargets {
  readonly v4: readonly string[] | null;
  readonly v6: readonly string[] | null;
  readonly whole: readonly string[];
  /** So many probes of an address must be up; not given: all. */
  readonly upMin?: number;
  /** `whole` by the addresses of a CNAME target, of which one must be up. */
  readonly addresses?: readonly { readonly family: 4 | 6; readonly keys: readonly string[] }[];
  /** Its name has no address: this holds instead of probes. */
  readonly unresolved?: { readonly status: "up" | "unknown" | "down"; readonly reason: string };
  /** Keys of `TargetPlan.observed`; not given: none. */
  readonly observed?: readonly string[];
}

export interface TargetPlan {
  /** Sorted by key. */
  readonly targets: readonly ProbeTarget[];
  /** Of probes that only observe. They are kept apart, so that no decision can depend on them. */
  readonly observed: readonly ProbeTarget[];
  /** By `pool/endpoint`, for every endpoint of the configuration. */
  readonly endpoints: ReadonlyMap<string, EndpointTargets>;
}

/** What was made for an endpoint, and from what. */
interface Made {
  readonly endpoint: ProbedEndpoint;
  readonly rules: readonly unknown[];
  readonly keys: EndpointTargets;
  readonly targets: readonly ProbeTarget[];
}

const madeFor = new WeakMap<TargetPlan, ReadonlyMap<string, Made>>();

/**
 * Every target that the configuration needs. Unknown probe ids and bad addresses are passed over.
 * Endpoints that are the same objects as in `before` keep their targets, so a few changes among
 * thousands cost little.
 */
export function planTargets(configuration: ProbedConfiguration, before?: TargetPlan): TargetPlan {
  const probes = new Map(configuration.probes.map((probe) => [probe.id, probe]));
  const known = before && madeFor.get(before);
  const made = new Map<string, Made>();
  const byKey = new Map<string, ProbeTarget>();
  const endpoints = new Map<string, EndpointTargets>();
  for (const pool of configuration.pools) {
    const rules = [configuration.probes, pool.probes, pool.probesUpMin];
    for (const endpoint of pool.endpoints) {
      const id = `${pool.id}/${endpoint.id}`;
      let one = known?.get(id);
      if (one?.endpoint !== endpoint || one.rules.some((rule, i) => rule !== rules[i])) {
        const own = new Map<string, ProbeTarget>();
        const keys = targetsOf(pool, endpoint, probes, own);
        one = { endpoint, rules, keys, targets: [...own.values()] };
      }
      made.set(id, one);
      endpoints.set(id, one.keys);
      for (const target of one.targets) {
        // An endpoint of the operator is probed, even if a limited one shares its target.
        const shared = byKey.get(target.key);
        if (shared === undefined || shared.isLimited) byKey.set(target.key, target);
      }
    }
  }
  const all = [...byKey.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  const targets = all.filter(({ probe }) => !probe.observe);
  const plan = { targets, observed: all.filter(({ probe }) => probe.observe), endpoints };
  madeFor.set(plan, made);
  return plan;
}

/** The identity of a question. Settings that its kind does not use are no part of it. */
export function targetKey(probe: ProbeSettings, address: string, port: number): string {
  const { kind } = probe;
  const asked = [kind, address, port];
  const pace = [probe.intervalMs, probe.timeoutMs, probe.retries, probe.rise, probe.fall];
  const more = optionalPart(probe);
  if (!hasHeaders(kind) && !hasTls(kind)) return JSON.stringify([asked, pace, ...more]);
  const tls = hasTls(kind) ? [probe.verify, probe.ca] : [];
  const line = [probe.host.toLowerCase(), probe.requestsPerConnection, ...tls];
  const question = isHttp(probe)
    ? [probe.method, probe.path, probe.expect, ...probe.statuses.flat()]
    : [probe.service];
  return JSON.stringify([asked, line, question, pace, ...more]);
}

function isHttp({ kind }: ProbeSettings): boolean {
  return findKindFacts(kind)?.requests === "http";
}

/** The part of a key that has the kind of its probe, the address and the port. */
export function askedPart(key: string): string {
  return key.slice(0, key.indexOf("]") + 1);
}

/** Empty without optional settings. A digest, because they can be long, and keys are written to files. */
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
    ...pickOwnSettings(probe),
  });
  const hash = (seed: number) => (mixHash(hashText(seed, text)) >>> 0).toString(16);
  const digest = text === "{}" ? [] : [`${hash(NAME_HASH_ROOT)}-${hash(text.length)}`];
  return probe.observe ? [...digest, `observe ${probeIdOf(probe)}`] : digest;
}

/** The values of the keys that the plug-in of its kind defines. */
function pickOwnSettings(probe: ProbeSettings): object | undefined {
  const keys = findKindFacts(probe.kind)?.ownKeys;
  return keys && Object.fromEntries(keys.map((key) => [key, probe[key as keyof ProbeSettings]]));
}

/** The id of the probe that a target was made from; of equal probes, one. */
export function probeIdOf(probe: ProbeSettings & { readonly id?: string }): string {
  return plainId(probe.id ?? "");
}

/** `192.0.2.1:443`, `[2001:db8::1]:443`; only the address if there is no port. */
export function addressWithPort({ address, port, family }: ProbeTarget): string {
  if (port === 0) return address;
  return family === 6 ? `[${address}]:${port}` : `${address}:${port}`;
}

function targetsOf(
  pool: ProbedPool,
  endpoint: ProbedEndpoint,
  probes: ReadonlyMap<string, ProbeSettings>,
  byKey: Map<string, ProbeTarget>,
): EndpointTargets {
  const unresolved = endpoint.unresolved && {
    status: unresolvedStatus(endpoint),
    reason: unresolvedText(endpoint),
  };
  if (unresolved && unresolved.status !== "up")
    return { v4: null, v6: null, whole: [], unresolved };
  const choice = probeChoiceOf(pool, endpoint);
  const settings = choice.probes
    .flatMap((id) => probes.get(id) ?? [])
    .map((probe) => probeFor(probe, endpoint));
  const observed = new Set<string>();
  const ask = (text: string): readonly string[] => {
    const octets = addressFromText(text);
    const address = octets === null ? "" : addressText(octets);
    const keys = new Set<string>();
    for (const probe of settings) {
      let target = isOutside(probe.kind)
        ? outsideTarget(probe, pool.id, endpoint, address)
        : sentTarget(probe, endpoint, address);
      if (target === null) continue;
      // Probes that differ only in `host` ask a CDN the same. Each still has its vote in `probesUpMin`.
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
    ...waysOf(endpoint, ask, isJudged),
    ...(unresolved && { unresolved }),
    ...(choice.probesUpMin !== undefined && { upMin: choice.probesUpMin }),
    ...(observed.size > 0 && { observed: [...observed] }),
  };
}

function sentTarget(
  probe: ProbeSettings,
  { probePort }: ProbedEndpoint,
  address: string,
): ProbeTarget | null {
  if (address === "") return null;
  const hasNoPorts = findKindFacts(probe.kind)?.port === 0;
  const port = probePort === 0 || hasNoPorts ? probe.port : probePort;
  const family = address.includes(":") ? 6 : 4;
  return { key: targetKey(probe, address, port), probe, address, port, family };
}

function waysOf(
  { v4, v6, probeAddress, probeAddresses }: ProbedEndpoint,
  ask: (address: string) => readonly string[],
  isJudged: boolean,
): EndpointTargets {
  if (probeAddress !== null) {
    const none = (text: string | null) => (text === null ? null : []);
    return { v4: none(v4), v6: none(v6), whole: ask(probeAddress) };
  }
  if (probeAddresses === undefined) {
    // Verdicts from outside need no address.
    const whole = v4 === null && v6 === null ? ask("") : [];
    return { v4: v4 === null ? null : ask(v4), v6: v6 === null ? null : ask(v6), whole };
  }
  const addresses = probeAddresses.map(
    (one) => ({ family: one.includes(":") ? 6 : 4, keys: ask(one) }) as const,
  );
  const whole = [...new Set(addresses.flatMap(({ keys }) => keys))];
  return { v4: null, v6: null, whole, ...(isJudged && { addresses }) };
}
