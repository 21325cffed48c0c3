// SPDX-License-Identifier: Apache-2.0
/** Plans that are shared among policies, or kept across changes, equal those that are made from nothing. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { sameValue } from "../../src/base/common/same-value.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { compileAll } from "../../src/reconciler/offline/compiled.ts";
import { putPlans } from "../../src/runtime/dataplane/plan-writer.ts";
import {
  lacksSpareRows,
  listRunsInUse,
  reclaimAll,
  releaseHold,
  renewSharedRows,
  takeHold,
} from "../../src/runtime/dataplane/publisher.ts";
import { PLAN_ROW_WORDS, readPlan } from "../../src/serving/table/plans.ts";
import { tableViews } from "../../src/serving/table/reader.ts";
import {
  appendRow,
  findRow,
  findRowsInUse,
  isRowIndex,
} from "../../src/serving/table/shared-rows.ts";
import { createQueryCounts } from "../../src/steering/planning/answers.ts";
import { buildSharedEstimate } from "../../src/steering/planning/estimate.ts";
import { buildPlansChange } from "../../src/steering/planning/plan-contents.ts";
import { createRecordUpdater } from "../../src/steering/planning/plan-records.ts";
import { findResource } from "../../src/steering/resource/changes.ts";
import { branchId } from "../../src/steering/resource/shares.ts";
import { planWithoutAbsent } from "../../src/steering/rules/absent.ts";
import { buildPolicyStructures } from "../../src/steering/rules/compose.ts";
import { markWithheld } from "../../src/steering/rules/denials.ts";
import { chooseBranches } from "../../src/steering/rules/forks.ts";
import { createGroups } from "../../src/steering/rules/groups.ts";
import { buildPolicyStructure, isFork } from "../../src/steering/rules/lines.ts";
import { listPlans, packPlans } from "../../src/steering/rules/plan-vectors.ts";
import { compareStrengths } from "../../src/steering/rules/planner.ts";
import { planRegion } from "../../src/steering/rules/plans.ts";
import { computeGroupStrength } from "../../src/steering/rules/strength.ts";
import { createFolder, desiredState } from "../support/control.ts";
import { rounds } from "../support/long.ts";
import { createPrng, nextRandom } from "../support/prng.ts";
import { listPolicyDestinations } from "../support/steering/destinations.ts";
import { createSections, drawPolicy, POPS, range } from "../support/steering/many-policies.ts";
import { askOctets, createWorldKernel, hex } from "../support/world.ts";
import { UP } from "../unit/steering/rules/world.ts";

const SEED = Number(process.env["SEED"] ?? 72);
const DAY_MS = 86_400_000;

function start(t, sections) {
  const { folder, write } = createFolder(t);
  write("a.zone", "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n");
  const text = () =>
    JSON.stringify({ node: { state: "state", limits: { tableMiB: 16 } }, ...sections });
  const { compiled, faults } = compileAll(write("azimuth.yaml", text()));
  assert.ok(compiled?.core.policies.size, JSON.stringify(faults));

  let now = 0;
  const wait = (ms) => compiled.feed({ kind: "tick", now: (now += ms) });
  const reload = () => {
    // As on a server, unchanged policies stay the same objects.
    const state = desiredState(folder, text());
    const policies = state.policies.map((policy) => {
      const before = findResource(compiled.core.desired.policies, policy.id);
      return sameValue(before, policy) ? before : policy;
    });
    compiled.feed({ kind: "configured", now, state: { ...state, policies }, tableInForce: false });
    assert.deepEqual(compiled.core.refusal, []);
  };
  return { ...compiled, wait, reload };
}

function listAnswers({ memory }) {
  const world = {
    kernel: createWorldKernel(memory, 1232, 0),
    slab: tableViews(new ArrayBuffer(1 << 17)),
  };
  return range(12).flatMap((name) =>
    range(24).map((i) => {
      const query = composeQuery({ id: 1, name: `n${name}.a.test.`, type: i % 2 ? "A" : "AAAA" });
      return hex(askOctets(world, query, { client: `10.${i >> 1}.7.1` }));
    }),
  );
}

/** The words that kernels read for each region, but for those that depend on places in memory. */
function readRows({ plans: { words }, layout: { policies, groups } }, policy) {
  const { row, count } = policies.get(policy);
  const describeRow = (region) => {
    const { entries, tally: _, ...plan } = readPlan(words, findRow(words, row, region));
    const groupNumbers = entries.map((one) => ({ ...one, group: groups.rows.indexOf(one.group) }));
    return JSON.stringify([plan, groupNumbers]);
  };
  return range(count).map(describeRow).join();
}

