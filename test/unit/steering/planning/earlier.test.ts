// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { findTargetList } from "../../../../src/steering/health/agree.ts";
import { listRegionalOutages } from "../../../../src/steering/health/endpoint-status.ts";
import type { VantageReport } from "../../../../src/steering/health/types.ts";
import {
  type EarlierTarget,
  listTargetsToRemember,
} from "../../../../src/steering/planning/earlier.ts";
import { type Recalled, snapshotLearned } from "../../../../src/steering/planning/learned.ts";
import { createFolder, desiredState, drive } from "../../../support/control.ts";

const HOUR = 3_600_000;

/** The core of ns1 after a start; `earlier`: what the one before it has remembered. */
function start(
  t: TestContext,
  now: number,
  earlier: readonly EarlierTarget[] = [],
  recalled: Recalled | null = null,
) {
  const core = createCore();
  const state = desiredState(createFolder(t).folder);
  drive(core, { kind: "configured", now, state, tableInForce: false, earlier, recalled });
  const { keys, digest } = findTargetList(core.probed);
  const fra = keys.findIndex((key) => core.probed.get(key)!.address === "192.0.2.1");
  /** Probes of ns1, in which the endpoint at fra passes or not. */
  const probe = (at: number, passed: boolean): void => {
    for (let round = 0; round < 4; round += 1) {
      const outcomes = keys.map((key, i) => {
        return { key, at: at + round, passed: passed || i !== fra, rttMs: 1, reason: "" };
      });
      step(core, { kind: "probe-reported", now: at + round, outcomes });
    }
    step(core, { kind: "tick", now: at + 4 });
  };
  /** The others find it like this: a letter for each. */
  const hear = (at: number, others: Readonly<Record<string, string>>): void => {
    const reports = Object.entries(others).map(([name, vote]): VantageReport => {
      const statuses = keys.map((_, i) => (i === fra ? vote : "u")).join("");
      return { digest, statuses, name, speaksFor: [name === "ns2" ? "EU" : "NA"] };
    });
    const own = { name: "ns1", speaksFor: ["EU"] };
    step(core, { kind: "vantages", now: at, vantages: { servers: 4, reports, ...own } });
  };
  const verdict = () => core.verdicts[core.endpoints.at.get("web/fra1")!]!;
  const downFor = () => listRegionalOutages(verdict()).map(({ region }) => region);
  return {
    core,
    probe,
    hear,
    verdict,
    downFor,
    remember: (at: number) => listTargetsToRemember(core, at),
  };
}

test("clients return gradually though the server is restarted meanwhile", (t) => {
  const first = start(t, 0);
  first.probe(0, false);
  const down = first.remember(1000);
  assert.deepEqual(
    down.map((one) => [one.down, one.recoveredAt]),
    [[true, null]],
  );
  first.probe(HOUR, true);
  const { returnedAt } = first.verdict() as { returnedAt: number };
  assert.ok(returnedAt >= HOUR);

  // After the return began.
  const second = start(t, HOUR + 10_000, first.remember(HOUR + 9000));
  assert.equal(second.verdict().status, "unknown", "E1");
  second.probe(HOUR + 11_000, true);
  assert.deepEqual([second.verdict().status, second.verdict().returnedAt], ["up", returnedAt]);
  // It returned while no server was here.
  const third = start(t, 2 * HOUR, down);
  third.probe(2 * HOUR, true);
  assert.equal(third.verdict().returnedAt, 2 * HOUR);
  // Long ago.
  assert.deepEqual(first.remember(30 * HOUR), []);
});

test("clients return gradually after a restart in a cluster, whether votes or own probes come first", (t) => {
  const first = start(t, 0);
  first.probe(0, false);
  first.hear(10, { ns2: "d", ns3: "d", ns4: "d" });
  const down = first.remember(1000);
  first.probe(HOUR, true);
  first.hear(HOUR + 10, { ns2: "u", ns3: "u", ns4: "u" });
  // A thread of the cluster that has ended changes nothing.
  step(first.core, { kind: "vantages", now: HOUR + 20, vantages: null });
  const returning = first.remember(HOUR + 1000);
  assert.deepEqual(returning[0]?.recoveredAt, HOUR + 10);

  for (const isHeardFirst of [true, false]) {
    for (const earlier of [down, returning]) {
      const next = start(t, HOUR + 2000, earlier);
      const hear = () => next.hear(HOUR + 2010, { ns2: "u", ns3: "u", ns4: "u" });
      if (isHeardFirst) hear();
      next.probe(HOUR + 2020, true);
      if (!isHeardFirst) hear();
      const { returnedAt = null } = next.verdict();
      const isRight = earlier === down ? returnedAt! >= HOUR + 2000 : returnedAt === HOUR + 10;
      assert.ok(isRight, `${returnedAt} ${isHeardFirst}`);
    }
  }
});

