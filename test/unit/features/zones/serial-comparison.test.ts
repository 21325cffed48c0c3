// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createTally,
  encodeTally,
  mergeTally,
  tallyFromPart,
} from "../../../../src/cluster/survey/tally.ts";
import {
  SerialComparison,
  SerialDigests,
} from "../../../../src/features/zones/serial-comparison.ts";
import { describeSerials } from "../../../../src/state/revision/served.ts";

function createServers(zoneCount: number) {
  const servers = { ns1: new SerialDigests(), ns2: new SerialDigests(), ns3: new SerialDigests() };
  for (const server of Object.values(servers)) {
    for (let i = 0; i < zoneCount; i += 1) server.set({ apex: `z${i}.`, serial: 1 });
  }

  const surveySizes: number[] = [];
  const woken = new Map<string, number | null>();
  let nowMs = 0;
  const comparison = new SerialComparison({
    own: servers.ns1,
    now: () => nowMs,
    listDigests: async () => Object.values(servers).map((server) => server.digestAll()!),
    async survey(question) {
      const tally = createTally();
      for (const [name, server] of Object.entries(servers))
        mergeTally(tally, tallyFromPart(name, server.answer(question)));
      surveySizes.push(encodeTally(tally).length);
      return { notes: tally.notes, freshMs: 1000 };
    },
    wakeAll(zones) {
      for (const [apex, serial] of zones) woken.set(apex, serial);
    },
  });

  const runFor = async (secs: number, beforeTick = () => {}): Promise<void> => {
    for (const end = nowMs + 1000 * secs; nowMs < end; nowMs += 1000) {
      beforeTick();
      await comparison.tick();
    }
  };
  return { ...servers, comparison, surveySizes, woken, runFor };
}

test("equal serials trigger no survey", async () => {
  const { surveySizes, runFor } = createServers(10);
  await runFor(60);
  assert.deepEqual(surveySizes, []);
});

test("small surveys find and wake a server that lags in one of 100,000 zones", async () => {
  const { ns1, ns2, ns3, comparison, surveySizes, woken, runFor } = createServers(100_000);
  for (const server of [ns1, ns3]) server.set({ apex: "z77.", serial: 2 });
  await runFor(600);
  assert.deepEqual(comparison.lasting.map(describeSerials), ["2 on ns1, ns3; 1 on ns2"]);
  assert.deepEqual([...woken], [["z77.", 2]]);
  assert.ok(surveySizes.length < 40 && Math.max(...surveySizes) < 40_000, `${surveySizes}`);

  ns2.set({ apex: "z77.", serial: 2 });
  await runFor(4);
  assert.deepEqual(comparison.lasting, []);
});

test("a server that is one step behind a busy zone is not stuck", async () => {
  const { ns1, ns2, ns3, woken, runFor } = createServers(10);
  let serial = 1;
  await runFor(300, () => {
    ns2.set({ apex: "z1.", serial });
    serial += 1;
    for (const server of [ns1, ns3]) server.set({ apex: "z1.", serial });
  });
  assert.equal(woken.size, 0);
});

test("busy zones do not hide a stuck one", async () => {
  const { ns1, ns2, ns3, woken, runFor } = createServers(2000);
  ns1.set({ apex: "z1999.", serial: 2 });
  let serial = 10;
  await runFor(1800, () => {
    serial += 1;
    for (let i = 0; i < 200; i += 1) {
      ns2.set({ apex: `z${i}.`, serial });
      for (const server of [ns1, ns3]) server.set({ apex: `z${i}.`, serial: serial + 1 });
    }
  });
  assert.ok(woken.has("z1999."));
});
