// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createForcedService } from "../../../../src/features/drain/service.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { listForcedStatuses } from "../../../../src/reconciler/service-host/forced-statuses.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";
import { readForced } from "../../../../src/state/files/forced-file.ts";
import type { ForcedRequest } from "../../../../src/steering/planning/forced-order.ts";
import { applyPeriods } from "../../../../src/steering/resource/periods.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";

const NOON = Date.UTC(2026, 10, 22, 12);
const HOUR_MS = 3_600_000;

/** The two clocks, which go together until one is set. */
const clock = { ms: 0, unixMs: NOON };
const go = (ms: number): void => {
  clock.ms += ms;
  clock.unixMs += ms;
};

/** A service over a real core whose configuration has come; `stateFolder` has the file. */
function open(t: TestContext, stateFolder: string, text = CONFIG, hasAnycast = false) {
  const core = createCore();
  const reasons: string[] = [];
  /** What the disk had when states came into force. */
  const savedBefore: number[] = [];
  const feed = (event: Parameters<typeof step>[1]): void => {
    if (event.kind === "forced") savedBefore.push(readForced(stateFolder).states.length);
    for (const effect of step(core, event)) {
      if (effect.kind !== "note") continue;
      for (const note of effect.notes) if (note.subject === "forced") reasons.push(note.reason);
    }
  };
  const transitions = createTransitionRing();
  const log = createLog({ thread: "test", level: "silent" });
  const clocks = { now: () => clock.ms, unixNow: () => clock.unixMs };
  const options = { loop: { core, feed }, stateFolder, log, transitions, hasAnycast, ...clocks };
  const service = createForcedService(options);
  const state = desiredState(createFolder(t).folder, text);
  drive(core, { kind: "configured", now: clock.ms, state, tableInForce: false });
  return { core, service, reasons, savedBefore, transitions };
}

const wish = (
  action: ForcedRequest["action"],
  subject: string | null,
  fields = {},
): ForcedRequest => ({
  action,
  subject,
  forMs: null,
  reason: "",
  author: "ops",
  force: false,
  dryRun: false,
  ...fields,
});

const ids = (core: ReturnType<typeof createCore>) => core.forced.map(({ id }) => id);

test("a forced state is on disk when it is confirmed, and applies after a restart", (t) => {
  const { folder } = createFolder(t);
  const { service, core } = open(t, folder);
  const reply = service.order(wish("drain", "fra", { forMs: HOUR_MS, reason: "r" }));
  assert.ok("result" in reply);
  const { subject, done, saved, forced, warnings, lastLiving } = reply.result;
  assert.deepEqual([subject, done, saved, warnings, lastLiving], ["pop:fra", true, true, [], []]);
  assert.deepEqual(forced, {
    subject: "pop:fra",
    state: "draining",
    source: "verb",
    author: "ops",
    reason: "r",
    since: "2026-11-22T12:00:00.000Z",
    until: "2026-11-22T13:00:00.000Z",
    configured: true,
    endpoints: 1,
    emptyAt: null,
  });
  assert.deepEqual(readForced(folder).states, core.forced);
  assert.deepEqual(ids(open(t, folder).core), ["fra"]);
});

test("a state ends at its time, whether the server runs or not", (t) => {
  const { folder } = createFolder(t);
  const first = open(t, folder);
  first.service.order(wish("drain", "fra", { forMs: HOUR_MS }));
  first.service.order(wish("drain", "web/fra1", { forMs: 3 * HOUR_MS }));
  go(HOUR_MS - 1);
  first.service.tick();
  assert.deepEqual(ids(first.core), ["fra", "web/fra1"]);
  go(1);
  first.service.tick();
  assert.deepEqual(ids(first.core), ["web/fra1"]);
  assert.equal(first.reasons.at(-1), "it has expired");
  assert.equal(readForced(folder).states.length, 1);
  go(2 * HOUR_MS);
  const second = open(t, folder);
  assert.deepEqual(ids(second.core), []);
  assert.deepEqual(second.reasons, ["it expired before the server started"]);
});

