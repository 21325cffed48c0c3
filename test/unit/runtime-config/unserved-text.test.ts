// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { refusedText } from "../../../src/runtime-config/unserved-text.ts";

test("the warning of a refused configuration says what is served instead", () => {
  assert.match(refusedText(true), /the last good one is used/);
  assert.match(refusedText(false), /only the saved table is served/);
});
