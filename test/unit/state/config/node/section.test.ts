// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { extractNodeSection } from "../../../../../src/state/config/node/section.ts";

test("the section ends where the next one begins, and its name counts at the start of a line", () => {
  const section = "node:\n  state: s\n\n# a word\n  api: off";
  assert.equal(extractNodeSection(`pools: {}\n${section}\nzones:\n  node: {}\n`), `${section}\n`);
  assert.equal(extractNodeSection("node: { state: s }\nzones: {}\n"), "node: { state: s }\n");
  assert.equal(extractNodeSection("zones:\n  node: {}\n"), "");
});
