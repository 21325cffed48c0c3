// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createProber,
  POST_INTERVAL_MS,
  type ProberOptions,
  RETRY_GAP_MIN_MS,
  retryGapMs,
} from "../../../../src/features/probes/rounds.ts";
import { RETRY_GAP_MAX_MS } from "../../../../src/steering/health/track.ts";
import type { Outcome, ProberReport, ProbeTarget } from "../../../../src/steering/health/types.ts";
import type { ProbeResult } from "../../../../src/steering/plugins/probe.ts";
import { configWith, loadText } from "../../../support/marked-config.ts";
import { target } from "../../steering/plugins/servers.ts";

const PASS: ProbeResult = {
  passed: true,
  rttMs: 3,
  reason: "ok",
  abstained: false,
  noWayOut: false,
  reused: false,
  certificate: null,
};
const FAIL: ProbeResult = { ...PASS, passed: false, reason: "no" };

/** A world whose time moves only when told to, with everything the prober did in it. */
function world(
  answer: (target: ProbeTarget, tookMs: (ms: number) => Promise<void>) => Promise<ProbeResult>,
  options: Partial<ProberOptions> = {},
) {
  let now = 0;
  let timers: { at: number; fn: () => void }[] = [];
  const runs: { at: number; port: number }[] = [];
  const reports: { at: number; report: ProberReport }[] = [];
  const after = (delayMs: number, fn: () => void) => {
    const timer = { at: now + delayMs, fn };
    timers.push(timer);
    return () => {
      timers = timers.filter((other) => other !== timer);
    };
  };
  const tookMs = (ms: number) => new Promise<void>((resume) => after(ms, resume));
  const prober = createProber({
    post: (report) => reports.push({ at: now, report }),
    now: () => now,
    after,
    run: (t) => {
      runs.push({ at: now, port: t.port });
      return answer(t, tookMs);
    },
    ...options,
  });
  /** Runs timers in order until `until`, letting promises settle after each. */
  const advance = async (until: number) => {
    await settle();
    for (;;) {
      timers.sort((a, b) => a.at - b.at);
      const next = timers[0];
      if (next === undefined || next.at > until) break;
      timers.shift();
      now = next.at;
      next.fn();
      await settle();
    }
    now = until;
  };
  const outcomes = (): Outcome[] =>
    reports.flatMap(({ report }) => (report.kind === "outcomes" ? report.outcomes : []));
  const stats = () => {
    const last = reports.findLast(({ report }) => report.kind === "stats")?.report;
    return last?.kind === "stats" ? last : null;
  };
  return { prober, advance, runs, reports, outcomes, stats, timers: () => timers };
}

async function settle(): Promise<void> {
  for (let i = 0; i < 20; i += 1) await Promise.resolve();
}

const targets = (count: number, fields = {}) =>
  Array.from({ length: count }, (_, i) => target(1000 + i, fields));

test("each target is asked once in an interval, and each round gives one outcome", async () => {
  const w = world(async () => PASS);
  w.prober.setTargets(targets(10));
  await w.advance(31_000);
  for (const { key } of targets(10)) {
    const own = w.outcomes().filter((o) => o.key === key);
    assert.ok(own.length >= 10 && own.length <= 12, `${own.length}`);
    assert.ok(own.every((o) => o.passed && o.rttMs === 3 && o.reason === "ok"));
  }
});

test("outcomes are gathered and posted together", async () => {
  const w = world(async () => PASS);
  w.prober.setTargets(targets(300));
  await w.advance(10_000);
  const posts = w.reports.filter(({ report }) => report.kind === "outcomes").map(({ at }) => at);
  assert.ok(posts.length > 10);
  for (let i = 1; i < posts.length; i += 1)
    assert.ok(posts[i]! - posts[i - 1]! >= POST_INTERVAL_MS);
  assert.equal(new Set(w.outcomes().map((o) => o.key)).size, 300);
});

test("retries belong to the round, after jittered gaps, and the last result counts", async () => {
  const answers = [FAIL, FAIL, PASS];
  const w = world(async () => answers.shift() ?? PASS);
  const [one] = targets(1, { retries: 2 });
  w.prober.setTargets([one!]);
  await w.advance(1500);
  assert.deepEqual(
    w.outcomes().map((o) => o.passed),
    [true],
  );
  assert.equal(w.runs.length, 3);
  for (const i of [0, 1]) {
    assert.equal(w.runs[i + 1]!.at - w.runs[i]!.at, retryGapMs(one!.key, i));
  }
  await w.advance(2000);
  assert.deepEqual([w.stats()?.probes, w.stats()?.failures], [3, 2]);
});

test("gaps lie between their bounds and differ", () => {
  const gaps = targets(200).map((t) => retryGapMs(t.key, 0));
  assert.ok(Math.min(...gaps) >= RETRY_GAP_MIN_MS);
  assert.ok(Math.max(...gaps) <= RETRY_GAP_MAX_MS);
  assert.ok(new Set(gaps).size > 50);
});

