// SPDX-License-Identifier: Apache-2.0
/**
 * The status and warnings of an endpoint whose `host` or `target` has resolved to no address
 * (src/steering/discovery/hosts.ts).
 */
import type { ProbedEndpoint, ProbedPool } from "./types.ts";

const WORDS = {
  pending: "has not been resolved yet",
  missing: "does not exist",
  empty: "has no address",
  refused: "has only addresses that `allowAddresses` does not allow",
} as const;

/** The most endpoints that the warnings name. */
const NAMED_MAX = 3;

/** `lb.example. does not exist`; "" if it has addresses. */
export function unresolvedText({ host, target, unresolved }: ProbedEndpoint): string {
  return unresolved === undefined ? "" : `${host ?? target} ${WORDS[unresolved]}`;
}

/**
 * Clients resolve a CNAME target themselves, so one that merely cannot be probed from here stays in
 * service. A host endpoint without addresses has nothing to answer with.
 */
export function unresolvedStatus({ host, unresolved }: ProbedEndpoint): "up" | "unknown" | "down" {
  if (unresolved === "missing" || unresolved === "empty") return "down";
  if (host === undefined) return "up";
  return unresolved === "pending" ? "unknown" : "down";
}

const warnings = new WeakMap<readonly ProbedPool[], readonly string[]>();

export function listUnresolvedWarnings(pools: readonly ProbedPool[]): readonly string[] {
  if (!warnings.has(pools)) warnings.set(pools, buildWarnings(pools));
  return warnings.get(pools)!;
}

function buildWarnings(pools: readonly ProbedPool[]): readonly string[] {
  const lines = pools.flatMap((pool) =>
    pool.endpoints.flatMap((endpoint) => {
      if (endpoint.unresolved === undefined) return [];
      const effect =
        unresolvedStatus(endpoint) === "up" ? "is in service without probes" : "gets no clients";
      return [`endpoint ${pool.id}/${endpoint.id} ${effect}: ${unresolvedText(endpoint)}`];
    }),
  );
  const more = lines.length - NAMED_MAX;
  return more > 0
    ? [...lines.slice(0, NAMED_MAX), `${more} more endpoints have a name without an address`]
    : lines;
}
