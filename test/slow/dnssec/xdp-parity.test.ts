// SPDX-License-Identifier: Apache-2.0
/** Signed zones at XDP: what the program answers, both other kernels must say octet for octet. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { addressFromText } from "../../../src/base/common/address.ts";
import { mixHash } from "../../../src/base/common/hash.ts";
import { counters } from "../../../src/base/layout/counters.ts";
import { GROUP_SCAN_MAX } from "../../../src/base/layout/limits.ts";
import { composeQuery, type QueryOptions } from "../../../src/dns/protocol/compose.ts";
import { Type } from "../../../src/dns/protocol/iana.ts";
import { isMessage, type Message, readMessage } from "../../../src/dns/protocol/message.ts";
import { nameToText } from "../../../src/dns/protocol/names.ts";
import type { Memory } from "../../../src/runtime/dataplane/memory.ts";
import { fixedKey, type Signing, signWorld } from "../../support/dnssec/signed-world.ts";
import { type Chain, signUnsoundly } from "../../support/dnssec/unsound-sign.ts";
import { changePlans, type ParityWorld, richWorld } from "../../support/kernel/parity-worlds.ts";
import { askXdp, compareXdpCounters, openXdpWorld, xdpReason } from "../../support/kernel/xdp.ts";
import { rounds } from "../../support/long.ts";
import { nativeForTests } from "../../support/native.ts";
import { createPrng, nextRandom, type Prng } from "../../support/prng.ts";
import { randomSteering, shakePlans } from "../../support/steering/random-steering.ts";
import { askOctets, createWorld, hex, type World } from "../../support/world.ts";
import { one, randomFamily } from "../../support/zones/random-zone.ts";

const SEED = Number(process.env["SEED"] ?? 20_261_226);
const { addon, reason } = nativeForTests();
const skip = xdpReason(addon, reason);

/** The answer of the program, which the other kernels have confirmed; null if it passed the query on. */
type Ask = (query: QueryOptions, chance?: number) => Message | null;

function open(t: TestContext, build: (memory: Memory) => World) {
  let world: World;
  const xdp = openXdpWorld(addon!, (memory) => (world = build(memory)));
  t.after(() => xdp.close());
  const ask: Ask = (query, chance = 0) => {
    const message = composeQuery(query);
    const client = `11.${chance >>> 24}.${chance & 255}.7`;
    if (!askXdp(xdp, addressFromText(client)!, message, chance)) return null;
    const expected = askOctets(world, message, { client, random: mixHash(chance) >>> 0 });
    assert.equal(hex(xdp.lastAnswer), hex(expected), JSON.stringify(query));
    const answer = readMessage(xdp.lastAnswer);
    assert.ok(isMessage(answer));
    return answer;
  };
  return { xdp, world: world!, ask };
}

/** Mostly with DO, and with room that ends anywhere in an answer. */
function ednsOf(random: Prng): Pick<QueryOptions, "edns" | "ecs"> {
  const below = (n: number): number => nextRandom(random) % n;
  const payload = below(2) === 0 ? 1232 : 512 + below(200);
  return {
    edns: { payload, dnssecOk: below(8) !== 0 },
    ...(below(4) === 0 ? { ecs: `${1 + below(220)}.${below(256)}.0.0/16` } : {}),
  };
}

function kindOf({ tc, rcode, answers, authorities, additionals }: Message): string {
  const has = (records: Message["answers"], type: number) => records.some((rr) => rr.type === type);
  if (tc) return "truncated";
  const isProved = has(authorities, Type.NSEC);
  if (has(authorities, Type.SOA)) return !isProved ? "plain" : rcode === 0 ? "nodata" : "nxdomain";
  if (has(authorities, Type.NS))
    return has(authorities, Type.RRSIG) ? "signed referral" : "referral";
  if (isProved) return "wildcard";
  if (has(additionals, Type.RRSIG)) return "additional";
  return has(answers, Type.RRSIG) ? "signed" : "plain";
}

