// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { planStates } from "../../../../src/base/layout/plan.ts";
import { overlayShares, type Sharing } from "../../../../src/steering/rules/overlay.ts";
import type { RegionPlan } from "../../../../src/steering/rules/region-plan.ts";
import type { Strength } from "../../../../src/steering/rules/strength.ts";

const strengths = (...weights: number[]) =>
  weights.map((weight) => ({ weight, serves: [3, 0, 0, 0] }) as unknown as Strength);
const plan: RegionPlan = {
  ttlSecs: 60,
  state: planStates.NORMAL,
  entries: [
    { group: 0, families: 1, part: 127 },
    { group: 9, families: 2, part: 127 },
  ],
  ...{ considered: [0], gates: [], nextChangeAt: Number.POSITIVE_INFINITY },
};

const sharing = (shares: Sharing["shares"], more: Partial<Sharing> = {}): Sharing => ({
  ...{ shares, missed: [], left: [], instead: [], scored: false },
  ...more,
});

test("the parts of the weights stand in the proportion of the shares", () => {
  const shares = [
    { group: 0, part: 0.5 },
    { group: 1, part: 0.5 },
  ];
  const { entries, considered } = overlayShares(plan, sharing(shares), strengths(1600, 3200));
  assert.deepEqual(entries, [
    { group: 0, families: 1, part: 127 },
    { group: 1, families: 1, part: 64 },
    // The other family keeps its own.
    { group: 9, families: 2, part: 127 },
  ]);
  assert.deepEqual(considered, [0, 1]);
});

test("a share too small for a 127th is left out, and of many the largest stay", () => {
  const shares = Array.from({ length: 12 }, (_, group) => ({
    group,
    part: group === 0 ? 0.001 : 0.09,
  }));
  const { entries } = overlayShares(plan, sharing(shares), strengths(...new Array(12).fill(1600)));
  assert.deepEqual(
    entries.slice(0, -1).map(({ group }) => group),
    [1, 2, 3, 4, 5, 6, 7, 8],
  );
});

test("a site without IPv6 takes IPv4 clients alone, and IPv6 goes on as planned", () => {
  const dual = { ...plan, entries: [{ group: 0, families: 3, part: 127 }] };
  const [full, backup] = strengths(1600, 1600);
  const only4 = { ...backup!, serves: [1, 0, 0, 0] };
  const half = [
    { group: 0, part: 0.5 },
    { group: 1, part: 0.5 },
  ];
  assert.deepEqual(overlayShares(dual, sharing(half), [full!, only4]).entries, [
    { group: 0, families: 3, part: 127 },
    { group: 1, families: 1, part: 127 },
  ]);
  assert.deepEqual(overlayShares(dual, sharing([{ group: 1, part: 1 }]), [full!, only4]).entries, [
    { group: 1, families: 1, part: 127 },
    { group: 0, families: 2, part: 127 },
  ]);
});

test("a region depends on the groups that serve it or would, and on the plan as far as it is followed", () => {
  const only4 = { ...plan, entries: plan.entries.slice(0, 1) };
  const shares = [{ group: 1, part: 1 }];
  const all = strengths(...new Array(12).fill(1600));
  const consideredBy = (of: RegionPlan, more: Partial<Sharing>) =>
    overlayShares(of, sharing(shares, { missed: [5], ...more }), all).considered;
  assert.deepEqual(consideredBy(only4, {}), [0, 1, 5]);
  assert.deepEqual(consideredBy(only4, { scored: true }), [1, 5]);
  // Scores decide for both families, as long as somebody who is shared has them.
  assert.deepEqual(consideredBy(plan, { scored: true }), [1, 5]);
  const only4s = all.map((one) => ({ ...one, serves: [1, 0, 0, 0] as const }));
  const by = (instead: Sharing["instead"]) =>
    overlayShares(plan, sharing(shares, { scored: true, instead }), only4s).considered;
  assert.deepEqual(by([{ group: 7, families: 2, part: 127 }]), [1, 7]);
  assert.deepEqual(by([]), [0, 1, 9]);
});
