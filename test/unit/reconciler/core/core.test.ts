// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlEffect } from "../../../../src/reconciler/core/effect.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import type { Outcome } from "../../../../src/steering/health/types.ts";
import { servingConfiguration } from "../../../../src/steering/planning/state.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import {
  CONFIG,
  createFolder,
  desiredState,
  drive,
  publications,
} from "../../../support/control.ts";
import { countryMmdb, zoneText } from "../../../support/daemon.ts";

const configured = (state: ReturnType<typeof desiredState>, now = 0, more = {}) =>
  ({ kind: "configured", now, state, tableInForce: false, ...more }) as const;

/** The same outcome for every target. */
function outcomes(core: ControlCore, passed: boolean, now: number): Outcome[] {
  return core.targets.targets.map(({ key }) => ({
    key,
    at: now,
    passed,
    rttMs: 1,
    reason: passed ? "" : "connection refused",
  }));
}

test("whole-changes: a configuration is published whole, when everything is compiled", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const asked = step(core, configured(desiredState(folder)));
  assert.deepEqual(asked.map((one) => one.kind).sort(), ["compile-map", "compile-zones", "probe"]);
  const effects = drive(createCore(), configured(desiredState(folder)));
  const [only, ...more] = publications(effects);
  assert.equal(more.length, 0);
  assert.equal(only!.put.length, 2);
  assert.deepEqual(only!.keep?.toSorted(), ["example.org.", "plain.example."]);
  assert.deepEqual(
    only!.steering!.policies.map((one) => one.policy),
    ["nearest"],
  );
});

test("a map is recompiled when the country of a POP that it names changes", (t) => {
  const { folder } = createFolder(t);
  const at = (country: string) =>
    desiredState(
      folder,
      CONFIG.replace("longitude: 8 }", `longitude: 8, country: ${country} }`).replace(
        "default: EU }",
        "default: EU, networks: { office: { prefixes: [10.0.0.0/8], location: fra } } }",
      ),
    );
  const core = createCore();
  const office = () => core.maps.get("world")!.regions.find(({ name }) => name === "net/office");
  drive(core, configured(at("FR")));
  assert.equal(office()!.location, "EU/FR");
  drive(core, configured(at("DE"), 1));
  assert.equal(office()!.location, "EU/DE");
});

test("a refused removal is retried, unless the zone is back", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, configured(desiredState(folder)));
  const less = desiredState(folder, CONFIG.replace(/ {2}plain\.example: .*\n/, ""));
  const removals = (state, now: number) =>
    publications(drive(core, configured(state, now), { refuse: () => true })).map(
      (one) => one.remove,
    );
  assert.deepEqual(removals(less, 1), [["plain.example."]]);
  assert.deepEqual(removals(less, 2), [["plain.example."]]);
  assert.deepEqual(removals(desiredState(folder), 3), [[]]);
});

test("refusal-visible: a refused publication stays visible and is not retried endlessly", (t) => {
  const { folder, write } = createFolder(t);
  const core = createCore();
  drive(core, configured(desiredState(folder)), { refuse: () => true });
  assert.equal(core.refusal.length, 1);
  assert.deepEqual(publications([...step(core, { kind: "tick", now: 1 })]), []);
  write("plain.example.zone", zoneText(3));
  drive(core, { kind: "files-changed", now: 2, zones: ["plain.example."], maps: [] });
  assert.equal(core.refusal.length, 0);
  assert.equal(core.steeringDirty, false);
});

test("a broken database at the first start leaves the rules of the map in force", (t) => {
  const { folder, write } = createFolder(t);
  write("country.mmdb", "this is no database");
  const core = createCore();
  const [only] = publications(drive(core, configured(desiredState(folder))));
  assert.equal(only!.put.length, 2);
  assert.deepEqual(
    core.maps.get("world")!.faults.map((one) => one.key),
    ["MAP_DATABASE_CORRUPT"],
  );
  write("country.mmdb", countryMmdb({ "44.0.0.0/9": "US", "2600::/12": "US" }));
  const changed = { kind: "files-changed", now: 1, zones: [], maps: ["world"] } as const;
  assert.equal(publications(drive(core, changed)).length, 1);
  assert.deepEqual(core.maps.get("world")!.faults, []);
});

