// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAgenda } from "../../../../src/features/transfers/agenda.ts";

test("an item is due once, at the time that was set last", () => {
  const agenda = createAgenda<string>(500, 10_000);
  for (const item of ["moved", "dropped", "late"]) agenda.set(item, 11_000);
  agenda.set("past", 0);
  agenda.set("moved", 20_000);
  agenda.set("dropped", null);
  assert.deepEqual([agenda.take(10_999), agenda.take(15_000)], [["past"], ["late"]]);
  agenda.set("early", 15_400);
  assert.deepEqual([agenda.take(15_500), agenda.take(19_999)], [["early"], []]);
  assert.deepEqual([agenda.take(20_000), agenda.take(30_000)], [["moved"], []]);
});
