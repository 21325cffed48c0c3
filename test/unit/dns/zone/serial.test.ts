// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import fc from "fast-check";
import { SERIAL_STEP_MAX, serialAdd, serialNewer } from "../../../../src/dns/zone/serial.ts";

const serial = fc.integer({ min: 0, max: 0xffff_ffff });

test("RFC 1982 §5.2: the examples hold for 32-bit serials", () => {
  assert.ok(serialNewer(1, 0));
  assert.ok(serialNewer(0, 0xffff_ffff));
  assert.ok(serialNewer(0x7fff_ffff, 0));
  assert.ok(!serialNewer(0x8000_0000, 0));
  assert.ok(!serialNewer(0, 0x8000_0000));
  assert.ok(!serialNewer(5, 5));
});

test("of two different serials exactly one is newer, unless they are half the circle apart", () => {
  fc.assert(
    fc.property(serial, serial, (a, b) => {
      const count = Number(serialNewer(a, b)) + Number(serialNewer(b, a));
      assert.equal(count, a === b || (a - b) >>> 0 === 0x8000_0000 ? 0 : 1);
    }),
  );
});

test("adding to a serial gives a newer serial", () => {
  fc.assert(
    fc.property(serial, fc.integer({ min: 1, max: SERIAL_STEP_MAX }), (a, step) => {
      assert.ok(serialNewer(serialAdd(a, step), a));
    }),
  );
});