test("unsteered-goes-on: a map that never compiled blocks only steered zones", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const effects = drive(core, configured(desiredState(folder)), { mapsFail: true });
  const [only, ...more] = publications(effects);
  assert.equal(more.length, 0);
  assert.deepEqual(
    only!.put.map((one) => one.serial),
    [2],
  );
  assert.equal(only!.steering, null);
  assert.deepEqual(publications([...step(core, { kind: "tick", now: 1 })]), []);
});

test("probe results become plans with the next tick, and notes give the reason", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, configured(desiredState(folder)));
  drive(core, { kind: "probe-reported", now: 100, outcomes: outcomes(core, true, 100) });
  assert.ok(drive(core, { kind: "tick", now: 200 }).some((one) => one.kind === "write-plans"));
  assert.deepEqual(drive(core, { kind: "tick", now: 300 }), []);
  for (let now = 400; now < 700; now += 100) {
    drive(core, { kind: "probe-reported", now, outcomes: outcomes(core, false, now) });
  }
  const effects = drive(core, { kind: "tick", now: 800 });
  const notes = effects.flatMap((one) => (one.kind === "note" ? one.notes : []));
  const fra = notes.find((one) => one.name === "web/fra1")!;
  assert.deepEqual([fra.from, fra.to, fra.reason], ["up", "down", "connection refused"]);
  assert.ok(effects.some((one) => one.kind === "write-plans"));
});

test("first-round: the first endpoint that is up at a start does not get all clients", (t) => {
  const core = createCore();
  drive(core, configured(desiredState(createFolder(t).folder)));
  const steeredBy = ({ planned }: ControlCore) => planned.verdicts.map(({ status }) => status);
  const rows = () =>
    [...core.policies.values()].flatMap((one) => listPlans(one.rows).map((row) => row.entries));
  const before = rows();
  const [first, second] = outcomes(core, true, 50);
  drive(core, { kind: "probe-reported", now: 50, outcomes: [second!] });
  drive(core, { kind: "tick", now: 250 });
  assert.deepEqual(rows(), before);
  assert.deepEqual(steeredBy(core), ["unknown", "unknown"]);
  drive(core, { kind: "probe-reported", now: 300, outcomes: [first!] });
  drive(core, { kind: "tick", now: 500 });
  assert.deepEqual(steeredBy(core), ["up", "up"]);

  // What never answers is not waited for.
  const other = createCore();
  drive(other, configured(desiredState(createFolder(t).folder)));
  drive(other, { kind: "probe-reported", now: 50, outcomes: [second!] });
  drive(other, { kind: "tick", now: 6000 });
  assert.deepEqual(steeredBy(other), ["unknown", "up"]);
});

test("saved-table-follows: a saved table follows verdicts while everything else is still compiled", (t) => {
  const { folder } = createFolder(t);
  const first = createCore();
  drive(first, configured(desiredState(folder)));
  const saved = {
    state: desiredState(folder),
    regions: new Map([["world", first.maps.get("world")!.regions]]),
  };
  const policiesInForce = ["nearest"];
  const more = { tableInForce: true, policiesInForce, saved };
  for (const text of [CONFIG, CONFIG.replace("longitude: -77", "longitude: -78")]) {
    const core = createCore();
    // Compilation is asked for and never reported.
    step(core, configured(desiredState(folder, text), 0, more));
    assert.deepEqual(publications([...step(core, { kind: "tick", now: 1 })]), [], "outcomes-first");
    const fails = [...core.probed.keys()].map((key, i) => {
      return { key, at: 2, passed: i > 0, rttMs: 1, reason: "refused" };
    });
    step(core, { kind: "probe-reported", now: 2, outcomes: fails });
    const effects = drive(core, { kind: "tick", now: 3 });
    assert.deepEqual(publications(effects), []);
    assert.ok(effects.some(({ kind }) => kind === "write-plans"));
    assert.equal(servingConfiguration(core).desired.pops[1]!.longitude, -77);
    assert.ok(core.steeringDirty);
    const passes = fails.map((one) => ({ ...one, at: 4, passed: true }));
    for (let n = 0; n < 9; n += 1) {
      step(core, { kind: "probe-reported", now: 4, outcomes: passes });
    }
    assert.ok(drive(core, { kind: "tick", now: 5 }).some(({ kind }) => kind === "write-plans"));
  }
});

