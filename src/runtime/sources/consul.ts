// SPDX-License-Identifier: Apache-2.0
/**
 * Discovers the endpoints (targets) of a service from Consul's health API, and follows changes with
 * blocking queries.
 *
 * Invariants
 *   C1  Any server may answer, but the leader is asked instead if that reply is too old, empty, or
 *       has a lower index than the last one. The index of the leader counts, even a lower one.
 *   C2  Consul answers a token without rights with an empty list, not with an error. So an empty
 *       list counts only if the token is not known to lack a right.
 *   C3  Since Consul 1.10 an agent answers blocking queries from a stream. It then ignores `leader`,
 *       and gives no age. A change that has just been streamed counts as fresh. The leader confirms
 *       any other streamed list, and with `staleMaxSecs: 0` every one.
 */
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import * as z from "zod";
import type { Source } from "../../steering/discovery/types.ts";
import type { ConsulLookup } from "../../steering/resource/listings.ts";
import { type Instances, readInstances } from "./consul-instances.ts";
import { exchange, loadSourceCredentials, quoted, readJson, readRefusal } from "./http.ts";
import { RefusalError, repeat } from "./repeat.ts";
import { listOf, requireShape } from "./shapes.ts";

/**
 * The pause between two requests. Every change sends the whole list, so a longer list gets a longer
 * pause.
 */
const GAP_MS = { min: 250, perInstance: 0.2 };

interface Reply extends Instances {
  /**
   * Consul's version of the list. A query with it blocks until the list changes. It is at least 1,
   * because a query with 0 does not block.
   */
  readonly index: bigint;
  /** The server has no leader, or last reached it more than `staleMaxMs` ago. */
  readonly isStale: boolean;
  /** It comes from the agent's stream, and `isStale` has no meaning (C3). */
  readonly isStreamed: boolean;
  /** ACLs have hidden some instances. */
  readonly isFiltered: boolean;
}

export const watchConsul: Source<ConsulLookup> = (lookup, sink, signal) => {
  let index = 0n;
  const step = async (): Promise<number> => {
    const mayBeStale = lookup.staleMaxMs > 0;
    const first = await askHealth(lookup, index, mayBeStale, signal);
    // With index 0 the leader answers at once, and never from a stream.
    const reply = needsLeader(first, index, mayBeStale)
      ? await askHealth(lookup, 0n, false, signal)
      : first;
    if (reply.count === 0) await checkRights(lookup, reply.isFiltered, signal);

    const warning = reply.isFiltered
      ? `ACLs hide instances: ${describeNeededRights(lookup)}`
      : reply.warning;
    // Report even if the index is unchanged, because the token's rights may have changed.
    sink.replace(reply.targets, warning === undefined ? {} : { warning });
    // A query with an index below that of the stream would not block.
    index = first.isStreamed && first.index > reply.index ? first.index : reply.index;
    return Math.max(GAP_MS.min, reply.count * GAP_MS.perInstance);
  };

  const fail = (reason: string): void => {
    // After a restart Consul may count from zero, and a query with the old index would block.
    index = 0n;
    sink.fail(reason);
  };
  void repeat(step, fail, signal);
};

/** Whether the leader must confirm the reply to a query with `askedIndex` (C1, C3). */
function needsLeader(reply: Reply, askedIndex: bigint, mayBeStale: boolean): boolean {
  if (!mayBeStale) return reply.isStreamed;
  if (reply.count === 0) return true;
  return reply.isStreamed ? reply.index <= askedIndex : reply.isStale || reply.index < askedIndex;
}

function buildRequest(
  lookup: ConsulLookup,
  path: string,
  query: readonly (readonly [string, string])[],
  signal: AbortSignal,
) {
  const url = new URL(lookup.url);
  url.pathname = `${url.pathname.replace(/\/$/, "")}/v1/${path}`;
  const scope = { dc: lookup.datacenter, ns: lookup.namespace, partition: lookup.partition };
  for (const [name, value] of [...Object.entries(scope), ...query]) {
    if (value !== "") url.searchParams.append(name, value);
  }

  const { secureContext, token } = loadSourceCredentials(lookup);
  const headers = { ...(token !== "" && { "x-consul-token": token }) };
  return { url, headers, secureContext, signal, timeoutMs: lookup.timeoutMs };
}

