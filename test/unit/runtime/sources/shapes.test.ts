// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import * as z from "zod";
import { listOf, parseJson, requireShape } from "../../../../src/runtime/sources/shapes.ts";

test("wrong JSON is not quoted", () => {
  assert.throws(() => parseJson("secret"), { message: "not valid JSON" });
  assert.throws(() => parseJson('[\n"a" "b"]'), { message: "not valid JSON in line 2, column 5" });
  assert.throws(() => parseJson("[\n1,\n]"), /in line 2: a comma after the last item$/);
  assert.throws(() => parseJson("[\n  // none\n]"), /in line 2: a comment$/);
});

test("deep nesting is refused, but brackets in texts do not count", () => {
  const brackets = "[".repeat(101);
  assert.throws(() => parseJson(brackets), /nested more than 100/);
  assert.deepEqual(parseJson(JSON.stringify(['"', "\\", brackets])), ['"', "\\", brackets]);
});

test("a list is checked up to its first wrong item", () => {
  let checks = 0;
  const item = z.custom(() => (checks += 1) < 2, "wrong");
  const schema = z.object({ list: listOf(z.object({ item })) });
  assert.throws(() => requireShape(schema, { list: Array(9).fill({ item: 0 }) }), {
    message: "list[1].item: wrong",
  });
  assert.equal(checks, 2);
  assert.deepEqual(requireShape(schema, {}), { list: [] });
});
