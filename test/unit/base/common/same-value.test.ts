// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import fc from "fast-check";
import { sameValue } from "../../../../src/base/common/same-value.ts";

test("plain data is equal if its JSON is equal", () => {
  const value = fc.jsonValue({ maxDepth: 3 });
  fc.assert(
    fc.property(value, value, (a, b) => {
      assert.equal(sameValue(a, structuredClone(a)), true);
      const sorted = (one: unknown) =>
        JSON.stringify(one, (_, inner) =>
          typeof inner === "object" && inner !== null && !Array.isArray(inner)
            ? Object.fromEntries(Object.entries(inner).sort(([x], [y]) => (x < y ? -1 : 1)))
            : inner,
        );
      assert.equal(sameValue(a, b), sorted(a) === sorted(b));
    }),
  );
  assert.equal(sameValue([], {}), false);
  assert.equal(sameValue({ a: 1 }, { a: 1, b: 2 }), false);
});

test("an ignored key makes no difference, at any depth", () => {
  assert.equal(sameValue([{ a: 1, drain: true }], [{ a: 1 }], "drain"), true);
  assert.equal(sameValue([{ a: 1, drain: true }], [{ a: 2 }], "drain"), false);
});