test("a state keeps its duration when the clock is set forward or back", (t) => {
  const { folder } = createFolder(t);
  const { service, core } = open(t, folder);
  service.order(wish("drain", "fra", { forMs: 2 * HOUR_MS }));
  for (const step of [24 * HOUR_MS, -48 * HOUR_MS]) {
    clock.unixMs += step;
    service.tick();
    assert.equal(core.forced[0]!.until, clock.unixMs + 2 * HOUR_MS);
  }
  go(2 * HOUR_MS - 1);
  service.tick();
  assert.equal(core.forced.length, 1);
  go(1);
  service.tick();
  assert.equal(core.forced.length, 0);
});

/** POPs of which European clients get addresses now. */
const popsOf = ({ policies, planned }: ReturnType<typeof createCore>): readonly string[] => {
  const { structure } = policies.get("nearest")!;
  const rows = listPlans(policies.get("nearest")!.rows);
  const row = rows[structure.regions.findIndex(({ name }) => name !== "NA/US")]!;
  return row.entries.map(({ group }) => planned.groups[group]!.pop!.id);
};

test("a drain with a rate follows the server's clock, also after a restart", (t) => {
  const { folder } = createFolder(t);
  const text = CONFIG.replace("    probes: [web]\n", "");
  const popsAfter = ({ core, service }: ReturnType<typeof open>, ms: number) => {
    go(ms);
    service.tick();
    step(core, { kind: "tick", now: clock.ms });
    return popsOf(core);
  };
  const first = open(t, folder, text);
  first.service.order(wish("drain", "fra", { leaveMs: HOUR_MS }));
  assert.deepEqual(popsAfter(first, 0), ["fra"]);
  assert.deepEqual(popsAfter(first, HOUR_MS / 2), ["fra", "iad"]);
  const second = open(t, folder, text);
  assert.deepEqual(popsAfter(second, HOUR_MS / 4), ["fra", "iad"]);
  clock.unixMs -= 24 * HOUR_MS;
  assert.deepEqual(popsAfter(second, HOUR_MS / 8), ["fra", "iad"]);
  assert.deepEqual(popsAfter(second, HOUR_MS / 8), ["iad"]);
});

test("D1: a forced state applies before it is written to disk", (t) => {
  const { service, savedBefore } = open(t, createFolder(t).folder);
  service.order(wish("drain", "fra"));
  service.order(wish("undrain", "fra"));
  assert.deepEqual(savedBefore.slice(-2), [0, 1]);
});

test("D1: a failed write does not block a forced state, and is retried", (t) => {
  const { folder } = createFolder(t);
  const state = join(folder, "state");
  writeFileSync(state, "a file where the folder should be");
  const { service, core } = open(t, state);
  const reply = service.order(wish("drain", "fra"));
  assert.ok("result" in reply && !reply.result.saved);
  assert.deepEqual(ids(core), ["fra"]);
  rmSync(state);
  mkdirSync(state);
  go(60_000);
  service.tick();
  assert.equal(readForced(state).states.length, 1);
});

test("D2: taking out the last healthy endpoint is refused without force", (t) => {
  const { folder } = createFolder(t);
  const { service, core } = open(t, folder);
  const refused = service.order(wish("down", "pool:web"));
  assert.ok("refusal" in refused && !refused.unknown);
  assert.match(refused.refusal, /^pool:web was not changed: /);
  assert.deepEqual(refused.reasons, [
    "policy nearest: with this change, all clients get no endpoint",
    "policy nearest: clients of 1 region would move from iad to nobody",
    "policy nearest: clients of 1 region would move from fra to nobody",
  ]);
  const tried = service.order(wish("down", "pool:web", { dryRun: true }));
  assert.ok("result" in tried && tried.result.lastLiving.length === 1 && !tried.result.done);
  assert.equal(tried.result.forced!.state, "down");
  assert.deepEqual([core.forced, existsSync(join(folder, "forced.json"))], [[], false]);
  assert.ok("result" in service.order(wish("down", "pool:web", { force: true })));
  assert.deepEqual(ids(core), ["web"]);
});

