// SPDX-License-Identifier: Apache-2.0
/** Each feature in docs/reference/features.md has a test in docs/internals/feature-tests.md. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { exists, read } from "./tree.ts";

const [features = ""] = read("docs/reference/features.md").split("\n## Not included\n");

/** The cells of all rows of a page, without the heads of its tables. */
const rowsOf = (text: string) =>
  text
    .split("\n")
    .filter((line) => /^\| (?!Feature )/.test(line))
    .map((line) => line.split("|").map((cell) => cell.trim()));
const names = rowsOf(features).map(([, cell = ""]) => cell.replace(/^\[(.*)\]\(.*\)$/, "$1"));

test("each feature has a test that exists", () => {
  const rows = rowsOf(read("docs/internals/feature-tests.md"));
  assert.ok(names.length > 40);
  assert.deepEqual(
    rows.map(([, feature]) => feature),
    names,
  );
  for (const [, feature, proof = ""] of rows) {
    const paths = [...proof.matchAll(/`([^`]+)`/g)].map((match) => match[1]!);
    assert.ok(paths.length > 0, `${feature}: no test`);
    for (const path of paths) {
      assert.ok(/\.test\.ts$/.test(path) && exists(path), `${feature}: there is no ${path}`);
    }
  }
});
