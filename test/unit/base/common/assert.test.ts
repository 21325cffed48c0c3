// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Breach, assert as check, unreachable } from "../../../../src/base/common/assert.ts";

test("a true assertion passes, and a false one throws a breach with its reason", () => {
  check(true, "never said");
  assert.throws(() => check(false, "the reason"), { name: "Breach", message: "the reason" });
  assert.throws(() => check(false), Breach);
});

test("unreachable names the value that reached it", () => {
  assert.throws(() => unreachable("odd" as never), { name: "Breach", message: "unreachable: odd" });
});
