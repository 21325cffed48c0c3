// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type FaultKey, fault } from "../../../../src/base/common/faults.ts";
import { mayBeOfRows, refusedText } from "../../../../src/reconciler/desired/unserved-text.ts";

test("the warning about a refused configuration states what is served instead", () => {
  assert.match(refusedText(true), /the last good one is used/);
  assert.match(refusedText(false), /only the saved table is served/);
});

test("a change of rows may repair errors of the store and of steered names, and no others", () => {
  const judge = (key: FaultKey, file: string) =>
    mayBeOfRows(fault(key, { file, line: 0, column: 0 }, ""));
  assert.equal(judge("ZONE_CNAME_NOT_ALONE", "store.db"), true);
  assert.equal(judge("ZONE_STORE_UNREADABLE", "/state/store.db"), true);
  assert.equal(judge("ZONE_STEERED_STATIC", "a.zone"), true);
  assert.equal(judge("ZONE_CNAME_NOT_ALONE", "a.zone"), false);
});
