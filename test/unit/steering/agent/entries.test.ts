// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAgentReadings } from "../../../../src/steering/agent/entries.ts";

const valuesOf = (text: string) =>
  parseAgentReadings(text).map(({ entries }) => entries.map(({ value }) => value));

test("plain lines are read as they are written, and then as YAML; all else as YAML only", () => {
  assert.deepEqual(valuesOf("hook: 'it''s'"), [["it''s"], ["it's"]]);
  assert.deepEqual(valuesOf("---\nhook: 'it''s'"), [["it's"]]);
});

test("entries have their lines, aliases are followed, and names stay as they are written", () => {
  const text = "---\ninterfaces: [1e3, 007]\nnumber:\n  a: &n file a\ncapacity:\n  a: *n\n";
  assert.deepEqual(parseAgentReadings(text)[0]!.entries, [
    { key: "interfaces", line: 2, value: "1e3 007" },
    { key: "number.a", line: 4, value: "file a" },
    { key: "capacity.a", line: 6, value: "file a" },
  ]);
});

test("a syntax error is reported with its line, and a list is not a valid configuration", () => {
  assert.equal(parseAgentReadings("---\nports: 80\n\thook: a")[0]!.faults[0]?.line, 3);
  assert.equal(parseAgentReadings("- ports")[0]!.faults.length, 1);
});
