// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlEffect } from "../../../../src/reconciler/core/effect.ts";
import type { ControlCore } from "../../../../src/reconciler/core/state.ts";
import type { ForcedState } from "../../../../src/steering/health/verdict.ts";
import {
  expireForced,
  forcedText,
  listConfiguredDrains,
  resumeForced,
  shiftForced,
} from "../../../../src/steering/planning/forced.ts";
import { listPlans, planAt } from "../../../../src/steering/rules/plan-vectors.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

const NOON = Date.UTC(2026, 10, 22, 12);
const HOUR_MS = 3_600_000;

const force = (
  scope: ForcedState["scope"],
  id: string,
  state: ForcedState["state"],
  fields: Partial<ForcedState> = {},
): ForcedState => ({
  ...{ scope, id, state, source: "verb", author: "ops", reason: "", since: NOON, until: null },
  ...fields,
});

const put = (core: ControlCore, now: number, ...states: ForcedState[]): readonly ControlEffect[] =>
  step(core, { kind: "forced", now, unixMs: NOON + now, states, why: "ended by ops" });

const statuses = (core: ControlCore) => core.verdicts.map(({ status }) => status);

/** All probes of the two endpoints pass, or those of `down` fail. */
function report(core: ControlCore, now: number, down: string | null = null): void {
  const outcomes = core.targets.targets.map(({ key, address }) => {
    return { key, at: now, passed: address !== down, rttMs: 1, reason: "" };
  });
  step(core, { kind: "probe-reported", now, outcomes });
  step(core, { kind: "tick", now });
}

test("an endpoint's state takes precedence over its pool's, and the pool's over its POP's", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, { kind: "configured", now: 0, state: desiredState(folder), tableInForce: false });
  report(core, 1);
  const pop = force("pop", "fra", "draining");
  const pool = force("pool", "web", "down");
  const endpoint = force("endpoint", "web/fra1", "up");
  put(core, 2, pop);
  assert.deepEqual(statuses(core), ["draining", "up"]);
  put(core, 3, pop, pool);
  assert.deepEqual(statuses(core), ["down", "down"]);
  // The order of the list means nothing.
  put(core, 4, endpoint, pool, pop);
  assert.deepEqual(statuses(core), ["up", "down"]);
  assert.equal(core.verdicts[0]!.forced, endpoint);
  put(core, 5);
  assert.deepEqual(statuses(core), ["up", "up"]);
  assert.equal(core.verdicts[0]!.forced, null);
});

test("a command overrides the configuration of the same subject only", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const text = CONFIG.replace("fra: { latitude", "fra: { drain: true, latitude");
  const state = desiredState(folder, text);
  assert.deepEqual(
    listConfiguredDrains(state).map(({ scope, id }) => [scope, id]),
    [["pop", "fra"]],
  );
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  assert.deepEqual(statuses(core), ["draining", "unknown"]);
  assert.match(core.verdicts[0]!.reason, /^pop:fra, by the configuration$/);
  put(core, 1, force("pop", "fra", "up"));
  assert.deepEqual(statuses(core), ["up", "unknown"]);
  put(core, 2);
  assert.deepEqual(statuses(core), ["draining", "unknown"]);
  const inPool = CONFIG.replace("probes: [web]", "probes: [web]\n    drain: true");
  const other = desiredState(folder, inPool.replace("fra1: {", "fra1: { drain: true,"));
  assert.deepEqual(
    listConfiguredDrains(other).map(({ scope, id }) => [scope, id]),
    [
      ["pool", "web"],
      ["endpoint", "web/fra1"],
    ],
  );
});

test("both families have the forced status, but a drained one that is dead stays down", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const both = CONFIG.replace("v4: 192.0.2.1 }", 'v4: 192.0.2.1, v6: "2001:db8::1" }');
  const state = desiredState(folder, both);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  report(core, 1, "2001:db8::1");
  assert.equal(core.verdicts[0]!.status, "degraded");
  for (const status of ["draining", "down", "up"] as const) {
    put(core, 2, force("pop", "fra", status));
    const { v4, v6 } = core.verdicts[0]!;
    // Machines that are drained are switched off next: then they must not even be a last resort.
    assert.deepEqual([v4, v6], [status, status === "draining" ? "down" : status]);
    assert.equal(core.judged[0]!.status, "degraded");
  }
  put(core, 3, force("pop", "iad", "draining"));
  assert.deepEqual([core.verdicts[1]!.v4, core.verdicts[1]!.v6], ["draining", null]);
});