test("a round whose attempts all fail gives one failed outcome", async () => {
  const w = world(async () => FAIL);
  w.prober.setTargets(targets(1, { retries: 2 }));
  await w.advance(1600);
  assert.deepEqual(
    w.outcomes().map((o) => [o.passed, o.reason]),
    [[false, "no"]],
  );
});

test("a prober that cannot send reports it, and marks no target as down", async () => {
  const w = world(async () => ({ ...FAIL, abstained: true }));
  w.prober.setTargets(targets(5));
  await w.advance(10_000);
  assert.ok(w.outcomes().length >= 15);
  assert.ok(w.outcomes().every((one) => one.abstained === true && one.reason === "no"));
  assert.ok(w.stats()!.abstained >= 15);
  assert.equal(w.stats()!.failures, 0);
});

test("R4: a round does not fail because of the connection of an earlier round", async () => {
  const answers = [{ ...FAIL, reused: true }, PASS, { ...FAIL, reused: true }, FAIL];
  const w = world(async () => answers.shift() ?? PASS);
  const [one] = targets(1, { retries: 0, intervalMs: 1000 });
  w.prober.setTargets([one!]);
  await w.advance(5000);
  assert.deepEqual(
    w.outcomes().map(({ passed }) => passed),
    [true, false, ...Array(w.outcomes().length - 2).fill(true)],
  );
});

test("a machine that loses its uplink marks no target as down, and reports the family", async () => {
  let hasUplink = true;
  const w = world(async ({ family }) => {
    const isCut = family === 6 && !hasUplink;
    return isCut ? { ...FAIL, noWayOut: true, reason: "network unreachable" } : PASS;
  });
  const many = (address: string) =>
    Array.from({ length: 20 }, (_, i) => target(80, {}, `${address}${i + 1}`));
  w.prober.setTargets([...many("192.0.2."), ...many("2001:db8::")]);
  await w.advance(10_000);
  hasUplink = false;
  await w.advance(30_000);
  const failed = w.outcomes().filter(({ passed }) => !passed);
  assert.ok(failed.length >= 20 * 5);
  assert.ok(failed.every(({ abstained }) => abstained));
  assert.equal(failed[0]!.reason, "the network of the prober is down: network unreachable");
  assert.deepEqual(w.stats()!.cutFamilies, [6]);
  hasUplink = true;
  await w.advance(40_000);
  assert.deepEqual(w.stats()!.cutFamilies, []);
  assert.ok(w.outcomes().every(({ passed, abstained }) => passed || abstained));
});

test("a single unroutable target fails while others are reachable", async () => {
  const w = world(async ({ port }) => (port === 1000 ? { ...FAIL, noWayOut: true } : PASS));
  w.prober.setTargets(targets(3, { retries: 0 }));
  await w.advance(10_000);
  const own = w.outcomes().filter(({ key }) => key === targets(3, { retries: 0 })[0]!.key);
  // The first says nothing yet; the next is after others were reached.
  assert.deepEqual(
    own.slice(0, 3).map(({ abstained }) => abstained),
    [true, false, false],
  );
  assert.deepEqual(w.stats()!.cutFamilies, []);
});

test("rounds in flight are bounded, and a round that cannot start in time counts as late", async () => {
  let inFlight = 0;
  let most = 0;
  const slow = async (_: ProbeTarget, tookMs: (ms: number) => Promise<void>) => {
    inFlight += 1;
    most = Math.max(most, inFlight);
    await tookMs(500);
    inFlight -= 1;
    return PASS;
  };
  // Two at a time, each for 0.5 s, can serve 12 of 30 targets in 3 s.
  const w = world(slow, { inFlightMax: 2 });
  w.prober.setTargets(targets(30));
  await w.advance(30_000);
  assert.equal(most, 2);
  assert.ok(w.outcomes().length >= 100 && w.outcomes().length <= 120, `${w.outcomes().length}`);
  assert.ok(w.stats()!.late > 100);
  assert.equal(w.stats()!.inFlight, 2);
});

test("the budget bounds the rounds of any second", async () => {
  const w = world(async () => PASS, { roundsPerSecMax: 50 });
  w.prober.setTargets(targets(500));
  await w.advance(10_000);
  for (let from = 0; from < 10_000; from += 500) {
    const count = w.runs.filter(({ at }) => at >= from && at < from + 1000).length;
    assert.ok(count <= 56, `${count} from ${from}`);
  }
  assert.ok(w.runs.length > 450);
});

test("a removed target gives no outcome, and an added one is probed soon", async () => {
  const w = world(async (_, tookMs) => tookMs(100).then(() => PASS));
  const [a, b] = targets(2);
  w.prober.setTargets([a!]);
  await w.advance(1);
  while (w.runs.length === 0) await w.advance(w.timers()[0]!.at);
  w.prober.setTargets([b!]);
  await w.advance(w.runs[0]!.at + 1200);
  assert.deepEqual([...new Set(w.outcomes().map((o) => o.key))], [b!.key]);
});

