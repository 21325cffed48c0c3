// SPDX-License-Identifier: Apache-2.0
/**
 * Answers queries for forwarded zones: from the cache, or by asking upstream resolvers.
 *
 * The threads that answer read the same cache (src/serving/answer/cached.ts). They hand over the queries for
 * zones without data that it does not answer.
 *
 * Invariants
 *   F1  Only clients that the zone allows are answered from upstream or cache. Others are REFUSED.
 *   F2  Equal questions are asked once at a time.
 *   F3  At most WAITING_MAX clients wait. Those above that get an old answer, or SERVFAIL.
 *       Dead resolvers soon hold all these places, so there is a reserve for zones with other ones.
 *   F4  A zone that changes loses its access list in the cache. So its next query comes here, and
 *       empties the cache if the upstreams are others.
 */

import { randomInt } from "node:crypto";
import {
  COUNTER_FORWARD_ASKED,
  COUNTER_FORWARD_CACHED,
  COUNTER_FORWARD_FAILED,
  COUNTER_FORWARD_REFUSED,
  COUNTER_FORWARD_STALE,
} from "../../base/layout/gen/counters.ts";
import { monotonicMs } from "../../base/system/clock.ts";
import { Rcode, Type } from "../../dns/protocol/iana.ts";
import type { Message } from "../../dns/protocol/message.ts";
import { labelCount, lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-link.ts";
import type { Upstream, UpstreamQuery } from "../../runtime/net/upstream.ts";
import { firstAnswer } from "../../runtime/net/upstream.ts";
import { checksOf, mayAsk } from "../../runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { Asked, Handler } from "../../runtime/threads/transfer/requests.ts";
import {
  type AnswerCache,
  type Cached,
  type CacheKey,
  createAnswerCache,
} from "../../serving/forward/cache.ts";
import { type CachedAnswer, keepAnswer, writeAnswer } from "../../serving/forward/reply.ts";
import { createUpstreams } from "./upstreams.ts";

const SWEEP_MS = 3_600_000;
/** Fewer than a reader may hand over, so that there is always room for NOTIFY and UPDATE. */
const WAITING_MAX = 800;
/** F3: places beyond those, and how many of them the same resolvers may have. */
const RESERVE_MAX = 128;
const RESERVE_SHARE = 64;
/** RFC 8767 §5: so long a client waits if there is an old answer. */
const STALE_WAIT_MS = 1800;

/** RFC 8914 §4. */
const EDE_PROHIBITED = 18;
const EDE_NO_AUTHORITY = 22;

type Forwarded = WantedZone & Required<Pick<WantedZone, "forward">>;

/** Questions that upstreams are being asked (F2). */
type Running = Map<string, Promise<CachedAnswer | null>>;

interface Found {
  /** Null if there is no answer. */
  readonly cached: Cached | null;
  readonly counter: number;
}

export interface Forwarder {
  readonly handle: Handler;
  /** To be called when the configuration has changed (F4). */
  wanted(): void;
}

/** Handles queries for forwarded zones, and leaves others to `next`. */
export function createForwarder(context: TransferContext, next: Handler): Forwarder {
  const cache = createAnswerCache(context.memory.forwarded, randomInt(2 ** 32));
  setInterval(() => cache.sweep(monotonicMs()), SWEEP_MS).unref();
  const running: Running = new Map();
  const upstreams = createUpstreams(context, () => {
    cache.clear();
    running.clear();
  });
  const find = createSearch(cache, running);
  /** Zones whose access lists the cache may have, with their apex in wire form. */
  const shared = new Map<Forwarded, Uint8Array>();
  const share = (zone: Forwarded): Uint8Array => {
    const apex = shared.get(zone) ?? nameFromText(zone.apex)!;
    shared.set(zone, apex);
    if (cache.hasRules(apex)) return apex;
    const unsigned = checksOf(zone.forward.allow).filter(({ key }) => key === null);
    cache.allow(apex, unsigned, monotonicMs());
    return apex;
  };
  const forward = async (asked: Asked, zone: Forwarded): Promise<void> => {
    const { message, room } = asked;
    const servers = upstreams(zone.forward);
    if (servers.some((one) => one.hasSent(message))) {
      await asked.refuse(Rcode.SERVFAIL);
      return;
    }
    if (!mayAsk(context, zone.forward.allow, asked)) {
      context.count(COUNTER_FORWARD_REFUSED);
      await asked.refuse(Rcode.REFUSED, EDE_PROHIBITED);
      return;
    }
    const apexLabels = labelCount(share(zone));
    const dnssecOk = message.edns?.dnssecOk ?? false;
    const query = { ...message.questions[0]!, dnssecOk, cd: message.cd, apexLabels };
    const { cached, counter } = await find(query, servers);
    context.count(counter);
    if (cached === null) await asked.refuse(Rcode.SERVFAIL, EDE_NO_AUTHORITY);
    else await asked.reply(writeAnswer(cached.answer, message, cached.ageSecs, asked.edns(), room));
  };
  return {
    handle(asked) {
      const zone = zoneOf(context, asked.message);
      return zone === null ? next(asked) : forward(asked, zone);
    },
    wanted() {
      for (const [zone, apex] of shared) {
        if (context.zoneOf(zone.apex) === zone) continue;
        cache.forbid(apex);
        shared.delete(zone);
      }
    },
  };
}

/** Gives the answer that is kept, or that of the first upstream that has one. */
function createSearch(cache: AnswerCache, running: Running) {
  let waiting = 0;
  /** By the first upstream of their zone. */
  const waitingFor = new WeakMap<Upstream, number>();

  const ask = (query: CacheKey, upstreams: readonly Upstream[]) => {
    const key = keyOf(query);
    const before = running.get(key);
    if (before !== undefined) return before;
    const asked: Promise<CachedAnswer | null> = firstAnswer(upstreams, query).then((message) => {
      // If not, the upstreams have changed meanwhile.
      const isCurrent = running.get(key) === asked;
      if (isCurrent) running.delete(key);
      if (message === null) return null;
      const kept = keepAnswer(message, query);
      if (!isCurrent) return kept;
      const now = monotonicMs();
      const isWorse = isFailure(kept) && !isFailure(cache.find(query, now)?.answer ?? kept);
      // RFC 8767 §4: an answer replaces what was known, also one that cannot be kept.
      if (kept.ttlSecs === 0) cache.remove(query);
      else if (!isWorse) cache.put(query, kept, now);
      return kept;
    });
    running.set(key, asked);
    return asked;
  };

  return async (query: CacheKey, upstreams: readonly Upstream[]): Promise<Found> => {
    const cached = cache.find(query, monotonicMs());
    if (cached?.isFresh === true) return { cached, counter: COUNTER_FORWARD_CACHED };
    const counter = cached === null ? COUNTER_FORWARD_FAILED : COUNTER_FORWARD_STALE;
    const first = upstreams[0]!;
    const own = waitingFor.get(first) ?? 0;
    const room = own < RESERVE_SHARE ? WAITING_MAX + RESERVE_MAX : WAITING_MAX;
    if (waiting >= room) return { cached, counter };
    waiting += 1;
    waitingFor.set(first, own + 1);
    try {
      const asked = ask(query, upstreams);
      // With an old answer at hand nobody waits for long.
      const answer = await (cached === null ? asked : atMost(asked, STALE_WAIT_MS));
      if (answer === null || (cached !== null && isFailure(answer))) return { cached, counter };
      return { cached: { answer, ageSecs: 0, isFresh: true }, counter: COUNTER_FORWARD_ASKED };
    } finally {
      waiting -= 1;
      waitingFor.set(first, waitingFor.get(first)! - 1);
    }
  };
}

function isFailure({ rcode }: CachedAnswer): boolean {
  return rcode === Rcode.SERVFAIL;
}

/** The forwarded zone that a query is for; null if the nearest zone around the name is another. */
function zoneOf(context: TransferContext, { questions }: Message): Forwarded | null {
  const [question] = questions;
  if (question === undefined) return null;
  const name = lowerName(question.name);
  // RFC 4035 §3.1.4.1: DS of a zone is data of the one above it, if that is here too.
  const above = question.type === Type.DS && name[0] !== 0 ? 1 + name[0]! : 0;
  const zone = nearestZone(context, name, above) ?? nearestZone(context, name, 0);
  return zone?.forward === undefined ? null : (zone as Forwarded);
}

/** The zone around the part of a name that begins `at` there. */
function nearestZone({ zoneOf }: TransferContext, name: Uint8Array, from: number) {
  for (let at = from; ; at += 1 + name[at]!) {
    const zone = zoneOf(nameToText(name, at));
    if (zone !== undefined || name[at] === 0) return zone;
  }
}

function keyOf({ name, type, class: cls, dnssecOk, cd }: UpstreamQuery): string {
  const flags = (dnssecOk ? 1 : 0) | (cd ? 2 : 0);
  return String.fromCharCode(type, cls, flags, ...lowerName(name));
}

/** Null if it takes longer. */
async function atMost<T>(promise: Promise<T>, ms: number): Promise<T | null> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<null>((resolve) => {
    timer = setTimeout(resolve, ms, null);
  });
  const first = await Promise.race([promise, late]);
  clearTimeout(timer);
  return first;
}
