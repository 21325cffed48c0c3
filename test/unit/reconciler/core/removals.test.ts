// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  listRemovedApexes,
  noteRemovals,
  refuseRemoval,
} from "../../../../src/reconciler/core/removals.ts";
import type { Zone } from "../../../../src/steering/resource/types.ts";

const state = (...apexes: readonly string[]): { zones: readonly Zone[] } => ({
  zones: apexes.map((apex) => ({ apex: `${apex}.`, file: apex, steered: [] })) as never,
});
const many = (count: number) => state(...Array.from({ length: count }, (_, i) => `z${i}`));

test("removed zones are found, regardless of added ones", () => {
  assert.deepEqual(listRemovedApexes(state("a", "b", "c"), state("c", "d")), ["a.", "b."]);
  assert.deepEqual(listRemovedApexes(state(), many(3)), []);
});

test("removing most or all zones needs confirmation, and removing fewer does not", () => {
  const refused = (before: number, after: number): boolean =>
    refuseRemoval(many(before), many(after), "x.yaml") !== null;
  const table: readonly (readonly [number, number, boolean])[] = [
    [0, 0, false],
    [1, 0, true],
    [2, 1, false],
    [2, 0, true],
    [3, 1, true],
    [4, 2, false],
    [4, 1, true],
    [100, 50, false],
    [100, 49, true],
    [3, 9, false],
  ];
  for (const [before, after, expected] of table) {
    assert.equal(refused(before, after), expected, `${before} to ${after}`);
  }
  // Others in their place do not make up for them.
  assert.notEqual(refuseRemoval(state("a", "b"), state("c", "d"), "x.yaml"), null);
  const { key, place, detail } = refuseRemoval(many(7), state(), "x.yaml")!;
  assert.equal(key, "CONFIG_ZONES_REMOVED");
  assert.equal(place.file, "x.yaml");
  assert.match(
    detail,
    /^7 of 7 zones would be removed: z0\., z1\., z2\., z3\., z4\. and 2 more\. If this is intended, /,
  );
});

test("a removal is one note with its count", () => {
  assert.deepEqual(noteRemovals(many(2), many(2)), []);
  const [note, ...more] = noteRemovals(many(3), many(1));
  assert.equal(more.length, 0);
  assert.deepEqual([note!.from, note!.to], ["3 zones", "2 removed"]);
  assert.match(note!.reason, /z1\., z2\.$/);
});

test("zones of the API do not make a removal look small", () => {
  const made = state("x", "y", "z").zones.map((zone): Zone => ({ ...zone, isFromApi: true }));
  const before = { zones: [...state("a").zones, ...made] };
  assert.match(refuseRemoval(before, { zones: made }, "x.yaml")!.detail, /^1 of 1 zones/);
  assert.equal(refuseRemoval({ zones: made }, { zones: made }, "x.yaml"), null);
});
