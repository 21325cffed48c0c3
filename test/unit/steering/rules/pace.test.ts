// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { moveShares } from "../../../../src/steering/rules/pace.ts";

const partsOf = (shares: ReturnType<typeof moveShares>): Record<number, number> =>
  Object.fromEntries(shares.map(({ group, part }) => [group, Number(part.toFixed(3))]));
const all = (group: number) => [{ group, part: 1 }];

test("clients move at the pace that is allowed, and arrive", () => {
  let shares = moveShares(all(0), all(1), 0.4, () => true);
  assert.deepEqual(partsOf(shares), { 0: 0.6, 1: 0.4 });
  shares = moveShares(shares, all(1), 0.4, () => true);
  assert.deepEqual(partsOf(shares), { 0: 0.2, 1: 0.8 });
  assert.deepEqual(
    moveShares(shares, all(1), 0.4, () => true),
    all(1),
  );
});

test("clients of a site that cannot serve any more do not wait", () => {
  const present = [
    { group: 0, part: 0.7 },
    { group: 2, part: 0.3 },
  ];
  const shares = moveShares(present, all(1), 0.1, (site) => site !== 0);
  assert.deepEqual(partsOf(shares), { 2: 0.2, 1: 0.8 });
});