test("a drain is in force at once: plans change, and the note has author, reason and end", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, { kind: "configured", now: 0, state: desiredState(folder), tableInForce: false });
  report(core, 1);
  const drain = force("pop", "fra", "draining", { reason: "kernel", until: NOON + 2 * HOUR_MS });
  const effects = put(core, 2, drain);
  const [plans] = effects.filter((one) => one.kind === "write-plans");
  const served = plans!.rows
    .flatMap(({ regions, rows }) => regions.map((region) => planAt(rows, region)))
    .flatMap((content) => content.entries.map(({ group }) => core.planned.groups[group]!.pop?.id));
  assert.ok(served.length > 0 && !served.includes("fra"), `${served}`);
  const notes = effects.flatMap((one) => (one.kind === "note" ? one.notes : []));
  const text = "kernel, until 2026-11-22 14:00 UTC, by ops";
  assert.deepEqual(
    notes.filter(({ subject }) => subject !== "policy"),
    [
      { subject: "forced", name: "pop:fra", from: "auto", to: "draining", reason: text },
      {
        ...{ subject: "endpoint", name: "web/fra1", from: "up", to: "draining" },
        reason: `pop:fra, ${text}`,
      },
      {
        ...{ subject: "pop", name: "fra", from: "up", to: "draining" },
        reason: "0 of 1 endpoints are up",
      },
    ],
  );
  const again = put(core, 3, { ...drain, reason: "disk" });
  const [changed] = again.flatMap((one) => (one.kind === "note" ? one.notes : []));
  assert.deepEqual([changed!.from, changed!.to], ["draining", "draining, changed"]);
  const [ended] = put(core, 4).flatMap((one) => (one.kind === "note" ? one.notes : []));
  assert.deepEqual([ended!.to, ended!.reason], ["auto", "ended by ops"]);
});

test("drain: true changes words of plans and publishes no table", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, { kind: "configured", now: 0, state: desiredState(folder), tableInForce: false });
  report(core, 1);
  const state = desiredState(folder, CONFIG.replace("fra: { ", "fra: { drain: true, "));
  const effects = drive(core, { kind: "configured", now: 2, state, tableInForce: true });
  assert.ok(!effects.some(({ kind }) => kind === "publish"));
  const [note] = effects.flatMap((one) => (one.kind === "note" ? one.notes : []));
  assert.deepEqual([note!.name, note!.to], ["pop:fra", "draining"]);
  const kinds = step(core, { kind: "tick", now: 3 }).map(({ kind }) => kind);
  assert.deepEqual(kinds, ["write-plans"]);
});

test("X2: a subject that is removed from the configuration keeps its forced state", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const less = CONFIG.replace(/ {6}fra1: .*\n/, "");
  const drain = force("endpoint", "web/fra1", "draining");
  put(core, 0, drain);
  drive(core, {
    kind: "configured",
    now: 1,
    state: desiredState(folder, less),
    tableInForce: false,
  });
  assert.deepEqual(statuses(core), ["unknown"]);
  drive(core, { kind: "configured", now: 2, state: desiredState(folder), tableInForce: false });
  assert.deepEqual(statuses(core), ["draining", "unknown"]);
});

test("X3: an endpoint that was out of service returns as recovered; one forced up does not", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, { kind: "configured", now: 0, state: desiredState(folder), tableInForce: false });
  report(core, 1);
  const recoveredAt = () => core.verdicts.map((one) => one.recoveredAt);
  put(core, 10, force("pop", "fra", "draining"), force("pop", "iad", "up"));
  assert.deepEqual(recoveredAt(), [null, null]);
  put(core, 20);
  assert.deepEqual(recoveredAt(), [20, null]);
  step(core, { kind: "tick", now: 30 });
  assert.deepEqual(recoveredAt(), [20, null], "it stays the time of the return");
});

test("a state ends at its time; one without end goes on", () => {
  const short = force("pop", "fra", "draining", { until: NOON + 1 });
  const long = force("pop", "iad", "draining");
  const list = [short, long];
  assert.equal(expireForced(list, NOON), list);
  assert.deepEqual(expireForced(list, NOON + 1), [long]);
});

test("setting the clock shifts the forced states, and setting it back extends none", () => {
  const until = NOON + 2 * HOUR_MS;
  const state = force("pop", "fra", "draining", { until });
  const [moved] = shiftForced([state], -HOUR_MS);
  assert.deepEqual([moved!.since, moved!.until], [NOON - HOUR_MS, until - HOUR_MS]);
  assert.deepEqual(shiftForced([force("pop", "fra", "up")], 5)[0]!.until, null);

  assert.deepEqual(resumeForced([state], NOON + HOUR_MS), [state]);
  assert.deepEqual(resumeForced([state], until), []);
  const [early] = resumeForced([state], NOON - 24 * HOUR_MS);
  assert.equal(early!.until, NOON - 22 * HOUR_MS);
});

test("the text of a forced state shows reason, end and author where present", () => {
  assert.equal(forcedText(force("pop", "fra", "draining")), "by ops");
  const until = Date.UTC(2028, 1, 29, 23, 59, 59);
  const full = force("pop", "fra", "up", { reason: "test", until });
  assert.equal(forcedText(full), "test, until 2028-02-29 23:59 UTC, by ops");
});