test("after stop nothing happens", async () => {
  const w = world(async (_, tookMs) => tookMs(100).then(() => FAIL));
  w.prober.setTargets(targets(20, { retries: 2 }));
  await w.advance(500);
  const before = w.reports.length;
  assert.ok(w.runs.length > 0);
  const ran = w.runs.length;
  w.prober.stop();
  w.prober.setTargets(targets(30));
  await w.advance(20_000);
  assert.equal(w.reports.length, before);
  assert.equal(w.runs.length, ran);
  assert.deepEqual(w.timers(), []);
});

test("R5: requests for load give readings, and are no probes", async () => {
  const figures = { load: 5, capacity: null, ageMs: null, draining: false };
  const w = world(async ({ port }) => (port === 1000 ? FAIL : { ...PASS, figures }));
  const load = { format: "agent", load: "cpu", rate: false, capacity: "", tokenFile: "" } as const;
  const asked = targets(3).map((one, i) => (i === 2 ? one : { ...one, load }));
  w.prober.setTargets(asked);
  await w.advance(3000);
  const readings = w.reports.flatMap(({ report }) =>
    report.kind === "loads" ? report.readings : [],
  );
  assert.deepEqual(
    new Set(readings.map(({ key, figures: found, reason }) => [key, found, reason].join())),
    new Set([[asked[0]!.key, null, "no"].join(), [asked[1]!.key, figures, "ok"].join()]),
  );
  assert.deepEqual(new Set(w.outcomes().map(({ key }) => key)), new Set([asked[2]!.key]));
  const { probes, failures } = w.stats()!;
  assert.equal(failures, 0);
  assert.equal(probes, w.runs.filter(({ port }) => port === 1002).length);
});

test("R8: a probe that lacks a file keeps the status, and is reported until it can be sent", async () => {
  let result: ProbeResult = { ...FAIL, abstained: true, blocked: true, reason: "no file" };
  const w = world(async () => result);
  w.prober.setTargets([target(1), target(2)]);
  await w.advance(2500);
  assert.deepEqual(w.stats()?.obstacles, ["no file"]);
  assert.ok(w.outcomes().length > 0 && w.outcomes().every((one) => one.abstained && one.holds));
  result = FAIL;
  await w.advance(8500);
  assert.equal(w.stats()?.obstacles, undefined);
});

test("R7: a probe that observes is no proof that the network works", async () => {
  const w = world(async ({ probe }) => (probe.observe ? PASS : { ...FAIL, noWayOut: true }));
  const judging = target(1, {}, "192.0.2.1");
  w.prober.setTargets([judging, target(2, { observe: true }, "192.0.2.2")]);
  await w.advance(10_000);
  const own = w.outcomes().filter(({ key }) => key === judging.key);
  assert.ok(own.length > 2 && own.every(({ abstained }) => abstained));
});

/** A prober whose one endpoint answers after `endpoint.takesMs`. */
function probeAtPace(settings: string) {
  const text = configWith({ probes: `probes: { web: { kind: http, ${settings} } }` });
  const endpoint = { takesMs: 0 };
  const w = world(async ({ probe }, tookMs) => {
    const { takesMs } = endpoint;
    await tookMs(Math.min(takesMs, probe.timeoutMs));
    return takesMs < probe.timeoutMs ? PASS : FAIL;
  });
  w.prober.setTargets([target(80, loadText(text).value.state.probes[0])]);
  const failures = () => w.outcomes().filter(({ passed }) => !passed);
  return { ...w, endpoint, failures };
}

test("by default a slow endpoint passes, from the first round or all of a sudden", async () => {
  for (const times of [[1200], [2200], [20, 1200, 2200, 20, 1400]]) {
    const w = probeAtPace("");
    for (const [i, takesMs] of times.entries()) {
      w.endpoint.takesMs = takesMs;
      await w.advance((i + 1) * 300_000);
    }
    assert.deepEqual(w.failures(), [], `${times}`);
    assert.ok(w.outcomes().length > 95 * times.length);
    assert.ok(w.stats().failures <= 2 * times.length, "few attempts are wasted");
  }
});

test("by default a near endpoint that falls silent fails within 5.75 s, and skips no round", async () => {
  for (let silentAt = 30_000; silentAt < 33_000; silentAt += 50) {
    const w = probeAtPace("");
    w.endpoint.takesMs = 30;
    await w.advance(silentAt);
    w.endpoint.takesMs = Number.POSITIVE_INFINITY;
    // Plans follow within another quarter of a second.
    await w.advance(silentAt + 5750);
    assert.notEqual(w.failures().length, 0, `${silentAt}`);
    await w.advance(silentAt + 20_000);
    assert.equal(w.stats().late, 0);
  }
});

test("a written timeout stays fixed", async () => {
  const w = probeAtPace("timeoutMs: 500");
  w.endpoint.takesMs = 600;
  await w.advance(30_000);
  assert.ok(w.outcomes().length > 5);
  assert.deepEqual(w.failures(), w.outcomes());
});
