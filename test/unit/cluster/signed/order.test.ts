// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { isOlder } from "../../../../src/cluster/signed/order.ts";

const MARK = { life: "a", sequence: 10, revision: 5, version: 20 };
const IN_FORCE = { serial: 100, step: 3, serialOffset: 7 };
const SAME = { ...MARK, ...IN_FORCE, life: "b", settled: 5 };

const cases: readonly (readonly [string, object, boolean])[] = [
  ["the same of another signer", {}, false],
  ["an earlier one of the same signer", { life: "a", sequence: 9, serial: 200 }, true],
  [
    "a later one of the same signer, whatever it has",
    { life: "a", sequence: 11, serial: 1 },
    false,
  ],
  ["an earlier revision", { revision: 4, serial: 200 }, true],
  [
    "a renewal by a signer that has refused the revision",
    { revision: 4, serial: 102, serialOffset: 9 },
    false,
  ],
  [
    "a renewal of the records of an earlier revision",
    { revision: 4, serial: 101, serialOffset: 9 },
    true,
  ],
  [
    "earlier rows, although a renewal has given the same serial",
    { version: 19, serialOffset: 8 },
    true,
  ],
  ["an earlier step of the keys", { step: 2, version: 21, serial: 101 }, true],
  ["an earlier renewal", { serial: 99, serialOffset: 6 }, true],
  ["later rows of a signer that is late with a renewal", { version: 21, serial: 99 }, false],
  ["a lower serial by a later revision", { revision: 6, settled: 6, serial: 1 }, false],
  ["a lower serial while that revision is still compiled", { revision: 6, serial: 1 }, true],
  [
    "old records with fresh signatures, of a signer that still loads the revision",
    { settled: 3, serial: 130, serialOffset: 39 },
    true,
  ],
  ["the same with later rows", { settled: 3, version: 21, serial: 130, serialOffset: 39 }, true],
  [
    "a lower serial of the file, by a signer that has settled",
    { serial: 101, serialOffset: 39 },
    false,
  ],
];

for (const [name, fields, isRefused] of cases) {
  test(`an offer is ${isRefused ? "refused" : "taken"}: ${name}`, () => {
    assert.equal(isOlder({ ...SAME, ...fields }, MARK, IN_FORCE, 3), isRefused);
  });
}

test("after a start offers are ordered by serial, and a recreated zone restarts its steps", () => {
  const start = { life: "", sequence: 0, revision: 5, version: null };
  assert.equal(isOlder({ ...SAME, serial: 99 }, start, IN_FORCE, 3), true);
  assert.equal(isOlder({ ...SAME, step: 1, version: 21, serial: 1 }, MARK, IN_FORCE, 1), false);
});
