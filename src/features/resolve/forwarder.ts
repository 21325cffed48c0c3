// SPDX-License-Identifier: Apache-2.0
/**
 * Answers queries for forwarded zones: from the cache, or by asking upstream resolvers.
 *
 * It runs in the transfer thread. The answering threads read the same cache
 * (src/serving/answer/cached.ts), and pass on the queries that they cannot answer from it.
 *
 * Invariants
 *   F1  Only clients that the zone allows are answered from upstream or cache. Others are REFUSED.
 *   F2  Identical questions share one upstream query.
 *   F3  At most WAITING_MAX clients wait. Further ones get a stale answer, or SERVFAIL. Dead
 *       upstreams soon fill all these slots, so there is a reserve for zones with other upstreams.
 *   F4  A zone that changes loses its access list in the cache. So the answering threads pass its
 *       next query on to this thread, which empties the cache if the upstreams have changed.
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
import { withTimeout } from "../../base/system/timeout.ts";
import { Rcode, Type } from "../../dns/protocol/iana.ts";
import { labelCount, lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import { firstAnswer, type Upstream } from "../../runtime/net/upstream.ts";
import { mayAsk, parseAccessRules } from "../../runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { Asked, Handler } from "../../runtime/threads/transfer/requests.ts";
import {
  type AnswerCache,
  type Cached,
  type CacheKey,
  createAnswerCache,
} from "../../serving/forward/cache.ts";
import { type CachedAnswer, packAnswerForCache, writeAnswer } from "../../serving/forward/reply.ts";
import { createUpstreams } from "./upstreams.ts";

const SWEEP_MS = 3_600_000;
/**
 * The most clients that wait for upstreams. It is fewer than an answering thread may pass on, so
 * that there is always room for NOTIFY and UPDATE.
 */
const WAITING_MAX = 800;
/**
 * Slots beyond WAITING_MAX. A query may use them only while fewer than RESERVE_SHARE clients wait
 * for its upstreams (F3).
 */
const RESERVE_MAX = 128;
const RESERVE_SHARE = 64;
/** How long a client waits for the upstreams if there is a stale answer (RFC 8767 §5). */
const STALE_WAIT_MS = 1800;

/** Extended DNS errors (RFC 8914 §4). */
const EDE_PROHIBITED = 18;
const EDE_NO_AUTHORITY = 22;

type ForwardedZone = WantedZone & Required<Pick<WantedZone, "forward">>;

type QueriesInFlight = Map<string, Promise<CachedAnswer | null>>;

interface Resolution {
  /** Null if there is no answer. */
  readonly cached: Cached | null;
  readonly counter: number;
}

export interface Forwarder {
  readonly handle: Handler;
  /**
   * Call it when the configuration has changed. It removes the access lists of changed zones from
   * the cache (F4).
   */
  wanted(): void;
}

export function createForwarder(context: TransferContext, next: Handler): Forwarder {
  const cache = createAnswerCache(context.memory.forwarded, randomInt(2 ** 32));
  setInterval(() => cache.sweep(monotonicMs()), SWEEP_MS).unref();

  const inFlight: QueriesInFlight = new Map();
  const findUpstreams = createUpstreams(context, () => {
    cache.clear();
    inFlight.clear();
  });
  const resolve = createResolver(cache, inFlight);

  /** Zones whose access lists the cache may have, with their apex in wire form. */
  const sharedZones = new Map<ForwardedZone, Uint8Array>();

  // Puts the zone's access rules that need no TSIG key into the cache, for the answering threads.
  // Returns the apex in wire form.
  const shareAccessList = (zone: ForwardedZone): Uint8Array => {
    const apex = sharedZones.get(zone) ?? nameFromText(zone.apex)!;
    sharedZones.set(zone, apex);
    if (cache.hasRules(apex)) return apex;
    const unsigned = parseAccessRules(zone.forward.allow).filter(({ key }) => key === null);
    cache.allow(apex, unsigned, monotonicMs());
    return apex;
  };

  const forward = async (request: Asked, zone: ForwardedZone, nameText: string): Promise<void> => {
    // `room` is the most octets that the reply may have.
    const { message, room } = request;
    const servers = findUpstreams(zone.forward);
    // A query that this server sent itself has come back: a forwarding loop.
    if (servers.some((server) => server.hasSent(message))) {
      await request.refuse(Rcode.SERVFAIL);
      return;
    }

    if (!mayAsk(context, zone.forward.allow, request)) {
      context.count(COUNTER_FORWARD_REFUSED);
      await request.refuse(Rcode.REFUSED, EDE_PROHIBITED);
      return;
    }

    const apexLabels = labelCount(shareAccessList(zone));
    const dnssecOk = message.edns?.dnssecOk ?? false;
    const { name, type, class: cls } = message.questions[0]!;
    const query = { name, type, class: cls, dnssecOk, cd: message.cd, apexLabels };
    const key = `${type} ${cls} ${dnssecOk} ${message.cd} ${nameText}`;
    const { cached, counter } = await resolve(query, key, servers);
    context.count(counter);
    if (cached === null) await request.refuse(Rcode.SERVFAIL, EDE_NO_AUTHORITY);
    else
      await request.reply(
        writeAnswer(cached.answer, message, cached.ageSecs, request.edns(), room),
      );
  };

  return {
    handle(request) {
      const question = request.message.questions[0];
      if (question === undefined) return next(request);

      const nameText = nameToText(lowerName(question.name));
      const zone = findForwardedZone(context, nameText, question.type);
      return zone === null ? next(request) : forward(request, zone, nameText);
    },
    wanted() {
      for (const [zone, apex] of sharedZones) {
        // A zone that has changed is a new object.
        if (context.zoneOf(zone.apex) === zone) continue;
        cache.forbid(apex);
        sharedZones.delete(zone);
      }
    },
  };
}