function changeSomething(random, { pops, pools, policies }) {
  const below = (n) => nextRandom(random) % n;
  const pool = pools[`pool${below(3)}`];
  const endpoint = pool.endpoints[`e${below(10)}`];
  const [pop, name, extra] = [`pop${below(POPS)}`, below(10), below(3)];
  const changes = [
    () => Object.assign(endpoint, { weight: [0, 1, 50, 200][below(4)] }),
    () => Object.assign(endpoint, { drain: !endpoint.drain }),
    () => Object.assign(endpoint, { v6: endpoint.v6 ? undefined : `2001:db8:1::${below(999)}` }),
    () => Object.assign(pool.endpoints, { [`a${extra}`]: { pop, v4: `198.19.0.${extra}` } }),
    () => delete pool.endpoints[`a${extra}`],
    () => Object.assign(pool, { drain: below(3) === 0, minUpRatio: below(2) * 0.9 }),
    () => Object.assign(pops[pop], { drain: !pops[pop].drain }),
    () => Object.assign(pops[pop], { longitude: below(50) }),
    () => Object.assign(policies, { [`n${name}`]: drawPolicy(random, name > 0) }),
    () => Object.assign(policies, { [`n${name}`]: { pool: "pool0" } }),
    () => Object.assign(policies[`n${name}`], { ttlSecs: 30 + below(2) }),
    () => Object.assign(policies, { [`a${extra}`]: below(2) ? { pool: "pool0" } : undefined }),
  ];
  for (let left = below(2); left >= 0; left -= 1) changes[below(changes.length)]();
}

for (const [policies, regions, steps] of [
  [12, 11, rounds(30, 1000)],
  [270, 250, rounds(12, 200)],
]) {
  test(`after random changes, ${policies} policies answer as after a fresh start`, (t) => {
    const random = createPrng(SEED + policies);
    const sections = createSections(policies, regions);
    for (let i = 4; i < 10; i += 1) sections.policies[`n${i}`] = drawPolicy(random);
    const server = start(t, sections);
    assert.equal(server.publisher.layout.shared !== null, policies > 12);
    // A machine that is added in a drain does not count for `minUpRatio` yet, which a fresh start cannot know.
    server.core.newcomers.add = () => server.core.newcomers;

    for (let step = 0; step < steps; step += 1) {
      changeSomething(random, sections);
      server.reload();
      // Slow starts begin, and end.
      for (const ms of [250, DAY_MS]) server.wait(ms);
      assert.deepEqual(listAnswers(server), listAnswers(start(t, sections)), `step ${step}`);
    }
  });
}

for (const [policies, regions] of [
  [12, 11],
  [270, 250],
]) {
  test(`adding and removing policies beside ${policies} others equals a fresh start, also in a drain`, (t) => {
    const random = createPrng(SEED + regions);
    const below = (n) => nextRandom(random) % n;
    const sections = createSections(policies, regions);
    for (let i = 4; i < 10; i += 1) sections.policies[`n${i}`] = drawPolicy(random);
    const server = start(t, sections);
    const describe = ({ core, publisher }) => ({
      digest: hex(publisher.image.directory.digest),
      // A drain does not rebuild the groups, and plans do not read it from them.
      groups: core.planned.groups.map((group) => ({ ...group, pop: group.pop?.id })),
      order: [...core.policies.keys()],
      rows: [...core.policies.keys()].sort().map((policy) => readRows(publisher, policy)),
    });

    for (let step = 0; step < rounds(8, 200); step += 1) {
      // Its id comes before or behind the others, and its rules are often those of one of them.
      const rules = below(3) > 0 ? sections.policies[`n${below(10)}`] : drawPolicy(random);
      sections.policies[`${"az"[below(2)]}${below(6)}`] = structuredClone(rules);
      if (below(2) === 0) delete sections.policies[`${"az"[below(2)]}${below(6)}`];
      if (below(3) === 0) sections.pops[`pop${below(2)}`].drain = below(2) === 0;
      server.reload();
      for (const ms of [250, DAY_MS]) server.wait(ms);

      assert.deepEqual(describe(server), describe(start(t, sections)), `step ${step}`);
    }
  });
}

