// SPDX-License-Identifier: Apache-2.0
/** The life cycle of endpoints from a source, from its list to the plans. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { planStates } from "../../../../src/base/layout/plan.ts";
import { readHealth, writeHealth } from "../../../../src/features/probes/health-file.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { expandPools } from "../../../../src/steering/discovery/pools.ts";
import type { Phase, Target } from "../../../../src/steering/discovery/types.ts";
import { applySourceReport, createWatch } from "../../../../src/steering/discovery/watch.ts";
import {
  type EarlierTarget,
  listTargetsToRemember,
} from "../../../../src/steering/planning/earlier.ts";
import { HANDOVER_MS_MAX } from "../../../../src/steering/planning/handover.ts";
import { START_MS } from "../../../../src/steering/planning/starts.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import { createFolder, desiredState, drive } from "../../../support/control.ts";
import { finder, listOf } from "../../../support/steering/discovery.ts";

const FAR = "endpoints: { far: { pop: iad, v4: 198.51.100.1 } }";
const config = (pool: string) => `
pops:
  fra: { latitude: 50, longitude: 8 }
  iad: { latitude: 39, longitude: -77 }
probes:
  web: { kind: tcp, port: 80, rise: 1, fall: 1, intervalMs: 60000 }
sources:
  eu: { file: eu.json, pop: fra }
pools:
  web: { discover: eu, probes: [web], ${pool} }
  spare: { endpoints: { spare: { pop: iad, v4: 198.51.100.2 } } }
maps:
  world: { country: country.mmdb, granularity: country, default: EU }
policies:
  www: { map: world, pools: [web, spare], order: nearest }
zones:
  example.org: { file: example.org.zone, steer: { www: www } }
`;

interface Options {
  readonly earlier?: readonly EarlierTarget[];
  readonly holdRatio?: number;
}

/**
 * Builds a core with a discovered pool, and helpers that change its list, probe it and read the
 * served endpoints.
 */
function open(t: TestContext, pool: string, { earlier = [], holdRatio = 0 }: Options = {}) {
  const { folder } = createFolder(t);
  const written = desiredState(folder, config(pool));
  const core = createCore();
  const watch = createWatch(null);
  let now = 0;
  /** The probes of all but these Pods pass. */
  const probe = (down: readonly number[] = [], afterMs = 1000): void => {
    now += afterMs;
    const outcomes = [...core.probed.values()].map(({ key, address }) => {
      const passed = !down.some((n) => address === `192.0.2.${n}`);
      return { key, at: now, passed, rttMs: 1, reason: "" };
    });
    drive(core, { kind: "probe-reported", now, outcomes });
    drive(core, { kind: "tick", now });
  };
  /** The list changes, and no probe has run yet. */
  const announce = (pods: Readonly<Record<number, Phase>>): void => {
    const all = Object.entries(pods).map(
      ([id, phase]): Target => ({ id, v4: `192.0.2.${id}`, ...(phase !== "ready" && { phase }) }),
    );
    const report = { key: "", isWhole: true, put: all, removed: [], failure: null };
    applySourceReport(watch, report, { ratio: holdRatio, isUsable: () => true }, now);
    const state = expandPools(written, finder({ eu: listOf([...watch.targets.values()]) }));
    drive(core, { kind: "configured", now, state, tableInForce: false, earlier });
    drive(core, { kind: "tick", now });
  };
  const list = (pods: Readonly<Record<number, Phase>>, down: readonly number[] = []): void => {
    announce(pods);
    probe(down);
  };
  const wait = (ms: number): void => void drive(core, { kind: "tick", now: (now += ms) });
  const row = () => {
    const { structure } = core.policies.get("www")!;
    const rows = listPlans(core.policies.get("www")!.rows);
    return rows[structure.regions.findIndex(({ name }) => name !== "NA/US")]!;
  };
  /** The endpoints that European clients get. */
  const served = (): string => {
    const { groups, strengths, endpoints } = core.planned;
    const all = row().entries.flatMap(({ group }) =>
      groups[group]!.endpoints.filter((_, i) => strengths[group]!.shares[i]!.answers !== 0),
    );
    return all.map((at) => endpoints.endpoints[at]!.endpoint.id.replace("eu:", "")).join(" ");
  };
  /** The next server, whose clock begins at 0. */
  const restart = () => {
    writeHealth(folder, listTargetsToRemember(core, now), -now);
    return open(t, pool, { earlier: readHealth(folder, 0, 0).targets });
  };
  return { core, restart, announce, wait, list, probe, served, row };
}

test("start-is-no-outage: a machine that is listed before it listens replaces the last one", (t) => {
  for (const delay of [0, 600]) {
    const { list, probe, served, row } = open(t, `${FAR}, failbackDelaySecs: ${delay}`);
    list({ 1: "ready" });
    list({ 1: "ready", 2: "ready" }, [2]);
    assert.deepEqual([served(), row().state], ["1", planStates.NORMAL]);
    probe();
    list({ 1: "leaving", 2: "ready" });
    assert.deepEqual([served(), row().state], ["2", planStates.NORMAL]);
    probe([2]);
    probe();
    assert.match(served(), /far/, "a later failure is an outage");
  }
});

test("start-is-bounded: minUpRatio counts failed machines as missing, but not new or leaving ones", (t) => {
  const { list, probe, served } = open(t, "minUpRatio: 0.5");
  list({ 1: "ready" });
  list({ 1: "ready", 2: "starting", 3: "starting" }, [2, 3]);
  assert.equal(served(), "1");
  list({ 1: "ready", 2: "ready", 3: "ready" }, [2, 3]);
  assert.equal(served(), "1");
  probe([2, 3], START_MS);
  assert.equal(served(), "spare");
  list({ 1: "ready", 2: "leaving", 3: "leaving" });
  assert.equal(served(), "1");
  list({ 1: "ready", 2: "failing", 3: "failing" });
  assert.equal(served(), "spare");
});

