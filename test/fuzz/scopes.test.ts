// SPDX-License-Identifier: Apache-2.0
/** A resolver gives a cached answer to every client in its scope. For drawn policies and failures, that must be right. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { rdataOf } from "../support/daemon-client.ts";
import { clientSubnetOf } from "../support/kernel/client-subnet.ts";
import { rounds } from "../support/long.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import { range } from "../support/steering/many-policies.ts";
import { drawFacts, drawFencedSteering, SCOPED_ZONE } from "../support/steering/random-steering.ts";
import { createWorld, replyOf, setFacts } from "../support/world.ts";

const QUESTIONS = ["www A", "www AAAA", "www TXT", "www HTTPS", "alias CNAME", "alias A"];
const SERVFAIL = 2;
const textOf = (address) => [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join(".");

/** With the same chance and turn for all clients, so that only the subnet can make a difference. */
function askFor(world, question, address, random = 0) {
  const [label, type] = question.split(" ");
  const query = composeQuery({ name: `${label}.example.org.`, type, ecs: `${textOf(address)}/24` });
  world.kernel.cursors.fill(0);
  const reply = replyOf(world, query, { tcp: true, random });
  const records = rdataOf(reply.answers).map((text) =>
    text
      .split(/[ ,="]/)
      .sort()
      .join(" "),
  );
  return { address, records, rcode: reply.rcode, scope: clientSubnetOf(reply).scope };
}

test("every client inside the scope of an answer may get that answer", () => {
  const seen = { scopedDenials: 0, commonDenials: 0, wideSets: 0 };
  for (const seed of range(rounds(60, 1500))) {
    const random = createPrng(seed + 1);
    const steering = drawFencedSteering(random);
    const world = createWorld({ ...steering, zones: { "example.org.": SCOPED_ZONE } });
    const clients = range(24).map(
      (i) => (i % 2 ? 0xc6330000 : 0xcb000000) + (nextRandom(random) & 0xff00),
    );

    for (const round of range(4)) {
      setFacts(world, drawFacts(random, world), 10_000_000);
      for (const question of QUESTIONS) {
        const chance = nextRandom(random);
        const answers = clients.map((client) => askFor(world, question, client, chance));
        for (const { address, records, rcode, scope } of answers) {
          // No resolver caches a failure by subnet.
          if (rcode === SERVFAIL) continue;

          const where = `seed ${seed + 1}, round ${round}: ${question} for ${textOf(address)}/${scope}`;
          const inside = answers.filter((other) => Math.clz32(other.address ^ address) >= scope);
          for (const other of inside) assert.deepEqual(other.records, records, where);

          if (records.length === 0) seen[scope === 0 ? "commonDenials" : "scopedDenials"] += 1;
          if (records.length > 1 && scope < 24) seen.wideSets += 1;
        }
      }
    }
  }
  for (const [kind, count] of Object.entries(seen)) assert.ok(count > 100, `${count} ${kind}`);
});

function createFenced(policy, europe = [{ id: "fra1", v4: "192.0.2.1" }]) {
  const match = [
    { location: "net/near", pools: ["europe"] },
    { location: "default", pools: ["world"] },
  ];
  const world = createWorld({
    zones: { "example.org.": SCOPED_ZONE },
    maps: [{ id: "world", networks: [{ name: "near", prefixes: ["198.51.0.0/16"] }] }],
    pools: [
      { id: "europe", endpoints: europe.map((endpoint) => ({ v6: null, ...endpoint })) },
      { id: "world", endpoints: [{ id: "iad1", v4: "192.0.2.9", v6: null }] },
    ],
    policies: [{ id: "www", match, fence: true, ...policy }],
    names: [
      { zone: "example.org.", owner: "www.example.org.", types: ["A", "AAAA"], policy: "www" },
    ],
  });
  const ask = (question) => {
    const { records, scope } = askFor(world, question, 0xc6336400);
    return `${records.length} records /${scope}`;
  };
  return { world, ask };
}

test("a negative answer has a scope only if it depends on the client", () => {
  const { world, ask } = createFenced({ allDown: "none" });
  const down = { status: "down" };
  assert.deepEqual(["www AAAA", "www MX", "missing A"].map(ask), Array(3).fill("0 records /0"));

  setFacts(world, { "europe/fra1": down });
  assert.deepEqual(["www A", "www AAAA"].map(ask), ["0 records /16", "0 records /0"]);
  setFacts(world, { "europe/fra1": down, "world/iad1": down });
  assert.equal(ask("www A"), "0 records /0");
});

test("the scope is that of the map while all clients get the same addresses", () => {
  const machines = (count) => range(count).map((i) => ({ id: `fra${i}`, v4: `192.0.2.${i + 1}` }));
  for (const [policy, count, expected] of [
    [{ answers: 2 }, 2, "2 records /16"],
    [{ answers: 2 }, 3, "2 records /24"],
    [{ answers: 2, picker: "name", machines: 2 }, 5, "2 records /16"],
    [{ picker: "random" }, 3, "1 records /16"],
  ]) {
    assert.equal(createFenced(policy, machines(count)).ask("www A"), expected);
  }
});