function askHealth(lookup: ConsulLookup, index: bigint, mayBeStale: boolean, signal: AbortSignal) {
  const waitMs = index === 0n ? 0 : lookup.intervalMs;
  const query = Object.entries({
    filter: lookup.filter,
    // Be explicit, because an agent may be configured to read stale data by default.
    [mayBeStale ? "stale" : "leader"]: "true",
    ...(waitMs > 0 && { index: String(index), wait: `${waitMs}ms` }),
  });
  const tags = lookup.tags.map((tag) => ["tag", tag] as const);
  const path = `health/service/${encodeURIComponent(lookup.service)}`;
  const request = buildRequest(lookup, path, [...query, ...tags], signal);

  // Consul adds up to a sixteenth to the wait.
  const timeoutMs = lookup.timeoutMs + Math.ceil((waitMs * 17) / 16);
  return exchange({ ...request, timeoutMs }, async (response): Promise<Reply> => {
    if (response.statusCode !== 200) throw await createRefusalError(lookup, response);
    const facts = readConsulHeaders(response.headers, lookup.staleMaxMs);
    return { ...facts, ...readInstances(await readJson(response), lookup) };
  });
}

function readConsulHeaders(headers: IncomingHttpHeaders, staleMaxMs: number) {
  const index = String(headers["x-consul-index"]);
  if (!/^\d{1,20}$/.test(index))
    throw new Error("the reply has no X-Consul-Index: is this Consul?");
  const ageMs = Number(headers["x-consul-lastcontact"] ?? 0);
  return {
    index: BigInt(index) || 1n,
    /** The negation also treats an age that is not a number as stale. */
    isStale: headers["x-consul-knownleader"] === "false" || !(ageMs <= staleMaxMs),
    isStreamed: headers["x-consul-query-backend"] === "streaming",
    isFiltered: headers["x-consul-results-filtered-by-acls"] === "true",
  };
}

async function createRefusalError(lookup: ConsulLookup, response: IncomingMessage): Promise<Error> {
  const { statusCode, headers } = response;
  // The errors of Consul are plain text. Other bodies are from something else, and are not shown.
  const isPlain = headers["content-type"]?.startsWith("text/plain") === true;
  const serverMessage = isPlain ? quoted(await readRefusal(response)) : "";
  const hint = statusCode === 401 || statusCode === 403 ? `: ${describeNeededRights(lookup)}` : "";
  const text = `Consul answered with status ${statusCode}${serverMessage === "" ? "" : ` (${serverMessage})`}${hint}`;
  return new RefusalError(text, headers["retry-after"]);
}

function describeNeededRights({ service, tokenFile }: ConsulLookup): string {
  const token = tokenFile === "" ? "tokenFile is needed, with a token" : "the token must be one";
  return `${token} that may read service "${service}" and node_prefix ""`;
}

const decisions = listOf(z.object({ Allow: z.boolean() }));

/**
 * Throws if ACLs may be the cause of an empty list (C2). The header that marks a filtered reply is
 * missing before Consul 1.11, and for requests without a token. So this asks the route that
 * Consul's own web UI uses; where that is not offered, the list is accepted.
 */
async function checkRights(lookup: ConsulLookup, isFiltered: boolean, signal: AbortSignal) {
  const denied = new Error(`ACLs may hide all instances: ${describeNeededRights(lookup)}`);
  if (isFiltered) throw denied;

  const { service, namespace, partition } = lookup;
  const scope = { ...(partition && { Partition: partition }), Access: "read" };
  const body = JSON.stringify([
    { Resource: "service", Segment: service, ...scope, ...(namespace && { Namespace: namespace }) },
    { Resource: "node", ...scope },
  ]);

  const request = buildRequest(lookup, "internal/acl/authorize", [], signal);
  await exchange({ ...request, method: "POST", body }, async (response) => {
    if (response.statusCode !== 200) return;
    if (requireShape(decisions, await readJson(response)).some((decision) => !decision.Allow))
      throw denied;
  });
}
