// SPDX-License-Identifier: Apache-2.0
/** A server with forwarded zones, and answers for its cache. */

import { settingsFlags } from "../../../src/base/layout/settings.ts";
import { Class, Type } from "../../../src/dns/protocol/iana.ts";
import type { Message, Question, ResourceRecord } from "../../../src/dns/protocol/message.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { settingsOff, writeSettings } from "../../../src/runtime/dataplane/settings.ts";
import {
  type CacheKey,
  type ClientRule,
  createAnswerCache,
} from "../../../src/serving/forward/cache.ts";
import { type CachedAnswer, packAnswerForCache } from "../../../src/serving/forward/reply.ts";
import { type Prefix, parsePrefix } from "../../../src/steering/geo/prefix.ts";
import { createWorld } from "../world.ts";

export const CORP = nameFromText("corp.example.")!;
export const ANYBODY: readonly ClientRule[] = [{ prefix: null, tls: false }];

/** `corp.example` and `in.corp.example` have no data. Nobody is allowed yet. */
export function forwardingWorld() {
  const zones = { "own.example.": "@ 300 SOA ns h 1 2 3 4 5\n@ 300 NS ns.example.com.\n" };
  const world = createWorld({ zones, hold: ["corp.example.", "in.corp.example."] });
  writeSettings(world.memory.settings, { ...settingsOff, flags: settingsFlags.FORWARD });
  return { world, cache: createAnswerCache(world.memory.forwarded, 7) };
}

export function ruleOf(network: string, tls = false): ClientRule {
  return { prefix: parsePrefix(network) as Prefix, tls };
}

/** For type A of `label` in `corp.example`. */
export function keyOf(label: string, others: Partial<CacheKey> = {}): CacheKey {
  const name = nameFromText(label, CORP)!;
  const question = { name, type: Type.A, class: Class.IN };
  return { ...question, dnssecOk: false, cd: false, apexLabels: 2, ...others };
}

/** A record of a private type, with `size` octets of `fill`. */
export function recordOf(owner: Uint8Array, ttl: number, size = 4, fill = 1): ResourceRecord {
  return { owner, type: 65_400, class: Class.IN, ttl, rdata: new Uint8Array(size).fill(fill) };
}

export function answerOf(question: Question, parts: Partial<Message>): CachedAnswer {
  const sections = { rcode: 0, answers: [], authorities: [], additionals: [], ...parts };
  // packAnswerForCache sets the rest.
  return packAnswerForCache(sections as Message, question);
}
