// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { findEditedRows, findSectionSpans } from "../../../../src/state/config/edited-rows.ts";

const TEXT = `---
# of the company
zoneFolders:
- zones.d
zones: # all

  a: { file: a }
  b:
    file: b
  # the last
  c: { file: c }
pops: {}
`;

const sectionsOf = (text: string) => findSectionSpans(Buffer.from(text));

/** The section, its old rows and its new ones. */
function edited(after: string, before = TEXT) {
  const found = findEditedRows(Buffer.from(before), Buffer.from(after), sectionsOf(before)!);
  return found && [found.section, before.slice(found.span.at, found.span.end), `${found.rows}`];
}

test("sections begin at keys in the first column; other texts have none", () => {
  const sections = sectionsOf(TEXT)!;
  assert.deepEqual([...sections.keys()], ["zoneFolders", "zones", "pops"]);
  const { at, end } = sections.get("zoneFolders")!;
  assert.equal(TEXT.slice(at, end), "zoneFolders:\n- zones.d\n");
  for (const text of ['{\n"zones": {}\n}', "%YAML 1.1\n---\nzones:", "<<: {}", "zones:\n...\n"]) {
    assert.equal(sectionsOf(text), null, text);
  }
});

test("an edit is widened to whole rows, with either line end", () => {
  const rows = ["zones", "  b:\n    file: b\n  # the last\n", "  b:\n    file: x\n  # the last\n"];
  const after = TEXT.replace("file: b", "file: x");
  assert.deepEqual(edited(after), rows);
  const crlf = (text: string) => text.replaceAll("\n", "\r\n");
  assert.deepEqual(edited(crlf(after), crlf(TEXT)), rows.map(crlf));
  assert.deepEqual(edited(TEXT.replace("pops", "  d: {}\npops")), [
    ...["zones", "  c: { file: c }\n", "  c: { file: c }\n  d: {}\n"],
  ]);
});

test("E1: an edit that reaches beyond the rows of one section is not found", () => {
  const edits = [
    ["zones: # all", "zones: &all"],
    ["  a: {", "   a: {"],
    ["  c: {", " c: {"],
    ["  b:", "keys:\n  b:"],
    ["  b:", "...\n  b:"],
    ["c }\npops", "c }pops"],
    ["c }\npops: {}", "d }\npops: []"],
    ["zones.d", "zones.e"],
  ];
  for (const [from, to] of edits) assert.equal(edited(TEXT.replace(from!, to!)), null, to);
  const merged = TEXT.replace("pops", "  <<: { a: {} }\npops");
  assert.equal(edited(merged.replace("file: a", "file: x"), merged), null);
});
