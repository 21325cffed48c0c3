// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createWriter, type StoredVerdict } from "../../../../src/features/verdicts/writer.ts";
import { createLeases } from "../../../../src/reconciler/service-host/leases.ts";
import { createLeaseWorld } from "../../../support/cluster/lease-store.ts";

const FOR_MS = 60_000;

function open(t: TestContext) {
  t.mock.timers.enable({ apis: ["Date"] });
  const world = createLeaseWorld((unixMs) => t.mock.timers.setTime(unixMs));
  const start = () => {
    const isValue = (_: unknown): _ is StoredVerdict => true;
    const leases = createLeases(world.host, { scope: "test", isValue, onChange() {} });
    world.readers.push(leases.onStore);
    const writer = createWriter(world.host, leases);
    const send = (key: string, state: "up" | "down" | null) => {
      const lease = { forMs: FOR_MS, endsAt: world.host.now() + FOR_MS };
      const value = state && { state, reason: "", by: "" };
      return writer.write(new Map([[key, value && { value, ...lease }]]));
    };
    const pass = async (secs: number): Promise<void> => {
      for (let i = 0; i < secs; i += 1) {
        world.pass(1000);
        leases.tick();
        writer.tick();
        await turn();
      }
    };
    return { leases, send, pass };
  };
  return { world, start };
}

test("W1, W2: 100 senders that renew every 5 s cause few writes, and end on time", async (t) => {
  const { world, start } = open(t);
  const { leases, send, pass } = start();
  const sendAll = () => Promise.all(Array.from({ length: 100 }, (_, i) => send(`k${i}`, "up")));
  await sendAll();
  assert.equal(world.transactions, 1);
  for (let round = 0; round < 12; round += 1) {
    await pass(5);
    assert.deepEqual((await sendAll())[0], { changed: 0, absent: [] });
  }
  await pass(59);
  assert.equal([...leases.entries()].length, 100);
  assert.ok(world.transactions <= 4, `${world.transactions} transactions`);
  await pass(1);
  assert.equal([...leases.entries()].length, 0);
});

test("W3: a waiting renewal undoes no change on another server", async (t) => {
  const { start } = open(t);
  const [one, other] = [start(), start()];
  await Promise.all([one.send("a", "down"), one.send("b", "down")]);
  await one.pass(10);
  await Promise.all([one.send("a", "down"), one.send("b", "down")]);
  await Promise.all([other.send("a", "up"), other.send("b", null)]);
  await one.pass(45);
  assert.deepEqual([one.leases.get("a")?.value.state, one.leases.get("b")], ["up", undefined]);
});

test("a sender is notified when its renewals cannot be written", async (t) => {
  const { world, start } = open(t);
  const { send, pass } = start();
  await send("a", "up");
  world.isWritable = false;
  await pass(10);
  await send("a", "up");
  await pass(25);
  assert.deepEqual(await send("a", "up"), { refusal: "no majority" });
});
