// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { readExportMark, withExportMark } from "../../../../src/state/config/export-mark.ts";

test("an export keeps its mark in each encoding", () => {
  const mark = { exportPoint: "12", exportOmits: ["pools/a"] };
  const text = withExportMark("zones: {}\n", mark);
  const files = [
    Buffer.from(text),
    Buffer.from(`\ufeff${text}`),
    Buffer.from(`\ufeff${text}`, "utf16le"),
  ];
  for (const file of files) assert.deepEqual(readExportMark(file), mark);
});

test("the line of an export of 0.6.0 has a number, and names the same point", () => {
  const line =
    "# azimuth export 3: keep this line. It says which changes by API these files have: those up to 12.0a1b2c3d.\n";
  assert.deepEqual(readExportMark(Buffer.from(line)), { exportPoint: "12.0a1b2c3d" });
});
