// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listStatusStretches } from "../../../../src/features/probes/strip.ts";

const window = { fromMs: 1000, toMs: 2000, sinceMs: 0 };
const turn = (atMs: number, from: string, to: string) => ({ atMs, from, to });

test("the states of an endpoint are listed from the present one backwards", () => {
  const turns = [turn(500, "unknown", "up"), turn(1200, "up", "down"), turn(1500, "down", "up")];
  assert.deepEqual(listStatusStretches("up", turns, window), [
    { status: "up", from: 0, to: 0.2 },
    { status: "down", from: 0.2, to: 0.5 },
    { status: "up", from: 0.5, to: 1 },
  ]);
});

test("without a transition the present state covers the whole period", () => {
  assert.deepEqual(listStatusStretches("down", [], window), [{ status: "down", from: 0, to: 1 }]);
});

test("the state is unknown while the server was stopped", () => {
  const turns = [turn(1100, "up", "down"), turn(1700, "unknown", "up")];
  const stops = [turn(1400, "running", "stopped"), turn(1600, "stopped", "running")];
  assert.deepEqual(listStatusStretches("up", turns, window, stops), [
    { status: "up", from: 0, to: 0.1 },
    { status: "down", from: 0.1, to: 0.4 },
    { status: "unknown", from: 0.4, to: 0.6 },
    { status: "unknown", from: 0.6, to: 0.7 },
    { status: "up", from: 0.7, to: 1 },
  ]);
  // An endpoint without probes never changes.
  assert.deepEqual(
    listStatusStretches("up", [], window, stops).map(({ status }) => status),
    ["up", "unknown", "up"],
  );
});

test("no state is given for times before the history begins", () => {
  const turns = [turn(1600, "up", "down")];
  assert.deepEqual(listStatusStretches("down", turns, { ...window, sinceMs: 1400 }), [
    { status: "up", from: 0.4, to: 0.6 },
    { status: "down", from: 0.6, to: 1 },
  ]);
});
