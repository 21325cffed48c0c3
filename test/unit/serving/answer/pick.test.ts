// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { ipv4Text } from "../../../../src/base/common/address.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import type { EndpointVerdict } from "../../../../src/steering/health/verdict.ts";
import type { Policy } from "../../../../src/steering/resource/types.ts";
import { clientSubnetOf } from "../../../support/kernel/client-subnet.ts";
import {
  ask,
  createWorld,
  createWorldKernel,
  type Facts,
  replyOf,
  type Sender,
  setFacts,
} from "../../../support/world.ts";

const ZONE = "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n";
const web = [
  { id: "a", v4: "203.0.113.1", v6: "2001:db8::1", weight: 3 },
  { id: "b", v4: "203.0.113.2" },
  { id: "c", v6: "2001:db8::3" },
  { id: "d", v4: "203.0.113.4", v6: "2001:db8::4", pop: "there" },
];

const special: Readonly<Record<string, Partial<Policy>>> = {
  web: {},
  none: { allDown: "none" },
  fail: { allDown: "servfail" },
  two: { answers: 2 },
  turn: { picker: "wrr" },
  every: { picker: "all" },
  each: { picker: "independent" },
  chance: { picker: "random" },
  near: { order: "nearest" },
};
const world = createWorld({
  zones: { "t.": ZONE },
  pops: [
    { id: "here", latitude: 50, longitude: 8 },
    { id: "there", latitude: -33, longitude: 151 },
  ],
  pools: [{ id: "web", endpoints: web }],
  maps: [
    {
      id: "world",
      networks: [
        {
          name: "far",
          prefixes: ["192.0.2.0/24"],
          location: null,
          latitude: -30,
          longitude: 150,
        },
        {
          name: "close",
          prefixes: ["192.0.3.0/24"],
          location: null,
          latitude: 50,
          longitude: 10,
        },
      ],
    },
  ],
  policies: Object.entries(special).map(([id, fields]) => ({
    id,
    match: [{ location: "default", pools: ["web"] }],
    ...fields,
  })),
  names: Object.keys(special).map((id) => ({
    zone: "t.",
    owner: `${id}.t.`,
    types: ["A", "AAAA"],
    policy: id,
  })),
});

const DOWN = { status: "down" } as const;
/** These endpoints are down, all others up. */
const down = (...ids: readonly string[]): number =>
  setFacts(world, Object.fromEntries(ids.map((id) => [`web/${id}`, DOWN])));

function addresses(name: string, type = "A", from: Sender = {}, ecs?: string): string[] {
  const query = composeQuery({ name: `${name}.t.`, type, ...(ecs === undefined ? {} : { ecs }) });
  const last = type === "A" ? (o: Uint8Array) => ipv4Text(o) : (o: Uint8Array) => `::${o[15]}`;
  return replyOf(world, query, from).answers.map((record) => last(record.rdata));
}

test("only live endpoints with the requested family are returned", () => {
  down();
  assert.deepEqual(addresses("every"), ["203.0.113.1", "203.0.113.2", "203.0.113.4"]);
  assert.deepEqual(addresses("every", "AAAA"), ["::1", "::3", "::4"]);
  down("a", "d");
  assert.deepEqual(addresses("every"), ["203.0.113.2"]);
  assert.deepEqual(addresses("every", "AAAA"), ["::3"]);
});

test("the families of an endpoint are judged apart", () => {
  const half: Facts = { "web/a": { status: "degraded", v4: "up", v6: "down" }, "web/c": DOWN };
  setFacts(world, half);
  assert.deepEqual(addresses("every"), ["203.0.113.1", "203.0.113.2", "203.0.113.4"]);
  assert.deepEqual(addresses("every", "AAAA"), ["::4"]);
});

test("all-down rule all: every endpoint of the family, as if all were healthy", () => {
  down("a", "b", "c", "d");
  const { message, counters } = ask(world, composeQuery({ name: "every.t.", type: "A" }));
  assert.deepEqual(
    message!.answers.map((r) => ipv4Text(r.rdata)),
    ["203.0.113.1", "203.0.113.2", "203.0.113.4"],
  );
  assert.equal(counters.steeredAllDown, 1);
});

test("all-down rule none: NODATA with the policy's short TTL", () => {
  down("a", "b", "c", "d");
  const { message, counters } = ask(
    world,
    composeQuery({ name: "none.t.", type: "A", ecs: "8.8.8.0/24" }),
  );
  assert.deepEqual(
    [message!.rcode, message!.answers.length, message!.authorities[0]!.ttl],
    [0, 0, 5],
  );
  assert.equal(clientSubnetOf(message!)!.scope, 0);
  assert.deepEqual([counters.steeredAllDown, counters.nodata, counters.hit], [1, 1, undefined]);
});

test("all-down rule servfail: SERVFAIL without AA and records", () => {
  down("a", "b", "c", "d");
  const { message, counters } = ask(
    world,
    composeQuery({ name: "fail.t.", type: "A", ecs: "8.8.8.0/24" }),
  );
  assert.deepEqual([message!.rcode, message!.aa, message!.answers.length], [2, false, 0]);
  assert.equal(clientSubnetOf(message!)!.scope, 0);
  assert.deepEqual([counters.steeredAllDown, counters.servfail], [1, 1]);
});