test("a POP that is forced down is in no answer, though its endpoint is drained otherwise", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const state = desiredState(folder, CONFIG.replace("fra1: {", "fra1: { drain: true,"));
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  report(core, 1);
  put(core, 2, force("pop", "fra", "down"));
  assert.deepEqual(statuses(core), ["down", "up"]);
  put(core, 3, force("pop", "fra", "up"));
  assert.deepEqual(statuses(core), ["draining", "up"]);
  // What a verb says of the endpoint itself still goes first.
  put(core, 4, force("pop", "fra", "down"), force("endpoint", "web/fra1", "draining"));
  assert.deepEqual(statuses(core), ["draining", "up"]);
});

/** Percent of the European clients by POP. */
function traffic(core: ControlCore): Record<string, number> {
  const { structure } = core.policies.get("nearest")!;
  const rows = listPlans(core.policies.get("nearest")!.rows);
  const region = structure.regions.findIndex(({ name }) => name !== "NA/US");
  const weights = rows[region]!.entries.map(({ group, part }) => {
    const { groups, strengths } = core.planned;
    return [groups[group]!.pop!.id, strengths[group]!.weight * part] as const;
  });
  const total = weights.reduce((sum, [, weight]) => sum + weight, 0);
  return Object.fromEntries(weights.map(([id, one]) => [id, Math.round((100 * one) / total)]));
}

/** Clients of fra leave at 10 % a minute, from minute 1 on. */
const MINUTE = 60_000;
const gradual = force("pop", "fra", "draining", {
  leaving: { from: NOON + MINUTE, ms: 10 * MINUTE },
});

function drainGradually(t: Parameters<typeof createFolder>[0], text = CONFIG) {
  const { folder } = createFolder(t);
  const core = createCore();
  const state = desiredState(folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  report(core, 1);
  const at = (minute: number, ...states: ForcedState[]): Record<string, number> => {
    const now = minute * MINUTE;
    report(core, now);
    step(core, { kind: "forced", now, unixMs: NOON + now, states, why: "ended" });
    return traffic(core);
  };
  return { core, at };
}

test("with a rate clients leave bit by bit, and come back at the same pace", (t) => {
  const { core, at } = drainGradually(t);
  assert.deepEqual(at(1, gradual), { fra: 100 });
  assert.deepEqual(at(6, gradual), { fra: 50, iad: 50 });
  assert.equal(statuses(core)[0], "draining");
  assert.deepEqual(at(10.9, gradual), { fra: 6, iad: 94 });
  assert.deepEqual(at(11, gradual), { iad: 100 });
  assert.deepEqual(at(60), { fra: 6, iad: 94 });
  assert.deepEqual(at(65), { fra: 56, iad: 44 });
  assert.deepEqual(at(70), { fra: 100 });
});

test("clients that have not left yet stay when a gradual drain is cancelled", (t) => {
  const { at } = drainGradually(t);
  at(1, gradual);
  assert.deepEqual(at(6, gradual), { fra: 50, iad: 50 });
  const back = at(6.01);
  assert.ok(back["fra"]! >= 50 && back["fra"]! <= 57, JSON.stringify(back));
  assert.deepEqual(at(11.1), { fra: 100 });
  assert.deepEqual(at(20, { ...gradual, leaving: { from: NOON + 20 * MINUTE, ms: MINUTE } }), {
    fra: 100,
  });
  assert.deepEqual(at(20.01), { fra: 100 });
});

test("a machine that fails while its clients leave is out at once", (t) => {
  const { core, at } = drainGradually(t);
  at(6, gradual);
  report(core, 6 * MINUTE + 1, "192.0.2.1");
  assert.deepEqual(traffic(core), { iad: 100 });
});

test("clients also move gradually to the next pool", (t) => {
  const text = CONFIG.replace(
    "      iad1: { pop: iad, v4: 198.51.100.1 }\n",
    "  backup:\n    endpoints:\n      iad1: { pop: iad, v4: 198.51.100.1 }\n",
  ).replace("pool: web", "pools: [web, backup]");
  const { at } = drainGradually(t, text);
  assert.deepEqual(at(1, gradual), { fra: 100 });
  assert.deepEqual(at(6, gradual), { fra: 50, iad: 50 });
});

test("clients pass over a POP whose own clients are leaving", (t) => {
  const text = CONFIG.replace(
    "pops:\n",
    "pops:\n  sjc: { latitude: 37, longitude: -122 }\n",
  ).replace("    endpoints:\n", "    endpoints:\n      sjc1: { pop: sjc, v4: 203.0.113.1 }\n");
  const { at } = drainGradually(t, text);
  const next = force("pop", "iad", "draining", { leaving: gradual.leaving! });
  assert.deepEqual(at(6, gradual, next), { fra: 50, sjc: 50 });
  assert.deepEqual(at(11, gradual, next), { sjc: 100 });
});

test("a gradual drain of a machine whose POP is drained already brings no clients back", (t) => {
  const { at } = drainGradually(t);
  const own = force("endpoint", "web/fra1", "draining", { leaving: gradual.leaving! });
  assert.deepEqual(at(1, force("pop", "fra", "draining"), own), { iad: 100 });
});
