// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { COUNTER_QUERIES_UDP } from "../../../../src/base/layout/gen/counters.ts";
import * as slot from "../../../../src/base/layout/gen/slab.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { KEPT_MAX, watchBusiest } from "../../../../src/features/overload/busiest.ts";
import { counterBlock } from "../../../../src/runtime/dataplane/memory.ts";
import { createSampler } from "../../../../src/runtime/dataplane/overload.ts";
import { tableViews } from "../../../../src/serving/table/reader.ts";
import { createWorld } from "../../../support/world.ts";

const ZONE = "@ 300 SOA ns.example.net. hostmaster 1 7200 1800 259200 120\n@ NS ns.example.net.\n";

/** A thread with the real sampler, and a clock that ticks four times a second. */
function start() {
  const { memory } = createWorld({ zones: { "a.example.": ZONE, "b.example.": ZONE } });
  const busiest = watchBusiest(memory, [0], 0);
  const sample = createSampler(memory.overload, 0);
  const slab = tableViews(new ArrayBuffer(1024));
  const counters = counterBlock(memory.shared, 0);
  let [now, asked] = [0, 0];
  return {
    busiest,
    /** `times` queries in the millisecond `ms` of this tick; the counter gets `unseen` more. */
    ask(ms: number, name: string, network: number, times = 1, unseen = 0) {
      const octets = nameFromText(name)!;
      slab.u8.set(octets, slot.PACKET_SLOT_SIZE + 12);
      slab.u8.set([10, network >> 8, network, 1], slot.PACKET_SLOT_CLIENT);
      slab.u8[slot.PACKET_SLOT_FAMILY] = 4;
      slab.u32[slot.PACKET_SLOT_SIZE_IN >> 2] = 16 + octets.length;
      slab.u32[slot.PACKET_SLOT_NOW_MS >> 2] = now + ms;
      for (let i = 0; i < times; i += 1) {
        slab.u32[slot.PACKET_SLOT_RANDOM >> 2] = asked += 1;
        sample(slab, 0);
      }
      counters[COUNTER_QUERIES_UDP]! += times + unseen;
    },
    pass(secs: number, eachTick = (_: number) => {}) {
      for (let tick = 0; tick < 4 * secs; tick += 1) {
        eachTick(tick);
        busiest.tick((now += 250));
      }
    },
    list: () => busiest.list(now, 10),
  };
}

type Rows = ReturnType<ReturnType<typeof start>["list"]>["names"];

function assertNear(rows: Rows, wanted: Record<string, number>, part: number): void {
  assert.deepEqual(
    rows.map(({ name }) => name),
    Object.keys(wanted),
  );
  for (const { name, queriesPerSecond: rate, marginPerSecond: margin } of rows) {
    const error = Math.abs(rate - wanted[name]!);
    assert.ok(
      error <= part * wanted[name]! && error <= 1.5 * margin,
      `${name} ${rate} ± ${margin}`,
    );
  }
}

test("five queries a second are counted exactly, also before the first request, and expire in a minute", () => {
  const { ask, pass, list, busiest } = start();
  pass(100, (tick) => {
    ask(0, "WWW.a.example.", 1);
    if (tick % 4 === 0) ask(100, "elsewhere.", 2);
  });
  const { names, zones, networks, windowSecs, queriesPerSecond } = list();
  assertNear(names, { "www.a.example.": 4, "elsewhere.": 1 }, 0);
  assertNear(zones, { "a.example.": 4 }, 0);
  assertNear(networks, { "10.0.1.0/24": 4, "10.0.2.0/24": 1 }, 0);
  assert.ok(queriesPerSecond === 5 && windowSecs > 45 && windowSecs <= 60);
  pass(61);
  assert.deepEqual([list().samples, list().names, busiest.size()], [0, [], 0]);
});

test("Q1: bursts count with all their queries, whichever comes first", () => {
  const { ask, pass, list } = start();
  list();
  pass(50, () => {
    ask(0, "first.a.example.", 1, 10);
    ask(0, "burst.a.example.", 1, 30);
    for (let ms = 10; ms < 210; ms += 10) ask(ms, "steady.b.example.", 2);
  });
  assertNear(
    list().names,
    { "burst.a.example.": 120, "steady.b.example.": 80, "first.a.example.": 40 },
    0.3,
  );
});

test("U1, U2: in a flood of a million random names from forged senders, the large ones are found", () => {
  const { ask, pass, list, busiest } = start();
  let count = 0;
  const flood = (): void => {
    for (let ms = 0; ms < 250; ms += 10) {
      count += 1;
      if (count % 7 === 0) ask(ms, "www.b.example.", 1, 1, 9999);
      else ask(ms, `r${count}.a.example.`, 256 + count, 1, 9999);
    }
  };
  pass(8, flood);
  const rough = list();
  assert.ok(rough.samples <= 64, "few samples are read while nobody asks");
  assertNear(rough.zones, { "a.example.": 857_000, "b.example.": 143_000 }, 0.3);
  pass(25, flood);
  const { zones, names, networks, queriesPerSecond } = list();
  assert.equal(queriesPerSecond, 1_000_000);
  assertNear(zones, { "a.example.": 857_000, "b.example.": 143_000 }, 0.05);
  assertNear(names, { "www.b.example.": 143_000 }, 0.05);
  assertNear(networks, { "10.0.1.0/24": 143_000 }, 0.05);
  assert.ok(busiest.size() < 2 * (3 * KEPT_MAX + 600), `${busiest.size()} entries`);
});