test("policies share their lines only if each would have the same ones alone", (t) => {
  const sections = createSections(12, 11);
  const match = { "net/r1": "pool0", EU: "pool1", default: "pool2" };
  const options = [{}, { ttlSecs: 9 }, { fence: true }, { slowStartSecs: 7 }, { picker: "all" }];
  for (const [i, option] of [...options, { skip: 1 }, { skip: 1 }].entries())
    sections.policies[`n${i}`] = { match, ...option };
  const { desired, planned, policies } = start(t, sections).core;
  const { regions } = policies.get("n0").structure;
  const table = createGroups(planned.endpoints);

  const structures = buildPolicyStructures(desired.policies, () => regions, table);
  for (const structure of structures)
    assert.deepEqual(
      structure,
      buildPolicyStructure(structure.policy, regions, table),
      structure.policy.id,
    );
  assert.equal(structures[0].lines, structures[1].lines);
});

function planAlone(structure, region, strengths, now) {
  const line = structure.lines[structure.lineOf[region]];
  const fork = structure.branches && line.steps?.find(isFork);
  if (!fork) {
    const plan = (seen, left) => planRegion(structure, region, seen, now, null, left);
    return planWithoutAbsent(structure, region, strengths, plan(strengths), plan);
  }
  const plans = fork.branches.map(({ entry }) =>
    planAlone(structure.branches.get(branchId(structure.policy.id, entry)), region, strengths, now),
  );
  return chooseBranches(structure, line, plans, strengths);
}

test("after random changes of health, a shared plan equals the plan made for its region alone", (t) => {
  const random = createPrng(SEED);
  const below = (n) => nextRandom(random) % n;
  const sections = createSections(60, 14);
  for (let i = 1; i < 60; i += 1) sections.policies[`n${i}`] = drawPolicy(random);
  sections.policies.n1 = { match: { EU: "pool1", default: [{ pool2: 1, pool0: 1 }] }, fence: true };
  sections.policies.n2 = { match: { default: [{ "policy:n1": 3, pool1: 1 }, "pool0"] } };
  sections.pools.pool2.minUpRatio = 0.5;
  const { policies, planned } = start(t, sections).core;
  const troubles = [
    {},
    ...["down", "unknown", "draining"].map((status) => ({ status })),
    { v4: "up", v6: "down" },
    { v4: "down", v6: "unknown" },
    { status: "down", lingers: 3 },
    { status: "draining", leaving: { from: 0, ms: 9000 } },
    { recoveredAt: 0, returnedAt: 0 },
    { status: "degraded", downFor: { "net/r1": { families: 1 }, default: { families: 0 } } },
  ];

  let [records, strengths] = [[...policies.values()], planned.strengths];
  const [ofPools, ofSites] = [[], []];
  for (let round = 0; round < rounds(60, 2000); round += 1) {
    // Mostly few things change, so that plans are kept.
    if (below(9) === 0) ofPools.length = ofSites.length = 0;
    if (below(3) === 0) ofPools[below(3)] = troubles[below(16)];
    for (let left = below(3); left > 0; left -= 1) ofSites[below(15)] = troubles[below(12)];
    const facts = range(30).map((i) => ({
      ...UP,
      ...(ofPools[Math.floor(i / 10)] ?? ofSites[i >> 1]),
    }));

    const [now, before] = [200 * round, strengths];
    strengths = planned.groups.map((group) =>
      computeGroupStrength(group, planned.endpoints, facts, now),
    );
    const changed = compareStrengths(before, strengths);
    const update = createRecordUpdater({ strengths, overloadedSince: null }, changed, now);
    records = records.map((record) => update(record.structure, record));

    for (const { structure, plans } of records) {
      const alone = structure.regions.map((_, i) => planAlone(structure, i, strengths, now));
      const wanted = listPlans(markWithheld(structure.policy, packPlans(alone)));
      const found = listPlans(plans);
      if (!sameValue(found, wanted))
        assert.deepEqual(found, wanted, `round ${round}, ${structure.policy.id}`);
    }
  }
});