test("all endpoints forced down: none is returned, and the rule servfail applies", () => {
  const forced = { state: "down" } as EndpointVerdict["forced"];
  setFacts(world, Object.fromEntries(web.map(({ id }) => [`web/${id}`, { forced, ...DOWN }])));
  const codes = ["web", "none", "fail"].map((name) => {
    const { message, counters } = ask(world, composeQuery({ name: `${name}.t.`, type: "A" }));
    return [message!.rcode, message!.answers.length, counters.steeredAllDown];
  });
  assert.deepEqual(codes, [
    [0, 0, undefined],
    [0, 0, undefined],
    [2, 0, 1],
  ]);
});

test("a family without live endpoints is NODATA while the other has some, whatever the rule", () => {
  down("a", "c", "d");
  for (const name of ["none", "fail", "every"]) {
    const { message, counters } = ask(world, composeQuery({ name: `${name}.t.`, type: "AAAA" }));
    assert.deepEqual([message!.rcode, message!.answers.length], [0, 0], name);
    assert.equal(counters.steeredAllDown, undefined);
    assert.deepEqual(addresses(name), ["203.0.113.2"]);
  }
});

test("an answer has as many records as the plan sets, without duplicates", () => {
  down();
  const seen = new Set<string>();
  for (let i = 0; i < 40; i += 1) {
    const got = addresses("two", "A", { client: `8.8.${i}.1` });
    assert.equal(new Set(got).size, 2);
    for (const one of got) seen.add(one);
  }
  assert.equal(seen.size, 3);
});

test("D1: rendezvous gives one client one answer, on every kernel, with or without ECS", () => {
  down();
  const other = createWorldKernel(world.memory, 1232, 1);
  const seen = new Set<string>();
  for (let i = 0; i < 100; i += 1) {
    const first = addresses("web", "A", { client: `8.${i}.8.1`, random: i });
    assert.deepEqual(addresses("web", "A", { client: `8.${i}.8.200`, kernel: other }), first);
    assert.deepEqual(addresses("web", "A", {}, `8.${i}.8.0/24`), first);
    assert.deepEqual(addresses("web", "A", {}, `8.${i}.8.77/32`), first);
    assert.deepEqual(addresses("web", "A", { client: `::ffff:8.${i}.8.3` }), first);
    assert.deepEqual(
      addresses("web", "A", {}, `2002:8${i.toString(16).padStart(2, "0")}:800::/48`),
      first,
    );
    seen.add(first[0]!);
  }
  assert.equal(seen.size, 3);
});

test("random depends only on the packet's random number", () => {
  down();
  const at = (random: number, client: string) => addresses("chance", "A", { random, client })[0];
  const seen = new Set<string | undefined>();
  for (let i = 0; i < 50; i += 1) {
    const random = Math.imul(i, 0x9e3779b9) | 0;
    assert.equal(at(random, "8.8.8.8"), at(random, "9.9.9.9"));
    seen.add(at(random, "8.8.8.8"));
  }
  assert.equal(seen.size, 3);
});

test("wrr takes turns in the plan row of the client's region", () => {
  down("b");
  const counts = new Map<string, number>();
  for (let i = 0; i < 400; i += 1) {
    const [got] = addresses("turn");
    counts.set(got!, (counts.get(got!) ?? 0) + 1);
  }
  assert.ok(Math.abs(counts.get("203.0.113.1")! - 300) <= 3, JSON.stringify([...counts]));
  assert.ok(Math.abs(counts.get("203.0.113.4")! - 100) <= 3);
});

test("independent: the heaviest endpoint is always returned", () => {
  down("b");
  for (let i = 0; i < 50; i += 1) {
    assert.equal(
      addresses("each", "A", { random: Math.imul(i, 0x9e3779b9) | 0 })[0],
      "203.0.113.1",
    );
  }
});

test("regions have their own plans, and a changed plan word takes effect at once", () => {
  down();
  const query = (ecs: string) => composeQuery({ name: "near.t.", type: "A", ecs });
  const near = (ecs: string): string => {
    const [record] = replyOf(world, query(ecs)).answers;
    return `${ipv4Text(record!.rdata)} ${record!.ttl}`;
  };
  assert.equal(near("192.0.2.0/24"), "203.0.113.4 30");
  assert.equal(near("192.0.3.0/24"), "203.0.113.1 30");
  assert.ok(down("d") > 0);
  assert.equal(near("192.0.2.0/24"), "203.0.113.1 10");
  assert.equal(near("192.0.3.0/24"), "203.0.113.1 30");
});

test("D2: the scope is that of the hash only where a hash decided among several", () => {
  const scope = (ecs: string) => {
    const query = composeQuery({ name: "web.t.", type: "A", ecs });
    return clientSubnetOf(replyOf(world, query))!.scope;
  };
  down();
  assert.equal(scope("130.5.0.0/24"), 24);
  down("b", "d");
  assert.ok(scope("130.5.0.0/24") < 24);
  assert.equal(scope("192.0.2.0/24"), 24);
});

