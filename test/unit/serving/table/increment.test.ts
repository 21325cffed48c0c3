// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { sha256 } from "../../../../src/base/system/digest.ts";
import { DIGEST_SIZE } from "../../../../src/serving/table/digest.ts";
import {
  applyIncrement,
  buildIncrement,
  readHeaderAfterIncrement,
  readIncrementSize,
} from "../../../../src/serving/table/increment.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

const BEFORE = {
  root: 64,
  used: 128,
  planRows: 1,
  savedAtSecs: 1,
  layout: 7,
  digest: new Uint8Array(DIGEST_SIZE),
};
const OUTLINE = { root: 128, used: 256, planRows: 1, savedAtSecs: 2 ** 33 + 5 };
const RANGES = [
  { memory: 0, at: 128, size: 30 },
  { memory: 1, at: 4, size: 8 },
];
const memories = (table = 0, plans = 0) =>
  [new Uint8Array(1024).fill(table), new Uint8Array(1024).fill(plans)] as const;
const build = (ranges = RANGES) =>
  buildIncrement({ ...OUTLINE, ranges }, memories(1, 2), BEFORE.digest, sha256);

test("an increment brings its ranges and its outline", () => {
  const octets = build();
  assert.equal(readIncrementSize(octets, octets.length), octets.length);
  const after = readHeaderAfterIncrement(octets, BEFORE, sha256)!;
  assert.deepEqual(after, { ...OUTLINE, layout: 7, digest: octets.slice(-DIGEST_SIZE) });
  const [found, expected] = [memories(), memories()];
  assert.ok(applyIncrement(octets, after, found));
  expected[0].fill(1, 128, 158);
  expected[1].fill(2, 4, 12);
  assert.deepEqual(found, expected);
  assert.equal(readHeaderAfterIncrement(octets, after, sha256), null, "G2");
});

test("even with a faulty writer, nothing is written outside of the table", () => {
  const random = createPrng(3);
  const sound = build();
  const after = readHeaderAfterIncrement(sound, BEFORE, sha256)!;
  let refused = 0;
  for (let run = 0; run < 3000; run += 1) {
    const octets = sound.slice();
    for (let n = 0; n < 3; n += 1) octets[nextRandom(random) % octets.length] = nextRandom(random);
    const found = memories();
    if (!applyIncrement(octets, after, found)) refused += 1;
    assert.ok(found.every((memory) => memory.subarray(after.used).every((octet) => octet === 0)));
  }
  assert.ok(refused > 1000, `${refused}`);
});