test("policies with other rules and shares have a vector for each pool, and one plan for their shares", (t) => {
  const sections = createSections(200, 200);
  for (const i of range(200)) {
    const usual = i % 2 ? ["pool0", "pool1"].slice(0, i % 4) : [{ pool0: 1 + i, pool1: 1 }];
    sections.policies[`n${i}`] = { match: { [`net/r${i}`]: "pool1", default: usual } };
  }
  const vectors = start(t, sections)
    .core.policies.values()
    .flatMap(({ plans }) => plans.vectors);
  const wide = [...new Set(vectors)].filter(({ regions }) => regions.length > 1);
  const [forks, plain] = [wide.filter(({ fork }) => fork), wide.filter(({ fork }) => !fork)];
  assert.equal(plain.length, 2, "one for each pool");
  assert.deepEqual(new Set(forks.map(({ plans }) => plans.length)), new Set([1]));
});

test("the destinations of a policy with shares name no policy that only has the same pools", (t) => {
  const sections = createSections(2, 11);
  for (const i of range(2))
    sections.policies[`n${i}`] = {
      match: { "net/r1": "pool0", default: [{ pool0: 1 + i, pool1: 1 }] },
    };
  const { core } = start(t, sections);
  const plain = listPolicyDestinations(core, "n1").filter(({ byShares }) => !byShares);
  assert.deepEqual(
    plain.map(({ detail }) => detail),
    ["pool pool0"],
  );
});

test("policies that begin with the same pool have few plans, and a new weight keeps those of other POPs", (t) => {
  const sections = createSections(200, 200);
  for (const i of range(200))
    sections.policies[`n${i}`] = { match: { [`net/r${i}`]: "pool1", default: "pool0" } };
  const server = start(t, sections);
  const collectPlans = () =>
    new Set(server.core.policies.values().flatMap(({ plans }) => listPlans(plans)));
  const before = collectPlans();
  assert.ok(before.size < 30, `${before.size} plans for 40,000 rows`);

  sections.pools.pool0.endpoints.e0.weight = 7;
  server.reload();
  const made = collectPlans().difference(before);
  assert.ok(made.size > 0 && made.size <= 4, `${made.size} new plans`);
});

test("equal lines have one estimate, which stays with them when a policy leaves", (t) => {
  const sections = createSections(270, 250);
  for (const i of range(270)) sections.policies[`n${i}`].ttlSecs = 30 + i;
  const server = start(t, sections);
  const { core, publisher } = server;
  assert.equal(listRunsInUse(publisher).length, 2);

  const calm = listAnswers(server);
  core.loads = new Map(
    range(10).map((i) => [`pool0/e${i}`, { load: i < 2 ? 400 : 5, capacity: 0 }]),
  );
  server.wait(5000);
  assert.equal(core.planned.balance.rowCount, listPlans(core.policies.get("n0").rows).length);
  assert.equal(buildSharedEstimate(core, "ns1"), null);
  assert.notDeepEqual(
    listAnswers(server).slice(-24),
    calm.slice(-24),
    "clients of the last policy have moved",
  );

  const rows = listPlans(core.policies.get("n11").rows);
  sections.policies.n0 = { pool: "pool1" };
  server.reload();
  const pops = (plans) => plans.map(({ entries }) => entries.map(({ part }) => part));
  assert.deepEqual(pops(listPlans(core.policies.get("n11").rows)), pops(rows));
});

test("lines that are merged no longer keep their part of the demand", (t) => {
  const sections = createSections(270, 250);
  const { core, wait, reload } = start(t, sections);
  core.loads = new Map(
    range(10).map((i) => [`pool0/e${i}`, { load: i < 2 ? 400 : 5, capacity: 0 }]),
  );
  wait(5000);
  const sumDemand = (policy) => {
    const { demand, rows } = core.planned.balance;
    return demand.asked.slice(rows.first[policy], rows.first[policy + 1]).reduce((a, b) => a + b);
  };
  const whole = sumDemand(0);

  for (const i of range(90)) sections.policies[`n${i}`].answers = 2;
  reload();
  assert.deepEqual(
    [0, 1].map((policy) => Math.round((270 * sumDemand(policy)) / whole)).sort((a, b) => a - b),
    [90, 180],
  );
});

