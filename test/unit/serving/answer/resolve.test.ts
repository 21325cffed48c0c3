// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { VERDICT_SLOW } from "../../../../src/base/layout/gen/enums.ts";
import * as slot from "../../../../src/base/layout/gen/slab.ts";
import { settingsFlags } from "../../../../src/base/layout/settings.ts";
import { composeQuery } from "../../../../src/dns/protocol/compose.ts";
import { settingsOff, writeSettings } from "../../../../src/runtime/dataplane/settings.ts";
import { ask, createWorld, hex } from "../../../support/world.ts";

const HEAD = "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns.example.com.\n$TTL 60\n";

test("E3: a zone without data fails; earlier records of a chain stay", () => {
  const held = createWorld({
    zones: { "t.": `${HEAD}to CNAME www.c\n` },
    hold: ["c.t."],
  });
  const ecs = composeQuery({ name: "www.c.t.", type: "A", ecs: "192.0.2.0/24" });
  const { message, counters: grown } = ask(held, ecs);
  assert.deepEqual([message!.rcode, message!.aa, message!.authorities.length], [2, false, 0]);
  assert.deepEqual([grown.servfail, grown.hit, grown.nxdomain], [1, undefined, undefined]);
  const chain = ask(held, composeQuery({ name: "to.t.", type: "A" }));
  assert.deepEqual([chain.message!.rcode, chain.message!.aa], [2, true]);
  assert.deepEqual(
    chain.message!.answers.map((one) => one.type),
    [5],
  );
  assert.deepEqual([chain.counters.servfail, chain.counters.hit], [1, undefined]);
});

test("E1: with forwarded zones, a query for a zone without data is passed on unchanged", () => {
  const held = createWorld({ zones: { "t.": `${HEAD}to CNAME www.c\n` }, hold: ["c.t."] });
  writeSettings(held.memory.settings, { ...settingsOff, flags: settingsFlags.FORWARD });
  const query = composeQuery({ name: "www.c.t.", type: "A", edns: { dnssecOk: true } });
  const { octets, counters: grown } = ask(held, query);
  assert.equal(octets.length, 0);
  assert.deepEqual(grown, { queriesUdp: 1, octetsIn: query.length, slow: 1, typeA: 1 });
  const at = slot.PACKET_SLOT_SIZE;
  assert.equal(hex(held.slab.u8.slice(at, at + query.length)), hex(query));
  assert.equal(held.slab.u8[slot.PACKET_SLOT_VERDICT], VERDICT_SLOW);
  // The end of a chain is left to a query of its own.
  const chain = ask(held, composeQuery({ name: "to.t.", type: "A" }));
  assert.deepEqual([chain.message!.rcode, chain.message!.answers.length], [0, 1]);
});
