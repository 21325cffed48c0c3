// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlEffect } from "../../../../src/reconciler/core/effect.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import type { Figure } from "../../../../src/steering/health/types.ts";
import type { ForcedState } from "../../../../src/steering/health/verdict.ts";
import { describeEndpointLoad, NOTES_MAX } from "../../../../src/steering/planning/loads.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

const LOADS = "loads: { agent: { load: requests } }\npools:";
const TEXT = CONFIG.replace("pools:", LOADS)
  .replace("probes: [web]", "probes: [web]\n    load: agent")
  .replace("v4: 192.0.2.1 }", "v4: 192.0.2.1, capacity: 500 }");

function configured(t: TestContext, text = TEXT) {
  const { folder } = createFolder(t);
  const core = createCore();
  const configure = (next: string, now: number) => {
    const state = desiredState(folder, next);
    return drive(core, { kind: "configured", now, state, tableInForce: false });
  };
  return { core, configure, effects: configure(text, 0) };
}

/** Every endpoint reports the same, or nothing if that is a text that begins with `!`. */
function report(core: ControlCore, load: Figure, now: number) {
  const isFailure = typeof load === "string" && load.startsWith("!");
  const figures = isFailure ? null : { load, capacity: null, ageMs: null, draining: false };
  const readings = [...core.loadTable.plan.targets.keys()].map((key) => {
    return { key, at: now, figures, reason: isFailure ? load.slice(1) : "" };
  });
  return notes(step(core, { kind: "load-reported", now, readings }));
}

const tick = (core: ControlCore, now: number) => notes(step(core, { kind: "tick", now }));

function notes(effects: readonly ControlEffect[]) {
  const all = effects.flatMap((one) => (one.kind === "note" ? one.notes : []));
  return all
    .filter(({ subject }) => subject === "load")
    .map(({ name, from, to, reason }) => `${name}: ${from} to ${to}, ${reason}`);
}

test("endpoints are polled for their load alongside the probes", (t) => {
  const { effects, core } = configured(t);
  const asked = effects.flatMap((one) => (one.kind === "probe" ? [one.targets] : [])).at(-1)!;
  assert.deepEqual(
    asked.map(({ address, port, load }) => [address, port, load?.load]),
    [
      ["192.0.2.1", 80, undefined],
      ["198.51.100.1", 80, undefined],
      ["192.0.2.1", 8080, "requests"],
      ["198.51.100.1", 8080, "requests"],
    ],
  );
  assert.equal(core.tracks.size, 2);
});

test("known loads are in `loads`, with the capacity of the configuration; unknown ones are not", (t) => {
  const { core } = configured(t);
  const { loads } = core;
  assert.equal(loads.size, 0);
  assert.deepEqual(report(core, 40, 1000), []);
  assert.deepEqual(Object.fromEntries(loads), {
    "web/fra1": { load: 40, capacity: 500 },
    "web/iad1": { load: 40, capacity: 0 },
  });
  report(core, "busy", 6000);
  assert.equal(loads.size, 2);
  assert.equal(describeEndpointLoad(core.loadTable, "web/fra1")!.refusal!.cause, "invalid");
  tick(core, 16_000);
  assert.equal(loads.size, 2);
  tick(core, 16_001);
  assert.equal(loads.size, 0);
  assert.equal(core.loads, loads);
});

test("reports that stop, are refused and come back are noted once", (t) => {
  const { core } = configured(t);
  report(core, 40, 1000);
  assert.deepEqual(report(core, "!status 500", 6000), []);
  assert.deepEqual(tick(core, 16_001), [
    "web/fra1: known to unknown, status 500",
    "web/iad1: known to unknown, status 500",
  ]);
  assert.deepEqual(tick(core, 20_000), []);
  assert.deepEqual(report(core, -1, 21_000), []);
  assert.deepEqual(report(core, 40, 26_000), [
    "web/fra1: unknown to known, its reports are accepted",
    "web/iad1: unknown to known, its reports are accepted",
  ]);
  // One that never worked is said as well.
  const other = configured(t).core;
  report(other, null, 1000);
  assert.deepEqual(
    tick(other, 15_001)[0],
    "web/fra1: waiting to unknown, the report has no requests",
  );
});

