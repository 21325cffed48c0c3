// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { openLine } from "../../../../src/cluster/signed/line.ts";

test("requests go both ways, and those to a dead thread fail when its successor starts", async (t) => {
  const alive = setInterval(() => {}, 1000);
  t.after(() => clearInterval(alive));
  const one = openLine<number, string>("/folder", (text) => Promise.reject(new Error(text)));
  const lost = one.ask(1);
  const other = openLine<string, number>("/folder", async (number) => number + 1);
  await assert.rejects(lost, /restarted/);
  assert.equal(await one.ask(2), 3);
  await assert.rejects(other.ask("why"), /why/);
  for (const end of [one, other]) end.close();
});