test("D2: the last endpoint that still serves is protected too, even if it is drained", (t) => {
  const { service, core } = open(t, createFolder(t).folder);
  service.order(wish("drain", "fra"));
  service.order(wish("down", "iad", { force: true }));
  const refused = service.order(wish("down", "fra"));
  assert.ok("refusal" in refused);
  assert.deepEqual(refused.reasons, [
    "policy nearest: with this change, all clients get no endpoint",
    "policy nearest: clients of 2 regions would move from fra to nobody",
  ]);
  assert.equal(core.forced.find(({ id }) => id === "fra")!.state, "draining");
});

test("a warning names other forced states that override the requested one", (t) => {
  const { service } = open(t, createFolder(t).folder);
  service.order(wish("up", "web/fra1"));
  const resultOf = (order: ForcedRequest) => {
    const reply = service.order(order);
    assert.ok("result" in reply);
    return reply.result;
  };
  const warnings = (order: ForcedRequest) => resultOf(order).warnings;
  assert.deepEqual(warnings(wish("drain", "fra")), [
    "1 of 1 endpoints of pop:fra is up, because of the forced state of web/fra1",
  ]);
  const drained = ["web/fra1 is draining, because of the drain of pop:fra"];
  for (const action of ["auto", "undrain"] as const) {
    const result = resultOf(wish(action, "web/fra1"));
    assert.deepEqual([result.warnings, result.byProbes], [drained, false]);
  }
  assert.equal(resultOf(wish("undrain", "iad")).byProbes, true);
  assert.deepEqual(warnings(wish("undrain", "iad")), ["pop:iad had no forced state"]);
  const unknown = service.order(wish("drain", "fro"));
  assert.ok("refusal" in unknown && unknown.unknown);
  assert.match(unknown.refusal, /did you mean fra\?$/);
});

test("the end and the reason of a state that another one replaces are named", (t) => {
  const { service } = open(t, createFolder(t).folder);
  const warnings = (order: ForcedRequest) => {
    const reply = service.order(order);
    return "result" in reply ? reply.result.warnings : reply.refusal;
  };
  assert.deepEqual(warnings(wish("drain", "fra", { reason: "disks" })), []);
  assert.deepEqual(warnings(wish("drain", "fra")), []);
  assert.deepEqual(warnings(wish("down", "fra")), [
    "this replaces the earlier forced state draining (disks, by ops)",
  ]);
  assert.deepEqual(warnings(wish("up", "fra")), []);
});

test("endpoints that a schedule takes out of service are listed with their return time", (t) => {
  const { folder } = createFolder(t);
  const text = CONFIG.replace("fra1: {", "fra1: { active: { from: 2100-01-01 },")
    .replace("iad1: {", "iad1: { active: { until: 2000-01-01 },")
    .replace("iad: {", "iad: { drain: true, active: { from: 2100-01-01 },");
  const { state } = applyPeriods(desiredState(folder, text), Date.now());
  const core = createCore();
  step(core, { kind: "configured", now: 0, state, tableInForce: false });
  const rows = listForcedStatuses(core).map(({ subject, reason, until }) => [
    subject,
    reason,
    until,
  ]);
  assert.deepEqual(rows, [
    ["pop:iad", "", null],
    ["web/fra1", "not `active` now", "2100-01-01T00:00:00.000Z"],
    ["web/iad1", "not `active` now", null],
  ]);
});

