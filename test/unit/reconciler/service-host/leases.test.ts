// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createLeases, SWEEP_MS } from "../../../../src/reconciler/service-host/leases.ts";
import { createLeaseWorld } from "../../../support/cluster/lease-store.ts";

const HOUR_MS = 3_600_000;

/** The row `a` has just been written. */
async function open(t: TestContext, forMs: number) {
  t.mock.timers.enable({ apis: ["Date"] });
  const world = createLeaseWorld((unixMs) => t.mock.timers.setTime(unixMs));
  const changed: string[] = [];
  const start = () => {
    const leases = createLeases(world.host, {
      scope: "test",
      isValue: (value) => typeof value === "string",
      onChange: (keys) => changed.push(...keys),
    });
    world.readers.push(leases.onStore);
    return leases;
  };
  const leases = start();
  const writes = [leases.put("a", { value: "x", forMs, endsAt: forMs })];
  await world.host.store.commit(() => ({ transaction: { reads: [], writes } }));
  return { world, leases, changed, start };
}

test("L1: a row ends on time although the system clock is set", async (t) => {
  const { world, leases, changed } = await open(t, 1000);
  world.pass(999, HOUR_MS);
  leases.tick();
  leases.onStore(null);
  assert.equal(leases.get("a")?.value, "x");
  world.pass(1, -2 * HOUR_MS);
  leases.tick();
  assert.deepEqual([leases.get("a"), [...leases.entries()], changed], [undefined, [], ["a", "a"]]);
});

test("L2: a restart keeps the expiry, and a slow clock extends it by one duration at most", async (t) => {
  const { world, start } = await open(t, 1000);
  world.pass(600);
  assert.equal(start().get("a")?.endsAt, 1000);
  world.pass(0, -HOUR_MS);
  assert.equal(start().get("a")?.endsAt, 1600);
});

test("L3: a server with a fast clock deletes nothing early, and learns the correct expiry", async (t) => {
  const { world, start } = await open(t, 3 * SWEEP_MS);
  world.pass(0, HOUR_MS);
  const fast = start();
  assert.equal(fast.get("a"), undefined);
  world.pass(SWEEP_MS);
  fast.tick();
  await turn();
  fast.onCommand({ kind: "cluster-clock", offsetMs: -HOUR_MS });
  assert.equal(fast.get("a")?.endsAt, 3 * SWEEP_MS);
  world.pass(3 * SWEEP_MS);
  fast.tick();
  await turn();
  assert.deepEqual(world.keys(), []);
});

test("L4: no row ends during a pause, and there is time to renew it afterwards", async (t) => {
  const { world, leases } = await open(t, 1000);
  const after = async (ms: number) => {
    world.pass(ms);
    leases.tick();
    await turn();
    return [leases.get("a")?.value, world.keys()];
  };
  leases.pause(true);
  assert.deepEqual(await after(HOUR_MS), ["x", ["a"]]);
  leases.pause(false);
  assert.deepEqual(await after(999), ["x", ["a"]]);
  assert.equal((await after(1))[0], undefined);
  leases.pause(true);
  world.pass(500);
  leases.pause(false);
  assert.equal((await after(1))[0], undefined, "a pause revives nothing");
});