test("the first of many changes in a minute are noted, and then only their number", (t) => {
  const many = Array.from({ length: 50 }, (_, i) => `      e${i}: { pop: fra, v4: 10.0.0.${i} }`);
  const { core } = configured(
    t,
    TEXT.replace("    endpoints:", `    endpoints:\n${many.join("\n")}`),
  );
  report(core, "!status 500", 1000);
  const first = tick(core, 15_001);
  assert.equal(first.length, NOTES_MAX);
  assert.deepEqual(tick(core, 75_000), []);
  assert.deepEqual(tick(core, 75_001), [
    "endpoints:  to 32 more changes, too many loads became known or unknown within a minute to list them all",
  ]);
  assert.deepEqual(tick(core, 200_000), []);
  assert.equal(report(core, 1, 200_001).length, NOTES_MAX);
});

test("a reload keeps the loads of unchanged requests, and forgets the others", (t) => {
  const { core, configure } = configured(t);
  report(core, 40, 1000);
  configure(TEXT.replace("capacity: 500", "capacity: 900"), 2000);
  assert.deepEqual(core.loads.get("web/fra1"), { load: 40, capacity: 900 });
  configure(TEXT.replace("load: requests", "load: connections"), 3000);
  assert.equal(core.loads.size, 0);
  configure(CONFIG, 4000);
  assert.equal(core.loadTable.tracks.size, 0);
  assert.equal(describeEndpointLoad(core.loadTable, "web/fra1"), null);
});

test("an endpoint without an address is reported", (t) => {
  const pool = "  cdn: { load: agent, endpoints: { a: { pop: fra, target: cdn.example } } }";
  const { core } = configured(t, TEXT.replace("pools:", `pools:\n${pool}`));
  assert.deepEqual(describeEndpointLoad(core.loadTable, "cdn/a"), {
    fact: null,
    refusal: { cause: "unanswered", reason: "the endpoint has no address: add probeAddress" },
  });
});

test("an endpoint that wants no new clients is drained, unless a command overrides this", (t) => {
  const { core, configure } = configured(t);
  const reportDraining = (draining: boolean, now: number) => {
    const figures = { load: 5, capacity: null, ageMs: null, draining };
    const [key] = core.loadTable.plan.targets.keys();
    step(core, {
      kind: "load-reported",
      now,
      readings: [{ key: key!, at: now, figures, reason: "" }],
    });
    step(core, { kind: "tick", now });
    return core.verdicts.map(({ status, reason }) => `${status} ${reason}`);
  };
  const idle = "unknown no probe result yet";
  assert.deepEqual(reportDraining(false, 1000), [idle, idle]);
  assert.deepEqual(reportDraining(true, 2000), ["draining by its agent", idle]);
  const up: ForcedState = {
    ...{ scope: "endpoint", id: "web/fra1", state: "up", source: "verb" },
    ...{ author: "ops", reason: "", since: 0, until: null },
  };
  step(core, { kind: "forced", now: 3000, unixMs: 3000, states: [up], why: "" });
  assert.deepEqual(reportDraining(true, 3000), ["up by ops", idle]);
  step(core, { kind: "forced", now: 4000, unixMs: 4000, states: [], why: "" });
  configure(TEXT.replace("load: requests", "load: connections"), 5000);
  assert.deepEqual([...core.drains], ["web/fra1"]);
  assert.deepEqual(reportDraining(false, 6000), [idle, idle]);
});

test("a change that keeps the load requests of all endpoints keeps their loads", (t) => {
  const { core, configure } = configured(t);
  report(core, 40, 1000);
  const fact = core.loads.get("web/fra1");

  configure(TEXT.replace("capacity: 500", "$&, weight: 7"), 2000);
  assert.equal(core.loads.get("web/fra1"), fact);
  configure(TEXT.replace("capacity: 500", "capacity: 600"), 3000);
  assert.deepEqual(core.loads.get("web/fra1"), { load: 40, capacity: 600 });
});
