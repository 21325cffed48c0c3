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
 *   F3  A limited number of clients wait. Further ones get a stale answer, or SERVFAIL. Dead
 *       upstreams soon fill all these slots, so there is a reserve for zones with other upstreams.
 *   F4  A zone that changes loses its access list in the cache. So the answering threads pass its
 *       next query on to this thread, which empties the cache if the upstreams have changed.
 */

import { randomInt } from "node:crypto";
import { COUNTER_FORWARD_REFUSED } from "../../base/layout/gen/counters.ts";
import { monotonicMs } from "../../base/system/clock.ts";
import { Rcode, Type } from "../../dns/protocol/iana.ts";
import { labelCount, lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import type { WantedZone } from "../../runtime/dataplane/transfer-wanted.ts";
import { mayAsk, parseAccessRules } from "../../runtime/threads/transfer/asker.ts";
import type { TransferContext } from "../../runtime/threads/transfer/context.ts";
import type { Asked, Handler, Handlers } from "../../runtime/threads/transfer/requests.ts";
import { createAnswerCache } from "../../serving/forward/cache.ts";
import { writeAnswer } from "../../serving/forward/reply.ts";
import { PendingQueries } from "./pending.ts";
import { createUpstreams } from "./upstreams.ts";

const SWEEP_MS = 3_600_000;

/** Extended DNS errors (RFC 8914 §4). */
const EDE_PROHIBITED = 18;
const EDE_NO_AUTHORITY = 22;

type ForwardedZone = WantedZone & Required<Pick<WantedZone, "forward">>;

export interface Forwarder {
  readonly handle: Handlers["query"];
  /**
   * Call it when the configuration has changed. It removes the access lists of changed zones from
   * the cache (F4).
   */
  wanted(): void;
}

export function createForwarder(context: TransferContext, next: Handler): Forwarder {
  const cache = createAnswerCache(context.memory.forwarded, randomInt(2 ** 32));
  setInterval(() => cache.sweep(monotonicMs()), SWEEP_MS).unref();

  const pending = new PendingQueries(cache);
  const findUpstreams = createUpstreams(context, () => {
    cache.clear();
    pending.forget();
  });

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

  const forward = (request: Asked, zone: ForwardedZone, nameText: string): void => {
    // `room` is the most octets that the reply may have.
    const { message, room } = request;
    const servers = findUpstreams(zone.forward);
    // A query that this server sent itself has come back: a forwarding loop.
    if (servers.some((server) => server.hasSent(message))) {
      void request.refuse(Rcode.SERVFAIL);
      return;
    }

    if (!mayAsk(context, zone.forward.allow, request)) {
      context.count(COUNTER_FORWARD_REFUSED);
      void request.refuse(Rcode.REFUSED, EDE_PROHIBITED);
      return;
    }

    const apexLabels = labelCount(shareAccessList(zone));
    const dnssecOk = message.edns?.dnssecOk ?? false;
    const { name, type, class: cls } = message.questions[0]!;
    const query = { name, type, class: cls, dnssecOk, cd: message.cd, apexLabels };
    const key = `${type} ${cls} ${dnssecOk} ${message.cd} ${nameText}`;
    pending.resolve(query, key, servers, (cached, counter) => {
      context.count(counter);
      if (cached === null) return void request.refuse(Rcode.SERVFAIL, EDE_NO_AUTHORITY);
      void request.reply(writeAnswer(cached.answer, message, cached.ageSecs, request.edns(), room));
    });
  };

  return {
    handle(request) {
      const question = request.message.questions[0];
      if (question === undefined) return next(request);

      const nameText = nameToText(lowerName(question.name));
      const zone = findForwardedZone(context, nameText, question.type);
      if (zone === null) return next(request);
      forward(request, zone, nameText);
      return null;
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
