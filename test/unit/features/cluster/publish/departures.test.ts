// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createDepartures } from "../../../../../src/features/cluster/publish/departures.ts";

test("after a start, followers are absent until they return, or for a minute", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const departures = createDepartures(
    async () => [],
    () => {},
  );
  const names = () => departures.absent().map(({ name }) => name);
  departures.expect([{ name: "back" }, { name: "dead" }]);
  departures.found([{ name: "back" }]);
  assert.deepEqual(names(), ["dead"]);
  const later = performance.now() + 60_000;
  t.mock.method(performance, "now", () => later);
  assert.deepEqual(names(), []);
});

test("a follower that has left is absent, until it is found here or at another server", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const everywhere = t.mock.fn(async () => [{ name: "moved" }]);
  const departures = createDepartures(everywhere, () => {});
  const names = () => departures.absent().map(({ name }) => name);
  departures.search();
  assert.equal(everywhere.mock.callCount(), 0);
  departures.left([{ name: "moved" }, { name: "back" }, { name: "dead" }]);
  departures.found([{ name: "back" }]);
  assert.deepEqual(names(), ["moved", "dead"]);
  t.mock.timers.tick(1000);
  await Promise.resolve();
  assert.deepEqual(names(), ["dead"]);
  const tomorrow = performance.now() + 24 * 3600 * 1000;
  t.mock.method(performance, "now", () => tomorrow);
  assert.deepEqual(names(), []);
});
