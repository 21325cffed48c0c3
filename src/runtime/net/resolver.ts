// SPDX-License-Identifier: Apache-2.0
/**
 * A stub resolver: the records of a name, from the resolvers of `node.resolvers` or of the system.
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
/** Time for the trial of a resolver that had failed. */
const TRIAL_MS = 200;
/** Callers report failures with their names. */
const NO_LOG = { info: () => {}, warn: () => {} };

export interface Asked {
  /** Absolute. */
  readonly name: string;
  readonly type: number;
  readonly subnet?: ClientSubnet | undefined;
  /** A question that still waits for its turn is dropped. */
  readonly signal?: AbortSignal;
}

export interface Answered extends Resolved {
  /** Of the client subnet; 0 if the answer has none. */
  readonly scope: number;
}

/** The records, or why there is no answer. Never rejects. */
export type Resolve = (asked: Asked) => Promise<Answered | string>;

let shared: { readonly key: string; readonly resolve: Resolve } | null = null;

/** One for all callers in a thread, so that they share the limit and the breakers. */
export function sharedResolver(resolvers: readonly string[]): Resolve {
  const key = resolvers.join();
  if (shared?.key !== key) shared = { key, resolve: createResolver(resolvers) };
  return shared.resolve;
}

/** Without `resolvers` those of the system are asked. */
export function createResolver(
  resolvers: readonly string[],
  ofSystem = (): readonly string[] => new SystemResolver().getServers(),
): Resolve {
  let upstreams = new Map<string, Upstream>();
  let readAt = Number.NEGATIVE_INFINITY;
  const current = (): readonly Upstream[] => {
    if (monotonicMs() - readAt >= SYSTEM_MS) {
      readAt = monotonicMs();
      upstreams = upstreamsOf(resolvers.length > 0 ? resolvers : ofSystem(), upstreams);
    }
    return [...upstreams.values()];
  };
  const waiting = new Set<() => void>();
  let places = RUNNING_MAX;
  return async (asked) => {
    if (places > 0) places -= 1;
    else await new Promise<void>((begin) => waiting.add(begin));
    const result = asked.signal?.aborted === true ? "cancelled" : await ask(current(), asked);
    const [next] = waiting;
    if (next === undefined) places += 1;
    else if (waiting.delete(next)) next();
    return result;
  };
}

function upstreamsOf(texts: readonly string[], known: ReadonlyMap<string, Upstream>) {
  const upstreams = new Map<string, Upstream>();
  for (const text of texts) {
    const server = parseServer(text, 53);
    if (typeof server === "string") continue;
    const key = printServer(server);
    upstreams.set(key, known.get(key) ?? createUpstream(server, monotonicMs, NO_LOG));
  }
  return upstreams;
}

async function ask(upstreams: readonly Upstream[], asked: Asked): Promise<Answered | string> {
  const name = nameFromText(asked.name);
  if (name === null) return "not a domain name";
  if (upstreams.length === 0) return "the system has no resolver: set node.resolvers";
  const { type, subnet } = asked;
  const query = { name, type, class: Class.IN, dnssecOk: false, cd: false, subnet };
  const works = (): boolean => upstreams.some(({ breaker }) => breaker.state === "closed");
  const hadFailed = !works();
  const failedBefore = upstreams.map((one) => one.status().failed);
  let answer = await firstAnswer(upstreams, query);
  if (answer === null && hadFailed) {
    // Only one question tries a resolver that had failed. The others follow if that succeeds.
    await sleep(TRIAL_MS, undefined, { ref: false });
    if (works()) answer = await firstAnswer(upstreams, query);
  }
  if (answer === null || answer.rcode === Rcode.SERVFAIL) {
    return reasonOf(upstreams, failedBefore, answer !== null);
  }
  const found = followChain(answer, query);
  return typeof found === "string" ? found : { ...found, scope: subnetIn(answer)?.scope ?? 0 };
}

/** An upstream keeps its last error, which may be old; SERVFAIL is none for it. */
function reasonOf(
  upstreams: readonly Upstream[],
  failedBefore: readonly number[],
  isServfail: boolean,
): string {
  const reasons = upstreams.map((one, i) => {
    const { upstream, error, failed, state } = one.status();
    const isOld = isServfail && state === "closed" && failed === failedBefore[i];
    return `resolver ${upstream}: ${isOld ? "it returned SERVFAIL" : error}`;
  });
  return reasons.join("; ");
}
