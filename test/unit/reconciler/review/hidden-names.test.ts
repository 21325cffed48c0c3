// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createHiddenNames,
  isNoLongerHidden,
} from "../../../../src/reconciler/review/hidden-names.ts";

test("the line about a hidden name is recognised, and lapses with the child zone", () => {
  const isZone = (name: string) => name === "own.example.";
  const hidden = createHiddenNames("example.", isZone);
  hidden.addSteered("www.own.example.");
  const harm = hidden.harms()[0]!;
  assert.equal(isNoLongerHidden(harm, isZone), false);
  assert.ok(isNoLongerHidden(harm, () => false));
});
