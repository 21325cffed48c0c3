// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  errorsFirst,
  type FaultKey,
  type FaultRow,
  fault,
  faults,
  hasError,
  severityOf,
} from "../../../../src/base/common/faults.ts";

const rows: [string, FaultRow][] = Object.entries(faults);
const place = { file: "zone", line: 3, column: 7 };

test("a fault code begins with its subject", () => {
  for (const [key] of rows) assert.match(key, /^[A-Z]+(_[A-Z0-9]+)+$/);
});

test("a rule is one sentence in lower case or a name, without a full stop", () => {
  for (const [key, { text, see }] of rows) {
    assert.ok(text.length >= 12 && text.length <= 160, key);
    assert.doesNotMatch(text, /\.$|\s{2}|\n|^\s/, key);
    assert.ok(see === undefined || see.length > 3, key);
  }
});

test("no two rules have the same text", () => {
  const texts = rows.map(([, row]) => row.text);
  const twice = texts.filter((text, i) => texts.indexOf(text) !== i);
  assert.deepEqual(twice, []);
});

test("a finding carries its place and the severity of its row", () => {
  const bySeverity = (severity: string) =>
    rows.find(([, row]) => row.severity === severity)![0] as FaultKey;
  const error = fault(bySeverity("error"), place, "what was found");
  const warning = fault(bySeverity("warning"), place, "something");
  assert.deepEqual(error, { key: bySeverity("error"), place, detail: "what was found" });
  assert.equal(severityOf(error), "error");
  assert.equal(severityOf(warning), "warning");
  assert.ok(hasError([warning, error]) && !hasError([warning]) && !hasError([]));
});

test("errors come first, and otherwise the order stays", () => {
  const list = (["ZONE_OUTSIDE", "ZONE_RDATA", "ZONE_UNSIGNED", "ZONE_TTL"] as const).map((key) =>
    fault(key, place, "x"),
  );
  const keys = errorsFirst(list).map(({ key }) => key);
  assert.deepEqual(keys, ["ZONE_RDATA", "ZONE_TTL", "ZONE_OUTSIDE", "ZONE_UNSIGNED"]);
});
