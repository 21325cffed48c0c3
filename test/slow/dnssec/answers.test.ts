// SPDX-License-Identifier: Apache-2.0
/**
 * Random policies in signed zones, under random health and stages: every answer validates, both
 * kernels give the same octets, and a free policy answers as it does in an unsigned zone.
 *
 * SEED=n gives other policies, WORLDS=n more of them.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import packet from "dns-packet";
import { COUNTER_VARIANTS_MISSING } from "../../../src/base/layout/gen/counters.ts";
import { VARIANTS_COUNT, VARIANTS_LENGTH } from "../../../src/base/layout/gen/table.ts";
import { BATCH_MAX, UDP_SIZE_MAX } from "../../../src/base/layout/limits.ts";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { Type } from "../../../src/dns/protocol/iana.ts";
import type { Message } from "../../../src/dns/protocol/message.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { generateKey } from "../../../src/runtime/keys/key-pair.ts";
import { UDP_SLOT_STRIDE } from "../../../src/serving/answer/kernel.ts";
import { FLAGS_KSK } from "../../../src/serving/sign/key-records.ts";
import { checkShard } from "../../../src/serving/table/open/open-shard.ts";
import { segmentLength, variantsAt } from "../../../src/serving/table/reader.ts";
import { fixedKey, SIGNED_AT, type Signing, signWorld } from "../../support/dnssec/signed-world.ts";
import { validate } from "../../support/dnssec/validate.ts";
import { bend, createGrammar, writeRequest } from "../../support/kernel/grammar.ts";
import { askBoth, compareCursors, createPair, createSlots } from "../../support/kernel/parity.ts";
import { changePlans, changeSettings } from "../../support/kernel/parity-worlds.ts";
import { longTest } from "../../support/long.ts";
import { nativeForTests } from "../../support/native.ts";
import { createPrng, nextRandom, type Prng } from "../../support/prng.ts";
import {
  randomSender,
  randomSteering,
  STEERED_TYPES,
  shakePlans,
} from "../../support/steering/random-steering.ts";
import { sitesOf } from "../../support/table/broken.ts";
import { apexText } from "../../support/table/tables.ts";
import {
  ask,
  askOctets,
  createWorld,
  putRequest,
  replyOf,
  setFacts,
  type World,
} from "../../support/world.ts";

const SEED = Number(process.env["SEED"] ?? 31);
const WORLDS = Number(process.env["WORLDS"] ?? 6);
const { addon, reason } = nativeForTests();

const [SIGNED, PLAIN, OTHER] = ["example.org.", "example.com.", "example.net."];
const TEXT = `${apexText()}ns1 60 A 192.0.2.53
to CNAME x.w
www HTTPS 1 . alpn=h2 ipv4hint=auto ipv6hint=auto
svc HTTPS 1 www ipv6hint=auto
svc HTTPS 2 www ipv4hint=auto ipv6hint=auto
svc HTTPS 3 ns1 ipv4hint=auto
`;
const OWNERS = ["www", "alias", "x.w", "y.z.w", "to", "svc", "w", "none"];
const TYPES = [...STEERED_TYPES, "A", "AAAA", "CNAME", "HTTPS", "MX"];

const oneOf = <T>(random: Prng, list: readonly T[]): T => list[nextRandom(random) % list.length]!;

/** The CNAMEs of `example.org` lead to a steered wildcard of `example.net`, which is signed too. */
function randomWorld(random: Prng, number: number): World {
  const steering = randomSteering(random);
  const wildcard = { zone: SIGNED, owner: `*.w.${SIGNED}`, types: ["AAAA"], policy: "inner" };
  const names = [...steering.names!, wildcard].flatMap((one) => [
    one,
    { ...one, zone: PLAIN, owner: one.owner.replace(SIGNED, PLAIN) },
  ]);
  names.push({ zone: OTHER, owner: `*.${OTHER}`, types: ["A"], policy: "inner" });
  const zones = { [SIGNED]: TEXT, [PLAIN]: TEXT, [OTHER]: `${apexText()}ns1 60 A 192.0.2.53\n` };
  const world = createWorld({ ...steering, zones, names });
  const keys = [generateKey(13, FLAGS_KSK), fixedKey(1)].slice(0, number % 3 === 2 ? 2 : 1);
  const denials: readonly Signing["denial"][] = ["nsec", "nsec3"];
  return signWorld(world, {
    [SIGNED]: { denial: denials[number % 2]!, keys },
    [OTHER]: { denial: oneOf(random, denials), keys },
  });
}