/** Asks often; each of `kinds` must be among the answers. */
function askMany(t: TestContext, kinds: readonly string[], askOne: (i: number) => Message | null) {
  const counts: Record<string, number> = {};
  for (let i = 0; i < rounds(6000, 150_000); i += 1) {
    const answer = askOne(i);
    const kind = answer === null ? "passed" : kindOf(answer);
    counts[kind] = (counts[kind] ?? 0) + 1;
  }
  t.diagnostic(`SEED=${SEED} ${JSON.stringify(counts)}`);
  for (const kind of kinds) assert.ok(counts[kind]! > 0, kind);
}

const CHAINS: readonly (Chain | null)[] = [{}, {}, {}, { ttl: 7200 }, { nsec3: true }, null];
const TYPES = ["A", "A", "AAAA", "MX", "TXT", "SRV", "HTTPS", "NS", "CNAME", "DNSKEY"];
const LABELS = ["a", "B", "w", "q", "*", "0", "zz", "\\001", "\\002", "\\255", "l".repeat(40)];

test("XDP agrees with the other kernels on random presigned zones", { skip }, (t) => {
  const random = createPrng(SEED);
  const zones = Array.from({ length: 40 }, (_, i) => randomFamily(random, i, 30)).flat();
  const texts = zones.map(({ apex, text }) => {
    const chain = one(random, CHAINS);
    return [apex, chain === null ? text : signUnsoundly(apex, text, chain)];
  });
  const { xdp, ask } = open(t, (memory) =>
    createWorld({ zones: Object.fromEntries(texts), memory }),
  );
  const kinds = ["signed", "additional", "wildcard", "nodata", "nxdomain", "truncated", "plain"];
  askMany(t, [...kinds, "referral", "signed referral"], () => {
    const { apex, owners } = one(random, zones);
    const owner = `${one(random, owners)}.`;
    const parent = owner.replace(/^(\\.|[^.])*\./, "");
    const label = `${one(random, LABELS)}.`;
    const labels = one(random, [owner, owner, parent, label + parent, label + owner]);
    return ask({ name: labels + apex, type: one(random, TYPES), ...ednsOf(random) });
  });
  compareXdpCounters(xdp, []);
});

const HEAD = "$TTL 300\n@ SOA ns hostmaster 1 7200 1800 259200 120\n@ NS ns\nns A 192.0.2.53\n";
const DO = { edns: { payload: 1232, dnssecOk: true } };

test("XDP answers the signed queries that it supports, and passes on the rest", {
  skip,
}, async (t) => {
  const hosts = Array.from({ length: 2000 }, (_, i) => `a-long-host-${i * 2} A 192.0.2.1`);
  const long = "l".repeat(60);
  const text = `${HEAD}www A 192.0.2.1
@ MX 1 www
*.w MX 1 www
*.c CNAME x.w
*.out CNAME www.plain.example.
a.*.empty TXT deep
\\001.odd TXT escaped
${long}a CNAME ${long}b
${long}b CNAME ${long}a
`;
  const zones = {
    "nsec.example.": signUnsoundly("nsec.example.", `${text}${hosts.join("\n")}`),
    "nsec3.example.": signUnsoundly("nsec3.example.", text, { nsec3: true }),
    "plain.example.": text,
  };
  const { xdp, ask } = open(t, (memory) => createWorld({ zones, memory }));
  const cases = [
    ["www.nsec", "A", "signed"],
    ["nsec", "MX", "additional"],
    ["nsec", "DNSKEY", "signed"],
    ["www.nsec", "TXT", "nodata"],
    ["w.nsec", "A", "nodata"],
    ["x.empty.nsec", "A", "nodata"],
    ["x.w.nsec", "A", "nodata"],
    ["x.c.nsec", "A", "nodata"],
    ["x.y.c.nsec", "MX", "wildcard"],
    ["x.out.nsec", "A", "wildcard"],
    ["zzz.nsec", "A", "nxdomain"],
    ["x.odd.nsec", "A", "passed"],
    ["\\000.nsec", "A", "passed"],
    ["www.nsec3", "A", "signed"],
    ["www.nsec3", "TXT", "passed"],
    ["x.w.nsec3", "MX", "passed"],
  ] as const;
  for (const [name, type, kind] of cases) {
    const answer = ask({ name: `${name}.example.`, type, ...DO });
    assert.equal(answer === null ? "passed" : kindOf(answer), kind, `${name} ${type}`);
  }
  await t.test("the covering record is found in every segment of a long chain", () => {
    for (let i = 0; i < 2 * hosts.length; i += 1) {
      const answer = ask({ name: `A-long-host-${i}.nsec.example.`, type: "TXT", ...DO });
      assert.equal(kindOf(answer!), i % 2 === 0 ? "nodata" : "nxdomain");
    }
  });
  await t.test("a loop of aliases is not taken for an answer that is too long", () => {
    for (const zone of ["nsec", "plain"]) {
      const edns = { payload: 512, dnssecOk: true };
      assert.equal(ask({ name: `${long}a.${zone}.example.`, type: "A", edns }), null);
    }
  });
  compareXdpCounters(xdp, []);
});

