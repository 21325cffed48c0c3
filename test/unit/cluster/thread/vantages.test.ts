// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createVantageBoard } from "../../../../src/cluster/thread/vantages.ts";

test("the reports of a server count after its clock was set back", () => {
  const statuses = new Map([["ns2", { vantage: { atMs: 8000, down: [] as string[] } }]]);
  let told: unknown;
  const board = createVantageBoard({
    count: () => 3,
    statuses: () => statuses as never,
    sendAll: () => {},
    notify: ({ reports }) => {
      told = reports;
    },
  });
  const early = { atMs: 9000, down: ["web/one"] };
  board.take("ns2", early as never);
  assert.deepEqual(told, [{ name: "ns2", down: ["web/one"] }]);
  for (const vantage of [early, { atMs: 1000, down: [] }]) {
    statuses.set("ns2", { vantage });
    board.poll();
  }
  assert.deepEqual(told, [{ name: "ns2", down: [] }]);
});
