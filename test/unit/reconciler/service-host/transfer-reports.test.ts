// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createServingView } from "../../../../src/reconciler/core/serving.ts";
import { createTransferHandlers } from "../../../../src/reconciler/service-host/transfer-reports.ts";
import type { SecondaryStatus } from "../../../../src/runtime/dataplane/transfer-link.ts";

function create() {
  const zones = new Map<string, object>();
  const fed: object[] = [];
  const core = { zones };
  const serving = createServingView(core as never, {
    isRunning: () => false,
    awaitsKeys: () => false,
  });
  const loop = { core, serving, feed: (event: object) => fed.push(event) };
  const targets = { loop, services: { onTransfer: () => {} } };
  return {
    zones,
    fed,
    handlers: createTransferHandlers(
      () => targets as never,
      () => 0,
      () => {},
    ),
  };
}

test("a status repairs a lost report of expiry, unless the thread knows nothing of the zone", () => {
  const { fed, handlers } = create();
  const list = [
    { apex: "a.", expired: false, confirmedAt: 5 },
    { apex: "b.", expired: false, confirmedAt: null },
  ] as SecondaryStatus[];
  handlers.onReport({ kind: "secondaries", list, removed: [] });
  assert.deepEqual(fed, [{ kind: "zone-expired", now: 0, apex: "a.", expired: false }]);
});

test("data from a zone's former role is not used as a base for differences", async (t) => {
  // Its own timers keep no thread alive.
  const alive = setInterval(() => {}, 1000);
  t.after(() => clearInterval(alive));
  const { zones, handlers } = create();
  for (const phase of ["stale", "loaded"]) {
    zones.set("a.", { phase: "loaded", compiling: true, waiting: null });
    const isServed = handlers.isServed("a.");
    zones.set("a.", { phase, compiling: false, waiting: null, faults: [] });
    assert.equal(await isServed, phase === "loaded");
  }
});
