// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  isSafeRelativePath,
  parseTree,
  treeText,
} from "../../../../src/state/revision/revision.ts";

const digest = "0123456789abcdef".repeat(4);

test("a list of files has the same text, whatever their input order", () => {
  const rows = [
    ["zones/example.org.zone", digest],
    ["azimuth.yaml", digest],
  ] as const;
  const text = treeText(new Map(rows));
  assert.equal(text, treeText(new Map(rows.toReversed())));
  assert.deepEqual(parseTree(text), new Map(rows));
});

test("a list with paths that lead out of the folder is refused", () => {
  for (const path of ["../x", "/etc/passwd", "a/../../b", "a//b", "./a", "a\n"]) {
    assert.equal(isSafeRelativePath(path), false, path);
    assert.equal(parseTree(`${digest} azimuth.yaml\n${digest} ${path}\n`), null, path);
  }
  assert.equal(isSafeRelativePath("zones/my zone.db"), true);
  assert.equal(parseTree(`${digest} other.yaml\n`), null, "without a configuration");
});