test("before there are plans, no traffic moves are predicted", (t) => {
  const { service, core } = open(t, createFolder(t).folder);
  const policies = core.policies;
  core.policies = new Map();
  const tried = service.order(wish("drain", "fra", { dryRun: true }));
  assert.ok("result" in tried);
  assert.match(tried.result.warnings.join(), /^the server is still preparing its policies/);
  core.policies = policies;
  const known = service.order(wish("drain", "fra", { dryRun: true }));
  assert.ok("result" in known);
  assert.deepEqual([known.result.warnings, known.result.moves.length], [[], 1]);
});

test("a damaged file is reported, and a subject that is no longer configured is marked", (t) => {
  const { folder, write } = createFolder(t);
  const rows = [{ subject: "pop:old", state: "down" }, { subject: "" }];
  write("forced.json", JSON.stringify({ version: 1, forced: rows }));
  const { core, service, transitions } = open(t, folder);
  const [note] = transitions.list();
  assert.deepEqual([note!.kind, note!.subject, note!.to], ["forced", "forced.json", "damaged"]);
  const [status] = listForcedStatuses(core);
  assert.deepEqual(
    [status!.subject, status!.configured, status!.endpoints, status!.since],
    ["pop:old", false, 0, null],
  );
  // What could be read has a whole file again.
  go(60_000);
  service.tick();
  assert.deepEqual([readForced(folder).problem, readForced(folder).states.length], [null, 1]);
});

test("all states forced by commands can be ended at once, and configured ones stay", (t) => {
  const { folder } = createFolder(t);
  const { core, service } = open(t, folder);
  service.order(wish("drain", "fra"));
  service.order(wish("up", "web/iad1"));
  const dry = service.order(wish("auto", null, { dryRun: true }));
  assert.ok("result" in dry && !dry.result.done);
  assert.equal(core.forced.length, 2);
  const done = service.order(wish("auto", null));
  assert.ok("result" in done);
  assert.deepEqual(
    [done.result.subject, done.result.forced, done.result.warnings],
    ["all", null, []],
  );
  assert.deepEqual([core.forced, readForced(folder).states], [[], []]);
  const again = service.order(wish("auto", null));
  assert.ok("result" in again);
  assert.deepEqual(again.result.warnings, ["no drain or forced state had been set by a command"]);
  assert.ok("refusal" in service.order(wish("drain", null)));
});

test("the server itself is drained if it has anycast prefixes, over a restart too", (t) => {
  const { folder } = createFolder(t);
  const refused = open(t, folder).service.order(wish("drain", "server"));
  assert.match("refusal" in refused ? refused.refusal : "", /no anycast prefixes/);
  const { service } = open(t, folder, CONFIG, true);
  const reply = service.order(wish("drain", "server", { reason: "r" }));
  assert.ok("result" in reply);
  const { subject, forced, warnings, moves } = reply.result;
  assert.deepEqual([subject, forced?.state, warnings, moves], ["server", "draining", [], []]);
  assert.ok("refusal" in service.order(wish("resume", "server")));
  const next = open(t, folder, CONFIG, true);
  assert.deepEqual(ids(next.core), ["server"]);
  assert.equal(listForcedStatuses(next.core)[0]?.configured, true);
  next.service.order(wish("undrain", "server"));
  assert.deepEqual(ids(next.core), []);
});

test("the drain of an address reports that the other family stays in service at its POP", (t) => {
  const text = CONFIG.replace("      iad1:", '      fra6: { pop: fra, v6: "2001:db8::1" }\n$&');
  const { service } = open(t, createFolder(t).folder, text);
  const drain = (subject: string, dryRun = true): string => {
    const reply = service.order(wish("drain", subject, { dryRun, force: true }));
    assert.ok("result" in reply);
    return reply.result.warnings.join();
  };
  assert.equal(drain("web/fra1"), "");
  assert.equal(drain("198.51.100.1"), "");
  assert.match(drain("192.0.2.1", false), /stay in service at this POP \(2001:db8::1\)/);
  assert.equal(drain("2001:db8::1"), "");
});
