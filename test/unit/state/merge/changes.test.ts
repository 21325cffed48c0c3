// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { mergeItem } from "../../../../src/state/merge/changes.ts";

const position = (upTo: number, mark: number) => ({ upTo, marks: [[mark, mark]] });

test("a file that has seen only the later of two joined changes loses neither", () => {
  const past = Array.from({ length: 33 }, (_, i) => ({
    before: { [`field${i}`]: 1 },
    after: { [`field${i}`]: 2 },
    version: 1,
    seenBy: i === 0 ? [] : [5],
  }));
  const latest = position(1, 6);
  const { changes } = mergeItem({ from: latest, to: latest, mark: 6 }, { past, inFile: {} });
  assert.equal(changes.length, 32);
  assert.deepEqual(changes[0].seenBy, []);
});
