// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import fc from "fast-check";
import { isScalar, parseDocument, stringify, visit } from "yaml";
import { parseYaml } from "../../../../src/state/config/yaml.ts";
import { rounds } from "../../../support/long.ts";

const parse = (text: string) => parseYaml("f", Buffer.from(text));
const tell = (text: string) =>
  parse(text).faults.map(({ place, detail }) => `${place.line}:${place.column} ${detail}`);

/** The package `yaml` edits the texts that are read here, so both must see the same. False if either refuses. */
function compareWithEditor(text: string): boolean {
  const { value, faults } = parse(text);
  const document = parseDocument(text, { merge: true });
  if (faults.length + document.errors.length > 0) return false;

  // Keys are compared as they are written.
  visit(document, {
    Pair(_, { key }) {
      if (isScalar(key) && typeof key.value !== "symbol") key.value = key.source;
    },
  });
  assert.deepEqual(
    JSON.parse(JSON.stringify(value)),
    JSON.parse(JSON.stringify(document.toJS())),
    text,
  );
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
  'a:\t{ b:\t1,\tc: "x\ty",\td: [x\ty] }\t# aligned by tabs\n',
  "a: [\n  b\n]\nc: |\n  {\n  }\nd: !!int '1'\ne: !!map { ? f : 1 }\n",
];

test("usual styles are read, with either line end", () => {
  for (const text of STYLES) {
    assert.ok(compareWithEditor(text), text);
    assert.ok(compareWithEditor(text.replaceAll("\n", "\r\n")), text);
  }
});

test("examples and released configurations are read, however a program writes them", () => {
  const root = join(import.meta.dirname, "../../../..");
  const files = globSync(`${root}/{examples,test/released}/**/azimuth.yaml`);
  assert.ok(files.length > 0);

  for (const file of files) {
    const text = readFileSync(file, "utf8");
    const { value } = parse(text);
    const forms = [text, stringify(value), stringify(value, { collectionStyle: "flow" })];
    for (const form of forms) assert.ok(compareWithEditor(form), file);
  }
});

test("YAML that would not mean what it seems to is a fault at its place", () => {
  for (const [text, fault] of [
    ["# old\n%YAML 1.1\n---\na: 010\n", /^2:1 only YAML 1.2/],
    ["a: !!binary aGk=\n", /^1:13 the tag !!binary/],
    ["a: !!int x\n", /^1:10 the tag !!int/],
    ["a: !5ec2e75ec2e75ec2e75ec2e7\n", /^1:1 the tag \(not shown\)/],
    ["a:\n- &b: c\n", /^2:7 a key that begins with &/],
    ["a: 1\n: 2\n", /^2:1 a key must be plain text/],
    ["a: &a 1\n*a : 2\n", /^2:1 a key must be plain text/],
    ["a: [\n  b\n]\nc: { d: 1\ne: 2\n", /^5:1 a bracket or quote is not closed/],
  ] as const) {
    assert.match(tell(text).join("\n"), fault);
  }
});

test("an empty item of a list has the place of its dash", () => {
  const { placeOf } = parse("a:\n  - x # -\n  # ---\n  -\n  - # none\n");
  assert.deepEqual(
    [1, 2].map((i) => placeOf(["a", i])),
    [4, 5].map((line) => ({ file: "f", line, column: 3 })),
  );
});

test("texts with typos are read as the editor reads them", () => {
  const typed = fc.constantFrom("", "\n  ", ": ", "- ", ..." \n\t:,-#[]{}&*!|>?%'\"\\a1");
  const slips = fc.array(fc.tuple(fc.nat(200), fc.nat(2), typed), { minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(fc.constantFrom(...STYLES), slips, (style, edits) => {
      let text = style;
      for (const [place, removed, added] of edits) {
        const at = place % text.length;
        text = text.slice(0, at) + added + text.slice(at + removed);
      }
      compareWithEditor(text);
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

test("random rows are read as the editor reads them", () => {
  fc.assert(
    fc.property(fc.array(section, { maxLength: 3 }), (sections) => {
      compareWithEditor(sections.join(""));
    }),
    { numRuns: rounds(250, 2000) },
  );
});