const APEX = "example.org.";
const PASSED_SIGNED = Object.keys(counters).indexOf("xdpPassedSigned");

test("XDP agrees on steered names of every picker, also behind aliases and wildcards", {
  skip,
}, (t) => {
  const random = createPrng(SEED + 1);
  let rich: ParityWorld;
  const { xdp, ask } = open(t, (memory) => {
    rich = richWorld(memory);
    return signWorld(rich.world, { [APEX]: { denial: "nsec" } });
  });
  const names = rich!.names.map((name) => nameToText(name));
  const steered = names.filter((name) => /^(any\.p|p|s|to)-/.test(name));
  askMany(t, ["signed", "wildcard", "nodata", "truncated", "plain"], (i) => {
    if (i % 64 === 63) changePlans(random, rich);
    const name = one(random, i % 4 === 0 ? names : steered);
    const type = one(random, ["A", "A", "AAAA", "CNAME", "MX", "HTTPS", "HTTPS"]);
    return ask({ name, type, ...ednsOf(random) }, nextRandom(random));
  });
  compareXdpCounters(xdp, rich!.rows);
});

const HINTS = ["www", "*.any"]
  .map((owner) => `${owner} HTTPS 1 . ipv4hint=auto ipv6hint=auto\n`)
  .join("");

/** Policies of chance; one of their names is a wildcard. */
function steeredWorld(random: Prng, memory: Memory, signing: Signing | null): World {
  const steering = randomSteering(random);
  const world = createWorld({
    ...{ ...steering, memory, zones: { [APEX]: `${HEAD}*.to CNAME x.any\n${HINTS}` } },
    names: [
      ...steering.names!,
      { zone: APEX, owner: `*.any.${APEX}`, types: ["A", "AAAA"], policy: "inner" },
    ],
  });
  return signing === null ? world : signWorld(world, { [APEX]: signing });
}

const SIGNINGS: readonly (Signing | null)[] = [
  { denial: "nsec" },
  { denial: "nsec", keys: [fixedKey(1), fixedKey(2)] },
  { denial: "nsec3" },
  null,
];