/**
 * Returns a function that resolves a query: from the cache if the entry is fresh, else from the
 * first upstream that answers, else from a stale entry. Identical questions have the same `key`.
 */
function createResolver(cache: AnswerCache, inFlight: QueriesInFlight) {
  let waiting = 0;
  /** The number of waiting clients, by the first upstream of their zone. */
  const waitingFor = new WeakMap<Upstream, number>();

  const queryUpstreams = (query: CacheKey, key: string, upstreams: readonly Upstream[]) => {
    const existing = inFlight.get(key);
    if (existing !== undefined) return existing;

    const pending: Promise<CachedAnswer | null> = firstAnswer(upstreams, query).then((message) => {
      // The query is no longer current if the upstreams have changed meanwhile. Its answer is then
      // not cached.
      const isCurrent = inFlight.get(key) === pending;
      if (isCurrent) inFlight.delete(key);
      if (message === null) return null;

      const answer = packAnswerForCache(message, query);
      if (!isCurrent) return answer;

      const now = monotonicMs();
      // A SERVFAIL must not replace a cached answer that is no failure, even a stale one.
      const isWorse = isFailure(answer) && !isFailure(cache.find(query, now)?.answer ?? answer);
      // A new answer replaces the cached one, even if it cannot be cached itself (RFC 8767 §4).
      if (answer.ttlSecs === 0) cache.remove(query);
      else if (!isWorse) cache.put(query, answer, now);
      return answer;
    });

    inFlight.set(key, pending);
    return pending;
  };

  return async (
    query: CacheKey,
    key: string,
    upstreams: readonly Upstream[],
  ): Promise<Resolution> => {
    const cached = cache.find(query, monotonicMs());
    if (cached?.isFresh === true) return { cached, counter: COUNTER_FORWARD_CACHED };

    // Counts the query if no upstream gives a usable answer: it then gets the stale entry, or
    // fails.
    const fallbackCounter = cached === null ? COUNTER_FORWARD_FAILED : COUNTER_FORWARD_STALE;
    const firstUpstream = upstreams[0]!;
    const waitingForUpstream = waitingFor.get(firstUpstream) ?? 0;
    const waitingLimit =
      waitingForUpstream < RESERVE_SHARE ? WAITING_MAX + RESERVE_MAX : WAITING_MAX;
    if (waiting >= waitingLimit) return { cached, counter: fallbackCounter };

    waiting += 1;
    waitingFor.set(firstUpstream, waitingForUpstream + 1);
    try {
      const pending = queryUpstreams(query, key, upstreams);
      const answer = await (cached === null ? pending : withTimeout(pending, STALE_WAIT_MS));
      // A stale entry is preferred to a SERVFAIL from upstream.
      if (answer === null || (cached !== null && isFailure(answer)))
        return { cached, counter: fallbackCounter };
      return { cached: { answer, ageSecs: 0, isFresh: true }, counter: COUNTER_FORWARD_ASKED };
    } finally {
      waiting -= 1;
      waitingFor.set(firstUpstream, waitingFor.get(firstUpstream)! - 1);
    }
  };
}

function isFailure({ rcode }: CachedAnswer): boolean {
  return rcode === Rcode.SERVFAIL;
}

/**
 * Returns the forwarded zone of a query, or null if the closest enclosing zone is not forwarded.
 */
function findForwardedZone(
  context: TransferContext,
  name: string,
  type: number,
): ForwardedZone | null {
  // The DS record of a zone belongs to its parent, if this server has the parent too (RFC 4035
  // §3.1.4.1).
  const parent = type === Type.DS ? findEnclosingZone(context, dropFirstLabel(name)) : undefined;
  const zone = parent ?? findEnclosingZone(context, name);
  return zone?.forward === undefined ? null : (zone as ForwardedZone);
}

function findEnclosingZone({ zoneOf }: TransferContext, name: string): WantedZone | undefined {
  for (let rest = name; ; rest = dropFirstLabel(rest)) {
    const zone = zoneOf(rest);
    if (zone !== undefined || rest === ".") return zone;
  }
}

/** `name` ends in a dot, and a backslash escapes the next character. The root stays as it is. */
function dropFirstLabel(name: string): string {
  let at = 0;
  while (name[at] !== ".") at += name[at] === "\\" ? 2 : 1;
  return name.slice(at + 1) || ".";
}
