// SPDX-License-Identifier: Apache-2.0
/**
 * Validates how pools and endpoints use probes. It also warns of probes and load requests that will
 * probably always fail: they use TLS on a port that normally has none, or the reverse, or they need
 * a certificate for an IP address. These are only warnings, because any port may speak TLS, and
 * such certificates exist.
 */
import {
  findKindFacts,
  hasTls,
  type ProbeChoice,
  resolveProbeChoice,
} from "../../../base/common/probe.ts";
import { type Path, valueAt } from "../place.ts";
import { PROBE_KEY_KINDS } from "../schema/schema-probes.ts";
import type { Endpoint, Pool, Probe } from "../types.ts";
import { addFinding, addFindingAtKey, type CheckContext, checkReference } from "./check-context.ts";

/** Keys of a pool that have an effect only if probes can find its endpoints down. */
const NEED_PROBES = ["failoverDelaySecs", "failbackDelaySecs", "manualResume"] as const;

type Probes = ReadonlyMap<string, Probe>;

/** Ids of the probes of a pool and of its endpoints. */
export function listPoolProbeIds({ probes, endpoints }: Pool): readonly string[] {
  return [...probes, ...endpoints.flatMap((endpoint) => endpoint.probes ?? [])];
}

export function checkProbeUse(context: CheckContext): void {
  const { probes, pools } = context.decoded.state;
  const byId = new Map(probes.map((probe) => [probe.id, probe]));
  for (const pool of pools) {
    const path = ["pools", pool.id];
    // A probe with `observe` only reports, and never takes an endpoint down.
    const hasDecidingProbe = listPoolProbeIds(pool).some((id) => !byId.get(id)?.observe);
    for (const key of hasDecidingProbe ? [] : NEED_PROBES) {
      if (!pool[key]) continue;
      const detail = `pool ${pool.id}: ${key} has no effect without probes`;
      addFindingAtKey(context, "CONFIG_NO_EFFECT", [...path, key], detail);
    }

    checkChoice(pool, pool.probes, byId, path, context);
    for (const endpoint of pool.endpoints) {
      // An endpoint without probe options of its own is covered by the check of its pool.
      if ((endpoint.probes ?? endpoint.probesUpMin ?? endpoint.probe) === undefined) continue;
      const endpointPath = [...path, "endpoints", endpoint.id];
      const ids = resolveProbeChoice(pool, endpoint).probes;
      checkChoice(endpoint, ids, byId, endpointPath, context);
      checkOwnSettings(endpoint, ids, byId, endpointPath, context);
    }
  }
}

/**
 * Checks the references to probes, and `probesUpMin`. `ids` are the probes that apply; an endpoint
 * may inherit them from its pool.
 */
function checkChoice(
  { probes = [], probesUpMin = 0 }: ProbeChoice,
  ids: readonly string[],
  byId: Probes,
  path: Path,
  context: CheckContext,
): void {
  for (const [i, id] of probes.entries())
    checkReference(context, "probes", id, [...path, "probes", i]);

  const count = new Set(ids.filter((id) => !byId.get(id)?.observe)).size;
  if (probesUpMin <= count) return;
  const detail = `${path.at(-1)}: probesUpMin is ${probesUpMin}, but the number of probes without observe is ${count}`;
  addFinding(context, "CONFIG_RANGE", [...path, "probesUpMin"], detail);
}

/**
 * Warns of each key under an endpoint's `probe` that none of its probes supports. An unknown probe
 * might, so it prevents the warning.
 */
function checkOwnSettings(
  { id, probe = {} }: Endpoint,
  ids: readonly string[],
  byId: Probes,
  path: Path,
  context: CheckContext,
): void {
  const kinds = ids.map((probeId) => byId.get(probeId)?.kind);
  for (const key of Object.keys(probe)) {
    if (kinds.some((kind) => kind === undefined || PROBE_KEY_KINDS[key]!.includes(kind))) continue;
    const detail = `endpoint ${id}: ${key} has no effect, because none of its probes has this setting`;
    addFindingAtKey(context, "CONFIG_NO_EFFECT", [...path, "probe", key], detail);
  }
}