test("a region keeps its view if a server is restarted while its partner is gone", (t) => {
  const others = { ns3: "u", ns4: "u" };
  const first = start(t, 0);
  first.probe(0, true);
  first.hear(10, { ns2: "u", ...others });
  first.probe(20, false);
  first.hear(30, { ns2: "d", ...others });
  assert.deepEqual(first.downFor(), ["EU"]);
  first.hear(40, others);
  assert.deepEqual(first.downFor(), ["EU"]);
  const earlier = first.remember(1000);

  const next = start(t, 2000, earlier);
  // The others are heard one after the other.
  next.hear(2010, {});
  next.probe(2020, false);
  next.hear(2030, { ns3: "u" });
  assert.deepEqual(next.remember(2040)[0]?.places, earlier[0]?.places, "another restart");
  next.hear(2050, others);
  assert.deepEqual(next.downFor(), ["EU"]);
  // It is no longer what this server finds.
  next.probe(3000, true);
  next.hear(3010, others);
  assert.deepEqual(next.downFor(), []);
  next.probe(4000, false);
  next.hear(4010, others);
  assert.deepEqual(next.downFor(), []);
});

test("E2: a region does not lose an endpoint that works because the others are gone", (t) => {
  const others = { ns3: "u", ns4: "u" };
  const first = start(t, 0);
  first.probe(0, true);
  first.hear(10, { ns2: "u", ...others });
  first.probe(20, false);
  first.hear(30, { ns2: "d", ...others });
  const earlier = first.remember(1000);

  for (const ns2 of [{}, { ns2: "d" }]) {
    const next = start(t, 2000, earlier);
    // They fall silent before the first probe of this server has ended.
    next.hear(2010, { ...ns2, ...others });
    next.hear(2020, {});
    next.probe(2030, true);
    assert.deepEqual([next.verdict().status, next.downFor()], ["up", []]);
  }
});

test("E1: a target that was down stays down until a probe passes, also with a changed probe", (t) => {
  const first = start(t, 0);
  first.probe(0, false);
  const [row] = first.remember(1000);
  const withOtherProbe = { ...row!, target: row!.target.replace(/]$/, ',"other"]') };
  for (const earlier of [row!, withOtherProbe]) {
    const next = start(t, 2000, [earlier]);
    step(next.core, { kind: "tick", now: 8000 });
    const statuses = next.core.verdicts.map(({ status }) => status);
    assert.deepEqual(statuses, ["down", "unknown"]);
    next.probe(8000, true);
    assert.equal(next.verdict().status, "up");
  }
});

test("an inherited down lasts until a probe passes, however late the probes are", (t) => {
  const first = start(t, 0);
  first.probe(0, false);
  const learned = snapshotLearned(first.core, 1000);

  // A crash, an upgrade, and a reboot.
  for (const recalled of [null, { learned, ageMs: 0 }, { learned, ageMs: 60_000 }]) {
    const next = start(t, 2000, first.remember(1000), recalled);
    const statusAt = (now: number) => {
      step(next.core, { kind: "tick", now });
      return next.verdict().status;
    };

    assert.equal(statusAt(HOUR), "down");
    next.probe(HOUR, false);
    assert.equal(statusAt(2 * HOUR), "down");
    next.probe(2 * HOUR, true);
    assert.equal(next.verdict().status, "up");
    assert.equal(statusAt(3 * HOUR), "unknown", "from then on it has a lease");
  }
});

test("an inherited down ends on a server that cannot probe the target", (t) => {
  const first = start(t, 0);
  first.probe(0, false);
  const down = first.remember(1000);
  const { core, verdict } = start(t, 2000, down);

  const outcome = { key: down[0]!.target, at: HOUR, passed: false, rttMs: 0, reason: "no route" };
  step(core, { kind: "probe-reported", now: HOUR, outcomes: [{ ...outcome, abstained: true }] });
  step(core, { kind: "tick", now: HOUR + 1 });
  assert.equal(verdict().status, "down", "the next round may have a result");

  step(core, { kind: "tick", now: 2 * HOUR });
  assert.equal(verdict().status, "unknown");
});
