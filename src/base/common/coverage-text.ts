// SPDX-License-Identifier: Apache-2.0
/**
 * Describes which servers of a cluster a figure includes, such as `3 of 4 servers`, for the console
 * and the commands.
 */

/** The field `coverage` of the API. */
interface Coverage {
  readonly counted: number;
  readonly missing: readonly { readonly name: string; readonly reason: string }[];
  readonly missingCount: number;
}

/** The most server names that one sentence lists. */
const NAMED_MAX = 5;

/** Such as `all 4 servers`, or `3 of 4 servers`. */
export function describeCountedServers({ counted, missing, missingCount }: Coverage): string {
  const servers = `${counted} ${counted === 1 ? "server" : "servers"}`;
  if (missing.some(({ name }) => name === REST_OF_CLUSTER)) return servers;
  if (missingCount > 0) return `${counted} of ${counted + missingCount} servers`;
  return counted === 1 ? servers : `all ${servers}`;
}

/**
 * Stands for the other servers if this server is cut off from its cluster and does not know their
 * names.
 */
export const REST_OF_CLUSTER = "the rest of the cluster";

/** Returns a sentence on the servers that were not counted, or "" if there are none. */
export function describeUncountedServers({ missing, missingCount }: Coverage): string {
  if (missingCount === 0) return "";
  const named = missing.slice(0, NAMED_MAX).map(({ name, reason }) => `${name} (${reason})`);
  const more = missingCount > named.length ? ` and ${missingCount - named.length} more` : "";
  return `Not counted: ${named.join(", ")}${more}.`;
}

/** Returns a sentence on which servers' queries a prediction is based on. */
export function describePredictionBasis(impact: {
  readonly server: string;
  readonly queriesPerSecond: number | null;
  readonly coverage?: Coverage | undefined;
}): string {
  const { server, queriesPerSecond, coverage } = impact;
  const idle = `${coverage ? "The cluster" : server} has no steered queries now, so regions are sorted by size.`;
  const busy = `Queries are those that ${coverage ? describeCountedServers(coverage) : server} answered in the last half minute.`;
  return queriesPerSecond === null ? idle : busy;
}