const random = createPrng(SEED);
const worlds = Array.from({ length: WORLDS }, (_, number) => randomWorld(random, number));
const decoded = (octets: Uint8Array) => packet.decode(Buffer.from(octets));

function keysOf(world: World): unknown[] {
  const reply = askOctets(world, composeQuery({ name: SIGNED, type: "DNSKEY" }));
  return decoded(reply).answers.map(({ data }: { data: unknown }) => data);
}

test("every answer validates", (t) => {
  const kinds: Record<string, number> = {};
  for (const world of worlds) {
    const keys = keysOf(world);
    for (let i = 0; i < 400; i += 1) {
      if (i % 20 === 0) shakePlans(random, world);
      const [name, type] = [`${oneOf(random, OWNERS)}.${SIGNED}`, oneOf(random, TYPES)];
      const query = composeQuery({ name, type, edns: { dnssecOk: true } });
      const { octets, message, counters } = ask(world, query, randomSender(random));
      assert.equal(
        validate(decoded(octets), keys, SIGNED_AT),
        null,
        `SEED=${SEED} ${name} ${type}`,
      );
      if (counters.steered === undefined) continue;
      const kind = `${counters.nodata ? "no " : ""}${type}`;
      kinds[kind] = (kinds[kind] ?? 0) + 1;
      assert.ok(message!.aa);
    }
  }
  t.diagnostic(JSON.stringify(kinds));
  for (const kind of ["A", "AAAA", "no AAAA", "TXT", "CNAME", "HTTPS"]) {
    assert.ok(kinds[kind]! > 0, kind);
  }
});

test("a free policy answers as in an unsigned zone, and DO changes nothing but signatures", (t) => {
  const recordsOf = ({ answers }: Message) =>
    answers.filter(({ type }) => type !== Type.RRSIG).map(({ ttl, rdata }) => [ttl, rdata]);
  let free = 0;
  for (const world of worlds) {
    for (let i = 0; i < 400; i += 1) {
      if (i % 20 === 0) shakePlans(random, world);
      const [type, sender] = [oneOf(random, STEERED_TYPES), randomSender(random)];
      const cursors = world.kernel.cursors.slice();
      const answerOf = (zone: string, dnssecOk: boolean) => {
        world.kernel.cursors.set(cursors);
        const query = composeQuery({ name: `www.${zone}`, type, edns: { dnssecOk } });
        return recordsOf(replyOf(world, query, sender));
      };
      const signed = answerOf(SIGNED, true);
      assert.deepEqual(answerOf(SIGNED, false), signed, `SEED=${SEED}`);
      if (world.kernel.picked.bundled !== 0) continue;
      assert.deepEqual(answerOf(PLAIN, true), signed, `SEED=${SEED}`);
      free += 1;
    }
  }
  t.diagnostic(`${free} answers of free policies`);
  assert.ok(free > 0);
});

test("both kernels give the same octets, also for plans that were never signed", {
  skip: reason,
}, () => {
  const owners = [...OWNERS, "www", "www", "alias"];
  const names = [...owners.map((owner) => `${owner}.${SIGNED}`), `e1.${OTHER}`].map(
    (name) => nameFromText(name)!,
  );
  const slab = createSlots(BATCH_MAX, UDP_SLOT_STRIDE, UDP_SIZE_MAX);
  const grammar = createGrammar(random, names);
  let missing = 0;
  for (const world of worlds) {
    const held = [...world.publisher.layout.policies.values()];
    const rows = held.flatMap(({ row, count }) => Array.from({ length: count }, (_, i) => row + i));
    const pair = createPair(addon!, world.memory, world.kernel.root, slab.u8.length);
    for (let batch = 0; batch < 300; batch += 1) {
      if (batch % 4 === 0) changePlans(random, { world, names, rows });
      if (batch >= 250) changeSettings(random, { world, names, rows });
      for (let i = 0; i < BATCH_MAX; i += 1) {
        writeRequest(grammar, slab, i * UDP_SLOT_STRIDE);
        if (i % 16 === 0) bend(grammar, slab, i * UDP_SLOT_STRIDE);
      }
      askBoth(pair, slab, UDP_SLOT_STRIDE, BATCH_MAX, `SEED=${SEED}`);
    }
    compareCursors(pair);
    missing += pair.script.counters[COUNTER_VARIANTS_MISSING]!;
  }
  assert.ok(missing > 0);
});

