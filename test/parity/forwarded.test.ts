// SPDX-License-Identifier: Apache-2.0
/**
 * Answers from the cache of forwarded zones: both kernels give equal octets for the requests of the
 * grammar, and the same as the transfer thread would.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { FORWARD_RING_NEXT, FORWARD_RING_OLDEST } from "../../src/base/layout/gen/forward.ts";
import * as slot from "../../src/base/layout/gen/slab.ts";
import { UDP_SIZE_MAX } from "../../src/base/layout/limits.ts";
import { transports, verdicts } from "../../src/base/layout/slab.ts";
import { EdnsOption } from "../../src/dns/protocol/iana.ts";
import { isMessage, type Message, readMessage } from "../../src/dns/protocol/message.ts";
import { isSubdomain, lowerName, nameFromText } from "../../src/dns/protocol/names.ts";
import { padReply, wantsPadding } from "../../src/runtime/threads/transfer/reply-edns.ts";
import { createKernel, type Kernel } from "../../src/serving/answer/scratch.ts";
import { observeSettings } from "../../src/serving/answer/settings.ts";
import { writeRefusal } from "../../src/serving/answer/slow.ts";
import type { AnswerCache, CacheKey } from "../../src/serving/forward/cache.ts";
import { writeAnswer } from "../../src/serving/forward/reply.ts";
import { type TableViews, tableViews } from "../../src/serving/table/reader.ts";
import { mayPass } from "../../src/serving/transfer/access.ts";
import { answerOf, CORP, forwardingWorld, recordOf, ruleOf } from "../support/kernel/forwarding.ts";
import { bend, createGrammar, writeRequest } from "../support/kernel/grammar.ts";
import { askBoth, createPair, createSlots, WORKER } from "../support/kernel/parity.ts";
import { COOKIE_SECRETS, changeSettings } from "../support/kernel/parity-worlds.ts";
import { rounds } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";
import { createPrng, nextRandom } from "../support/prng.ts";

const QUESTIONS = rounds(2000, 50_000);
const STRIDE = slot.PACKET_SLOT_SIZE + UDP_SIZE_MAX;
const INNER = nameFromText("in", CORP)!;
const NAMES = [CORP, INNER, ...["www", "a.b.c", "www.in"].map((one) => nameFromText(one, CORP)!)];
const RULES = [ruleOf("192.0.2.128/25"), ruleOf("2000::/3"), ruleOf("10.0.0.0/7")];
const OVER_TLS = { prefix: null, tls: true };
const { addon, reason: skip } = nativeForTests();

type Below = (n: number) => number;

function messageIn({ u8, u32 }: TableViews, sizeField: number): Uint8Array {
  return u8.slice(slot.PACKET_SLOT_SIZE, slot.PACKET_SLOT_SIZE + u32[sizeField >> 2]!);
}

function keyOf({ questions: [question], edns, cd }: Message): CacheKey {
  const name = lowerName(question!.name);
  const isParents = question!.type === 43 && name.length === INNER.length;
  const apexLabels = isSubdomain(name, INNER) && !isParents ? 3 : 2;
  return { ...question!, dnssecOk: edns?.dnssecOk ?? false, cd, apexLabels };
}

function putAnswer(cache: AnswerCache, key: CacheKey, now: number, below: Below): void {
  const sizeMax = [20, 20, 300, 1400][below(4)]!;
  const records = (least: number) =>
    Array.from({ length: least + below(2) }, () =>
      recordOf(below(2) === 0 ? key.name : INNER, 1 + below(10 ** (1 + below(9))), below(sizeMax)),
    );
  const sections = { answers: records(1), authorities: records(0), additionals: records(0) };
  const answer = answerOf(key, { ...sections, rcode: [0, 0, 2, 3][below(4)]! });
  cache.put(key, { ...answer, ttlSecs: 1 + below(20) }, (now - below(6000)) >>> 0);
}

/** As the transfer thread makes it; null if it would ask an upstream, or refuse. */
function expectedOf(k: Kernel, cache: AnswerCache, asked: TableViews, request: Message) {
  const { u8, u32 } = asked;
  const transport = u8[slot.PACKET_SLOT_TRANSPORT]!;
  const address = u8.subarray(0, u8[slot.PACKET_SLOT_FAMILY] === 4 ? 4 : 16);
  const key = keyOf(request);
  const checks = (key.apexLabels === 2 ? RULES : [OVER_TLS]).map((one) => ({ ...one, key: null }));
  if (!mayPass(checks, { address, key: null, tls: transport === transports.TLS })) return null;
  const cached = cache.find(key, u32[slot.PACKET_SLOT_NOW_MS >> 2]!);
  if (cached?.isFresh !== true) return null;
  observeSettings(k.settings);
  u32[slot.PACKET_SLOT_SIZE_OUT >> 2] = writeRefusal(k, asked, 0);
  const { edns } = readMessage(messageIn(asked, slot.PACKET_SLOT_SIZE_OUT)) as Message;
  const options = edns?.options.filter(({ code }) => code !== EdnsOption.PADDING) ?? [];
  const offered = Math.min(Math.max(request.edns?.payload ?? 0, 512), k.udpSizeMax);
  const room = transport === transports.UDP ? offered : UDP_SIZE_MAX;
  const reply = writeAnswer(
    cached.answer,
    request,
    cached.ageSecs,
    edns && { ...edns, options },
    room,
  );
  return wantsPadding(request, transport) ? padReply(reply, room) : reply;
}

