// SPDX-License-Identifier: Apache-2.0
/**
 * Derives the probe targets from a configuration, and which endpoints depend on each.
 *
 * Ten thousand names that lead to one address share one target. Its key is the normalised probe
 * itself, so sharing needs no bookkeeping, and a target disappears with its last user.
 *
 * The two address families of an endpoint are different targets, since they fail independently. A
 * `probeAddress` represents the whole endpoint: it decides the status of all addresses in its
 * answers. An endpoint that only has a CNAME target and no `probeAddress` is not probed, because
 * the core does not resolve names; like every endpoint without probes it counts as up.
 */
import { addressFromText, addressText } from "../base/address.ts";
import type {
  ProbedConfiguration,
  ProbedEndpoint,
  ProbedPool,
  ProbeSettings,
  ProbeTarget,
} from "./types.ts";

/**
 * Keys of the targets that each way to an endpoint depends on. Null: the endpoint has no address
 * of the family. Empty: nothing is asked, so it is up. `whole` judges the endpoint in all families.
 */
export interface EndpointTargets {
  readonly v4: readonly string[] | null;
  readonly v6: readonly string[] | null;
  readonly whole: readonly string[];
}

export interface TargetPlan {
  /** Sorted by key. */
  readonly targets: readonly ProbeTarget[];
  /** By `pool/endpoint`, for every endpoint of the configuration. */
  readonly endpoints: ReadonlyMap<string, EndpointTargets>;
}

/** Every target that the configuration needs. Unknown probe ids and bad addresses are passed over. */
export function planTargets(configuration: ProbedConfiguration): TargetPlan {
  const probes = new Map(configuration.probes.map((probe) => [probe.id, probe]));
  const byKey = new Map<string, ProbeTarget>();
  const endpoints = new Map<string, EndpointTargets>();
  for (const pool of configuration.pools) {
    const settings = settingsOf(pool, probes);
    for (const endpoint of pool.endpoints) {
      endpoints.set(`${pool.id}/${endpoint.id}`, targetsOf(endpoint, settings, byKey));
    }
  }
  const targets = [...byKey.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  return { targets, endpoints };
}

/** The identity of a question. Settings that its kind does not use are no part of it. */
export function targetKey(probe: ProbeSettings, address: string, port: number): string {
  const { kind } = probe;
  const asked = [kind, address, port];
  const pace = [probe.intervalMs, probe.timeoutMs, probe.retries, probe.rise, probe.fall];
  if (kind === "tcp") return JSON.stringify([asked, pace]);
  const tls = hasTls(kind) ? [probe.verify, probe.ca] : [];
  const line = [probe.host.toLowerCase(), probe.requestsPerConnection, ...tls];
  const question =
    kind === "http" || kind === "https"
      ? [probe.method, probe.path, probe.expect, ...probe.statuses.flat()]
      : [probe.service];
  return JSON.stringify([asked, line, question, pace]);
}

/** `192.0.2.1:443`, `[2001:db8::1]:443`. */
export function addressWithPort({ address, port, family }: ProbeTarget): string {
  return family === 6 ? `[${address}]:${port}` : `${address}:${port}`;
}

/** Whether the probe speaks TLS. */
export function hasTls(kind: ProbeSettings["kind"]): boolean {
  return kind === "https" || kind === "grpcs";
}

function settingsOf(
  pool: ProbedPool,
  probes: ReadonlyMap<string, ProbeSettings>,
): readonly ProbeSettings[] {
  return [...new Set(pool.probes)].flatMap((id) => probes.get(id) ?? []);
}

function targetsOf(
  endpoint: ProbedEndpoint,
  settings: readonly ProbeSettings[],
  byKey: Map<string, ProbeTarget>,
): EndpointTargets {
  const ask = (text: string): readonly string[] => {
    const octets = addressFromText(text);
    if (octets === null) return [];
    const address = addressText(octets);
    const family = octets.length === 4 ? 4 : 6;
    const keys = settings.map((probe) => {
      const port = endpoint.probePort === 0 ? probe.port : endpoint.probePort;
      const key = targetKey(probe, address, port);
      if (!byKey.has(key)) byKey.set(key, { key, probe, address, port, family });
      return key;
    });
    return [...new Set(keys)];
  };
  if (endpoint.probeAddress !== null) {
    const none = (text: string | null) => (text === null ? null : []);
    return { v4: none(endpoint.v4), v6: none(endpoint.v6), whole: ask(endpoint.probeAddress) };
  }
  return {
    v4: endpoint.v4 === null ? null : ask(endpoint.v4),
    v6: endpoint.v6 === null ? null : ask(endpoint.v6),
    whole: [],
  };
}
