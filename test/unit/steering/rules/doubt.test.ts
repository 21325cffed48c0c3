// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createDemand } from "../../../../src/steering/rules/demand.ts";
import { judgeReports, raiseDoubtedLoads } from "../../../../src/steering/rules/doubt.ts";
import type { SiteLoads } from "../../../../src/steering/rules/sites.ts";
import { pop } from "./world.ts";

/** Sites of capacity 1000, each with one region. Gives the load that is used for the first one. */
function createWorld(count = 3) {
  const sites = Array.from({ length: count }, (_, group) => ({
    pool: "p",
    pop: pop(`p${group}`, 0, 0),
    group,
  }));
  const shares = sites.map(({ group }) => [{ group, part: 1 }]);
  const demand = createDemand(
    sites.map(() => 1),
    shares,
    count,
  );
  return (
    reports: number[],
    answers: number[],
    { steps = 3, isStill = false, stepMs = 5000 } = {},
  ) => {
    const load = Float64Array.from(reports);
    const still = Uint8Array.from(sites, (_, i) => +(isStill && i === 0));
    const capacity = load.map(() => 1000);
    const loads: SiteLoads = { load, latest: load, held: load, still, capacity, limitedBy: [] };
    demand.clients.set(answers);
    for (let i = 0; i < steps; i += 1) judgeReports(demand, { sites, loads, answers, stepMs });
    return [demand.trust[0]!.cause, Math.round(raiseDoubtedLoads(loads, demand.trust).load[0]!)];
  };
}

const EQUAL = [500, 500, 500];

test("D2, D3: a report of 0 or in a wrong unit is replaced after a while, until it fits again", () => {
  for (const wrong of [0, 0.6]) {
    const look = createWorld();
    assert.equal(look([wrong, 600, 600], EQUAL, { steps: 2, stepMs: 20_000 })[0], null);
    assert.deepEqual(look([wrong, 600, 600], EQUAL, { steps: 1 }), ["low", 600]);
    assert.deepEqual(look([wrong, 600, 600], [60, 500, 500]), ["low", 72]);
    assert.deepEqual(look([400, 600, 600], EQUAL, { steps: 1 }), [null, 400]);
  }
});

test("a frozen load is doubted when clients arrive, based on the earlier cost per client", () => {
  const look = createWorld();
  look([300, 600, 600], EQUAL);
  assert.deepEqual(look([300, 600, 600], EQUAL, { isStill: true }), [null, 300]);
  assert.deepEqual(look([300, 600, 600], [1000, 500, 500], { isStill: true }), ["frozen", 600]);
  assert.deepEqual(look([550, 600, 600], [1000, 500, 500]), [null, 550]);
});

test("D1, D4: a reported overload is accepted, and makes no other site look idle", () => {
  assert.deepEqual(createWorld()([90_000, 600, 600], [10, 500, 500]), [null, 90_000]);
  assert.deepEqual(createWorld(2)([100, 90_000], [500, 500]), [null, 100]);
  const look = createWorld();
  assert.deepEqual(look([1000, 600, 600], [900, 100, 100], { isStill: true }), [null, 1000]);
});

test("D2: small and idle sites are not doubted, nor one that a server sees most of", () => {
  assert.equal(createWorld()([0, 600, 600], [60, 5000, 5000])[0], null);
  assert.equal(createWorld()([0, 600, 600], [20, 20, 20])[0], null);
  assert.equal(createWorld()([0, 9, 12], EQUAL)[0], null);
  assert.equal(createWorld()([300, 600, 600], [50_000, 10, 10])[0], null);
});
