// SPDX-License-Identifier: Apache-2.0
/**
 * For a dry run, sends each probe that the change would start, once. The preview then shows a wrong
 * path or a closed port.
 *
 * Invariants
 *   same-targets   The targets are those that the prober would get, from a change that has passed all guards.
 *   admin-only     A dry run is not in the audit log, and its reply reveals what a service has answered. So
 *                  nothing is sent for a caller who may not set probes.
 */
import { applyInversion, hasTls, isOutside } from "../../base/common/probe.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { createTlsContextCache } from "../../runtime/net/authorities.ts";
import { createSecretHeaderCache, createTokenCache } from "../../runtime/net/token-file.ts";
import { includesRole, type Role } from "../../state/documents/roles.ts";
import type { TriedProbe } from "../../state/documents/schema-resources.ts";
import {
  addressWithPort,
  type EndpointTargets,
  planTargets,
  probeIdOf,
} from "../../steering/health/targets.ts";
import { newTrack, type Track } from "../../steering/health/track.ts";
import type { ProbeTarget } from "../../steering/health/types.ts";
import { type EndpointVerdict, judgeEndpoint } from "../../steering/health/verdict.ts";
import type { ProbeResult, ProbeRunner } from "../../steering/plugins/probe.ts";
import type { Pool } from "../../steering/resource/types.ts";
import { listChangedPools, type States } from "../review/changed-endpoints.ts";

/**
 * The most probes of one trial, which are sent concurrently. It equals ADDRESSES_MAX, the most addresses that a request
 * may give a steered name (src/state/documents/schema-steered-name.ts).
 */
const TRIED_MAX = 64;
/** A probe with a longer timeout is not retried, because the operator would wait too long. */
const RETRIED_TIMEOUT_MS_MAX = 5000;

/** One probe of one endpoint. A target is a probe together with the address that it is sent to. */
interface ProbeUse {
  /** As `pool/endpoint`. */
  readonly endpoint: string;
  readonly target: ProbeTarget;
  /** All probe targets of the endpoint. */
  readonly targets: EndpointTargets;
}

export interface ProbeTrial {
  readonly probes: readonly TriedProbe[];
  /** By endpoint: the verdicts that the failed probes would give. */
  readonly failing: ReadonlyMap<string, EndpointVerdict>;
}

export async function tryProbes(states: States, role: Role): Promise<ProbeTrial> {
  const uses = listNewUses(states).slice(0, TRIED_MAX);
  if (uses.length === 0 || !includesRole(role, "admin")) {
    const probes = uses.map((use) => describeUse(use, "untried", "a trial needs the role admin"));
    return { probes, failing: new Map() };
  }

  const results = await sendProbes(new Set(uses.map(({ target }) => target)));
  const probes = uses.map((use) => {
    // `abstained` means that the probe could not be sent. `passed` has no meaning then.
    const { passed, abstained, reason } = applyInversion(
      use.target.probe,
      results.get(use.target)!,
    );
    return describeUse(use, abstained ? "untried" : passed ? "passed" : "failed", reason);
  });
  return { probes, failing: judgeFailures(uses.filter((_, i) => probes[i]!.outcome === "failed")) };
}

/**
 * Computes the verdicts of the endpoints with a failed probe. Their other probes count as passing,
 * so that the usual rules apply: `upMin` passing probes are enough, and probes that only observe do
 * not count.
 */
function judgeFailures(failed: readonly ProbeUse[]): ProbeTrial["failing"] {
  const failedKeys = new Set(failed.map(({ target }) => target.key));
  // A track is the history of one target. These are made up, with only a status.
  const createTrack = (key: string): Track => {
    return { ...newTrack(0), status: failedKeys.has(key) ? "down" : "up" };
  };

  return new Map(
    failed.map(({ endpoint, targets }) => {
      const tracks = new Map(listKeys(targets).map((key) => [key, createTrack(key)]));
      return [endpoint, judgeEndpoint(targets, tracks)];
    }),
  );
}

function describeUse(
  { endpoint, target }: ProbeUse,
  outcome: TriedProbe["outcome"],
  reason: string,
) {
  const [probe, address] = [probeIdOf(target.probe), addressWithPort(target)];
  return { endpoint, probe, address, outcome, reason };
}

/**
 * Lists the probe targets that each endpoint has after the change, and did not have before. It
 * leaves out the kinds whose verdict comes from outside the prober (push, file and command).
 */
function listNewUses(states: States): ProbeUse[] {
  const [before, after] = states;
  const hasOtherProbes = !sameValue(before.probes, after.probes);
  // The first callback selects the endpoints that have changed. The second selects all endpoints of
  // a pool whose probes may have changed.
  const pools = listChangedPools(
    states,
    (old, next) => !sameValue(old, next),
    (old, next) => hasOtherProbes || !sameValue(old.probes, next.probes),
  );
  const plan = planTargets({ pools, probes: after.probes });
  const targets = new Map(
    [...plan.targets, ...plan.observed].map((target) => [target.key, target]),
  );

  // The old plan is made only for the endpoints of the new one.
  const keepPlanned = (pool: Pool): Pool => ({
    ...pool,
    endpoints: pool.endpoints.filter(({ id }) => plan.endpoints.has(`${pool.id}/${id}`)),
  });
  const oldPlan = planTargets({ pools: before.pools.map(keepPlanned), probes: before.probes });

  return [...plan.endpoints].flatMap(([endpoint, endpointTargets]) => {
    const oldKeys = listKeys(oldPlan.endpoints.get(endpoint));
    return listKeys(endpointTargets)
      .filter((key) => !oldKeys.includes(key))
      .map((key) => ({ endpoint, target: targets.get(key)!, targets: endpointTargets }))
      .filter(({ target }) => !isOutside(target.probe.kind));
  });
}

/**
 * Lists the keys of an endpoint's targets: those for each address family, for the whole endpoint,
 * and those that only observe.
 */
function listKeys(targets: EndpointTargets | undefined): string[] {
  return [targets?.v4, targets?.v6, targets?.whole, targets?.observed].flatMap(
    (keys) => keys ?? [],
  );
}

async function sendProbes(targets: ReadonlySet<ProbeTarget>) {
  const { startProbes } = await import("../../steering/plugins/registry.ts");
  const secureContext = createTlsContextCache();
  const runner = startProbes({
    secureContext,
    tokenOf: createTokenCache(),
    secretOf: createSecretHeaderCache(),
    loadIcmp: async () => (await import("../../runtime/dataplane/icmp.ts")).createIcmpOpener(),
  });
  // No target is named, so no connection stays open for a next probe.
  runner.retain(new Set());
  // Certificate authorities are loaded first, because that can take longer than the timeout of a
  // probe.
  for (const { probe } of targets) if (hasTls(probe.kind)) secureContext(probe.ca);

  const sent = [...targets].map(
    async (target) => [target, await sendWithRetry(runner, target)] as const,
  );
  return new Map(await Promise.all(sent));
}

async function sendWithRetry(runner: ProbeRunner, target: ProbeTarget): Promise<ProbeResult> {
  const first = await runner.run(target);
  const { retries, timeoutMs } = target.probe;
  const isRetried = !first.passed && retries > 0 && timeoutMs <= RETRIED_TIMEOUT_MS_MAX;
  return isRetried ? runner.run(target) : first;
}
