// SPDX-License-Identifier: Apache-2.0
/**
 * Parity of the program at XDP: the system runs it on frames, and what it answers, the native kernel
 * must say octet for octet, with the same counters and cursors. What it passes must come out as it
 * went in.
 *
 *   node test/parity/xdp.test.ts --questions 1000000 --seed 7
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseArgs } from "node:util";
import { counters } from "../../src/base/layout/counters.ts";
import * as slot from "../../src/base/layout/gen/slab.ts";
import { UDP_SIZE_MAX } from "../../src/base/layout/limits.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import {
  limitsOff,
  settingsOff,
  writeSettings,
  writeStale,
} from "../../src/runtime/dataplane/settings.ts";
import { bend, createGrammar, writeRequest } from "../support/kernel/grammar.ts";
import { createSlots, Difference, plantedAddon } from "../support/kernel/parity.ts";
import {
  COOKIE_SECRETS,
  changePlans,
  type ParityWorld,
  richWorld,
} from "../support/kernel/parity-worlds.ts";
import { serverCookie } from "../support/kernel/server-cookie.ts";
import { askXdp, compareXdpCounters, NOW, openXdpWorld, xdpReason } from "../support/kernel/xdp.ts";
import { rounds, skipUnlessLong } from "../support/long.ts";
import { nativeForTests } from "../support/native.ts";
import { createPrng, nextRandom, type Prng } from "../support/prng.ts";
import { one } from "../support/zones/random-zone.ts";

const { values } = parseArgs({
  options: { questions: { type: "string" }, seed: { type: "string" } },
  strict: false,
});
const QUESTIONS = Number(values.questions ?? rounds(12_000, 30_000));
const SEED = Number(values.seed ?? process.env["SEED"] ?? 20_261_219);
const { addon, reason } = nativeForTests();
const skip = xdpReason(addon, reason);
if (skip === false) console.log(`parity at XDP of ${QUESTIONS} questions, --seed ${SEED}`);

/** The identity has text, the worker's number, and the revision. */
const SETTINGS = {
  ...settingsOff,
  ...{ cookieSecrets: COOKIE_SECRETS, flags: 2, nsid: Uint8Array.of(110, 115, 1, 45, 2, 46) },
};

/** A world whose plans change, and the program over it. */
function open(random: Prng, its = addon!) {
  let world: ParityWorld | null = null;
  const xdp = openXdpWorld(its, (memory) => {
    world = richWorld(memory);
    writeSettings(memory.settings, SETTINGS);
  });
  const { names, rows } = world!;
  const slab = createSlots(1, slot.PACKET_SLOT_SIZE + UDP_SIZE_MAX, UDP_SIZE_MAX);
  return { xdp, world: world!, names, rows, slab, grammar: createGrammar(random, names) };
}

/** None, that of the client, or one of ours, which may be old or of another address. */
function cookieOf(random: Prng, client: Uint8Array): readonly { code: number; data: Uint8Array }[] {
  const below = (n: number): number => nextRandom(random) % n;
  const kind = below(4);
  if (kind === 0) return [];
  const own = Uint8Array.from({ length: 8 }, () => below(256));
  if (kind === 1) return [{ code: 10, data: own }];
  const made = NOW - [0, 1, 1800, 1801, 3600, 3601, -300, -301][below(8)]!;
  const secret = COOKIE_SECRETS[below(COOKIE_SECRETS.length)]!;
  const address = below(8) === 0 ? client.map((octet) => octet ^ 1) : client;
  return [{ code: 10, data: serverCookie(secret, own, address, made, [0, 0, below(2)]) }];
}

