// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createFirstSeen, createHistory } from "../../../../src/features/probes/history.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";

test("the state history of an endpoint is kept across a restart, and begins with the endpoint", () => {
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
  const seen = createFirstSeen();
  const configure = (atMs: number, ...ids: string[]) =>
    seen.note(new Map(ids.map((id) => [id, 0])), atMs);
  configure(4000, "www/a", "www/new");
  configure(4500, "www/a");
  configure(5500, "www/a", "www/b", "www/new");
  const statesOf = (id: string, status: string) =>
    createHistory(
      ring.list(),
      seen.times,
      9000,
    )(id, status).map(({ status, since }) => `${Date.parse(since)} ${status}`);
  assert.deepEqual(statesOf("www/a", "down"), [
    "999 unknown",
    "1000 up",
    "3000 unknown",
    "4000 up",
    "5000 down",
  ]);
  assert.deepEqual(statesOf("www/b", "down"), ["5499 up", "6000 down"]);
  assert.deepEqual(statesOf("www/new", "up"), ["5499 up"]);
});
