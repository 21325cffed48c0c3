// SPDX-License-Identifier: Apache-2.0
/**
 * A stub resolver: it looks up the records of a name at the resolvers of `node.resolvers`, or at
 * those of the system.
 *
 * Node's own client cannot send a client subnet, and returns no TTL for SRV. This one does not cache,
 * since each caller watches its name and knows when to ask again.
 */
import { Resolver as SystemResolver } from "node:dns";
import { setTimeout as sleep } from "node:timers/promises";
import { monotonicMs } from "../../base/system/clock.ts";
import { Class, Rcode } from "../../dns/protocol/iana.ts";
import type { ClientSubnet } from "../../dns/protocol/message.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { parseServer, printServer } from "../../steering/resource/server-address.ts";
import { followChain, type Resolved } from "./answer-chain.ts";
import { createUpstream, firstAnswer, subnetIn, type Upstream } from "./upstream.ts";

/** More questions wait for their turn, so that a start with many names does not flood the resolver. */
export const RUNNING_MAX = 64;
/** How often the system's list is read again. */
const SYSTEM_MS = 30_000;
/** How long to wait for the trial query to a resolver that had failed. */
const TRIAL_MS = 200;
/** Nothing is logged here, because callers report failures together with the name. */
const NO_LOG = { info: () => {}, warn: () => {} };

export interface Asked {
  /** Absolute. */
  readonly name: string;
  readonly type: number;
  readonly subnet?: ClientSubnet | undefined;
  /** Cancels a question that is still waiting for its turn. */
  readonly signal?: AbortSignal;
}

export interface Answered extends Resolved {
  /** The scope prefix length of the client subnet; 0 if the answer has none. */
  readonly scope: number;
}

/** Resolves to the records, or to an error message. Never rejects. */
export type Resolve = (asked: Asked) => Promise<Answered | string>;

let shared: { readonly key: string; readonly resolve: Resolve } | null = null;

/**
 * Returns one resolver for all callers in a thread, so that they share the limit and the circuit
 * breakers.
 */
export function sharedResolver(resolvers: readonly string[]): Resolve {
  const key = resolvers.join();
  if (shared?.key !== key) shared = { key, resolve: createResolver(resolvers) };
  return shared.resolve;
}

/** With empty `resolvers` it uses those of the system. */
export function createResolver(
  resolvers: readonly string[],
  listSystemResolvers = (): readonly string[] => new SystemResolver().getServers(),
): Resolve {
  let upstreams = new Map<string, Upstream>();
  let readAt = Number.NEGATIVE_INFINITY;
  const listUpstreams = (): readonly Upstream[] => {
    if (monotonicMs() - readAt >= SYSTEM_MS) {
      readAt = monotonicMs();
      upstreams = createUpstreams(
        resolvers.length > 0 ? resolvers : listSystemResolvers(),
        upstreams,
      );
    }
    return [...upstreams.values()];
  };

  const waiting = new Set<() => void>();
  let freeSlots = RUNNING_MAX;
  return async (asked) => {
    if (freeSlots > 0) freeSlots -= 1;
    else await new Promise<void>((begin) => waiting.add(begin));
    const result =
      asked.signal?.aborted === true ? "cancelled" : await queryUpstreams(listUpstreams(), asked);

    const [next] = waiting;
    if (next === undefined) freeSlots += 1;
    else if (waiting.delete(next)) next();
    return result;
  };
}

/**
 * Keeps an `existing` upstream for the same server, with its breaker and cookie. Invalid addresses
 * are skipped.
 */
function createUpstreams(texts: readonly string[], existing: ReadonlyMap<string, Upstream>) {
  const upstreams = new Map<string, Upstream>();
  for (const text of texts) {
    const server = parseServer(text, 53);
    if (typeof server === "string") continue;
    const key = printServer(server);
    upstreams.set(key, existing.get(key) ?? createUpstream(server, monotonicMs, NO_LOG));
  }
  return upstreams;
}

async function queryUpstreams(
  upstreams: readonly Upstream[],
  asked: Asked,
): Promise<Answered | string> {
  const name = nameFromText(asked.name);
  if (name === null) return "not a domain name";
  if (upstreams.length === 0) return "the system has no resolver: set node.resolvers";

  const { type, subnet } = asked;
  const query = { name, type, class: Class.IN, dnssecOk: false, cd: false, subnet };

  // A circuit breaker is "closed" while its resolver works.
  const isAnyWorking = (): boolean => upstreams.some(({ breaker }) => breaker.state === "closed");
  const hadFailed = !isAnyWorking();
  const failedBefore = upstreams.map((upstream) => upstream.status().failed);
  let answer = await firstAnswer(upstreams, query);
  if (answer === null && hadFailed) {
    // Only one question tries a resolver that had failed. The others follow if that succeeds.
    await sleep(TRIAL_MS, undefined, { ref: false });
    if (isAnyWorking()) answer = await firstAnswer(upstreams, query);
  }

  if (answer === null || answer.rcode === Rcode.SERVFAIL) {
    return describeFailures(upstreams, failedBefore, answer !== null);
  }
  const resolved = followChain(answer, query);
  return typeof resolved === "string"
    ? resolved
    : { ...resolved, scope: subnetIn(answer)?.scope ?? 0 };
}

/**
 * Describes the failure of each upstream. An upstream keeps its last error, which may be old, and
 * does not count SERVFAIL as one. So SERVFAIL is named instead for a working upstream whose count
 * of failures is still that in `failedBefore`.
 */
function describeFailures(
  upstreams: readonly Upstream[],
  failedBefore: readonly number[],
  isServfail: boolean,
): string {
  const reasons = upstreams.map((candidate, i) => {
    const { upstream, error, failed, state } = candidate.status();
    const isErrorOld = isServfail && state === "closed" && failed === failedBefore[i];
    return `resolver ${upstream}: ${isErrorOld ? "it returned SERVFAIL" : error}`;
  });
  return reasons.join("; ");
}
