// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { clearDeadline, setDeadline } from "../../../../src/base/system/deadlines.ts";
import { until } from "../../../support/daemon.ts";

test("a deadline runs once, also if a later one was set first, unless it is cleared", async () => {
  const ran: string[] = [];
  const far = setDeadline(3_600_000, () => ran.push("far"));
  clearDeadline(setDeadline(1, () => ran.push("cleared")));
  setDeadline(2, () => {
    ran.push("first");
    clearDeadline(rival);
    setDeadline(30, () => ran.push("last"));
  });
  const rival = setDeadline(2, () => ran.push("rival"));

  await until("the last has run", () => ran.includes("last"));
  assert.deepEqual(ran, ["first", "last"]);
  clearDeadline(far);
});