const near = { order: "nearest", match: [{ location: "default", pools: ["web"] }] } as const;
const asked = createWorld({
  zones: { "t.": ZONE },
  pops: [
    { id: "fra", latitude: 50, longitude: 8 },
    { id: "iad", latitude: 39, longitude: -77 },
    { id: "sin", latitude: 1, longitude: 104 },
  ],
  pools: [
    {
      id: "web",
      endpoints: ["fra", "iad", "sin"].map((pop, i) => ({ id: pop, pop, v4: `203.0.113.${i}` })),
    },
  ],
  resolvers: "9.0.0.0/8,NA/US",
  maps: [
    {
      ...{ id: "world", defaultLocation: "EU/DE" },
      networks: [
        {
          ...{ name: "own", prefixes: ["192.0.2.0/24"] },
          ...{ location: null, latitude: 39, longitude: -77 },
        },
      ],
    },
  ],
  policies: [
    { id: "ecs", ...near },
    {
      ...{ id: "site", client: "site", ...near },
      site: { location: "AS/SG", latitude: 1, longitude: 104 },
    },
  ],
  names: ["ecs", "site"].map((id) => ({
    ...{ zone: "t.", owner: `${id}.t.`, types: ["A"], policy: id },
  })),
});

test("D4: without client subnet the place of the server counts, unless the operator knows the resolver", () => {
  const [FRA, IAD, SIN] = ["203.0.113.0", "203.0.113.1", "203.0.113.2"];
  const answerTo = (name: string, client: string, ecs?: string) => {
    const query = composeQuery({ name: `${name}.t.`, type: "A", ...(ecs ? { ecs } : {}) });
    const reply = replyOf(asked, query, { client });
    const scope = ecs === undefined ? 0 : clientSubnetOf(reply)!.scope;
    return [ipv4Text(reply.answers[0]!.rdata), scope];
  };
  // A database or nothing places the resolver; or its address is private.
  for (const address of ["8.8.8.8", "10.1.2.3"]) {
    assert.deepEqual(answerTo("site", address), [SIN, 0]);
    assert.deepEqual(answerTo("ecs", address), [FRA, 0]);
    assert.deepEqual(answerTo("site", address, "0.0.0.0/0"), [SIN, 0]);
    assert.deepEqual(answerTo("site", address, "10.0.0.0/24"), [SIN, 8]);
  }
  // From the list of resolvers, and from a network of the operator.
  for (const address of ["9.9.9.9", "192.0.2.1"]) {
    assert.deepEqual(answerTo("site", address), [IAD, 0]);
  }
  for (const ecs of ["8.8.8.0/24", "9.9.9.0/24", "192.0.2.0/24"]) {
    assert.deepEqual(answerTo("site", "8.8.8.8", ecs), answerTo("ecs", "8.8.8.8", ecs));
  }
});

/** Two versions of a policy, the later one for `share` 256ths of the clients. */
const stagedWorld = (share: number) =>
  createWorld({
    zones: { "t.": ZONE },
    pools: [
      { id: "old", endpoints: [{ id: "a", v4: "203.0.113.1" }] },
      { id: "new", endpoints: [{ id: "a", v4: "203.0.113.2" }] },
    ],
    policies: [
      {
        ...{ id: "cdn", match: [{ location: "default", pools: ["old"] }], ttlSecs: 300 },
        staged: { policy: "cdn~2", share },
      },
      { id: "cdn~2", match: [{ location: "default", pools: ["new"] }], ttlSecs: 60 },
    ],
    names: [{ zone: "t.", owner: "www.t.", types: ["A"], policy: "cdn" }],
  });

/** Client networks that get the later version. */
function stagedClients(share: number): ReadonlySet<string> {
  const its = stagedWorld(share);
  const found = new Set<string>();
  for (let i = 0; i < 4096; i += 1) {
    const ecs = `100.${i >> 8}.${i & 255}.0/24`;
    const reply = replyOf(its, composeQuery({ name: "www.t.", type: "A", ecs }), {});
    const [{ rdata, ttl }] = reply.answers as [(typeof reply.answers)[0]];
    // Each of these networks may be answered in another way.
    assert.equal(clientSubnetOf(reply)!.scope, 24);
    const isLater = ipv4Text(rdata) === "203.0.113.2";
    assert.equal(ttl, isLater ? 60 : 300);
    if (isLater) found.add(ecs);
  }
  return found;
}

test("D5: a share of the clients gets the staged policy, and keeps it when the share grows", () => {
  const [few, more] = [stagedClients(13), stagedClients(77)];
  assert.ok(few.size > 160 && few.size < 260, `${few.size} of 4096 for 13 of 256`);
  assert.ok(more.size > 1100 && more.size < 1370, `${more.size} of 4096 for 77 of 256`);
  assert.deepEqual(
    [...few].filter((one) => !more.has(one)),
    [],
  );
});
