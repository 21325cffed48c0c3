// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSharedLatencies, LEASE_MS } from "../../../../src/features/latency/shared.ts";
import { createLeaseWorld } from "../../../support/cluster/lease-store.ts";

const matrix = (ms: number) => new Map([["world", new Map([["NA/US/CA/San Jose sjc", ms]])]]);
const agents = (ms: number) => ({ agents: matrix(ms), browsers: new Map() });

test("all servers use the leader's figures, and the leader writes only changes", async (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  const world = createLeaseWorld((unixMs) => t.mock.timers.setTime(unixMs));
  const leader = createSharedLatencies(world.host, () => {});
  const other = createSharedLatencies(world.host, () => {});
  world.readers.push(leader.onStore, other.onStore);
  const own = { agents: matrix(5), browsers: matrix(7) };
  await leader.write(() => agents(100));
  assert.deepEqual(other.over(own), { ...own, agents: matrix(100) }, "S1");
  await leader.write(() => agents(100));
  assert.equal(world.transactions, 1, "S3");
  await leader.write(() => agents(110));
  world.pass(LEASE_MS / 2);
  await leader.write(() => agents(110));
  world.pass(LEASE_MS - 1);
  other.tick();
  const pair = { map: "world", region: "NA/US/CA/San Jose", pop: "sjc", source: "agents" };
  assert.deepEqual(other.listed([]), [{ ...pair, ms: 110, networks: 0 }]);
  world.pass(1);
  other.tick();
  assert.deepEqual(other.over(own), own, "S2");
});
