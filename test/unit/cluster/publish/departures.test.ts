// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createDepartures } from "../../../../src/cluster/publish/departures.ts";

test("after a start, followers are absent until they return, or for the rest of their day", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const departures = createDepartures(
    async () => [],
    () => {},
  );
  const names = () => departures.absent().map(({ name }) => name);
  const hourMs = 3600 * 1000;
  const seen = (name, hours) => ({
    name,
    seenAt: new Date(Date.now() - hours * hourMs).toISOString(),
  });
  departures.expect([seen("back", 0), seen("dead", 0), seen("old", 23)]);
  departures.found([{ name: "back" }]);
  assert.deepEqual(names(), ["old", "dead"]);
  const later = performance.now() + 2 * hourMs;
  t.mock.method(performance, "now", () => later);
  assert.deepEqual(names(), ["dead"]);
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
