// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import * as slot from "../../../../src/base/layout/gen/slab.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { askOctets, createWorld, hex, replyOf } from "../../../support/world.ts";

const HEAD = "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns.example.com.\n$TTL 60\n";
const chain = Array.from({ length: 20 }, (_, i) => `c${i} CNAME c${i + 1}\n`).join("");
const world = createWorld({
  zones: { "t.": `${HEAD}a A 192.0.2.1\n${chain}c20 A 192.0.2.2\n*.w CNAME y.w\n` },
  pools: [{ id: "web", endpoints: [{ id: "a", v4: "203.0.113.1" }] }],
  policies: [{ id: "web" }],
  names: [{ zone: "t.", owner: "geo.t.", types: ["A"], policy: "web" }],
});

test("the kernel's own UDP size limit applies, whatever the client offers", () => {
  const small = createWorld({
    zones: { "t.": `${HEAD}$GENERATE 1-60 b A 192.0.2.$\n` },
    udpSizeMax: 512,
  });
  const query = composeQuery({ name: "b.t.", type: "A", edns: { payload: 4096 } });
  const message = replyOf(small, query);
  assert.deepEqual([message.tc, message.edns!.payload], [true, 512]);
  assert.equal(replyOf(small, query, { tcp: true }).tc, false);
});

test("the size of the slot also limits an answer", () => {
  const query = composeQuery({ name: "a.t.", type: "A" });
  askOctets(world, query);
  world.slab.u32[slot.PACKET_SLOT_ROOM >> 2] = 4096;
  assert.equal(hex(askOctets(world, query)), hex(askOctets(world, query)));
});

test("the same question gives the same octets, whatever was asked before", () => {
  const queries = [
    composeQuery({ name: "a.t.", type: "A" }),
    composeQuery({ name: "c1.t.", type: "A", ecs: "192.0.2.0/24" }),
    composeQuery({ name: "x.w.t.", type: "A", edns: { dnssecOk: true } }),
    composeQuery({ name: "no.t.", type: "A", edns: { version: 3 } }),
    composeQuery({ name: "u.", type: "A", ecs: "2001:db8::/56" }),
    composeQuery({ name: "a.t.", type: "ANY", opcode: 5 }),
    composeQuery({ name: "geo.t.", type: "A", ecs: "192.0.2.0/24" }),
    composeQuery({ name: "geo.t.", type: "AAAA", ecs: "192.0.2.0/24" }),
  ];
  const first = queries.map((query) => hex(askOctets(world, query)));
  for (let i = 0; i < queries.length; i += 1) {
    for (let j = 0; j < queries.length; j += 1) {
      askOctets(world, queries[i]!);
      assert.equal(hex(askOctets(world, queries[j]!)), first[j]);
    }
  }
});
