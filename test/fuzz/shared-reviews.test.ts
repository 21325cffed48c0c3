// SPDX-License-Identifier: Apache-2.0
/** Checks, advice and dry runs skip what a change does not reach, and still give the results of looking at all. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createImpactJob } from "../../src/reconciler/impact/job.ts";
import { predictImpact } from "../../src/reconciler/impact/predict.ts";
import { listAdvice } from "../../src/reconciler/jobs/advice.ts";
import { tryConfig } from "../../src/reconciler/what-if/trial.ts";
import { listPolicyOffers } from "../../src/serving/sign/offers.ts";
import { decideForced } from "../../src/steering/planning/forced-order.ts";
import { previewForced } from "../../src/steering/planning/preview.ts";
import { CombineCache } from "../../src/steering/resource/overlay/combine.ts";
import { findFailoverFaults } from "../../src/steering/rules/failover.ts";
import { createFolder } from "../support/control.ts";
import { zoneText } from "../support/daemon.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import {
  createSections,
  drawPolicy,
  mapping,
  POPS,
  range,
} from "../support/steering/many-policies.ts";
import { createWorld } from "../unit/steering/resource/overlay/support.ts";

const SEED = Number(process.env["SEED"] ?? 72);
const REGIONS = 12;

function drawSections(policies: number) {
  const random = createPrng(SEED);
  const sections = createSections(policies, REGIONS);
  sections.policies = mapping("n", policies, (i) => drawPolicy(random, i > 0));
  return { sections, random, oneOf: (...list) => list[nextRandom(random) % list.length] };
}

function start(t, sections) {
  const { write } = createFolder(t);
  write("a.zone", zoneText(1));
  const node = { state: "state", limits: { tableMiB: 16 } };
  return tryConfig(write("azimuth.yaml", JSON.stringify({ node, ...sections }))).trial!;
}

const force = ({ desired, forced }, action, subject) =>
  decideForced(desired, forced, { action, subject, forMs: null, reason: "", author: "" }, 0).states;

test("adding a name reads no rule of other policies", () => {
  const world = createWorld(createSections(50, REGIONS));
  let reads = 0;
  for (const policy of world.files.state.policies.filter(({ id }) => id !== "n1")) {
    const { match } = policy;
    Object.defineProperty(policy, "match", { get: () => ++reads && match });
  }
  const name = { kind: "names", parent: "a.test.", value: { policy: "n1" } };

  world.change({ ...name, id: "first.a.test." });
  reads = 0;
  assert.equal(world.prepare([{ ...name, id: "second.a.test." }]).keys.length, 1);
  assert.equal(reads, 0);
});

test("adding a name reads only one page of the other zones", () => {
  const others = range(3000).map((i) => [`z${i}.test`, { file: "z", steer: { www: "web" } }]);
  const world = createWorld({ zones: Object.fromEntries(others) });
  let reads = 0;
  for (const zone of world.files.steeredZones.filter(({ apex }) => apex !== "example.org.")) {
    const { steered } = zone;
    Object.defineProperty(zone, "steered", { get: () => ++reads && steered });
  }
  const name = { kind: "names", parent: "example.org.", value: { policy: "web" } };

  world.change({ ...name, id: "first.example.org." });
  world.change({ ...name, id: "second.example.org." });
  reads = 0;
  assert.equal(world.prepare([{ ...name, id: "third.example.org." }]).keys.length, 1);
  // Two searches, and a page has at most 512 zones.
  assert.ok(reads <= 2 * 512, `${reads} reads`);
});

test("after any changes, checks, advice and offers equal those that are computed from scratch", (t) => {
  const { sections, random, oneOf } = drawSections(20);
  const { maps } = start(t, sections).compiled.core;
  const regions = new Map([["world", maps.get("world").regions]]);
  const world = createWorld(sections);
  const drawId = () => `n${oneOf(...range(22))}`;
  let refusals = 0;

  for (const line of range(120)) {
    const pop = `pop${oneOf(...range(POPS))}`;
    const endpoint = oneOf({ pop, v4: `192.0.2.${line}` }, { pop, target: "cdn.test." }, null);
    const change = oneOf(
      {
        kind: "policies",
        parent: "",
        id: drawId(),
        value: oneOf(drawPolicy(random), { pool: "spare" }, null),
      },
      {
        kind: "endpoints",
        parent: oneOf("pool0", "spare"),
        id: oneOf("e0", "e1"),
        value: endpoint,
      },
      {
        kind: "names",
        parent: "a.test.",
        id: `${drawId()}.a.test.`,
        value: oneOf({ policy: drawId() }, null),
      },
    );
    const kept = world.prepare([change]);
    const { cache } = world.context;
    Object.defineProperty(world.context, "cache", { get: () => new CombineCache() });
    const fresh = world.prepare([change]);
    Object.defineProperty(world.context, "cache", { value: cache });
    assert.deepEqual({ ...kept, states: null }, { ...fresh, states: null });
    if ("refusal" in kept) {
      refusals += 1;
      continue;
    }

    const [, state] = world.change(change).states;
    const placeOf = (path) => ({ file: path.join(), line, column: 1 });
    const isKept = ({ key }) => /ONE_POP|POP_PASSED|STEER_DENIAL/.test(key);
    assert.deepEqual(
      listAdvice(state, maps, placeOf).filter(isKept),
      findFailoverFaults({ state, regions, placeOf }).filter(isKept),
    );
    const [offer, anew] = [state, structuredClone(state)].map(
      (of) => listPolicyOffers([of], "n0")[0],
    );
    assert.equal(offer?.version, anew?.version);
  }
  assert.ok(refusals > 10 && refusals < 100, `${refusals} refusals`);
});

test("the preview of a forced state equals one that plans all regions", (t) => {
  const { sections, oneOf } = drawSections(30);
  const { core, feed } = start(t, sections).compiled;

  for (const now of range(40).map((i) => 5000 * i)) {
    const subject = oneOf(
      `pop${oneOf(...range(POPS))}`,
      oneOf("pool0", "pool1", "pool2"),
      "pool0/e0",
    );
    const states = force(core, oneOf("drain", "down", "auto", "auto"), subject) ?? [];
    // With these, no plan in force can be kept.
    const strengths = core.planned.strengths.map((strength) => ({ ...strength, steady: -1 }));
    assert.deepEqual(
      previewForced(core, states, now),
      previewForced({ ...core, planned: { ...core.planned, strengths } }, states, now),
    );
    feed({ kind: "forced", now, unixMs: now, states, why: null });
  }
});

test("a preview has the clients of other POPs that a pool loses by its minUpRatio", (t) => {
  const sections = createSections(1, REGIONS);
  sections.pools.pool0.minUpRatio = 0.9;
  sections.policies.n0 = { pools: ["pool0", "pool1"] };
  const { core } = start(t, sections).compiled;
  const { moves } = previewForced(core, force(core, "drain", "pop2"), 0);
  const { regions } = core.policies.get("n0").structure;
  assert.equal(moves.flatMap((move) => move.regions).length, regions.length);
});

test("the impact on many policies lists the largest moves, and sums up the others", (t) => {
  const [single, many] = [1, 100].map((count) => {
    const { core } = start(t, createSections(count, REGIONS)).compiled;
    const { regions } = core.policies.get("n0").structure;
    const byRegion = (id) => Float64Array.from(regions, () => 1 + Number(id.slice(1)));
    const change = { forced: force(core, "drain", "pop2"), delays: core.delays };
    return predictImpact(
      createImpactJob(core, change, {
        server: "",
        maps: [core.mapFacts, core.mapFacts],
        now: 0,
        traffic: { byRegion, ofPolicy: () => 1 },
      }),
    );
  });

  const { regions, queriesPerSecond } = single.moved;
  assert.deepEqual(many.moved, {
    regions: 100 * regions,
    queriesPerSecond: 5050 * queriesPerSecond,
  });
  assert.equal(many.moves[0].policy, "n99");
  assert.equal(many.moreMoves.moves, 100 * single.moves.length - 40);
});

test("the preview of each policy equals that of a server with no other policy", (t) => {
  const { sections, oneOf } = drawSections(30);
  // These differ from each other only in a TTL, or in the size of a share.
  const alike = range(6).map((i) => ({
    ttlSecs: 20 + i,
    pools: [{ pool0: i % 3, pool1: 1 + i }, "pool2"],
  }));
  const { core, feed } = start(t, {
    ...sections,
    policies: {
      ...sections.policies,
      ...Object.fromEntries(alike.map((policy, i) => [`s${i}`, policy])),
    },
  }).compiled;

  for (const now of range(12).map((i) => 5000 * i)) {
    const subject = oneOf(`pop${oneOf(...range(POPS))}`, oneOf("pool0", "pool1", "pool2"));
    const states = force(core, oneOf("drain", "down"), subject) ?? [];
    const alone = [...core.policies].map((entry) =>
      previewForced({ ...core, policies: new Map([entry]) }, states, now),
    );
    const { moves } = previewForced(core, states, now);
    assert.deepEqual(
      moves,
      alone.flatMap((preview) => preview.moves),
    );
    if (now % 3 === 0) feed({ kind: "forced", now, unixMs: now, states, why: null });
  }
});
