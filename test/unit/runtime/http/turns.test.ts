// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createTurns } from "../../../../src/runtime/http/turns.ts";

test("jobs on one resource run one after the other, even after a failure", async () => {
  const inTurn = createTurns();
  const seen: string[] = [];
  const work = (name: string) => async (): Promise<void> => {
    seen.push(`${name} begins`);
    await turn();
    seen.push(`${name} ends`);
    if (name === "a") throw new Error("a failed");
  };
  const all = [inTurn("x", work("a")), inTurn("x", work("b")), inTurn("y", work("c"))];
  const ends = await Promise.allSettled(all);
  assert.deepEqual(
    ends.map(({ status }) => status),
    ["rejected", "fulfilled", "fulfilled"],
  );
  const ofX = seen.filter((one) => !one.startsWith("c"));
  assert.deepEqual(ofX, ["a begins", "a ends", "b begins", "b ends"]);
  assert.ok(seen.indexOf("c begins") < seen.indexOf("a ends"), "others do not wait");
});
