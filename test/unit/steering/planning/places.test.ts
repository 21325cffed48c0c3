// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import fc from "fast-check";
import { endpointFlags } from "../../../../src/base/layout/table.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlEffect } from "../../../../src/reconciler/core/effect.ts";
import { findTargetList } from "../../../../src/steering/health/agree.ts";
import { listRegionalOutages } from "../../../../src/steering/health/endpoint-status.ts";
import type { ForcedState } from "../../../../src/steering/health/verdict.ts";
import { listPlaceWarnings } from "../../../../src/steering/planning/places.ts";
import { previewForced } from "../../../../src/steering/planning/preview.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import { createPlanner } from "../../../../src/steering/rules/planner.ts";
import { listPolicyDestinations } from "../../../support/steering/destinations.ts";
import "../../../support/seeded.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

const SPEAKERS: Readonly<Record<string, readonly string[]>> = {
  ns1: ["EU"],
  ns2: ["EU"],
  ns3: ["NA"],
  ns4: ["NA"],
  ns5: ["NA"],
};

/**
 * The core of ns1 in a cluster of five. `see` says which POPs, endpoints or addresses each server finds down, and gives where the
 * regions EU and NA/US go.
 */
function createWorld(t: TestContext, text = CONFIG) {
  const core = createCore();
  const state = desiredState(createFolder(t).folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const namesOf = new Map(
    core.endpoints.endpoints.flatMap(({ endpoint: { id, v4, v6 }, pop }) =>
      [v4, v6].map((address) => [address, [pop.id, id, address]]),
    ),
  );
  let now = 0;
  const lines: string[] = [];
  const note = (effects: readonly ControlEffect[]): void => {
    for (const effect of effects) {
      if (effect.kind !== "note") continue;
      for (const { name, from, to, reason } of effect.notes)
        lines.push(`${name}: ${from} → ${to} (${reason})`);
    }
  };
  const see = (down: Readonly<Record<string, readonly string[]>>) => {
    lines.length = 0;
    const { keys, digest } = findTargetList(core.probed);
    const isDown = (server: string, key: string): boolean => {
      const { address } = core.probed.get(key)!;
      return (down[server] ?? []).some((one) => namesOf.get(address)!.includes(one));
    };
    // As many rounds as it takes to bring an endpoint back.
    for (let round = 0; round < 4; round += 1) {
      now += 10;
      const outcomes = keys.map((key) => {
        return { key, at: now, passed: !isDown("ns1", key), rttMs: 1, reason: "no answer" };
      });
      step(core, { kind: "probe-reported", now, outcomes });
    }
    const reports = ["ns2", "ns3", "ns4", "ns5"].flatMap((name) => {
      if (down[name]?.includes("itself")) return [];
      const statuses = keys.map((key) => (isDown(name, key) ? "d" : "u")).join("");
      return [{ digest, statuses, name, speaksFor: SPEAKERS[name]! }];
    });
    const own = { name: "ns1", speaksFor: SPEAKERS.ns1! };
    note(step(core, { kind: "vantages", now, vantages: { servers: 5, reports, ...own } }));
    return popsOf();
  };
  const popsOf = () => {
    const { structure } = core.policies.get("nearest")!;
    const rows = listPlans(core.policies.get("nearest")!.rows);
    const { groups } = core.planned;
    return Object.fromEntries(
      structure.regions.map(({ location }, i) => [
        location,
        rows[i]!.entries.map(({ group }) => groups[group]!.pop?.id ?? "all").join(),
      ]),
    );
  };
  return { core, see, lines, now: () => now };
}

test("a POP that is down for one region is left out there, and all others keep it", (t) => {
  const { core, see, lines, now } = createWorld(t);
  assert.deepEqual(see({}), { EU: "fra", "NA/US": "iad" });
  assert.deepEqual(see({ ns1: ["fra"], ns2: ["fra"] }), { EU: "iad", "NA/US": "iad" });
  const [fra] = core.verdicts;
  assert.deepEqual(listRegionalOutages(fra!), [{ region: "EU", servers: ["ns1", "ns2"] }]);
  assert.deepEqual(lines, [
    "web/fra1: up → down for EU (down for EU (seen by ns1, ns2))",
    "fra: up → down for EU (down for EU (seen by ns1, ns2))",
    "nearest: normal → degraded (1 of 2 regions: web/fra1 degraded: down for EU (seen by ns1, ns2))",
  ]);
  const [europe] = listPolicyDestinations(core, "nearest")!.filter(({ why }) => why === "failover");
  assert.equal(europe?.detail, "fra is down for these clients");
  // A command that would take the other one away says so.
  const drain: ForcedState = {
    ...{ scope: "pop", id: "iad", state: "down", source: "verb", author: "", reason: "" },
    ...{ since: 0, until: null },
  };
  const { moves } = previewForced(core, [drain], now());
  assert.deepEqual(
    moves.map(({ regions, from, to }) => [regions.length, from, to]),
    [[2, ["iad"], ["fra"]]],
  );
  const { lastLiving } = previewForced(core, [{ ...drain, state: "draining" }], now());
  assert.deepEqual(
    lastLiving.map(({ why }) => why),
    ["with this change, the clients of 1 region get only draining endpoints"],
  );
  // Those who would have to go there if iad failed still can.
  assert.deepEqual(see({ ns1: ["fra"], ns2: ["fra"], ns3: ["iad"], ns4: ["iad"], ns5: ["iad"] }), {
    EU: "iad",
    "NA/US": "fra",
  });
  assert.deepEqual(see({}), { EU: "fra", "NA/US": "iad" });
});

test("the majority of all does not take a POP away from a region whose servers find it up", (t) => {
  const { core, see } = createWorld(t);
  see({});
  const na = { ns3: ["fra"], ns4: ["fra"], ns5: ["fra"] };
  assert.deepEqual(see(na), { EU: "fra", "NA/US": "iad" });
  assert.deepEqual(listRegionalOutages(core.verdicts[0]!), [
    { region: "NA", servers: ["ns3", "ns4", "ns5"] },
    { region: "default", servers: [] },
  ]);
  // The regions of the others would not be sent there either.
  assert.deepEqual(see({ ...na, ns1: ["iad"], ns2: ["iad"] }), { EU: "fra", "NA/US": "iad" });
  assert.deepEqual(see({ ...na, ns1: ["fra"], ns2: ["fra"] }), { EU: "iad", "NA/US": "iad" });
  assert.equal(core.verdicts[0]!.status, "down");
});

test("a regional failure never removes a region's last POP, and clients move once another works", (t) => {
  const { see, core } = createWorld(t);
  see({});
  const all = { ns3: ["iad"], ns4: ["iad"], ns5: ["iad"] };
  assert.deepEqual(see({ ...all, ns1: ["iad", "fra"], ns2: ["iad", "fra"] }), {
    EU: "fra",
    "NA/US": "fra",
  });
  const rows = listPlans(core.policies.get("nearest")!.rows);
  assert.ok(rows.every(({ ttlSecs }) => ttlSecs === 60));
  // It has been away for everybody, and so it starts slowly where another POP can help.
  const back = see({ ns1: ["fra"], ns2: ["fra"] });
  assert.deepEqual(back, { EU: "iad", "NA/US": "iad,fra" });
});

test("a region with a single server is a warning", (t) => {
  const { see, core } = createWorld(t);
  assert.deepEqual(listPlaceWarnings(core), []);
  see({});
  assert.deepEqual(listPlaceWarnings(core), []);
  see({ ns2: ["itself"] });
  assert.deepEqual(listPlaceWarnings(core), [
    "only one server reports health for EU (node.cluster.speaksFor), but two are needed, so the cluster-wide health applies there",
  ]);
});

test("a server without reports from others keeps the last statuses of regions", (t) => {
  const { see } = createWorld(t);
  see({});
  const eu = { ns1: ["fra"], ns2: ["fra"] };
  see(eu);
  const silent = { ns2: ["itself"], ns3: ["itself"], ns4: ["itself"], ns5: ["itself"] };
  assert.deepEqual(see(silent), { EU: "iad", "NA/US": "iad" });
  assert.deepEqual(see({}), { EU: "fra", "NA/US": "iad" });
});

test("P1: one machine of several is out by the common status, for all regions or for none", (t) => {
  const two = CONFIG.replace("      iad1:", "      fra2: { pop: fra, v4: 192.0.2.2 }\n      iad1:");
  const { see, core } = createWorld(t, two);
  const fra2 = () => core.verdicts[core.endpoints.at.get("web/fra2")!]!;
  see({});
  assert.deepEqual(see({ ns1: ["fra2"], ns2: ["fra2"] }), { EU: "fra", "NA/US": "iad" });
  assert.equal(fra2().v4, "up");
  assert.deepEqual(see({ ns3: ["fra2"], ns4: ["fra2"], ns5: ["fra2"] }).EU, "fra");
  assert.equal(fra2().v4, "down");
});

test("P3: a pool with delays goes by the common status", (t) => {
  const slow = CONFIG.replace("    probes: [web]", "    probes: [web]\n    failoverDelaySecs: 60");
  const { see } = createWorld(t, slow);
  see({});
  assert.deepEqual(see({ ns1: ["fra"], ns2: ["fra"] }), { EU: "fra", "NA/US": "iad" });
});

test("a pool that is shared by weight goes on with its other POPs", (t) => {
  const weighted = CONFIG.replace("order: nearest", "order: weight");
  const { see } = createWorld(t, weighted);
  assert.deepEqual(see({}), { EU: "all", "NA/US": "all" });
  assert.deepEqual(see({ ns1: ["fra"], ns2: ["fra"] }), { EU: "iad", "NA/US": "all" });
  assert.deepEqual(see({}), { EU: "all", "NA/US": "all" });
});

test("policies that compare latencies or share clients also omit a POP that is down for a region", (t) => {
  for (const preset of ["fastest", "spread"]) {
    const scored = CONFIG.replace("order: nearest", `preset: ${preset}`);
    const { see, core } = createWorld(t, scored);
    const before = see({});
    assert.match(before["EU"]!, /fra/, preset);
    assert.deepEqual(see({ ns1: ["fra"], ns2: ["fra"] }), { ...before, EU: "iad" }, preset);
    assert.ok(core.policies.get("nearest")!.moved !== null, "they are shared by scores");
    // It is not the nearest, and the plan has not looked at it.
    assert.deepEqual(see({ ns1: ["iad"], ns2: ["iad"] }), { ...before, EU: "fra" }, preset);
    assert.deepEqual(see({}), before, preset);
  }
});

test("a region that loses a POP gets the degraded TTL, however POPs are chosen", (t) => {
  // The second region is EU.
  for (const by of ["order: nearest", "order: weight", "preset: spread"]) {
    const { see, core } = createWorld(t, CONFIG.replace("order: nearest", by));
    const ttls = () => listPlans(core.policies.get("nearest")!.rows).map(({ ttlSecs }) => ttlSecs);
    see({});
    const [normal] = ttls();
    see({ ns1: ["fra"], ns2: ["fra"] });
    assert.deepEqual(ttls(), [normal, 60], by);
  }
});

/** Three POPs, of which two have IPv6, and one has two machines. */
const MANY = CONFIG.replace(
  "      iad1:",
  '      fra2: { pop: fra, v4: 192.0.2.2 }\n      lhr1: { pop: lhr, v4: 203.0.113.1, v6: "2001:db8::1" }\n      iad1:',
)
  .replace("v4: 198.51.100.1 ", 'v4: 198.51.100.1, v6: "2001:db8::2" ')
  .replace("  iad: {", "  lhr: { latitude: 51, longitude: 0 }\n  iad: {");

test("an address family that fails for a region moves only its own clients", (t) => {
  const dual = CONFIG.replace("v4: 192.0.2.1 ", 'v4: 192.0.2.1, v6: "2001:db8::1" ').replace(
    "v4: 198.51.100.1 ",
    'v4: 198.51.100.1, v6: "2001:db8::2" ',
  );
  const { see, core } = createWorld(t, dual);
  see({});
  see({ ns1: ["2001:db8::1"], ns2: ["2001:db8::1"] });
  const { structure } = core.policies.get("nearest")!;
  const rows = listPlans(core.policies.get("nearest")!.rows);
  const eu = rows[structure.regions.findIndex(({ location }) => location === "EU")]!;
  const pops = eu.entries.map(({ group, families }) => [
    core.planned.groups[group]!.pop!.id,
    families,
  ]);
  assert.deepEqual(pops, [
    ["fra", endpointFlags.V4],
    ["iad", endpointFlags.V6],
  ]);
});

test("a family that is down for a region everywhere goes where it works again", (t) => {
  const { see, core } = createWorld(t, MANY);
  const placesOfEu = () => {
    const { structure } = core.policies.get("nearest")!;
    const rows = listPlans(core.policies.get("nearest")!.rows);
    const eu = rows[structure.regions.findIndex(({ location }) => location === "EU")]!;
    return eu.entries.map((one) => [core.planned.groups[one.group]!.pop!.id, one.families]);
  };
  see({});
  const [lhr, iad] = ["2001:db8::1", "2001:db8::2"];
  const eu = ["fra", lhr, iad];
  see({ ns1: eu, ns2: eu, ns3: [iad], ns4: [iad], ns5: [iad] });
  assert.deepEqual(placesOfEu(), [["lhr", endpointFlags.V4 | endpointFlags.V6]]);
  see({ ns1: ["fra", lhr], ns2: ["fra", lhr] });
  assert.deepEqual(placesOfEu(), [
    ["lhr", endpointFlags.V4],
    ["iad", endpointFlags.V6],
  ]);
});

test("for any votes in any order, every region has a POP and the rows are up to date", (t) => {
  const subjects = ["fra", "fra2", "lhr", "iad", "2001:db8::1", "2001:db8::2"];
  // One change after the other: what has nothing to do with it must not be what brings rows up to date.
  const change = fc.record({
    who: fc.constantFrom(["ns1", "ns2"], ["ns3", "ns4", "ns5"], Object.keys(SPEAKERS), ["ns5"]),
    what: fc.constantFrom(...subjects, "itself"),
  });
  const { see, core, now } = createWorld(t, MANY);
  fc.assert(
    fc.property(fc.array(change, { minLength: 20, maxLength: 40 }), (changes) => {
      const down = new Map(Object.keys(SPEAKERS).map((name) => [name, new Set<string>()]));
      see({});
      for (const { who, what } of changes) {
        for (const set of who.map((name) => down.get(name)!)) {
          if (!set.delete(what)) set.add(what);
        }
        see(Object.fromEntries([...down].map(([name, set]) => [name, [...set]])));
        const { structure } = core.policies.get("nearest")!;
        const rows = listPlans(core.policies.get("nearest")!.rows);
        const planOf = createPlanner(structure, core.planned.strengths, now());
        rows.forEach((row, region) => {
          const fresh = planOf(region);
          assert.deepEqual([row.entries, row.ttlSecs], [fresh.entries, fresh.ttlSecs]);
          assert.ok(row.entries.length > 0);
        });
      }
    }),
    { numRuns: 30 },
  );
});