test("XDP agrees on random policies with shared addresses, two keys, and types that are down", {
  skip,
}, async (t) => {
  const random = createPrng(SEED + 2);
  // Round 11 has a plan with a POP's group beside that of the whole pool.
  for (let round = 0; round < rounds(4, 24); round += 1) {
    const signing = SIGNINGS[round % SIGNINGS.length]!;
    await t.test(`XDP agrees in round ${round}: ${signing?.denial ?? "unsigned"}`, (its) => {
      const { xdp, world, ask } = open(its, (memory) => steeredWorld(random, memory, signing));
      for (let i = 0; i < 1500; i += 1) {
        if (i % 50 === 49) shakePlans(random, world);
        const name = `${one(random, ["www", "www", "alias", "x.any", "x.to"])}.${APEX}`;
        const type = one(random, ["A", "AAAA", "HTTPS"]);
        ask({ name, type, ...ednsOf(random) }, nextRandom(random));
      }
      compareXdpCounters(xdp, []);
      its.diagnostic(`${xdp.answered} of ${xdp.asked} were answered`);
      assert.ok(xdp.answered > xdp.asked / 3);
      if (signing?.denial !== "nsec3") assert.equal(xdp.counters[PASSED_SIGNED], 0);
    });
  }
});

test("XDP agrees on the bundles of every picker, in small and large groups", { skip }, (t) => {
  const random = createPrng(SEED + 3);
  const pops = ["fra", "iad"].map((id) => ({ id }));
  const pools = [GROUP_SCAN_MAX, 2 * GROUP_SCAN_MAX + 6].map((length) => ({
    id: `of${length}`,
    endpoints: Array.from({ length }, (_, i) => {
      return { id: `e${i}`, pop: pops[i % 2]!.id, v4: `10.0.0.${i}`, weight: 1 + (i % 5) };
    }),
  }));
  const policies = (["rendezvous", "wrr", "random", "independent", "all"] as const).flatMap(
    (picker) =>
      pools.map(({ id }) => ({
        ...{ id: `${picker}-${id}`, picker, answers: 4, order: "nearest" as const, spread: 2 },
        match: [{ location: "default", pools: [id] }],
      })),
  );
  const names = policies.map(({ id }) => {
    return { zone: APEX, owner: `${id}.${APEX}`, types: ["A"], policy: id };
  });
  const { xdp, world, ask } = open(t, (memory) =>
    signWorld(createWorld({ zones: { [APEX]: HEAD }, pops, pools, policies, names, memory }), {
      [APEX]: { denial: "nsec" },
    }),
  );
  for (let i = 0; i < 4000; i += 1) {
    if (i % 100 === 99) shakePlans(random, world);
    const query = { name: one(random, names).owner, type: "A", ...ednsOf(random) };
    const answer = ask(query, nextRandom(random));
    if (i < 99) assert.ok(answer !== null && answer.answers.length > 0, query.name);
  }
  compareXdpCounters(xdp, []);
  assert.equal(xdp.counters[PASSED_SIGNED], 0);
});

test("the servers of a delegation are compressed against the question", { skip }, (t) => {
  const random = createPrng(SEED + 4);
  const ends = ["org.", "example.org.", "net.", "a.org.", "b.a.org."];
  const labels = () => one(random, ["", "ns.", "a.", "NS.a.", "b.a.", "www.ns."]);
  const lines = Array.from({ length: 60 }, (_, i) => {
    const targets = Array.from({ length: 1 + (i % 6) }, () => {
      return labels() + one(random, [...ends, `c${i}.${APEX}`, `c${i}.${APEX}`, `c0.${APEX}`]);
    });
    const unique = [...new Set(targets.map((name) => name.toLowerCase()))];
    return [
      ...unique.map((name) => `c${i} NS ${name}`),
      `ns.c${i} A 192.0.2.${i}`,
      `a.c${i} AAAA ::${i + 1}`,
    ];
  });
  const zones = { [APEX]: signUnsoundly(APEX, HEAD + lines.flat().join("\n"), {}) };
  const { xdp, ask } = open(t, (memory) => createWorld({ zones, memory }));
  for (let i = 0; i < 5000; i += 1) {
    const name = `${labels()}c${i % lines.length}.${APEX}`;
    assert.match(kindOf(ask({ name, type: "A", ...ednsOf(random) })!), /referral/);
  }
  compareXdpCounters(xdp, []);
});