test("outage-is-no-start: restarts in turn keep the clients, a failed POP gets them back slowly", (t) => {
  const { list, served } = open(t, FAR);
  list({ 1: "ready", 2: "ready" });
  list({ 1: "failing", 2: "ready" }, [1]);
  list({ 1: "ready", 2: "ready" });
  list({ 1: "ready", 2: "failing" }, [2]);
  assert.equal(served(), "1");
  list({ 1: "failing", 2: "failing" });
  assert.equal(served(), "far");
  list({ 1: "ready", 2: "failing" });
  list({ 1: "ready", 2: "ready" });
  assert.equal(served(), "1 2 far");
});

test("starting and gone targets have no endpoint, and a failing one is down", (t) => {
  const { core, list } = open(t, "minUpRatio: 0");
  list({ 1: "starting", 2: "ready", 3: "failing", 4: "leaving", 5: "gone" });
  assert.deepEqual(
    core.endpoints.endpoints.map(({ id }, i) => `${id} ${core.verdicts[i]!.status}`),
    ["spare/spare up", "web/eu:2 up", "web/eu:3 down", "web/eu:4 draining"],
  );
});

test("make-before-break: the old machines serve until the new ones have a verdict", (t) => {
  for (const old of [{}, { 1: "leaving", 2: "leaving" }] as const) {
    const { announce, list, probe, served } = open(t, FAR);
    list({ 1: "ready", 2: "ready" });
    announce({ ...old, 3: "ready", 4: "ready" });
    assert.equal(served(), "1 2");
    probe([4]);
    assert.equal(served(), "3");
  }
});

test("make-before-break: the wait is bounded, and a machine among several leaves at once", (t) => {
  const { announce, list, wait, served } = open(t, FAR);
  list({ 1: "ready", 2: "ready" });
  announce({ 2: "ready", 3: "ready" });
  assert.equal(served(), "2");
  announce({ 3: "ready" });
  assert.equal(served(), "2");
  wait(HANDOVER_MS_MAX);
  assert.equal(served(), "far");
});

test("make-before-break: a written endpoint keeps its old address until the new one has a verdict", (t) => {
  const { folder } = createFolder(t);
  for (const [passes, next] of [
    [true, "192.0.2.2"],
    [false, "198.51.100.1"],
  ] as const) {
    const { core, probe, row } = open(t, FAR);
    const write = (v4: string, now: number): void => {
      const endpoints = FAR.replace("{ far", `{ near: { pop: fra, v4: ${v4} }, far`);
      const state = desiredState(folder, config(endpoints).replace("discover: eu, ", ""));
      drive(core, { kind: "configured", now, state, tableInForce: false });
    };
    const address = () => {
      const { groups, endpoints } = core.planned;
      return endpoints.endpoints[groups[row().entries[0]!.group]!.endpoints[0]!]!.endpoint.v4;
    };
    write("192.0.2.1", 0);
    probe();
    write("192.0.2.2", 1000);
    assert.equal(address(), "192.0.2.1");
    probe(passes ? [] : [2]);
    assert.equal(address(), next);
  }
});

test("leaving-hands-over: the last machine keeps its clients until its successor has a verdict", (t) => {
  for (const [down, next] of [
    [[], "2"],
    [[2], "far"],
  ] as const) {
    const { announce, list, probe, served } = open(t, FAR);
    list({ 1: "ready" });
    announce({ 1: "ready", 2: "ready" });
    announce({ 1: "leaving", 2: "ready" });
    assert.equal(served(), "1");
    announce({ 2: "ready" });
    assert.equal(served(), "1");
    probe(down);
    assert.equal(served(), next);
  }
});

test("a machine's start phase continues across a server restart, and still ends in time", (t) => {
  const first = open(t, "minUpRatio: 0.5");
  const pods = { 1: "ready", 2: "ready", 3: "ready" } as const;
  first.list({ 1: "ready" });
  first.list(pods, [2, 3]);
  first.probe([2, 3], START_MS / 2);
  const { list, probe, served, row } = first.restart();
  list(pods, [2, 3]);
  assert.deepEqual([served(), row().state], ["1", planStates.NORMAL]);
  probe([2, 3], START_MS / 2);
  assert.equal(served(), "spare");
});

test("machines that have started do not recover slowly after a restart of the server", (t) => {
  const first = open(t, FAR);
  first.list({ 1: "ready" });
  first.list({ 1: "ready", 2: "ready" }, [2]);
  first.probe();
  first.list({ 2: "ready" });
  const { list, served, row } = first.restart();
  list({ 2: "ready" });
  assert.deepEqual([served(), row().state], ["2", planStates.NORMAL]);
});

test("minUpRatio ignores held machines after a scale-down, but not while the list is empty", (t) => {
  const { list, served } = open(t, "minUpRatio: 0.5", { holdRatio: 0.3 });
  const all = { 1: "ready", 2: "ready", 3: "ready", 4: "ready" } as const;
  list(all);
  list({ 1: "ready" });
  assert.equal(served(), "1 2 3 4");
  list({ 1: "ready" }, [2, 3, 4]);
  assert.equal(served(), "1");
  for (const pods of [{}, all]) {
    list(pods, [2, 3, 4]);
    assert.equal(served(), "spare");
  }
});
