// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { publishRoot } from "../../../../src/serving/table/publish.ts";
import { createLifeSign } from "../../../../workers/control/life-sign.ts";

test("a heartbeat is sent every five seconds, and at once with the first table", () => {
  const { control } = createMemory(16);
  const signs: string[] = [];
  let now = 0;
  const show = createLifeSign(
    control,
    ({ serving }) => signs.push(`${now} ${serving}`),
    () => now,
  );
  const showAt = (at: number): void => {
    now = at;
    show();
  };
  for (const at of [0, 250, 4999, 5000, 5250]) showAt(at);
  publishRoot(control, 64);
  for (const at of [5500, 5750, 10_500]) showAt(at);
  assert.deepEqual(signs, ["0 false", "5000 false", "5500 true", "10500 true"]);
});
