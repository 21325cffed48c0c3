// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { append } from "../../../../src/base/common/append.ts";

test("append handles more elements than a call can have arguments", () => {
  const list = [0];
  append(list, new Array<number>(500_000).fill(1));
  assert.equal(list.length, 500_001);
});
