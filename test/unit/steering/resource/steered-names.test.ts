// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  compactNames,
  countNames,
  findSteeredRows,
  isPacked,
  iterateSteeredNames,
  listOwnersBelow,
  listSteeredPolicyIds,
  sameNames,
  sampleNames,
  withNames,
} from "../../../../src/steering/resource/steered-names.ts";

const row = (owner: string, policy = "web", types = ["A"]) => ({ owner, types, policy });
const ROWS = [
  row("a.sub.x."),
  ...Array.from({ length: 30 }, (_, i) => row(`n${i + 10}.x.`)),
  ...[row("two.x."), row("two.x.", "mail", ["MX"])],
];

test("packed names and plain rows give the same results", () => {
  assert.ok(isPacked(compactNames(ROWS)));
  for (const names of [ROWS, compactNames(ROWS)]) {
    assert.deepEqual([...iterateSteeredNames(names)], ROWS);
    assert.deepEqual(
      [findSteeredRows(names, "two.x."), findSteeredRows(names, "x.")],
      [ROWS.slice(-2), []],
    );
    assert.deepEqual([countNames(names), listSteeredPolicyIds(names)], [33, ["web", "mail"]]);
    assert.deepEqual(listOwnersBelow(names, "sub.x."), ["a.sub.x."]);
    assert.ok(sameNames(ROWS, withNames(names, [["n10.x.", [{ ...row(""), isFromApi: true }]]])));
    assert.ok(!sameNames(ROWS, withNames(names, [["n10.x.", [row("", "other")]]])));
  }
  const gone = ROWS.slice(1).map(({ owner }) => [owner, []] as const);
  assert.deepEqual(withNames(compactNames(ROWS), gone), [ROWS[0]]);
});

test("a sample has all changed owners, and counts the others", () => {
  const after = withNames(ROWS, [
    ["n10.x.", []],
    ["new.x.", [row("")]],
  ]);
  const { names, more } = sampleNames(
    [{ apex: "x.", steered: ROWS }],
    [{ apex: "x.", steered: after }],
    2,
  );
  assert.deepEqual(
    names.map((list) => list.map(({ owner }) => owner.slice(0, -3)).join()),
    ["a.sub,n10,n11,two,two", "a.sub,n11,new,two,two"],
  );
  assert.deepEqual([...more], [["a.sub.x.", 28]]);
});
