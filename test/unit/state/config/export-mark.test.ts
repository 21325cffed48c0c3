// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { readExportMark, withExportMark } from "../../../../src/state/config/export-mark.ts";

test("an export keeps its mark in each encoding", () => {
  const mark = { exportNumber: 7, exportPoint: "12", exportOmits: ["pools/a"] };
  const text = withExportMark("zones: {}\n", mark);
  const files = [
    Buffer.from(text),
    Buffer.from(`\ufeff${text}`),
    Buffer.from(`\ufeff${text}`, "utf16le"),
  ];
  for (const file of files) assert.deepEqual(readExportMark(file), mark);
});