export function checkProbeTls(context: CheckContext): void {
  const { probes, loads = [], pools } = context.decoded.state;
  for (const { id, tls, verify, host, ca } of loads) {
    const lacksHost = tls && verify && host === "" && ca === "";
    if (!lacksHost) continue;
    addFindingAtKey(context, "CONFIG_PROBE_HOST", ["loads", id], describeMissingHost(`load ${id}`));
  }

  for (const probe of probes) {
    const path = ["probes", probe.id];
    checkPort(probe, probe.port, [...path, "port"], context);
    if (!lacksHostToVerify(probe, pools)) continue;
    addFindingAtKey(context, "CONFIG_PROBE_HOST", path, describeMissingHost(`probe ${probe.id}`));
  }

  const byId = new Map(probes.map((probe) => [probe.id, probe]));
  for (const pool of pools) {
    for (const endpoint of pool.endpoints) checkEndpointPort(pool, endpoint, byId, context);
  }
}

/** Whether the probe verifies a public certificate, and may have no name to compare it with. */
function lacksHostToVerify(probe: Probe, pools: readonly Pool[]): boolean {
  const needsPublicCertificate = hasTls(probe.kind) && probe.verify && probe.ca === "";
  const hasName = probe.host !== "" || probe.sni !== undefined;
  return needsPublicCertificate && !hasName && mayVerifyByAddress(probe, pools);
}

/** Checks an endpoint's own port against each of its probes. */
function checkEndpointPort(
  pool: Pool,
  endpoint: Endpoint,
  byId: Probes,
  context: CheckContext,
): void {
  // 0 means that the endpoint has no port of its own.
  if (endpoint.probePort === 0) return;

  const path = ["pools", pool.id, "endpoints", endpoint.id];
  for (const id of resolveProbeChoice(pool, endpoint).probes) {
    const probe = byId.get(id);
    if (probe === undefined) continue;
    // The port can be written in two places. `checkPort` warns only at the one that is used.
    checkPort(probe, endpoint.probePort, [...path, "probePort"], context);
    checkPort(probe, endpoint.probePort, [...path, "probe", "port"], context);
  }
}

/**
 * Whether a certificate may have to match an address. False if the probe has endpoints, and each
 * has a name.
 */
function mayVerifyByAddress({ id, forceHost }: Probe, pools: readonly Pool[]): boolean {
  const users = pools.flatMap((pool) =>
    pool.endpoints.filter((endpoint) => resolveProbeChoice(pool, endpoint).probes.includes(id)),
  );
  // An endpoint has a name if it sets `host` or `sni` for its probes. One that is given by name,
  // without an address, is verified by that name, unless the probe has `forceHost`.
  const hasName = ({ v4, v6, probeAddress, probe }: Endpoint) =>
    (probe?.host ?? probe?.sni) !== undefined ||
    (!forceHost && (v4 ?? v6 ?? probeAddress) === null);
  return users.length === 0 || !users.every(hasName);
}

function describeMissingHost(name: string): string {
  const need =
    "the certificate must contain the IP address of the endpoint, which is rare: set host to a name in the certificate";
  return `${name} has no host, so ${need}`;
}

/** Warns of TLS on port 80, or none on 443, but only if the port is written at `path`. */
function checkPort(probe: Probe, port: number, path: Path, context: CheckContext): void {
  // The twin is the same kind with TLS switched, as https for http.
  const otherKind = findKindFacts(probe.kind)?.twin;
  const isWrong = hasTls(probe.kind) ? port === 80 : port === 443;
  if (otherKind === undefined || !isWrong || valueAt(context.raw, path) === undefined) return;
  const tlsText = hasTls(probe.kind) ? "uses TLS" : "does not use TLS";
  const detail = `probe ${probe.id} has port ${port} and ${tlsText}; did you mean kind: ${otherKind}?`;
  addFinding(context, "CONFIG_PROBE_PORT", path, detail);
}
