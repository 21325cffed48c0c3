// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createHistory } from "../../../../src/features/probes/history.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";

test("the state history of an endpoint is kept across a restart", () => {
  const ring = createTransitionRing();
  for (const [atMs, kind, subject, from, to] of [
    [1000, "endpoint", "www/a", "unknown", "up"],
    [2000, "server", "ALIAS x.", "ok", "failed"],
    [3000, "server", "ns1", "running", "stopped"],
    [4000, "server", "ns1", "stopped", "running"],
    [5000, "endpoint", "www/a", "up", "down"],
    [6000, "endpoint", "www/b", "up", "down"],
  ]) {
    ring.record({ atMs, kind, subject, from, to, reason: "" });
  }
  const states = createHistory(ring.list(), 4000, 9000)("www/a", "down");
  assert.deepEqual(
    states.map(({ status, since }) => `${Date.parse(since)} ${status}`),
    ["999 unknown", "1000 up", "3000 unknown", "4000 up", "5000 down"],
  );
});