test("a changed block is refused, or both kernels answer from it alike", { skip: reason }, () => {
  const world = randomWorld(random, 1);
  const views = world.memory.table;
  const sites = sitesOf(views, world.kernel.root);
  const part = { views, ref: sites.shard, length: segmentLength(views, sites.shard) };
  const names = ["www", "alias", "x.w"].map((owner) => nameFromText(`${owner}.${SIGNED}`)!);
  const blocks = [
    ["www", Type.A],
    ["www", Type.HTTPS],
    ["alias", Type.CNAME],
    ["*.w", Type.AAAA],
  ] as const;
  const slab = createSlots(BATCH_MAX, UDP_SLOT_STRIDE, UDP_SIZE_MAX);
  const pair = createPair(addon!, world.memory, world.kernel.root, slab.u8.length);
  const grammar = createGrammar(random, names);
  const verdicts = { accepted: 0, refused: 0 };
  for (let run = 0; run < 600; run += 1) {
    if (run % 50 === 0) shakePlans(random, world);
    const [owner, type] = oneOf(random, blocks);
    const block = variantsAt(views, sites.node(owner), sites.ref(owner, type));
    // The head, and the NODATA record at the end.
    const offset = nextRandom(random) % 160;
    const at = run % 2 === 0 ? block + (offset >> 1) : block + views.u32[block >> 2]! - 1 - offset;
    const before = views.u8[at]!;
    views.u8[at] = oneOf(random, [0, 255, before + 1, before + 4, nextRandom(random)]);
    const isSound = checkShard(part, null) === null;
    verdicts[isSound ? "accepted" : "refused"] += 1;
    for (let i = 0; isSound && i < BATCH_MAX; i += 1)
      writeRequest(grammar, slab, i * UDP_SLOT_STRIDE);
    if (isSound) askBoth(pair, slab, UDP_SLOT_STRIDE, BATCH_MAX, `SEED=${SEED}, run ${run}`);
    views.u8[at] = before;
  }
  assert.ok(verdicts.accepted > 50 && verdicts.refused > 50, JSON.stringify(verdicts));
});

longTest(
  "the largest block is verified, and both kernels find its variants",
  { skip: reason },
  () => {
    const endpoints = Array.from({ length: 4096 }, (_, i) => {
      return { id: `e${i}`, v4: `10.0.${i >> 8}.${i & 255}` };
    });
    const [owner, keys] = [`www.${SIGNED}`, [generateKey(13, FLAGS_KSK)]];
    const world = createWorld({
      ...{ zones: { [SIGNED]: apexText() }, pools: [{ id: "www", endpoints }], tableMiB: 32 },
      policies: [{ id: "www", picker: "all" }],
      names: [{ zone: SIGNED, owner, types: ["A"], policy: "www" }],
    });
    signWorld(world, { [SIGNED]: { denial: "nsec", keys } });
    const sites = sitesOf(world.memory.table, world.kernel.root);
    const block = variantsAt(sites.v, sites.node("www"), sites.ref("www", Type.A));
    assert.equal(sites.v.u32[(block + VARIANTS_COUNT) >> 2], 130_560);
    assert.ok(sites.v.u32[(block + VARIANTS_LENGTH) >> 2]! < 130_560 * 75);
    const slab = createSlots(1, UDP_SLOT_STRIDE * 3, UDP_SIZE_MAX);
    const pair = createPair(addon!, world.memory, world.kernel.root, slab.u8.length);
    const query = composeQuery({ name: owner, type: "A", edns: { dnssecOk: true } });
    const down = endpoints.filter(() => nextRandom(random) % 2 === 0);
    setFacts(world, Object.fromEntries(down.map(({ id }) => [`www/${id}`, { status: "down" }])));
    for (let i = 0; i < 100; i += 1) {
      const sender = { ...randomSender(random), tcp: false };
      assert.equal(
        validate(decoded(askOctets(world, query, sender)), keysOf(world), SIGNED_AT),
        null,
      );
      putRequest(slab, query, sender);
      askBoth(pair, slab, UDP_SLOT_STRIDE, 1, `SEED=${SEED}`);
    }
  },
);
