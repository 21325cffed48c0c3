// SPDX-License-Identifier: Apache-2.0
/**
 * Follows the redirects of an endpoint to itself (RFC 9110 §15.4), so that the page at their end
 * decides. All requests go to the probed address. Another host proves nothing about this one.
 */
import { hasTls } from "../../../base/common/probe.ts";
import type { ProbeTarget } from "../../health/types.ts";
import { buildProbeAuthority } from "../connect.ts";
import type { ProbeResult, ProbeRunner } from "../probe.ts";

const REDIRECTS_MAX = 5;
const SHOWN_LENGTH_MAX = 100;

/** Each runner keeps one connection for a target: `moved` the one to another port or protocol. */
export function followRedirects(direct: ProbeRunner, moved: ProbeRunner): ProbeRunner {
  async function follow(first: ProbeTarget, firstResult: ProbeResult): Promise<ProbeResult> {
    let [target, result] = [first, firstResult];
    for (let count = 0; result.location !== undefined; count += 1) {
      const next = count < REDIRECTS_MAX ? resolveRedirect(target, result.location) : LOOP;
      const { location: _, ...redirect } = result;
      if (typeof next === "string")
        return { ...redirect, passed: false, reused: false, reason: `${result.reason} ${next}` };

      target = next;
      const isMoved = next.port !== first.port || next.probe.kind !== first.probe.kind;
      result = await (isMoved ? moved : direct).run(next);
      // A failure on a reused connection is tried again, which is of use only if it was an old one.
      const reused = redirect.reused && result.reused;
      result = { ...result, reused, certificate: result.certificate ?? redirect.certificate };
    }
    return { ...result, reason: `${result.reason}, after a redirect to ${show(urlOf(target))}` };
  }

  return {
    async run(target) {
      const result = await direct.run(target);
      return result.location === undefined ? result : follow(target, result);
    },
    retain(keys) {
      direct.retain(keys);
      moved.retain(keys);
    },
  };
}

const LOOP = `after ${REDIRECTS_MAX} redirects: probe another path`;

/** Returns the next request, or why there is none. */
function resolveRedirect(target: ProbeTarget, location: string): ProbeTarget | string {
  const from = urlOf(target);
  const to = URL.parse(location, from?.href);
  if (from === null || to === null || !/^https?:$/.test(to.protocol)) return "leads to no page";
  if (![from.hostname, target.address, `[${target.address}]`].includes(to.hostname))
    return `leads elsewhere, to ${show(to)}: set the probe's host or path, or its statuses`;

  const { secrets, ...probe } = target.probe;
  const usesTls = to.protocol === "https:";
  const isSameOrigin = to.origin === from.origin;
  return {
    ...target,
    // The Host header need not have the probed port.
    port: isSameOrigin ? target.port : Number(to.port || (usesTls ? 443 : 80)),
    probe: {
      ...probe,
      kind: usesTls ? "https" : "http",
      path: to.pathname + to.search,
      host: isSameOrigin || probe.host === "" ? probe.host : to.host,
      // A plain probe without a host has no name that a certificate could be for.
      verify: probe.verify && (hasTls(probe.kind) || probe.host !== ""),
      ...(secrets && (isSameOrigin || usesTls ? { secrets } : { withholdsSecrets: true })),
    },
  };
}

/** Null if `host` is no host. */
function urlOf(target: ProbeTarget): URL | null {
  const { kind, path } = target.probe;
  return URL.parse(`${kind}://${buildProbeAuthority(target)}${path}`);
}

/** Without credentials and query, which may be secret. */
function show(url: URL | null): string {
  return url === null ? "" : (url.origin + url.pathname).slice(0, SHOWN_LENGTH_MAX);
}
