// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { isCopied, isReplaced } from "../../../../src/features/recovery/state-files.ts";

test("a backup contains the files that the manual lists", () => {
  const page = readFileSync(
    new URL("../../../../docs/reference/operation-state.md", import.meta.url),
    "utf8",
  );
  const rows = page.split("\n## ")[0]!.matchAll(/^\| `([^`/]+)[^|]*\|.*\| (yes|no)\b[^|]*\|$/gm);
  // These are taken by other means than a copy.
  const plain = [...rows].filter(([, name]) => name !== "cluster" && name !== "store.db");
  assert.ok(plain.length > 15);
  for (const [, name, isTaken] of plain) assert.equal(isCopied(name!), isTaken === "yes", name);
});

test("a restore moves the store with its log, and leaves the operator's files", () => {
  const names = ["store.db", "store.db-wal", "table.azimuth", "azimuth.yaml", "audit.jsonl"];
  assert.deepEqual(names.filter(isReplaced), names.slice(0, 3));
});
