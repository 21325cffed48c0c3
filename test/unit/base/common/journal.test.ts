// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { fault } from "../../../../src/base/common/faults.ts";
import { addPriorities, isJournal } from "../../../../src/base/common/journal.ts";
import { reportFaults } from "../../../../src/runtime/terminal/report.ts";

test("log lines, findings and failures get their priority", () => {
  const line = '{"level":"info","msg":"an error SECRET_FILE has gone"}\n';
  assert.equal(addPriorities(line), `<6>${line}`);
  assert.equal(addPriorities("azimuth: cannot listen\n"), "<3>azimuth: cannot listen\n");

  const place = { file: "a b.yaml", line: 1, column: 1 };
  const faults = [fault("SECRET_FILE_INCOMPLETE", place, "x"), fault("CONFIG_TYPE", place, "y")];
  const report = addPriorities(reportFaults(faults, { colour: false }));
  assert.equal(report.match(/^<\d>/gm)!.join(""), "<4><4><3><3><3>");
});

test("a redirected stderr is not the journal", () => {
  assert.equal(isJournal("8:12", { dev: 8, ino: 12 }), true);
  assert.equal(isJournal("8:12", { dev: 8, ino: 13 }), false);
});