test("both kernels answer from the cache as the transfer thread does", { skip }, (t) => {
  const seed = Number(process.env["SEED"] ?? 5);
  const random = createPrng(seed);
  const below: Below = (n) => nextRandom(random) % n;
  const { world, cache } = forwardingWorld();
  const { memory } = world;
  const pair = createPair(addon!, memory, world.kernel.root, STRIDE);
  const own = { ...memory, counters: world.kernel.counters, planRows: 0 };
  const refuser = createKernel(own, { udpSizeMax: 1232, worker: WORKER });
  refuser.root = world.kernel.root;
  const grammar = { ...createGrammar(random, NAMES), secrets: COOKIE_SECRETS };
  const slab = createSlots(1, STRIDE, UDP_SIZE_MAX);
  const ring = memory.forwarded.i32;
  const seen = { whole: 0, truncated: 0, slow: 0 };
  for (let i = 0; i < QUESTIONS; i += 1) {
    if (i % 25 === 0) changeSettings(random, { world, names: NAMES, rows: [] });
    writeRequest(grammar, slab, 0);
    if (below(10) === 0) bend(grammar, slab, 0);
    const asked = tableViews(slab.u8.slice().buffer);
    const request = readMessage(messageIn(asked, slot.PACKET_SLOT_SIZE_IN));
    const isQuestion = isMessage(request) && request.questions.length === 1;
    const now = slab.u32[slot.PACKET_SLOT_NOW_MS >> 2]!;
    if (isQuestion && below(8) !== 0) putAnswer(cache, keyOf(request), now, below);
    const [oldest, next] = [ring[FORWARD_RING_OLDEST >> 2]!, ring[FORWARD_RING_NEXT >> 2]!];
    cache.allow(CORP, RULES, now);
    cache.allow(INNER, [OVER_TLS], now);
    // As if the writer had just passed all answers.
    const isPassed = below(20) === 0;
    if (isPassed) ring[FORWARD_RING_OLDEST >> 2] = next;
    askBoth(pair, slab, STRIDE, 1, `seed ${seed}, question ${i}`);
    ring[FORWARD_RING_OLDEST >> 2] = oldest;
    const reply = messageIn(slab, slot.PACKET_SLOT_SIZE_OUT);
    if (slab.u8[slot.PACKET_SLOT_VERDICT] === verdicts.SLOW) {
      const size = slot.PACKET_SLOT_SIZE_IN;
      assert.deepEqual(messageIn(slab, size), messageIn(asked, size));
      seen.slow += 1;
    } else if (isQuestion && reply[3]! >= 0x80) {
      assert.ok(!isPassed);
      assert.deepEqual(reply, expectedOf(refuser, cache, asked, request), `question ${i}`);
      seen[(reply[2]! & 2) === 0 ? "whole" : "truncated"] += 1;
    }
  }
  t.diagnostic(JSON.stringify(seen));
  for (const count of Object.values(seen)) assert.ok(count > QUESTIONS / 200);
});
