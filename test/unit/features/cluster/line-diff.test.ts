// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { diffTexts } from "../../../../src/features/cluster/line-diff.ts";

const signs = (before: string, after: string): readonly string[] =>
  [...diffTexts(before, after)].map(({ sign, text }) => `${sign}${text}`);

test("a changed line is shown with its context", () => {
  const text = "a\nb\nc\nd\ne\nf\ng\nh\ni\n";
  assert.deepEqual(signs(text, text), []);
  assert.deepEqual(signs(text, text.replace("f", "x")), [
    "@line 3",
    " c",
    " d",
    " e",
    "-f",
    "+x",
    " g",
    " h",
    " i",
  ]);
  assert.deepEqual(signs("", "a\n"), ["+a"]);
});

test("a diff turns one text into the other, with the fewest lines", () => {
  const text = fc.array(fc.constantFrom("a", "b", "c"), { minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(text, text, (a, b) => {
      const lines = [...diffTexts(`${a.join("\n")}\n`, `${b.join("\n")}\n`)];
      if (a.join() === b.join()) return assert.equal(lines.length, 0);
      // So short that everything is context.
      const side = (other: string) =>
        lines.filter(({ sign }) => sign !== other).map((line) => line.text);
      assert.deepEqual([side("+"), side("-")], [a, b]);
      const common = lines.filter(({ sign }) => sign === " ").length;
      assert.equal(common, longestCommon(a, b));
    }),
  );
});

test("each line has its numbers in both texts, also after lines that are left out", () => {
  const a = Array.from({ length: 30 }, (_, i) => `line${i}`);
  const b = a.toSpliced(25, 1).toSpliced(12, 1, "x").toSpliced(5, 0, "y", "z");
  const lines = [...diffTexts(a.join("\n"), b.join("\n"))];
  for (const { sign, text, before, after } of lines.filter((one) => one.sign !== "@")) {
    assert.equal(a[before - 1], sign === "+" ? undefined : text);
    assert.equal(b[after - 1], sign === "-" ? undefined : text);
  }
  const gaps = lines.filter(({ sign }) => sign === "@").map(({ text }) => text);
  assert.deepEqual([gaps, lines.at(-1)?.before], [["line 3", "line 10", "line 23"], 29]);
});

test("with too many differences, everything between the common ends is shown as replaced", () => {
  const count = 50_000;
  const text = (mark: string) =>
    `first\n${Array.from({ length: count }, (_, i) => `${mark}${i}\n`).join("same\n")}last\n`;
  const lines = signs(text("a"), text("b"));
  assert.deepEqual(
    lines.filter((line) => line.startsWith(" ")),
    [" first", " last"],
  );
  assert.equal(lines.length, 2 * (2 * count - 1) + 2);
});

function longestCommon([a, ...as]: readonly string[], b: readonly string[]): number {
  if (a === undefined || b.length === 0) return 0;
  const at = b.indexOf(a);
  const without = longestCommon(as, b);
  return at < 0 ? without : Math.max(without, 1 + longestCommon(as, b.slice(at + 1)));
}
