// SPDX-License-Identifier: Apache-2.0
/** A change of policies reads few of the others, and has the same result as a start. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type BuiltSteering, buildSteering } from "../../src/serving/table/build/build-steering.ts";
import { createSteeringCore, stepSteering } from "../../src/steering/planning/core.ts";
import { NOTHING_DESIRED } from "../../src/steering/planning/state.ts";
import { checkChanged, retainPassedChecks } from "../../src/steering/resource/check/check.ts";
import { placeNowhere } from "../../src/steering/resource/place.ts";
import { rounds } from "../support/long.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import { range } from "../support/steering/many-policies.ts";
import { digest, endpoint, policy, steeringState } from "../support/table/tables.ts";

const SEED = Number(process.env["SEED"] ?? 86);
const sortById = (rows) => rows.toSorted((a, b) => (a.id < b.id ? -1 : 1));

test("after random changes, a steering segment equals one that is built from scratch", () => {
  const random = createPrng(SEED);
  const oneOf = (...list) => list[nextRandom(random) % list.length];
  const route = (pools, more = {}) => ({ match: [{ location: "default", pools, ...more }] });
  const drawPolicy = (id) =>
    policy(id, oneOf("geo", "z"), {
      ...oneOf({}, {}, { client: "site" }, { target: "cdn.example." }, { stickyV4Bits: 20 }),
      ...oneOf({}, {}, {}, {}, {}, {}, { answers: 4 }, { picker: "name" }),
      ...oneOf(
        route(["web"]),
        route(["many"]),
        route(["web", "policy:a"]),
        route(["web", "many"], { shares: [{ at: 0, weights: [1, 2] }] }),
      ),
    });
  const drawPool = () => ({
    id: "many",
    probes: [],
    endpoints: range(oneOf(2, 30)).map((i) => endpoint(`e${i}`, { v4: `192.0.2.${i}` })),
  });

  const { pops, pools: fixed } = steeringState([]);
  const byId = new Map();
  let [pools, regionCount, before] = [[drawPool(), ...fixed], 3, undefined];
  for (let step = 0; step < rounds(600, 20_000); step += 1) {
    for (let left = oneOf(1, 1, 3); left > 0; left -= 1) {
      const id = oneOf("a", "a-b", "b", "cc", "ddd", "eeee", "fffff", "g", "h", "~alias:é");
      if (oneOf(true, false, false)) byId.delete(id);
      else byId.set(id, drawPolicy(id));
    }
    if (step % 19 === 0) pools = [drawPool(), ...fixed];
    if (step % 23 === 0) regionCount = oneOf(3, 4);

    const policies = step % 7 === 0 ? [...byId.values()] : sortById([...byId.values()]);
    const state = { pops, pools, policies };
    const maps = ["z", "geo"].map((id) => ({ id, regionCount }));
    const built = buildSteering(state, maps, digest, before).value;
    assert.deepEqual(
      built,
      buildSteering(structuredClone(state), maps, digest).value,
      `step ${step}`,
    );
    before = built;
  }
});

const OTHERS = 1000;

/** Gives how many of the other policies `follow` reads `key` of, when one comes, changes or goes. */
function countVisited(key, follow) {
  const visited = new Set();
  const watch = {
    get(target, name) {
      if (name === key) visited.add(target);
      return target[name];
    },
  };
  const others = range(OTHERS).map((i) => new Proxy(policy(`p${1000 + i}`, "geo"), watch));
  const base = {
    ...NOTHING_DESIRED,
    ...steeringState([]),
    maps: [{ id: "geo", networks: [], asns: [], isBuiltin: true, defaultLocation: "EU" }],
  };
  follow({ ...base, policies: others });

  visited.clear();
  for (const own of [[policy("p1500-new", "geo")], [policy("p1500-new", "geo", { spread: 2 })], []])
    follow({ ...base, policies: others.toSpliced(501, 0, ...own) });
  return visited.size;
}

test("the steering segment encodes only the changed policy", () => {
  let before: BuiltSteering | undefined;
  const visited = countVisited("map", (state) => {
    before = buildSteering(state, [{ id: "geo", regionCount: 3 }], digest, before).value;
  });
  assert.ok(visited < 5, `${visited} policies`);
});

test("the checks search for the changed policy, and visit no others", () => {
  const broken = new Proxy({}, { get: () => new Set() });
  let passed = null;
  const visited = countVisited("id", (state) => {
    passed = retainPassedChecks(passed, state);
    assert.deepEqual(checkChanged({ state, broken, steers: [] }, {}, placeNowhere(""), passed), []);
  });
  assert.ok(visited < 30, `${visited} policies`);
});

test("planning builds no structure for a policy that has the same lines as another", () => {
  const core = createSteeringCore();
  const regions = [{ name: "EU", location: "EU", latitude: 50, longitude: 8 }];
  const maps = new Map([["geo", { regions, latencies: new Map() }]]);
  const visited = countVisited("match", (state) => {
    stepSteering(core, { kind: "wanted", now: 0, state, change: "structure", ends: new Map() });
    stepSteering(core, { kind: "prepare", now: 0, maps });
    stepSteering(core, { kind: "commit", now: 0 });
    assert.equal(core.policies.size, state.policies.length);
  });
  assert.ok(visited < 5, `${visited} policies`);
});
