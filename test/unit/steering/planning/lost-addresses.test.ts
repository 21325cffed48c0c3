// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { ProbeTarget } from "../../../../src/steering/health/types.ts";
import { findLostAddresses } from "../../../../src/steering/planning/lost-addresses.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";

function losses(t: TestContext, after: string, down = "") {
  const { folder } = createFolder(t);
  const version = (text: string) => ({
    state: desiredState(folder, text),
    answerOf: () => false,
  });
  const statusOf = ({ address }: ProbeTarget) => (address === down ? "down" : "up");
  const found = findLostAddresses(version(CONFIG), version(after), { statusOf, forced: [] });
  return found.map(({ text, isEmpty }) => [text.replace("www.example.org.: ", ""), isEmpty]);
}

test("the all-down rule decides what is left without the last healthy endpoint", (t) => {
  const onlyFra = CONFIG.replace(/.*iad1:.*\n/, "");
  assert.deepEqual(losses(t, onlyFra), []);
  assert.deepEqual(losses(t, onlyFra, "192.0.2.1"), [
    ["all clients get only IPv4 addresses that are down", false],
  ]);
  const strict = onlyFra.replace("order: nearest", "allDown: none");
  assert.deepEqual(losses(t, strict, "192.0.2.1"), [["all clients get no IPv4 address", true]]);
});

test("drains of the configuration count", (t) => {
  assert.deepEqual(losses(t, CONFIG.replace("probes: [web]", "$&\n    drain: true")), [
    ["all clients get only IPv4 addresses that are draining", false],
  ]);
});
