// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  elapsedMs,
  microsUntil,
  readMs,
  toMicros,
  wordAfter,
} from "../../../../src/base/common/wrapping.ts";
import { read, sources } from "../../../tidy/tree.ts";

test("distances are correct across each wraparound", () => {
  for (const wrapMs of [2 ** 31, 2 ** 32, 8 * 2 ** 32]) {
    const words = Int32Array.of(wrapMs - 3, wrapMs + 4);
    const [before, after] = [readMs(words, 0), readMs(words, 4)];

    assert.equal(elapsedMs(before, after), 7);
    assert.equal(elapsedMs(before, wrapMs + 4), 7);
    assert.equal(microsUntil(toMicros(before), toMicros(after)), -7000);
    assert.equal(microsUntil(wordAfter(toMicros(before), 9000), toMicros(after)), 2000);
  }
});

test("times in shared memory are read by readMs alone", () => {
  const uses = sources()
    .filter((path) => !path.includes("/gen/"))
    .flatMap((path) => read(path).match(/^.*_(NOW|STORED)_MS\b(?!,$).*$/gm) ?? []);
  assert.ok(uses.length > 5);
  assert.deepEqual(
    uses.filter((line) => !/readMs\(|\] = /.test(line)),
    [],
  );
});
