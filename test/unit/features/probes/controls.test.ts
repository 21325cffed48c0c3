// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createProber } from "../../../../src/features/probes/rounds.ts";
import type {
  ControlTarget,
  ProberReport,
  ProbeTarget,
} from "../../../../src/steering/health/types.ts";
import type { ProbeResult } from "../../../../src/steering/plugins/probe.ts";
import { target } from "../../steering/plugins/servers.ts";

const PASS: ProbeResult = {
  ...{ passed: true, rttMs: 3, reason: "ok", abstained: false, noWayOut: false },
  ...{ reused: false, certificate: null },
};
const FAIL: ProbeResult = { ...PASS, passed: false, reason: "no answer" };

const control = (n: number, family: 4 | 6 = 4): ControlTarget => {
  return { address: family === 4 ? `192.0.2.${n}` : `2001:db8::${n}`, port: 443, family };
};
const isControl = ({ key }: ProbeTarget): boolean => key.startsWith("control");

/** A prober whose time moves only when told to. `dead`: addresses that do not answer. */
function createWorld(controls: readonly ControlTarget[]) {
  let now = 0;
  let timers: { at: number; fn: () => void }[] = [];
  const after = (delayMs: number, fn: () => void) => {
    const timer = { at: now + delayMs, fn };
    timers.push(timer);
    return () => {
      timers = timers.filter((other) => other !== timer);
    };
  };
  const dead = new Set<string>();
  const asked: { at: number; address: string }[] = [];
  const reports: ProberReport[] = [];
  const prober = createProber({
    controls,
    post: (report) => reports.push(report),
    now: () => now,
    after,
    run: async (one) => {
      if (isControl(one)) asked.push({ at: now, address: one.address });
      if (!dead.has(one.address)) return PASS;
      await new Promise<void>((resume) => after(one.probe.timeoutMs, resume));
      return FAIL;
    },
  });
  const settle = async () => {
    for (let i = 0; i < 30; i += 1) await Promise.resolve();
  };
  const advance = async (ms: number) => {
    const end = now + ms;
    reports.length = 0;
    await settle();
    for (;;) {
      const next = timers.toSorted((a, b) => a.at - b.at)[0];
      if (next === undefined || next.at > end) break;
      timers = timers.filter((other) => other !== next);
      now = next.at;
      next.fn();
      await settle();
    }
    now = end;
    const outcomes = reports.flatMap((one) => (one.kind === "outcomes" ? one.outcomes : []));
    const stats = reports.findLast((one) => one.kind === "stats");
    return { outcomes, stats };
  };
  return { prober, dead, asked, advance };
}

const endpoint = target(80, { intervalMs: 3000, timeoutMs: 500, retries: 2 }, "198.51.100.1");

test("C1, C2: no endpoint is down, not even once, while half of the control targets fail", async () => {
  const w = createWorld([control(1), control(2)]);
  w.prober.setTargets([endpoint]);
  const before = await w.advance(10_000);
  assert.ok(before.outcomes.length > 2 && before.outcomes.every((one) => one.abstained === false));
  for (const address of ["192.0.2.1", endpoint.address]) w.dead.add(address);
  const cut = await w.advance(20_000);
  assert.ok(cut.outcomes.length > 4);
  assert.ok(cut.outcomes.every((one) => one.abstained === true && one.holds === true));
  assert.deepEqual(cut.stats?.cutFamilies, [4]);
  // What it reaches does not count either.
  w.dead.delete(endpoint.address);
  assert.ok((await w.advance(10_000)).outcomes.every((one) => one.abstained === true));
  w.dead.clear();
  await w.advance(6000);
  const back = await w.advance(10_000);
  assert.ok(back.outcomes.every((one) => one.passed && one.abstained === false));
  assert.deepEqual(back.stats?.cutFamilies, []);
});

test("C1: a cut-off address family is also reported while rounds overlap", async () => {
  const w = createWorld([control(1)]);
  const many = Array.from({ length: 20 }, (_, i) =>
    target(1000 + i, { intervalMs: 1000, timeoutMs: 500, retries: 0 }, endpoint.address),
  );
  w.prober.setTargets(many);
  await w.advance(10_000);
  for (const address of ["192.0.2.1", endpoint.address]) w.dead.add(address);
  assert.deepEqual((await w.advance(10_000)).stats?.cutFamilies, [4]);
  w.dead.clear();
  assert.deepEqual((await w.advance(10_000)).stats?.cutFamilies, []);
});

test("an endpoint that fails alone is down, also while one of three control targets fails", async () => {
  const w = createWorld([control(1), control(2), control(3)]);
  w.prober.setTargets([endpoint]);
  await w.advance(10_000);
  for (const address of ["192.0.2.1", endpoint.address]) w.dead.add(address);
  const { outcomes, stats } = await w.advance(10_000);
  assert.ok(outcomes.filter((one) => !one.passed && one.abstained === false).length > 1);
  assert.deepEqual(stats?.cutFamilies, []);
  assert.deepEqual(stats?.controls?.map(({ address, passed }) => [address, passed]).sort(), [
    ["192.0.2.1:443", false],
    ["192.0.2.2:443", true],
    ["192.0.2.3:443", true],
  ]);
});

test("the address families are judged separately", async () => {
  const w = createWorld([control(1), control(1, 6)]);
  w.prober.setTargets([endpoint]);
  w.dead.add("2001:db8::1");
  const { outcomes, stats } = await w.advance(10_000);
  assert.deepEqual(stats?.cutFamilies, [6]);
  assert.ok(outcomes.every((one) => one.abstained === false));
});

test("C3: control targets are asked once a second at most, however many endpoints fail", async () => {
  const w = createWorld([control(1)]);
  const many = Array.from({ length: 200 }, (_, i) =>
    target(1000 + i, { intervalMs: 1000, timeoutMs: 500, retries: 0 }, "198.51.100.1"),
  );
  w.dead.add("198.51.100.1");
  w.prober.setTargets(many);
  await w.advance(30_000);
  const times = w.asked.map(({ at }) => at);
  assert.ok(times.length > 10);
  const gaps = times.slice(1).map((at, i) => at - times[i]!);
  assert.ok(Math.min(...gaps) >= 1000, gaps.join());
});

test("without control targets no control probes are sent", async () => {
  const w = createWorld([]);
  w.prober.setTargets([endpoint]);
  w.dead.add(endpoint.address);
  const { stats } = await w.advance(10_000);
  assert.deepEqual([w.asked, stats?.controls], [[], undefined]);
});
