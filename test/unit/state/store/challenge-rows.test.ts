// SPDX-License-Identifier: Apache-2.0
/** The limit on challenges. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkChallengeLimit } from "../../../../src/state/store/challenge-rows.ts";

const inZone = (zone: string, length: number) => Array.from({ length }, () => ({ zone }));

test("one zone cannot use up the challenges of the others", () => {
  assert.equal(checkChallengeLimit(inZone("a.", 999), "a."), null);
  const all = [...inZone("a.", 1000), ...inZone("b.", 99), ...inZone("c.", 100)];
  assert.deepEqual(
    ["a.", "b.", "c."].map((zone) => checkChallengeLimit(all, zone) !== null),
    [true, false, true],
  );
});