test("an endpoint that is down stays so under another name and with another probe", (t) => {
  const { folder } = createFolder(t);
  const text = CONFIG.replace("kind: tcp,", "kind: http, path: /a,");
  const core = createCore();
  drive(core, configured(desiredState(folder, text)));
  const [first, second] = outcomes(core, false, 1);
  step(core, { kind: "probe-reported", now: 1, outcomes: [first!, { ...second!, passed: true }] });
  drive(core, { kind: "tick", now: 2 });
  const edited = text.replace("/a,", "/b,").replace("fra1", "fra01");
  drive(core, configured(desiredState(folder, edited), 3));
  assert.equal(core.verdicts[0]!.status, "down");
  step(core, { kind: "probe-reported", now: 4, outcomes: outcomes(core, true, 4) });
  drive(core, { kind: "tick", now: 5 });
  assert.equal(core.verdicts[0]!.status, "up");
});

test("plans-keep-numbers: plans in force keep their endpoint numbers until the next publication", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, configured(desiredState(folder)));
  drive(core, { kind: "probe-reported", now: 100, outcomes: outcomes(core, true, 100) });
  drive(core, { kind: "tick", now: 200 });
  const before = listPlans(core.policies.get("nearest")!.rows);
  const pool = "  alpha: { endpoints: { x: { pop: iad, v4: 203.0.113.7 } } }\n";
  const renumbered = CONFIG.replace("pools:\n", `pools:\n${pool}`);
  // Compilation is asked for and never reported: ticks go on with the old plans.
  const state = desiredState(
    folder,
    renumbered.replace("granularity: country", "granularity: continent"),
  );
  step(core, configured(state, 300));
  assert.notEqual(core.planned.endpoints, core.endpoints);
  const effects = step(core, { kind: "tick", now: 400 });
  assert.deepEqual(
    effects.filter((one) => one.kind === "write-plans"),
    [],
  );
  assert.deepEqual(listPlans(core.policies.get("nearest")!.rows), before);
});

test("an edited probe keeps its health status until its first result", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const edit = (ms: number) => CONFIG.replace("timeoutMs: 500", `timeoutMs: ${ms}`);
  const statuses = () => core.verdicts.map(({ status }) => status);
  drive(core, configured(desiredState(folder, CONFIG.replace("    probes: [web]\n", ""))));
  assert.deepEqual(statuses(), ["up", "up"]);
  drive(core, configured(desiredState(folder), 50));
  assert.deepEqual(statuses(), ["up", "up"], "a probe that is added takes nobody out of service");

  const mixed = (now: number) =>
    outcomes(core, true, now).map((one, i) => (i === 0 ? { ...one, passed: false } : one));
  drive(core, { kind: "probe-reported", now: 100, outcomes: mixed(100) });
  drive(core, { kind: "tick", now: 200 });
  assert.deepEqual(statuses(), ["down", "up"]);
  drive(core, configured(desiredState(folder, edit(400)), 300));
  drive(core, configured(desiredState(folder, edit(300)), 310));
  drive(core, { kind: "tick", now: 400 });
  assert.deepEqual(statuses(), ["down", "up"]);
  const healed = outcomes(core, true, 500);
  drive(core, { kind: "probe-reported", now: 500, outcomes: healed });
  drive(core, { kind: "tick", now: 600 });
  assert.deepEqual(statuses(), ["up", "up"]);
});

