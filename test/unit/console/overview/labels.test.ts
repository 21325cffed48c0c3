// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { placeLabels } from "../../../../src/console/overview/labels.ts";

const mark = (text: string, x: number, y: number) => ({ text, x, y, radius: 6 });

test("of names that would cover each other the first stays", () => {
  const marks = [mark("fra", 100, 100), mark("ams", 108, 95), mark("iad", 300, 100)];
  assert.deepEqual([...placeLabels(marks, 1000)], [1, 2]);
  assert.deepEqual([...placeLabels([marks[0]!, mark("zrh", 100, 116)], 1000)], [0, 1]);
  assert.deepEqual([...placeLabels([marks[0]!, mark("zrh", 98, 108)], 1000)], [0]);
});

test("no name leaves the map", () => {
  assert.deepEqual([...placeLabels([mark("akl", 980, 10)], 1000)], []);
});
