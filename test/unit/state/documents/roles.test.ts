// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { includesRole, roles } from "../../../../src/state/documents/roles.ts";

test("a role includes those before it, but reading does not include verdicts", () => {
  const table = roles.map((role) => roles.map((needed) => includesRole(role, needed)));
  assert.deepEqual(table, [
    [true, false, false, false, false],
    [false, true, false, false, false],
    [false, true, true, false, false],
    [true, true, true, true, false],
    [true, true, true, true, true],
  ]);
});
