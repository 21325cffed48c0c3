// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkChangeServed } from "../../../../src/state/store/progress.ts";

test("a change is served unless one of its scopes has lagged since that version or earlier", () => {
  const lagging = [
    { scope: "slow", since: 5 },
    { scope: "broken", since: 3, reason: "it has an error" },
  ];
  const serving = (version: number, ...scopes: string[]) =>
    checkChangeServed({ version: 7, lagging }, { version, scopes });
  assert.equal(serving(7, "other"), true);
  assert.equal(serving(8, "other"), false);
  assert.equal(serving(4, "slow"), true);
  assert.equal(serving(5, "other", "slow"), false);
  assert.equal(serving(6, "slow", "broken"), "it has an error");
});
