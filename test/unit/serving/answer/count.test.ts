// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type CounterName, counters } from "../../../../src/base/layout/counters.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { ask, createWorld } from "../../../support/world.ts";

const HEAD = "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns.example.com.\n$TTL 60\n";
const world = createWorld({ zones: { "t.": `${HEAD}a A 192.0.2.1\n` } });

const RCODES: readonly CounterName[] = [
  "noerror",
  "formerr",
  "servfail",
  "nameError",
  "notimp",
  "refused",
  "yxdomain",
  "badvers",
  "droppedShort",
  "droppedResponse",
  "slow",
];

test("E1: every request is counted once, by its outcome", () => {
  const query = composeQuery({ name: "a.t.", type: "A", edns: {} });
  for (const change of [
    [2, 0x80],
    [2, 0x28],
    [5, 9],
    [1, 7],
    [12, 99],
    [15, 9],
    [38, 0xff],
  ] as const) {
    const octets = query.slice();
    octets[change[0]] = change[1];
    const { counters: grown } = ask(world, octets);
    const sum = RCODES.reduce((all, name) => all + (grown[name] ?? 0), 0);
    assert.equal(sum, 1, JSON.stringify(grown));
    assert.equal(grown.queriesUdp, 1);
  }
  assert.ok(RCODES.every((name) => name in counters));
});

test("transport, octets in and out are counted", () => {
  const query = composeQuery({ name: "a.t.", type: "A" });
  const { counters: tcp, octets } = ask(world, query, { tcp: true });
  assert.deepEqual(tcp, {
    queriesTcp: 1,
    octetsIn: query.length,
    octetsOut: octets.length,
    hit: 1,
    noerror: 1,
    typeA: 1,
  });
});
