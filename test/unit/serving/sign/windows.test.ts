// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  computeNextRenewal,
  computeSignatureWindows,
  isSigningDue,
  nextSerialOffset,
  SERIAL_STEP,
  serialOffsetAt,
  specDigest,
} from "../../../../src/serving/sign/windows.ts";
import type { SignedFacts } from "../../../../src/serving/table/signed-facts.ts";
import { APEX, DAY, madeUpKey, NOW, specWith } from "../../../support/dnssec/signed-table.ts";
import { name } from "../../../support/table/tables.ts";

const apex = name(APEX);
const spec = specWith();
const LARGE = 1_000_000;

function factsAt(
  owners: number,
  nowSecs: number,
  before: SignedFacts | null = null,
  own = spec,
): SignedFacts {
  const windows = computeSignatureWindows(own, apex, owners, nowSecs);
  const serialOffset = nextSerialOffset(before, own, apex, owners, nowSecs);
  return {
    step: 1,
    spec: specDigest(own),
    windows,
    serialOffset,
    versions: {},
    largestTtl: 0,
    variants: 0,
  };
}

test("signatures begin two hours early, and ten of their fourteen days always remain", () => {
  for (let now = NOW; now < NOW + 9 * DAY; now += 40_009) {
    for (const { inception, expiration } of computeSignatureWindows(spec, apex, LARGE, now)) {
      assert.ok(inception <= now - 7200 && expiration > now + 10 * DAY);
      assert.equal(expiration - inception, 14 * DAY + 7200);
    }
  }
});

test("a zone is due from its next renewal on, and each one moves one slice and the serial", () => {
  const short = specWith({ schedule: { ...spec.schedule, validitySecs: 20, renewSecs: 5 } });
  for (const [own, owners, slices] of [
    [spec, 10, 1],
    [spec, 9000, 4],
    [spec, LARGE, 16],
    [short, 10, 1],
  ] as const) {
    let now = NOW;
    for (let round = 0; round < 20; round += 1) {
      const before = factsAt(owners, now, null, own);
      now = computeNextRenewal(own, apex, owners, now);
      assert.equal(isSigningDue(before, own, apex, owners, now - 0.5), false);
      assert.equal(isSigningDue(before, own, apex, owners, now), true);
      const { windows, serialOffset } = factsAt(owners, now, before, own);
      assert.equal(windows.length, slices);
      assert.equal(
        windows.filter((one, i) => one.inception !== before.windows[i]!.inception).length,
        1,
      );
      assert.ok(serialOffset >= before.serialOffset + SERIAL_STEP);
      assert.equal(
        serialOffset,
        factsAt(owners, now, null, own).serialOffset,
        "a new signer agrees",
      );
      assert.ok(serialOffset <= serialOffsetAt(own, apex, now));
    }
  }
});

test("zones do not all get new serials at once", () => {
  const hours = Array.from(
    { length: 200 },
    (_, i) => computeNextRenewal(spec, name(`z${i}.example.`), 10, NOW) / 3600,
  );
  assert.ok(new Set(hours.map(Math.floor)).size > 70);
});

test("the serial of a zone that shrinks goes on, and agrees with other signers after a renewal", () => {
  const now = computeNextRenewal(spec, apex, 10, NOW) + 3 * DAY;
  const large = factsAt(LARGE, now);
  assert.ok(factsAt(10, now).serialOffset < large.serialOffset);
  const small = factsAt(10, now, large);
  assert.equal(small.serialOffset, large.serialOffset + 1);
  assert.deepEqual(factsAt(10, now + DAY, small), factsAt(10, now + DAY));
});

test("after a clock that was ahead is corrected, signatures are made again under a newer serial", () => {
  const future = factsAt(10, NOW + 400 * DAY);
  assert.equal(isSigningDue(future, spec, apex, 10, NOW), true);
  const corrected = factsAt(10, NOW, future);
  assert.equal(corrected.serialOffset, future.serialOffset + 1);
  assert.deepEqual(factsAt(10, NOW, corrected), corrected);
});

test("any change of the spec, except the order of keys, is due and raises the serial", () => {
  const keys = [madeUpKey(1), madeUpKey(2)];
  const facts = factsAt(10, NOW, null, specWith({ keys }));
  assert.equal(isSigningDue(facts, specWith({ keys: keys.toReversed() }), apex, 10, NOW), false);
  const other = specWith({ keys: [madeUpKey(1), madeUpKey(2, { isForParent: true })] });
  assert.equal(factsAt(10, NOW, facts, other).serialOffset, facts.serialOffset + 1);
});

test("without keys nothing is renewed", () => {
  const off = specWith({ keys: [] });
  assert.equal(isSigningDue(factsAt(10, NOW, null, off), off, apex, 10, NOW + 99 * DAY), false);
  assert.equal(computeNextRenewal(off, apex, 10, NOW), Number.POSITIVE_INFINITY);
  assert.equal(serialOffsetAt(off, apex, NOW + 99 * DAY), 1);
});
