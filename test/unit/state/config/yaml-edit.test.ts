// SPDX-License-Identifier: Apache-2.0
/** Edits of a YAML text that keep its comments. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseYaml } from "../../../../src/state/config/yaml.ts";
import { editYaml } from "../../../../src/state/config/yaml-edit.ts";
import { mergePatch, type Written } from "../../../../src/steering/resource/written.ts";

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
