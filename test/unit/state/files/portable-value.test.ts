// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { decodePortable, encodePortable } from "../../../../src/state/files/portable-value.ts";

const copy = <T>(value: T): T => decodePortable(encodePortable(value)) as T;

test("any data comes back as it was", () => {
  const anything = fc.anything({ withBigInt: true, withMap: true, withSet: true });
  // The objects of fast-check may lack a prototype.
  const data = anything.map((value) => structuredClone(value));
  fc.assert(fc.property(data, (value) => assert.deepEqual(copy(value), value)));
});

test("values that plain JSON loses are restored too", () => {
  const value = {
    missing: undefined,
    numbers: [Infinity, -Infinity, Number.NaN, -0, 2n ** 70n],
    octets: [Uint8Array.of(1, 2, 3).subarray(1), Buffer.of(4)],
    texts: ["\ud800", "\ufeff\0", "same"],
    odd: JSON.parse('{"__proto__": {"a": 1}}'),
    map: new Map([[["key"], new Set([["item"]])]]),
  };
  assert.deepEqual(copy(value), value);
  assert.throws(() => encodePortable({ at: new Date() }), /Date cannot be saved/);
});

test("a shared object is written once, and is one object again", () => {
  const shared = { octets: Uint8Array.of(1), rules: ["a long rule"] };
  const zones = [{ shared }, { shared, rules: shared.rules }];
  assert.equal(encodePortable(zones).split("a long rule").length, 2);

  const [first, second] = copy(zones);
  assert.equal(first!.shared, second!.shared);
  assert.equal(second!.rules, first!.shared.rules);
});

test("the text that other releases read does not change", () => {
  const one = { a: 1 };
  const text = '[[["a"]],["list",[0,1],["same",1],["undefined"],["octets","AQ=="]]]';
  assert.equal(encodePortable([one, one, undefined, Uint8Array.of(1)]), text);
});