/** What resolvers ask a steered zone: mostly names that are there, most of them with EDNS. */
function resolverQuery(
  random: Prng,
  areFew = false,
  question?: { name: string; type: string },
): { client: Uint8Array; message: Uint8Array } {
  const below = (n: number): number => nextRandom(random) % n;
  const few = [
    "sticky",
    "sticky3",
    "turn",
    "turn2",
    "dice",
    "each",
    "every",
    "blind",
    "near",
    "asked",
  ];
  // Groups that are drawn from.
  const many = ["crowd0", "crowd1", "crowd2", "crowd3", "crowd4", "sites"];
  const policies = [...few, ...many, "throng-weight", "throng-nearest"];
  const steered = `p-${policies[below(policies.length)]!}.example.org.`;
  const fixed = ["www", "mail", "ns1", "n1", "n2", "n13", "n30", `t${below(40)}`, "c20"];
  // Aliases in the zone and out of it, wildcards, and names with a service.
  const others = [
    "out",
    "tonet",
    "c17",
    "gone",
    "any.w",
    "x.e",
    "tow",
    "to-sticky",
    "p-target",
    "svc",
    "x.sub",
  ];
  const kind = below(100);
  const name =
    kind < 40
      ? steered
      : kind < 70
        ? `${fixed[below(fixed.length)]!}.example.org.`
        : kind < 80
          ? `gone${below(1000)}.example.org.`
          : `${others[below(others.length)]!}.example.org.`;
  const family = below(3) === 0 ? 6 : 4;
  const client = Uint8Array.from({ length: family === 4 ? 4 : 16 }, () => below(256));
  client[0] = family === 4 ? 1 + below(100) : 0x20;
  if (areFew) client.fill(7).set([below(20)], family === 4 ? 3 : 7);
  const ecs = `${1 + below(220)}.${below(256)}.${below(256)}.0/24`;
  const cookie = cookieOf(random, client);
  const nsid = below(20) === 0 ? [{ code: 3, data: new Uint8Array(0) }] : [];
  const payload = [512, 1232, 1232, 1400, 4096][below(5)]!;
  const options =
    below(5) === 0
      ? {}
      : {
          edns: { payload, dnssecOk: below(3) === 0, options: [...cookie, ...nsid] },
          ...(below(2) === 0 ? { ecs } : {}),
        };
  const id = below(0x10000);
  return {
    client,
    message: composeQuery({ id, ...(question ?? typed(random, name)), ...options }),
  };
}

/** Mostly addresses; else what services are found by, at names that have some. */
function typed(random: Prng, name: string): { name: string; type: string } {
  const kind = nextRandom(random) % 100;
  if (kind < 50) return { name, type: "A" };
  if (kind < 78) return { name, type: "AAAA" };
  if (kind < 90) return { name, type: "HTTPS" };
  const at = (owner: string, type: string) => ({ name: `${owner}example.org.`, type });
  const services = [
    ...[at("", "MX"), at("", "NS"), at("", "SOA"), at("", "TXT"), at("twice.", "MX")],
    ...[at("_s._tcp.", "SRV"), at("many.", "MX"), at("many.", "SRV"), at("svc.", "HTTPS")],
  ];
  return services[kind % services.length]!;
}

test("XDP answers most typical resolver queries", { skip }, () => {
  const random = createPrng(SEED + 2);
  const { xdp, world, rows } = open(random);
  for (let i = 0; i < QUESTIONS; i += 1) {
    if (i % 64 === 0) changePlans(random, world);
    const { client, message } = resolverQuery(random);
    askXdp(xdp, client, message, nextRandom(random));
  }
  compareXdpCounters(xdp, rows);
  const share = xdp.answered / xdp.asked;
  console.log(`answered at XDP: ${(share * 100).toFixed(1)} %`);
  assert.ok(share >= 0.8, `${xdp.answered} of ${xdp.asked} were answered`);
  xdp.close();
});

const POLICIES = [
  "sticky3",
  "turn",
  "turn2",
  "crowd1",
  "every",
  "names",
  "shares",
  "staged",
  "near",
];
/** Names and types. While all endpoints work, none of these is passed on. */
const KINDS: Readonly<Record<string, readonly [names: string[], types: string[]]>> = {
  "picker name": [
    ["p-names", "p-names-crowd", "any.p-names"],
    ["A", "AAAA"],
  ],
  shares: [
    ["p-shares", "p-shares-dice"],
    ["A", "AAAA"],
  ],
  "a rollout": [
    ["p-staged", "p-unseen"],
    ["A", "AAAA"],
  ],
  hints: [POLICIES.flatMap((id) => [`s-${id}`, `p-${id}`, `x.p-${id}`, `to-s-${id}`]), ["HTTPS"]],
  "static hints": [["auto"], ["HTTPS"]],
  delegations: [
    ["sub", "x.sub", "NS.sub", "y.ns.SUB", "lame", "a.b.lame"],
    ["A", "NS"],
  ],
};

for (const [kind, [names, types]] of Object.entries(KINDS)) {
  test(`XDP answers with ${kind}`, { skip }, (t) => {
    const random = createPrng(SEED + 4);
    const { xdp, world, rows } = open(random);
    for (let i = 0; i < QUESTIONS / 4; i += 1) {
      const isHealthy = i < QUESTIONS / 20;
      if (!isHealthy && i % 64 === 63) changePlans(random, world);
      const question = { name: `${one(random, names)}.example.org.`, type: one(random, types) };
      const { client, message } = resolverQuery(random, false, question);
      const isAnswered = askXdp(xdp, client, message, nextRandom(random));
      assert.ok(isAnswered || !isHealthy, JSON.stringify(question));
    }
    compareXdpCounters(xdp, rows);
    t.diagnostic(`${xdp.answered} of ${xdp.asked}`);
    assert.ok(xdp.answered >= xdp.asked * 0.8, `${xdp.answered} of ${xdp.asked} were answered`);
    xdp.close();
  });
}

