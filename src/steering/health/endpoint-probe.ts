// SPDX-License-Identifier: Apache-2.0
/**
 * Adapts a probe to one endpoint: the host name that the request carries, the endpoint's own
 * settings, and whether it gets the secrets of the probe.
 *
 * Invariants
 *   N1  The host is the first of: the endpoint's `probe.host`, its `host`, the probe's `host`. So
 *       one probe checks the operator's machines by the name of the site, and a rented CDN by the
 *       name of the CDN.
 *   N2  The probe's `sni` goes with the probe's `host`. The endpoint's `probe.sni` always applies.
 *   N3  An endpoint with a name may be somebody else's. It gets secrets only if `trustedHosts` has the name.
 *   N4  A CNAME target keeps the probe's `host`, because clients that follow the CNAME send the
 *       name of the site. Its own name is sent only if the probe has no `host` and its addresses
 *       are looked up.
 */
import { hasHeaders, hasTls, type ProbeSettings } from "../../base/common/probe.ts";
import type { ProbedEndpoint } from "./types.ts";

type Named = Pick<ProbedEndpoint, "host" | "target" | "probeAddresses" | "probe">;

/** Returns the settings for this endpoint, or the probe itself if nothing differs. */
export function adaptProbeToEndpoint(probe: ProbeSettings, endpoint: Named): ProbeSettings {
  const name = (endpoint.host ?? endpoint.target)?.replace(/\.$/, "");
  if (name === undefined && endpoint.probe === undefined) return probe;
  if (!hasHeaders(probe.kind) && !hasTls(probe.kind)) return probe;

  const overrides = endpoint.probe ?? {};
  const usesOwnName =
    endpoint.host !== undefined || (endpoint.probeAddresses !== undefined && probe.host === "");
  const host = overrides.host ?? (usesOwnName && !probe.forceHost ? name : undefined);
  const { sni: probeSni, secrets, ...rest } = probe;
  const sni = overrides.sni ?? (host === undefined ? probeSni : undefined);
  const isTrusted = name === undefined || isListed(name, probe.trustedHosts ?? []);

  return {
    ...rest,
    host: host ?? probe.host,
    path: overrides.path ?? probe.path,
    statuses: overrides.statuses ?? probe.statuses,
    ...(sni !== undefined && hasTls(probe.kind) && { sni }),
    ...(overrides.headers &&
      hasHeaders(probe.kind) && { headers: { ...probe.headers, ...overrides.headers } }),
    ...(secrets && (isTrusted ? { secrets } : { withholdsSecrets: true })),
  };
}

function isListed(name: string, patterns: readonly string[]): boolean {
  return patterns.some((pattern) =>
    pattern.startsWith("*.") ? name.endsWith(pattern.slice(1)) : name === pattern,
  );
}
