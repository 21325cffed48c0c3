// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { diffTexts } from "../../../src/revision/text-diff.ts";

const signs = (before: string, after: string): readonly string[] =>
  diffTexts(before, after).map(({ sign, text }) => `${sign}${text}`);

test("a changed line is shown with what stands around it", () => {
  const text = "a\nb\nc\nd\ne\nf\ng\nh\ni\n";
  assert.deepEqual(signs(text, text), []);
  assert.deepEqual(signs(text, text.replace("f", "x")), [
    ...["@line 3", " c", " d", " e", "-f", "+x", " g", " h", " i"],
  ]);
  assert.deepEqual(signs("", "a\n"), ["+a"]);
});

test("a difference makes one text of the other, with the fewest lines", () => {
  const text = fc.array(fc.constantFrom("a", "b", "c"), { minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(text, text, (a, b) => {
      const lines = diffTexts(`${a.join("\n")}\n`, `${b.join("\n")}\n`);
      if (a.join() === b.join()) return assert.equal(lines.length, 0);
      // So short that everything is context.
      const side = (other: string) =>
        lines.filter(({ sign }) => sign !== other).map((line) => line.text);
      assert.deepEqual([side("+"), side("-")], [a, b]);
      const kept = lines.filter(({ sign }) => sign === " ").length;
      assert.equal(kept, longestCommon(a, b));
    }),
  );
});

function longestCommon([a, ...as]: readonly string[], b: readonly string[]): number {
  if (a === undefined || b.length === 0) return 0;
  const at = b.indexOf(a);
  const without = longestCommon(as, b);
  return at < 0 ? without : Math.max(without, 1 + longestCommon(as, b.slice(at + 1)));
}
