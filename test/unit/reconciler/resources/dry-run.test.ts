// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { compileMap } from "../../../../src/reconciler/compile/map.ts";
import { prepareMaps } from "../../../../src/reconciler/impact/maps.ts";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { compareAnswers, findAffectedNames } from "../../../../src/reconciler/resources/dry-run.ts";
import { createFolder, desiredState } from "../../../support/control.ts";
import { createSections } from "../../../support/steering/many-policies.ts";

async function prepare(t, change) {
  const { folder, write } = createFolder(t);
  write("a.zone", "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n");
  const sections = { node: { state: "state", limits: { tableMiB: 16 } }, ...createSections(1, 3) };
  const { core, publisher } = compileAll(write("azimuth.yaml", JSON.stringify(sections))).compiled;

  change(sections);
  const states = [core.desired, desiredState(folder, JSON.stringify(sections))];
  const compile = t.mock.fn(compileMap);
  const maps = await prepareMaps({ core, publisher, compile }, states);
  const compare = () => compareAnswers(findAffectedNames(states), maps, core, 0).cases[0];
  return { publisher, compare, compiled: compile.mock.callCount() };
}

test("a dry run compiles no map that is in force", async (t) => {
  const { compare, compiled } = await prepare(t, ({ policies }) => {
    policies.n0 = { pool: "pool1" };
  });
  assert.deepEqual([compiled, compare().moved.toFixed(2)], [0, "1.00"]);
});

test("a changed map is compared by its networks, but not with one that has left the table", async (t) => {
  const { publisher, compare, compiled } = await prepare(t, ({ maps }) => {
    const { r0: first, r2: second } = maps.world.networks;
    [first.prefixes, second.prefixes] = [second.prefixes, first.prefixes];
  });
  assert.equal(compiled, 1);
  assert.ok(compare().moved > 0);

  publisher.image = { ...publisher.image, maps: [] };
  assert.throws(compare, /the map world has changed meanwhile/);
});