/** Limits that chance alone does not always reach: of answers, then of addresses. */
const surely: readonly object[] = [
  { answerMode: 2, answersPerSecond: 1, answersAtOnce: 1, requestMode: 0, allow: [] },
  { answerMode: 0, requestMode: 2, requestsPerAddress: 1, requestsPerNetwork: 60, allow: [] },
];

/** A record and what a wildcard makes, for one client. */
const REPEATED = ["www", "any.w"].map((owner) => ({
  client: Uint8Array.of(7, 7, 7, 7),
  message: composeQuery({ name: `${owner}.example.org.`, type: "A" }),
}));

test("rate limits answer, truncate and drop the same queries as in the native kernel", {
  skip,
}, () => {
  const random = createPrng(SEED + 3);
  const { xdp, rows } = open(random);
  const below = (n: number): number => nextRandom(random) % n;
  let clockMs = 1000;
  for (let i = 0; i < QUESTIONS; i += 1) {
    if (i % 250 === 0) {
      writeSettings(xdp.memory.settings, {
        ...settingsOff,
        ...{ cookieSecrets: COOKIE_SECRETS.slice(below(4)), flags: below(4) },
        limits: {
          ...limitsOff,
          ...{ answerMode: below(3), answersPerSecond: 1 + below(4), answersAtOnce: 1 + below(2) },
          ...{ slip: below(4), requestMode: below(3), requestAction: below(3) },
          ...{ requestsPerAddress: 1 + below(50), requestsPerNetwork: 1 + below(60) },
          allow: ["7.7.7.0/28", "700::/8"].slice(below(4)),
          keys: [nextRandom(random), nextRandom(random)],
          ...surely[i / 250],
        },
      });
    }
    clockMs += below(3);
    // Few clients, so that they have something to be limited for, and at first one that repeats itself.
    const again = i < 250 && i % 8 === 0 ? REPEATED[(i / 8) % REPEATED.length]! : null;
    const { client, message } = again ?? resolverQuery(random, true);
    askXdp(xdp, client, message, nextRandom(random), clockMs);
  }
  compareXdpCounters(xdp, rows);
  const counted = (name: string): number => xdp.counters[Object.keys(counters).indexOf(name)]!;
  for (const name of ["cookieValid", "cookieNone", "cookieInvalid", "badcookie"]) {
    assert.ok(counted(name) > 0, name);
  }
  const limited = ["Positive", "Wildcard", "Denial", "Address", "Network", "Dry", "Slipped"];
  for (const name of limited) {
    assert.ok(counted(`limited${name}`) > 0, name);
  }
  assert.ok(counted("droppedLimited") > 0);
  xdp.close();
});

test("a planted difference is found", { skip: skip || skipUnlessLong }, () => {
  const random = createPrng(SEED);
  const { xdp } = open(random, plantedAddon());
  assert.throws(() => {
    for (let i = 0; i < 100_000; i += 1) {
      const { client, message } = resolverQuery(random);
      askXdp(xdp, client, message, nextRandom(random));
    }
  }, Difference);
  xdp.close();
});

for (const isSpoiled of [false, true]) {
  test(`XDP agrees with the native kernel on generated queries${isSpoiled ? ", spoiled" : ""}`, {
    skip,
  }, () => {
    const random = createPrng(SEED + Number(isSpoiled));
    const { xdp, world, rows, slab, grammar } = open(random);
    for (let i = 0; i < QUESTIONS / 2; i += 1) {
      if (i % 64 === 0) changePlans(random, world);
      if (i % 512 === 0) writeStale(xdp.memory.settings, nextRandom(random) % 4 === 0 ? 1 : 0);
      writeRequest(grammar, slab, 0);
      if (isSpoiled) bend(grammar, slab, 0);
      const size = slab.u32[slot.PACKET_SLOT_SIZE_IN >> 2]!;
      const client = slab.u8.slice(0, slab.u8[slot.PACKET_SLOT_FAMILY] === 4 ? 4 : 16);
      const message = slab.u8.slice(slot.PACKET_SLOT_SIZE, slot.PACKET_SLOT_SIZE + size);
      if (message.length <= 1400) askXdp(xdp, client, message, nextRandom(random));
    }
    compareXdpCounters(xdp, rows);
    assert.ok(xdp.answered > xdp.asked / 200, `${xdp.answered} of ${xdp.asked} were answered`);
    xdp.close();
  });
}
