// SPDX-License-Identifier: Apache-2.0
/** What a public client cannot get by forging: large answers without end, and the pool of a private subnet. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { addressFromText } from "../../src/base/common/address.ts";
import * as slot from "../../src/base/layout/gen/slab.ts";
import { UDP_SIZE_MAX } from "../../src/base/layout/limits.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { readMessage } from "../../src/dns/protocol/message.ts";
import { limitsOff, settingsOff, writeSettings } from "../../src/runtime/dataplane/settings.ts";
import { zoneText } from "../support/daemon.ts";
import { askBoth, compareCursors, createPair } from "../support/kernel/parity.ts";
import { serverCookie } from "../support/kernel/server-cookie.ts";
import { askXdp, openXdpWorld, xdpReason } from "../support/kernel/xdp.ts";
import { nativeForTests } from "../support/native.ts";
import { createWorld, putRequest } from "../support/world.ts";

const { addon, reason } = nativeForTests();
const STRIDE = slot.PACKET_SLOT_SIZE + UDP_SIZE_MAX;
const SECRET = new Uint8Array(16).fill(1);
/** A second's worth, and the one with which the bucket is full. */
const AT_ONCE = 201;

function build(memory?) {
  const world = createWorld({
    memory,
    zones: { "t.": zoneText(1, `*.big TXT "${"x".repeat(250)}" "${"y".repeat(250)}"`) },
    pools: [
      { id: "in", endpoints: [{ id: "a", v4: "10.9.9.9" }] },
      { id: "out", endpoints: [{ id: "a", v4: "192.0.2.1" }] },
    ],
    maps: [
      {
        id: "world",
        networks: [{ name: "office", prefixes: ["10.20.0.0/16", "fd00::/32", "44.0.0.0/16"] }],
      },
    ],
    policies: [
      {
        id: "www",
        match: [
          { location: "net/office", pools: ["in"] },
          { location: "default", pools: ["out"] },
        ],
      },
    ],
    names: [{ zone: "t.", owner: "www.t.", types: ["A"], policy: "www" }],
  });
  writeSettings(world.memory.settings, {
    ...settingsOff,
    cookieSecrets: [SECRET],
    privateSubnetsFrom: ["203.0.113.53/32", "2001:db8:53::/48"],
    limits: { ...limitsOff, largeAnswersPerSecond: 200, allow: ["13.0.0.0/8"], keys: [3, 5] },
  });
  return world;
}

function openPair() {
  const { memory, kernel, slab } = build();
  const pair = createPair(addon, memory, kernel.root, STRIDE);
  return (client, query, nowMs = 1000, from = {}) => {
    putRequest(slab, query, { client, ...from });
    slab.u32[slot.PACKET_SLOT_ROOM >> 2] = UDP_SIZE_MAX;
    slab.u32[slot.PACKET_SLOT_NOW_MS >> 2] = nowMs;
    askBoth(pair, slab, STRIDE, 1, client);
    if (nowMs !== 1000) compareCursors(pair);
    const end = slot.PACKET_SLOT_SIZE + slab.u32[slot.PACKET_SLOT_SIZE_OUT >> 2];
    return readMessage(slab.u8.slice(slot.PACKET_SLOT_SIZE, end));
  };
}

function openXdp(t) {
  const xdp = openXdpWorld(addon, build);
  t.after(() => xdp.close());
  return (client, query, nowMs = 1000) => {
    assert.ok(askXdp(xdp, addressFromText(client), query, 0, nowMs), `${client} is answered`);
    return readMessage(xdp.lastAnswer);
  };
}

const large = (i, edns = {}) => composeQuery({ name: `n${i}.big.t.`, type: "TXT", edns });
const countWhole = (ask) =>
  Array.from({ length: 300 }, (_, i) => ask(i)).filter(({ tc }) => !tc).length;

for (const [kernels, open, skip] of [
  ["both kernels", openPair, reason],
  ["XDP", openXdp, xdpReason(addon, reason)],
]) {
  test(`${kernels}: a network gets 200 large answers a second, whatever their names`, {
    skip,
  }, (t) => {
    const ask = open(t);
    assert.equal(
      countWhole((i) => ask(`11.0.0.${1 + (i % 200)}`, large(i))),
      AT_ONCE,
    );
    assert.equal(
      countWhole((i) => ask(`2001:db8:7:${i}::1`, large(i))),
      AT_ONCE,
    );
    assert.deepEqual(ask("11.0.0.1", large(0)).answers, []);

    assert.equal(
      countWhole(() => ask("11.0.0.1", composeQuery({ name: "www.t.", type: "A" }))),
      300,
    );
    assert.equal(
      countWhole((i) => ask("13.0.0.1", large(i))),
      300,
    );
    assert.equal(ask("11.0.1.1", large(0)).tc, false);
    assert.equal(ask("11.0.0.1", large(0), 1005).tc, false);
    // Just before the clock wraps, the 0 of an unused bucket lies ahead.
    assert.equal(ask("11.0.2.1", large(0), 4_293_500).tc, false);
  });

  test(`${kernels}: a private subnet counts only from a private or listed resolver`, {
    skip,
  }, (t) => {
    const ask = open(t);
    const isInside = (client, ecs) =>
      ask(client, composeQuery({ name: "www.t.", type: "A", ecs })).answers[0].rdata[0] === 10;

    for (const ecs of [
      "10.20.1.0/24",
      "fd00:0:1::/48",
      "::ffff:10.20.1.0/120",
      "2002:a14:100::/40",
    ]) {
      for (const client of ["11.0.0.1", "203.0.113.54", "2001:db8:54::1", "64:ff9b:1::1"])
        assert.equal(isInside(client, ecs), false, `${ecs} from ${client}`);
      for (const client of ["192.168.1.1", "fd77::1", "203.0.113.53", "2001:db8:53::1"])
        assert.equal(isInside(client, ecs), true, `${ecs} from ${client}`);
    }
    assert.equal(isInside("11.0.0.1", "44.0.1.0/24"), true);
  });
}

test("loopback, TCP and valid cookies get large answers without a limit", { skip: reason }, () => {
  const ask = openPair();
  const data = serverCookie(SECRET, new Uint8Array(8), addressFromText("11.0.0.1"), 0);
  for (const client of ["127.0.0.9", "::1"])
    assert.equal(
      countWhole((i) => ask(client, large(i))),
      300,
    );
  assert.equal(
    countWhole((i) => ask("11.0.0.1", large(i), 1000, { tcp: true })),
    300,
  );
  assert.equal(
    countWhole((i) => ask("11.0.0.1", large(i, { options: [{ code: 10, data }] }))),
    300,
  );
});
