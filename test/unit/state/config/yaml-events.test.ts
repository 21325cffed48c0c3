// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import fc from "fast-check";
import { stringify } from "yaml";
import { parseYamlByEvents } from "../../../../src/state/config/yaml-events.ts";
import { parseYamlByTree } from "../../../../src/state/config/yaml-tree.ts";
import { rounds } from "../../../support/long.ts";

/** False if the text is declined. */
function compareWithTree(text: string): boolean {
  const quick = parseYamlByEvents("f", text);
  if (quick === null) return false;

  const tree = parseYamlByTree("f", text);
  assert.deepEqual(tree.faults, []);
  assert.deepEqual([quick.value, quick.nodes], [tree.value, tree.nodes]);
  assert.equal(JSON.stringify(quick.value), JSON.stringify(tree.value), "the order of keys");

  const comparePlaces = (value: unknown, path: readonly string[]): void => {
    for (const part of [undefined, "key"] as const) {
      assert.deepEqual(quick.placeOf(path, part), tree.placeOf(path, part), path.join());
    }
    if (typeof value !== "object" || value === null) return;
    for (const name of [...Object.keys(value), "nowhere"]) {
      comparePlaces((value as Record<string, unknown>)[name], [...path, name]);
    }
  };
  comparePlaces(quick.value, []);
  return true;
}

const STYLES = [
  "zones:\n  a.example:\n    allowTransfer:\n      - 192.0.2.0/24\n      - key: k # one\n  b:\n",
  "policies:\n  www:\n    rules:\n    - match: [EU, NA/US]\n      pool: edge\n    - { pool: b }\n",
  "pools:\n  a: &base\n    probes: &p [web]\n  b:\n    <<: *base\n    ttl: 5\n  c: { probes: *p }\n",
  "a: &a { x: 1 }\nb: &b { x: 2, y: 3 }\nc:\n  <<: [*a, *b]\nd: *a\n",
  "pools:\n  a: [\n    b, # first\n    { c: 1,\n      d: 2 },\n  ]\ne: {\n  f: 1\n}\n",
  `steer:\n  "*.a": 'it''s'\n  '@': "a\\tb\\u00e9"\n  c : São Paulo\n  d: !!str 1\n`,
  'a: |\n  one\n\n  two\nb: >- # folded\n  one\n  two\nc: one\n  two\nd: "one\n  two"\n',
  "%YAML 1.2\n---\n# numbers\na: [0x1f, 0o7, 1e3, -.inf, +1, 1., ~, no]\n...\n",
  '{\n\t"zones": {\n\t\t"a": {"file":"a", "list": [1, null]}\n\t}\n}\n',
];

test("usual styles need no syntax tree, with either line end", () => {
  for (const text of STYLES) {
    assert.ok(compareWithTree(text), text);
    assert.ok(compareWithTree(text.replaceAll("\n", "\r\n")), text);
  }
});

test("examples and released configurations need no syntax tree, however a program writes them", () => {
  const root = join(import.meta.dirname, "../../../..");
  const files = globSync(`${root}/{examples,test/released}/**/azimuth.yaml`);
  assert.ok(files.length > 0);

  for (const file of files) {
    const text = readFileSync(file, "utf8");
    const { value } = parseYamlByTree(file, text);
    const forms = [text, stringify(value), stringify(value, { collectionStyle: "flow" })];
    for (const form of forms) assert.ok(compareWithTree(form), file);
  }
});

test("faults and rare syntax fall back to the syntax tree", () => {
  for (const text of [
    "a: 1\na: 2\n",
    "a: *b\n",
    "a:\n- {}b:\n",
    "? |\n a\nb:\n",
    'a: "\\\n\n "\n',
    "%OTHER\n---\na: 1\n",
    "a: &a [*a]\n",
    "a: { b: 50,11 }\n",
    "a: { b:1 }\n",
    "a: { <<: 1 }\n",
    "a: 1\n---\nb: 2\n",
    "%YAML 1.1\n---\na: no\n",
    "a: !!binary aGk=\n",
    "a: [\n  b\n]\nc: |\n  {\n  }\n",
  ]) {
    assert.equal(compareWithTree(text), false, text);
  }
});

test("same-as-tree: texts with typos are read as the syntax tree reads them", () => {
  const typed = fc.constantFrom("", "\n  ", ": ", "- ", ..." \n\t:,-#[]{}&*!|>?%'\"\\a1");
  const slips = fc.array(fc.tuple(fc.nat(200), fc.nat(2), typed), { minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(fc.constantFrom(...STYLES), slips, (style, edits) => {
      let text = style;
      for (const [place, removed, added] of edits) {
        const at = place % text.length;
        text = text.slice(0, at) + added + text.slice(at + removed);
      }
      compareWithTree(text);
    }),
    { numRuns: rounds(500, 5000), seed: 1 },
  );
});

const scalar = fc.oneof(
  fc.constantFrom(
    "true",
    "False",
    "null",
    "~",
    "no",
    "12",
    "-3",
    "007",
    "1.50",
    ".5",
    "0x1f",
    "0o7",
  ),
  fc.constantFrom(
    "192.0.2.1",
    "2001:db8::/32",
    "::1",
    "EU/DE",
    "a,b",
    "a:",
    "-",
    "1e3",
    "+1",
    "''",
  ),
  fc.constantFrom(
    '"a: b"',
    "'x # y'",
    "x#y",
    "12:30",
    "10s",
    "1.2.3",
    ".nan",
    "a b",
    "_x",
    "1_000",
  ),
  fc.string({ unit: fc.constantFrom(..."abex019.-_/:,+#'\""), minLength: 1, maxLength: 6 }),
);
const key = fc.constantFrom(
  "a",
  "b.example",
  "1",
  "10",
  "0x10",
  "1.50",
  "null",
  "c-d",
  "e/f",
  "__proto__",
);
const flow: fc.Arbitrary<string> = fc.letrec<{ flow: string }>((tie) => ({
  flow: fc.oneof(
    { depthSize: "small", withCrossShrink: true },
    scalar,
    fc.array(tie("flow"), { maxLength: 3 }).map((list) => `[${list.join(", ")}]`),
    fc
      .array(fc.tuple(key, tie("flow")), { maxLength: 3 })
      .map((list) => `{ ${list.map(([name, one]) => `${name}: ${one}`).join(", ")} }`),
  ),
})).flow;
const line = fc
  .tuple(fc.constantFrom(2, 2, 2, 4, 6), key, fc.option(flow), fc.constantFrom("", "", " # c", " "))
  .map(
    ([indent, name, one, end]) =>
      `${" ".repeat(indent)}${name}:${one === null ? "" : ` ${one}`}${end}`,
  );
const section = fc
  .tuple(fc.constantFrom("zones", "pools", "maps"), fc.array(line, { maxLength: 6 }))
  .map(([name, lines]) => `${[`${name}:`, ...lines].join("\n")}\n`);

test("same-as-tree: random rows are read as the syntax tree reads them", () => {
  fc.assert(
    fc.property(fc.array(section, { maxLength: 3 }), (sections) => {
      compareWithTree(sections.join(""));
    }),
    { numRuns: rounds(250, 2000) },
  );
});