test("outcomes-first: with a table in force, new plans wait for the first outcomes", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const slow = desiredState(folder, CONFIG.replace("timeoutMs: 500", "timeoutMs: 2900"));
  const withSteering = (effects: readonly ControlEffect[]) =>
    publications(effects).filter((one) => one.steering !== null).length;
  assert.equal(withSteering(drive(core, configured(slow, 0, { tableInForce: true }))), 0);
  const late = createCore();
  drive(late, configured(slow, 0, { tableInForce: true }));
  drive(core, { kind: "probe-reported", now: 10, outcomes: outcomes(core, true, 10) });
  assert.equal(withSteering(drive(core, { kind: "tick", now: 20 })), 1);
  // Three tries of 2.9 s are longer than anybody should wait for a changed policy.
  assert.equal(withSteering(drive(late, { kind: "tick", now: 4999 })), 0);
  assert.equal(withSteering(drive(late, { kind: "tick", now: 5000 })), 1);
  // On a busy machine a follower reads its saved table of health later than that.
  for (const isAnswered of [false, true]) {
    const follower = createCore();
    const tick = (now: number) => withSteering(drive(follower, { kind: "tick", now }));
    drive(follower, { kind: "followed", now: 0, followed: null });
    drive(follower, configured(slow, 0, { tableInForce: true }));
    assert.deepEqual([tick(5000), tick(10_001)], [0, 0], "its own probes have only just begun");
    const passed = isAnswered ? outcomes(follower, true, 10_010) : [];
    drive(follower, { kind: "probe-reported", now: 10_010, outcomes: passed });
    assert.deepEqual([tick(10_020), tick(15_001)], isAnswered ? [1, 0] : [0, 1]);
  }
  // A prober that cannot ask will not say more by waiting.
  const mute = createCore();
  drive(mute, configured(slow, 0, { tableInForce: true }));
  const unasked = outcomes(mute, false, 10).map((one) => ({ ...one, abstained: true }));
  drive(mute, { kind: "probe-reported", now: 10, outcomes: unasked });
  assert.equal(withSteering(drive(mute, { kind: "tick", now: 20 })), 1);
});

test("outcomes-first: meanwhile zones are published, unless they name a policy that is not in force", (t) => {
  const { folder, write } = createFolder(t);
  const serials = (effects: readonly ControlEffect[]) =>
    publications(effects).map(({ put, steering }) => [put.map((one) => one.serial), steering]);
  const state = desiredState(folder);
  const bare = createCore();
  const first = drive(bare, configured(state, 0, { tableInForce: true }));
  assert.deepEqual(serials(first), [[[2], null]]);

  const core = createCore();
  const inForce = { tableInForce: true, policiesInForce: ["nearest"], revisionInForce: 40 };
  assert.deepEqual(serials(drive(core, configured(state, 0, inForce))), [[[1, 2], null]]);
  assert.equal(core.revision, 41);
  write("example.org.zone", zoneText(5));
  const changed = { kind: "files-changed", now: 1, zones: ["example.org."], maps: [] } as const;
  assert.deepEqual(serials(drive(core, changed)), [[[5], null]]);
  assert.equal(core.steeringDirty, true);
});

test("one-publication: results of one turn are published together, and a stream once per 50 ms", (t) => {
  const { folder } = createFolder(t);
  const names = Array.from({ length: 200 }, (_, i) => `z${i}.example`);
  const rows = names.map((name) => `  ${name}: { file: plain.example.zone }`).join("\n");
  const core = createCore();
  drive(core, configured(desiredState(folder, "zones: {}\n")));
  const { revision } = core;
  step(core, configured(desiredState(folder, `zones:\n${rows}\n`)));
  const zone = core.zones.get("z0.example.")!.zone;
  const { built } = compileZone({ ...zone, known: null });
  let left = names.map((name) => `${name}.`);
  /** So many results at `now`, then what the end of the turn leads to. */
  const turn = (count: number, now: number) => {
    const effects = left.slice(0, count).flatMap((apex) => {
      const wire = nameFromText(apex)!;
      const result = { apex, built: { ...built!, apex: wire }, faults: [] };
      return step(core, { kind: "zone-compiled", now, ...result });
    });
    left = left.slice(count);
    assert.deepEqual(publications(effects), []);
    return effects.filter((one) => one.kind === "call-again").map((one) => one.afterMs);
  };
  const end = (now: number) => {
    const effects = step(core, { kind: "turn-ended", now });
    const [only] = publications(effects);
    if (only !== undefined) step(core, { kind: "publication-done", now, faults: [] });
    const again = effects.find((one) => one.kind === "call-again");
    return only === undefined ? `after ${again?.afterMs} ms` : only.put.length;
  };
  assert.deepEqual(turn(100, 1000), [0]);
  assert.equal(end(1000), 100);
  assert.deepEqual(turn(50, 1010), [0]);
  assert.equal(end(1010), "after 40 ms");
  assert.deepEqual(turn(40, 1030), []);
  assert.equal(end(1050), 90);
  // The last ones have nothing to wait for.
  assert.deepEqual(turn(10, 1060), [0]);
  assert.equal(end(1060), 10);
  assert.equal(core.revision, revision + 3);
});