test("a merged line counts the queries of its policies, and moves only their regions", (t) => {
  const sections = createSections(270, 250);
  sections.policies.n1 = { match: { "net/r1": "pool1", default: "pool0" } };
  const { core, wait, feed } = start(t, sections);
  const answers = new Map([
    ["n1", Float64Array.of(100)],
    ["n2", Float64Array.of(50)],
  ]);
  feed({ kind: "answers-counted", now: 0, answers });
  core.loads = new Map(
    range(10).map((i) => [`pool0/e${i}`, { load: i < 2 ? 400 : 5, capacity: 0 }]),
  );
  wait(5000);

  const { merging } = core.planned.balance.rows;
  const { asked } = createQueryCounts(core, merging);
  const [own, usual] = ["n1", "n2"].map((id) => {
    const { structure, plans, rows } = core.policies.get(id);
    return { structure, plans: listPlans(plans), rows: listPlans(rows) };
  });
  const region = own.structure.regions.findIndex(({ name }) => name === "net/r1");
  const [first, second] = [...merging.lines.keys()].map((id) => asked(id, region));
  assert.equal(second / first, 2);
  assert.equal(own.rows.filter((row, i) => row !== usual.rows[i]).length, 1);
  assert.notDeepEqual(own.rows, own.plans);
  assert.equal(own.rows[region], own.plans[region]);
});

test("one policy that learns does not bring all others into load sharing", (t) => {
  const sections = createSections(270, 250);
  for (const i of range(270))
    sections.policies[`n${i}`] = { match: { default: [{ pool0: 1 + i, pool1: 9 }] } };
  sections.policies.n0 = { pool: "pool0", learn: "on" };
  const { core } = start(t, sections);

  const ids = core.planned.balance.structures.map(({ policy }) => policy.id);
  assert.deepEqual(ids, ["n0"]);
});

test("ticks during and after a drain keep the list of verdicts", (t) => {
  const { core, wait, feed } = start(t, createSections(3, 3));
  const origin = { source: "verb", author: "", reason: "", since: null, until: null };
  for (const states of [
    [{ scope: "endpoint", id: "pool0/e0", state: "draining", ...origin }],
    [],
  ]) {
    const before = core.verdicts;
    feed({ kind: "forced", now: 0, unixMs: 0, states, why: null });
    const { verdicts } = core;
    assert.notEqual(verdicts, before);
    wait(0);
    assert.equal(core.verdicts, verdicts);
  }
});

test("policies that all differ share few rows, and get new ones when the spare rows run out", (t) => {
  const sections = createSections(270, 250);
  for (const i of range(250))
    sections.policies[`n${i}`] = { match: { [`net/r${i}`]: "pool1", default: "pool0" } };
  sections.policies.n269 = { pool: "pool0", picker: "wrr" };
  const server = start(t, sections);
  const { core, publisher } = server;
  const {
    plans: { words },
    layout: { shared, policies },
  } = publisher;
  assert.ok(findRowsInUse(words, shared).count < 1000);
  assert.ok(!isRowIndex(policies.get("n269").row), "its turns are its own");
  assert.ok(!lacksSpareRows(publisher));

  const before = listAnswers(server);
  while (appendRow(words, shared, [0, 0, 0, 0, 0, 0, 0], 0) !== null);
  sections.policies.n3.ttlSecs = 77;
  server.reload();
  assert.deepEqual(listAnswers(server), before);
  assert.ok(lacksSpareRows(publisher));

  const { digest } = publisher.image.directory;
  assert.deepEqual(renewSharedRows(publisher, { plans: buildPlansChange(core) }).digest, digest);
  assert.deepEqual(listAnswers(server), listAnswers(start(t, sections)));
  assert.notDeepEqual(listAnswers(server), before);
  assert.ok(!lacksSpareRows(publisher));
});

