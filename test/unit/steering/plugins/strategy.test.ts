// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  extractStrategy,
  type Strategy,
  scoreInput,
} from "../../../../src/steering/plugins/strategy.ts";

const site = (pop: string, distanceKm: number) => ({
  ...{ pool: "web", pop, country: "", distanceKm, rttMs: null, health: 1, utilisation: null },
});
const input = {
  strategy: "own",
  region: { name: "EU/DE", policy: "www" },
  sites: [site("fra", 10), site("lhr", 600)],
};
const run = (strategy: Partial<Strategy>, isOverflow = false) =>
  scoreInput(new Map([["own", { score: () => 1, ...strategy }]]), { ...input, isOverflow });

test("a module has its strategy as default export; its file gives the name", () => {
  const score = () => 1;
  assert.deepEqual(extractStrategy({ default: { score } }, "night"), { name: "night", score });
  assert.deepEqual(extractStrategy({ default: { name: "a", score } }, "night"), {
    name: "a",
    score,
  });
  for (const module of [
    null,
    {},
    { default: { score: 3 } },
    { default: { score, filter: 1 } },
    { default: { score, name: "a b" } },
  ]) {
    assert.ok("error" in extractStrategy(module, "night"), JSON.stringify(module));
  }
});

test("sites are scored, and those that are filtered out have no score", () => {
  assert.deepEqual(run({ score: ({ distanceKm }) => -distanceKm }).scores, [-10, -600]);
  assert.deepEqual(run({ filter: ({ pop }) => pop !== "lhr" }).scores, [1, null]);
  assert.deepEqual(run({ filter: () => false }, true), { scores: [null, null], error: null });
});

test("a strategy that throws, returns nonsense or leaves nothing is an error with its place", () => {
  const errorOf = (strategy: Partial<Strategy>): string => run(strategy).error ?? "";
  assert.match(errorOf({ score: () => Number.NaN }), /own: EU\/DE, fra: the score is NaN/);
  assert.match(errorOf({ score: () => "7" as never }), /not a number/);
  assert.match(errorOf({ score: () => JSON.parse("{") }), /own: EU\/DE, fra: /);
  assert.match(
    errorOf({ filter: () => false }),
    /the strategy excludes every POP for the region EU\/DE/,
  );
  assert.match(scoreInput(new Map(), input).error!, /no strategy own/);
});