test("the serial shown is the one served, and touching a file does not change the revision", (t) => {
  const { folder, write } = createFolder(t);
  const core = createCore();
  drive(core, configured(desiredState(folder)));
  const changed = { kind: "files-changed", now: 1, zones: ["plain.example."], maps: [] } as const;
  write("plain.example.zone", zoneText(3));
  drive(core, changed, { refuse: () => true });
  assert.equal(core.zones.get("plain.example.")!.serial, 2);
  const { revision } = core;
  step(core, { kind: "turn-ended", now: 2 });
  step(core, { kind: "publication-done", now: 2, faults: [], unchanged: true });
  assert.equal(core.revision, revision);
  assert.equal(core.zones.get("plain.example.")!.serial, 3);
});

test("removed zones are noted", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, configured(desiredState(folder)));
  const less = CONFIG.replace(/ {2}plain\.example: .*\n/, "");
  const effects = drive(core, configured(desiredState(folder, less), 1));
  const notes = effects.flatMap((one) => (one.kind === "note" ? one.notes : []));
  const note = notes.find((one) => one.subject === "configuration")!;
  assert.deepEqual([note.from, note.to], ["2 zones", "1 removed"]);
});

test("probe-what-serves: active steering is still probed while new steering waits or is refused", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const withPool = (text: string) => CONFIG.replace(/pools:\n {2}web:/, `pools:\n  ${text}:`);
  const other = desiredState(
    folder,
    withPool("other").replace("pool: web", "pool: other").replace("192.0.2.1 ", "192.0.2.9 "),
  );
  const asked = (effects: readonly ControlEffect[]) =>
    effects.flatMap((one) => (one.kind === "probe" ? one.targets.map((each) => each.address) : []));
  const turned = (passed: boolean, from: number) => {
    for (let now = from; now < from + 300; now += 100) {
      // Only what the prober was asked for can be known.
      const all = [...core.probed.keys()].map((key) => ({ key, at: now, passed, rttMs: 1 }));
      const reported = all.map((one) => ({ ...one, reason: passed ? "" : "refused" }));
      drive(core, { kind: "probe-reported", now, outcomes: reported });
    }
    return drive(core, { kind: "tick", now: from + 400 });
  };
  drive(core, configured(desiredState(folder)));
  turned(true, 100);

  const refused = drive(core, configured(other, 1000), { refuse: () => true });
  assert.deepEqual(asked(refused).sort(), ["192.0.2.1", "192.0.2.9", "198.51.100.1"]);
  assert.deepEqual([...servingConfiguration(core).endpoints.at.keys()], ["web/fra1", "web/iad1"]);
  const effects = turned(false, 1100);
  assert.ok(effects.some((one) => one.kind === "write-plans"));
  const notes = effects.flatMap((one) => (one.kind === "note" ? one.notes : []));
  assert.equal(notes.find((one) => one.name === "web/fra1")?.to, "down");

  // Back to what serves: nothing of it was forgotten, and the others are not asked any more.
  const back = drive(core, configured(desiredState(folder), 2000), { refuse: () => true });
  assert.deepEqual(asked(back).sort(), ["192.0.2.1", "198.51.100.1"]);
  assert.deepEqual(
    core.verdicts.map(({ status }) => status),
    ["down", "down"],
  );
  // Once the others serve, what served before is let go.
  const taken = drive(core, configured(other, 3000));
  assert.deepEqual(asked(taken).slice(-2).sort(), ["192.0.2.9", "198.51.100.1"]);
  assert.equal(core.serving, null);
});

test("a map of the saved table is not replaced by its rules alone when its database is gone", (t) => {
  const { folder, write } = createFolder(t);
  write("country.mmdb", "this is no database");
  const inForce = { tableInForce: true, policiesInForce: ["nearest"], revisionInForce: 3 };
  const core = createCore();
  const first = drive(core, configured(desiredState(folder), 0, inForce));
  const later = drive(core, { kind: "tick", now: 60_000 });
  assert.ok(publications([...first, ...later]).every((one) => one.steering === null));
  assert.equal(core.maps.get("world")!.built, null);
  write("country.mmdb", countryMmdb({ "44.0.0.0/9": "US", "2600::/12": "US" }));
  const mended = { kind: "files-changed", now: 60_001, zones: [], maps: ["world"] } as const;
  assert.ok(publications(drive(core, mended)).some((one) => one.steering !== null));
});