test("indices are copied as plain memory only before readers can reach them", (t) => {
  const sections = createSections(270, 250);
  const server = start(t, sections);
  const { core, publisher } = server;
  const copy = t.mock.method(Buffer.prototype, "copy");
  const countCopies = () =>
    copy.mock.calls.filter((call) => call.arguments[0].buffer === publisher.plans.words.buffer)
      .length;

  sections.policies.a = { pool: "pool0" };
  server.reload();
  assert.equal(countCopies(), 271);

  // After the death of the failover thread all plans are written again, in place.
  const before = listAnswers(server);
  publisher.written.clear();
  putPlans(publisher, publisher.layout, buildPlansChange(core));
  assert.equal(countCopies(), 271);
  assert.deepEqual(listAnswers(server), before);
});

/** Pool 0 gets so many endpoints that its group has slots. */
function createSectionsWithSlots() {
  const sections = createSections(270, 250);
  for (const i of range(40))
    sections.pools.pool0.endpoints[`f${i}`] = { pop: "pop1", v4: `198.19.0.${i}` };
  sections.policies.n1 = { pool: "pool0", order: "weight", picker: "random" };
  sections.policies.n2 = { match: { default: [{ pool0: 3, pool1: 1 }] } };
  return sections;
}

test("a new weight keeps all rows, and gives the groups and plans of a fresh start", (t) => {
  const sections = createSectionsWithSlots();
  const server = start(t, sections);
  const runs = listRunsInUse(server.publisher);
  const describe = ({ core, publisher }) => {
    const { row, count } = publisher.layout.groups;
    return {
      groups: publisher.plans.words.slice(row * PLAN_ROW_WORDS, (row + count) * PLAN_ROW_WORDS),
      rows: [...core.policies.keys()].sort().map((policy) => readRows(publisher, policy)),
    };
  };

  for (const weight of [300, 7]) {
    sections.pools.pool0.endpoints.f3.weight = weight;
    server.reload();
    for (const ms of [250, DAY_MS]) server.wait(ms);
    assert.deepEqual(listRunsInUse(server.publisher), runs);
    assert.deepEqual(describe(server), describe(start(t, sections)));
  }
});

for (const [what, change] of Object.entries({
  "another pool of a policy": ({ policies }) => Object.assign(policies.n3, { pool: "pool1" }),
  "another map": ({ maps }) => Object.assign(maps.world.networks.r1, { prefixes: ["11.0.0.0/16"] }),
  "another family": ({ pools }) => Object.assign(pools.pool0.endpoints.f3, { v6: "2001:db8::" }),
})) {
  test(`with ${what}, a new weight leaves the plans of the old table as they are`, (t) => {
    const sections = createSectionsWithSlots();
    const { publisher, reload } = start(t, sections);
    const { row, count } = publisher.layout.shared;
    const readWords = () => publisher.plans.words.slice(0, (row + count) * PLAN_ROW_WORDS);
    const before = readWords();

    sections.pools.pool0.endpoints.f3.weight = 300;
    change(sections);
    reload();
    assert.ok(readWords().every((word, i) => word === before[i]));
  });
}

test("a writer that gets a copy of its layout appends no row twice", (t) => {
  const { core, publisher } = start(t, createSections(270, 250));
  const countRows = () => findRowsInUse(publisher.plans.words, publisher.layout.shared).count;
  const before = countRows();

  publisher.written.clear();
  putPlans(publisher, structuredClone(publisher.layout), buildPlansChange(core));
  assert.equal(countRows(), before);
});

test("a slow save pins only its own plans, not those of each later change", (t) => {
  const sections = createSections(12, 11);
  const { publisher, reload } = start(t, sections);
  const usedRows = () => {
    reclaimAll(publisher);
    return publisher.plans.space.end - publisher.plans.space.freeUnits;
  };
  const alone = usedRows();

  const hold = takeHold(publisher);
  for (const id of ["e1", "e2", "e3", "e4", "e5"]) {
    sections.pools.pool0.endpoints[id].v6 = `2001:db8::${id}`;
    reload();
  }
  assert.equal(usedRows(), 2 * alone);
  releaseHold(publisher, hold);
  assert.equal(usedRows(), alone);
});
