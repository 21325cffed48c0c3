// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  buildRestoringOrder,
  changesText,
  doneText,
} from "../../../../../src/app/console/preview/order.ts";

const at = (minutes: number): string => new Date(minutes * 60_000).toISOString();
const drained = {
  ...{ subject: "pop:fra", state: "draining", source: "verb", author: "kim", reason: "disks" },
  ...{ since: at(0), until: at(60), emptyAt: at(20) },
};

test("an undo restores a forced state only if it has not expired", () => {
  const terms = { replace: "true", until: at(60), rate: "5%/min", emptyAt: at(20) };
  assert.deepEqual(buildRestoringOrder(drained, 0), { action: "drain", terms, reason: "disks" });
  assert.equal(buildRestoringOrder(drained, Date.parse(at(61))).action, "auto");
});

test("the message after a force request gives the resulting state, and where it does not apply", () => {
  const result = { subject: "pop:fra", forced: null, byProbes: true, saved: true, warnings: [] };
  assert.equal(doneText("auto", drained, result), "POP fra is no longer drained.");
  const forced = { ...drained, source: "configuration", emptyAt: null };
  assert.equal(
    doneText("auto", drained, { ...result, forced }),
    "POP fra is drained by the configuration.",
  );
  const warnings = ["this counts on ns2 alone, because there is no majority"];
  assert.match(
    doneText("drain", undefined, { ...result, forced: drained, shared: false, warnings }),
    /Not all servers have this change\. This counts on ns2 alone/,
  );
  assert.equal(
    changesText([drained], [{ ...drained, subject: "www/a", state: "up" }]),
    "Meanwhile endpoint www/a was forced up by kim; POP fra is no longer drained.",
  );
});
