// SPDX-License-Identifier: Apache-2.0
/** Stages of datacenters: one after the other, or side by side where the nearest serves. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createDraft } from "../../../../../src/features/import/draft.ts";
import type { GdnsdMap } from "../../../../../src/features/import/gdnsd/maps.ts";
import type { Lines, Stage } from "../../../../../src/features/import/gdnsd/sets.ts";
import {
  chainLines,
  hasChoice,
  listStagesAtRow,
  mergeStagesByDistance,
  pickNarrowestChoice,
} from "../../../../../src/features/import/gdnsd/stages.ts";

const at = { file: "/c", line: 1 };
const map = (id: string): GdnsdMap => ({
  id,
  at,
  datacenters: [],
  points: new Map(),
  byResolver: false,
  rows: new Map([
    ["default", []],
    ["EU", []],
  ]),
});

function stage(
  name: string,
  choice: Stage["choice"] = "all",
  addresses = 1,
  ...probes: string[]
): Stage {
  const members = Array.from({ length: addresses }, (_, i) => {
    return { id: `${i}`, v4: `192.0.2.${i}`, weight: 1, down: false };
  });
  return { place: null, name, members, probes, ttlSecs: 60, choice };
}
const lines = (of: GdnsdMap | null, rows: Record<string, Stage[]>): Lines => ({
  map: of,
  together: true,
  at,
  rows: new Map(Object.entries(rows)),
});
const names = (stages: readonly Stage[]) => stages.map(({ name }) => name);

test("a chain has the rows of the map that is in it", () => {
  const draft = createDraft();
  const geo = lines(map("m"), { default: [stage("a")], EU: [stage("b")] });
  const chain = chainLines({ draft, name: "r", at }, [geo, lines(null, { default: [stage("c")] })]);
  assert.equal(chain.map?.id, "m");
  assert.deepEqual(
    [...chain.rows].map(([row, list]) => [row, names(list)]),
    [
      ["default", ["a", "c"]],
      ["EU", ["b", "c"]],
    ],
  );
  const other = lines(map("n"), { default: [stage("d")], EU: [stage("e")] });
  assert.deepEqual(names(listStagesAtRow({ draft, name: "r", at }, [geo, other], geo.map, "EU")), [
    "b",
    "d",
  ]);
  assert.deepEqual(
    draft.notes.map(({ text }) => text),
    ["resource r uses two maps, but a policy has one: all clients get the default of map n"],
  );
});

test("near datacenters share a stage, and the probes that all of them have", () => {
  const draft = createDraft();
  const near = [
    ["x", lines(null, { default: [stage("a", "all", 1, "web", "tcp"), stage("b")] })],
    ["y", lines(null, { default: [stage("c", "all", 1, "web")] })],
  ] as const;
  const [first, second] = mergeStagesByDistance(
    { draft, name: "r", at },
    near,
    map("m"),
    "default",
  );
  assert.deepEqual(
    first!.members.map(({ id, place }) => [id, place]),
    [
      ["x-0", "x"],
      ["y-0", "y"],
    ],
  );
  assert.deepEqual(first!.probes, ["web"]);
  assert.deepEqual(
    second!.members.map(({ id }) => id),
    ["x-0"],
  );
  assert.equal(draft.notes.length, 2);
});

test("merged stages pick one address by weight if any stage does, as that is the most restrictive", () => {
  const of = (...stages: Stage[]) => pickNarrowestChoice(stages);
  assert.equal(of(stage("a", "all", 2), stage("b", "each", 2), stage("c", "one", 2)), "one");
  assert.equal(of(stage("a", "all", 2), stage("b", "each", 2)), "each");
  assert.equal(of(stage("a", "all", 2), stage("b", "one", 1)), "all");
  assert.deepEqual([hasChoice(stage("a", "all", 2)), hasChoice(stage("a"))], [true, false]);
});
