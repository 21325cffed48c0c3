// SPDX-License-Identifier: Apache-2.0
/** Long lists of steered names, beside the same text where they are not cut. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { loadConfigText } from "../../../../src/state/config/load.ts";
import { PARSED_SIZE_MAX } from "../../../../src/state/config/read-text.ts";
import { parseConfig } from "../../../../src/state/config/steer-cut.ts";
import { iterateSteeredNames } from "../../../../src/steering/resource/steered-names.ts";
import { rounds } from "../../../support/long.ts";

const HEAD = `pops: { fra: { latitude: 50, longitude: 8, records: { TXT: hello } } }
maps: { world: { default: EU } }
pools: { edge: { endpoints: { a: { pop: fra, v4: 192.0.2.1 } } } }
policies: { web: { pool: edge }, img: { pool: edge } }
zones:
  Example.org:
    file: org
    steer:
`;
const TAIL =
  "    strict: true\n  b.org: { file: b, steer: { www: img, w: web, www.b.com: web } }\n";
const PLAIN = Array.from({ length: 80 }, (_, i) => `${"long-".repeat(11)}${i}: web`);
const textOf = (entries: readonly string[]): string =>
  `${HEAD}${entries.join("\n").replace(/^/gm, "      ")}\n${TAIL}`;

function load(text: string) {
  const { value, faults } = loadConfigText("/c/a.yaml", Buffer.from(text), {
    defaultCountryFile: "",
  });
  const names = value?.state.zones.map(({ steered }) => [...iterateSteeredNames(steered)]);
  return {
    value,
    names,
    faults: faults.map(({ key, place, detail }) => [key, place.line, detail]),
  };
}

const ENTRIES = [
  ...['"@": img', "'*': web # any", "WWW: img", "www.example.org: { policy: web, types: [TXT] }"],
  ...["a.b: web", "c.example.org.: img", "example.org: { policy: img, types: [TXT] }", "10: web"],
  ...["# a comment", "", "m:\n  policy: img\n\n  types: [A]", "n:\n  policy: img\n\n  types: [A]"],
  ...["l:\n- { policy: web, types: [A] }\n- { policy: img, types: [TXT] }", "q: 'web'"],
  ...[
    "www.example.com: web",
    "out.example.net.: web",
    "a..b: web",
    `${PLAIN[3]!.toUpperCase().slice(0, -3)}img`,
  ],
];

test("S1: a series of edits gives the same names and findings as the whole text", () => {
  const edit = fc.record({
    at: fc.nat(90),
    gone: fc.nat(2),
    put: fc.option(fc.constantFrom(...ENTRIES)),
  });
  let entries = PLAIN;
  let last: unknown;
  for (const { at, gone, put } of fc.sample(edit, { numRuns: rounds(12, 400), seed: 3 })) {
    const next = entries.toSpliced(at, gone, ...(put === null ? [] : [put]));
    const text = textOf(next);
    // With an anchor the block is parsed as it is.
    const [cut, whole] = [load(text), load(text.replace("    steer:", "    steer: &all"))];
    assert.deepEqual([cut.names, cut.faults], [whole.names, whole.faults], text);
    last = cut.value ?? last;
    if (cut.value !== null)
      entries = next.length < 75 ? [...next, ...PLAIN.filter((one) => !next.includes(one))] : next;
    if (load(textOf(entries)).value === null) entries = PLAIN;
  }
  assert.ok(last);
});

test("the parser gets one entry for each value, and pages that an edit has not touched stay", () => {
  const many = Array.from({ length: 3000 }, (_, i) => `n${i}: ${i === 7 ? "img" : "web"}`);
  const first = parseConfig("a", Buffer.from(textOf(many)));
  assert.deepEqual(
    first.blocks[0]!.kept.map(({ owner }) => owner),
    ["n0.example.org.", "n7.example.org."],
  );
  const second = parseConfig("a", Buffer.from(textOf(many.with(0, "new: img"))));
  const [before, after] = [first, second].map(({ blocks }) => blocks[0]!.values);
  assert.ok(after!.length > 3 && after!.filter((page) => !before!.includes(page)).length <= 2);
  assert.deepEqual(
    second.blocks[0]!.kept.map(({ owner }) => owner),
    ["n1.example.org.", "n7.example.org."],
  );
  assert.equal(second.placeOf(["zones", "b.org"], "key").line, 3010);
});

test("S2: a wrong value is reported at its line; CRLF and a last line without an end are read", () => {
  const { faults } = load(textOf([...PLAIN, "x: none", "y: none"]));
  assert.deepEqual(faults.map(([key, line]) => [key, line])[0], ["CONFIG_REFERENCE", 89]);
  const bare = textOf([...PLAIN, "z: img"])
    .replace(`\n${TAIL}`, "")
    .replaceAll("\n", "\r\n");
  assert.equal(parseConfig("a", Buffer.from(bare)).blocks.length, 1);
  assert.deepEqual(load(bare).names![0]!.at(-1), {
    owner: "z.example.org.",
    types: ["A", "AAAA"],
    policy: "img",
  });
});

test("text that only resembles the list of a zone is not cut", () => {
  const text = textOf(PLAIN).replace("zones:", "other: |");
  assert.deepEqual(parseConfig("a", Buffer.from(text)).blocks, []);
});

test("an open bracket is reported where the whole text has it, and not behind the list", () => {
  const text = textOf(PLAIN.toSpliced(5, 0, "x: { policy: web"));
  const [cut, whole] = [load(text), load(text.replace("    steer:", "    steer: &all"))];
  assert.deepEqual(cut.faults[0], whole.faults[0]);
});

test("the entry that makes a list too large for the parser is named", () => {
  const text = textOf([...PLAIN, "x:web", `# ${"-".repeat(PARSED_SIZE_MAX)}`]);
  const [{ key, place, detail }] = parseConfig("a", Buffer.from(text)).faults;
  assert.deepEqual([key, place.line], ["CONFIG_TOO_LARGE", 89]);
  assert.match(detail, /this line is not a plain ASCII `name: value`/);
});
