// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { RAMP_STEPS } from "../../../../src/base/layout/limits.ts";
import { endpointFlags } from "../../../../src/base/layout/table.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { expandHosts } from "../../../../src/steering/discovery/hosts.ts";
import { expandPools } from "../../../../src/steering/discovery/pools.ts";
import { listWaitingEndpoints, resumeEndpoints } from "../../../../src/steering/planning/delays.ts";
import { buildForcedTable, findForcedState } from "../../../../src/steering/planning/forced.ts";
import { decideForced } from "../../../../src/steering/planning/forced-order.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";
import { createGroups, getOrCreateSection } from "../../../../src/steering/rules/groups.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import { computeSiteLoads, indexSites } from "../../../../src/steering/rules/sites.ts";
import { computeGroupStrength } from "../../../../src/steering/rules/strength.ts";
import type { EndpointFact } from "../../../../src/steering/rules/ways.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";
import { foundOf } from "../../../support/steering/hosts.ts";
import { DOWN, endpoint, pool, pop, UP } from "./world.ts";

const V6 = ["2001:db8::1", "2001:db8::2"];
const addresses = (count: number) => Array.from({ length: count }, (_, i) => `192.0.2.${i + 10}`);

/** A host of weight 1 and capacity 100 beside an endpoint of weight 1. `facts` by the end of an id. */
function site(all: readonly string[], facts: Record<string, EndpointFact> = {}, minUpRatio = 0) {
  const cloud = endpoint("cloud", "x", { v4: null, host: "lb.test.", capacity: 100 });
  const written = { ...pool("p", [cloud, endpoint("own", "x", { capacity: 50 })]), minUpRatio };
  const index = indexEndpoints({
    pools: [expandHosts(written, () => foundOf(all))],
    pops: [pop("x")],
  });
  const table = createGroups(index);
  const group = table.groups[getOrCreateSection(table, "p", false, 16_000)!.whole]!;
  const known = index.endpoints.map(({ id }) => facts[id.split(/[@/]/).at(-1)!] ?? UP);
  const strength = computeGroupStrength(group, index, known, 0);
  const parts = (flag: number) =>
    strength.shares.flatMap(({ answers, part }) => (answers & flag && part ? [part] : []));
  return { index, groups: table.groups, strength, parts };
}
const sum = (parts: readonly number[]) => parts.reduce((all, one) => all + one, 0);

test("M1: members have the weight of their endpoint in each family, however many work", () => {
  for (let count = 2; count <= RAMP_STEPS; count += 1) {
    for (const facts of [{}, { "192.0.2.10": DOWN }, { "192.0.2.10": { ...UP, returnedAt: 0 } }]) {
      const { parts, strength } = site([...addresses(count), ...V6], facts);
      assert.deepEqual(
        [sum(parts(endpointFlags.V4)), parts(endpointFlags.V6)],
        [RAMP_STEPS, [8, 8]],
      );
      assert.deepEqual([strength.weight, strength.fullWeight], [2 * RAMP_STEPS, 2 * RAMP_STEPS]);
    }
  }
});

test("a host counts once for minUpRatio, load and capacity; an unprobed family is no trouble", () => {
  const unknown: EndpointFact = { ...UP, status: "unknown" };
  assert.equal(
    site([...addresses(1), ...V6], { [V6[0]!]: unknown, [V6[1]!]: unknown }).strength.troubled,
    false,
  );
  const { index, groups, strength } = site(
    addresses(3),
    { "192.0.2.10": DOWN, "192.0.2.11": DOWN },
    0.9,
  );
  assert.equal(strength.thin, false);
  assert.equal(site([], { cloud: DOWN }, 0.9).strength.thin, true);
  const loads = new Map([
    ["p/cloud", { load: 30, capacity: 0 }],
    ["p/own", { load: 5, capacity: 0 }],
  ]);
  const { load, capacity } = computeSiteLoads(
    indexSites(groups, index),
    groups,
    index,
    [strength],
    loads,
  );
  assert.deepEqual([load[0], capacity[0]], [35, 150]);
});

test("commands and delays of the written endpoint cover addresses that come later", (t) => {
  const text = CONFIG.replace("v4: 192.0.2.1", "host: lb.test")
    .replace("probes: [web]", "probes: [web]\n    manualResume: true")
    .replace("kind: tcp,", "kind: tcp, rise: 1,");
  const written = desiredState(createFolder(t).folder, text);
  const core = createCore();
  const resolve = (now: number, address: string, passed: boolean): string => {
    const pools = written.pools.map((one) => expandHosts(one, () => foundOf([address])));
    drive(core, { kind: "configured", now, state: { ...written, pools }, tableInForce: false });
    const outcomes = core.targets.targets.map(({ key }) => ({
      key,
      at: now,
      passed,
      rttMs: 1,
      reason: "",
    }));
    step(core, { kind: "probe-reported", now, outcomes });
    step(core, { kind: "tick", now });
    return core.verdicts[1]!.status;
  };
  assert.deepEqual(
    [resolve(1, "192.0.2.7", false), resolve(2, V6[0]!, true)],
    ["down", "draining"],
  );
  core.delays = resumeEndpoints(
    core.delays,
    listWaitingEndpoints(core, { scope: "endpoint", id: "web/fra1" }),
    3,
  );
  assert.equal(resolve(4, V6[0]!, true), "up");
  for (const subject of ["web/fra1", `web/fra1@${V6[0]}`]) {
    const order = { action: "drain", subject, forMs: null, reason: "", author: "" } as const;
    const decision = decideForced(core.desired, [], order, 0);
    assert.ok("states" in decision);
    assert.equal(
      findForcedState(buildForcedTable(core.desired, decision.states), core.endpoints.endpoints[1]!)
        ?.id,
      subject,
    );
  }
});

test("answers with the addresses of a host have its TTL, within the bounds of the policy", (t) => {
  const { folder } = createFolder(t);
  const ttlOf = (ttlSecs: number, policy: string): number => {
    const written = desiredState(
      folder,
      `pops: { fra: { latitude: 50, longitude: 8 } }
pools:
  cdn: { endpoints: { c: { pop: fra, host: lb.test } } }
  own: { endpoints: { o: { pop: fra, v4: 192.0.2.2 } } }
maps: { world: { default: EU } }
policies: { www: { map: world, ${policy} } }
zones: { plain.example: { file: plain.example.zone } }
`,
    );
    const state = expandPools(written, () => foundOf(addresses(2), { ttlSecs }));
    const core = createCore();
    drive(core, { kind: "configured", now: 0, state, tableInForce: false });
    return listPlans(core.policies.get("www")!.rows)[0]!.ttlSecs;
  };
  assert.deepEqual(
    [20, 90, 3600].map((ttlSecs) => ttlOf(ttlSecs, "pool: cdn")),
    [60, 90, 300],
  );
  assert.equal(ttlOf(20, "pool: cdn, ttlMinSecs: 0"), 20);
  assert.equal(ttlOf(20, "pools: [own, cdn]"), 300);
});
