// SPDX-License-Identifier: Apache-2.0
/** Edits of a YAML text that keep its comments. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseYaml } from "../../../../src/state/config/yaml.ts";
import { editYaml } from "../../../../src/state/config/yaml-edit.ts";
import {
  canonicalText,
  mergePatch,
  type Written,
} from "../../../../src/steering/resource/written.ts";

const TEXT = `# Head
b: &usual
  x: 1 # one
  y: 2
a: *usual
c:
  <<: *usual
  z: [ 3 ]
`;

function edit(patch: object): string {
  const before = parseYaml("", Buffer.from(TEXT)).value as Written;
  return editYaml(TEXT, before, mergePatch(before, patch) as Written);
}

test("comments, order and anchors stay", () => {
  assert.equal(edit({ c: { x: 5, z: [4] }, d: 6 }), `${TEXT.replace("3", "4")}  x: 5\nd: 6\n`);
});

test("the aliases of a changed anchor keep their value", () => {
  const rest = "a: { x: 1, y: 2 }\nc:\n  <<: { x: 1, y: 2 }\n  z: [ 3 ]\n";
  assert.equal(edit({ b: { x: 9 } }), `# Head\nb:\n  x: 9 # one\n  y: 2\n${rest}`);
});

test("a merged key can be removed", () => {
  assert.match(edit({ c: { y: null } }), /^# Head.*a: \*usual\nc:\n {2}z:\n {4}- 3\n {2}x: 1\n$/s);
});

test("keys added to an empty mapping get their own lines", () => {
  const after = { zones: { a: { file: "a" }, b: { file: "b" } } };
  const text = editYaml("zones: {}\n", { zones: {} }, after);
  assert.equal(text, "zones:\n  a:\n    file: a\n  b:\n    file: b\n");
});

const rows = (indent: string, from: number, to: number): string =>
  Array.from({ length: to - from }, (_, i) => `${indent}e${from + i}: {v4: [a]} # row\n`).join("");

function editText(text: string, patch: object): string {
  const before = parseYaml("", Buffer.from(text)).value as Written;
  const after = mergePatch(before, patch) as Written;
  const edited = editYaml(text, before, after);
  assert.equal(canonicalText(parseYaml("", Buffer.from(edited)).value), canonicalText(after));
  return edited;
}

test("long runs of unchanged rows keep their spelling, and move with their mapping", () => {
  const text = `pool:\n${rows("    ", 0, 40)}    # more\n${rows("    ", 40, 60)}`;
  assert.equal(
    editText(text, { pool: { e20: null, e39: { v4: ["b"] }, new: 1 } }),
    `pool:\n${rows("  ", 0, 20)}${rows("  ", 21, 39)}  e39: { v4: [ b ] } # row\n  # more\n${rows("  ", 40, 60)}  new: 1\n`,
  );
});

test("rows that cannot be hidden cost no comment", () => {
  const aliased = `# Head\na: &all\n${rows("  ", 0, 20)}b: *all\n`;
  assert.match(editText(aliased, { a: { new: 1 } }), /^# Head/);
  const inText = `# Head\na: >\n${rows("  ", 0, 20)}b: 1\n`;
  assert.match(editText(inText, { b: 2 }), /^# Head/);
  const continued = `# Head\na:\n${rows("  ", 0, 20)}  b: one\n    two\nc: 1\n`;
  assert.match(editText(continued, { c: 2 }), /^# Head/);
});
