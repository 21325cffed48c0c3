// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assignColours,
  buildQueryTypeSeries,
  chooseScale,
  findTrafficRange,
  perSecondText,
} from "../../../../../src/app/console/charts/series.ts";

test("a line keeps its colour while others are added and removed, and no two share one", () => {
  const given = new Map<string, number>();
  assignColours(given, ["lhr", "fra", "iad"]);
  assignColours(given, ["lhr", "ams", "iad"]);
  assert.deepEqual([given.get("ams"), given.get("iad"), given.get("lhr")], [0, 1, 2]);
  assignColours(given, ["fra", "ams", "iad", "lhr"]);
  assert.deepEqual(given.values().toArray().sort(), [0, 1, 2, 3]);
});

test("small types are summed up, and gaps stay gaps", () => {
  const types = ["A", "other", ..."BCDEFG"].map((name) => ({ name, perSecond: [2, -1] }));
  const series = buildQueryTypeSeries({ types }, new Map());
  assert.deepEqual(
    series.map(({ name }) => name),
    [..."ABCDEF", "all others"],
  );
  assert.deepEqual(
    [series[0].values, series[6].values],
    [
      [2, null],
      [4, null],
    ],
  );
});

test("scales use round numbers, and span the history", () => {
  assert.deepEqual(
    [0, 7, 200, 1_100_000].map((one) => chooseScale([one]).ticks.at(-1)),
    [1, 8, 250, 1_500_000],
  );
  assert.deepEqual(chooseScale([16, 4100], true).ticks, [10, 100, 1000, 10_000]);
  assert.deepEqual(chooseScale([], true).ticks, [1, 10]);
  const from = (...timesSecs) =>
    findTrafficRange({ fromSecs: 400, toSecs: 4000, stepSecs: 10, timesSecs }).from;
  assert.deepEqual([from(), from(3950), from(2000), from(405)], [3820, 3820, 1990, 400]);
  assert.deepEqual([0.004, 12.34, 1_234_000].map(perSecondText), ["0.004/s", "12.3/s", "1.23M/s"]);
});
