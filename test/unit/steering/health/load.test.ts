// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  expireLoad,
  type LoadRule,
  type LoadTrack,
  newLoadTrack,
  observeLoad,
  readLoadFact,
} from "../../../../src/steering/health/load.ts";
import type { Figure, LoadFigures } from "../../../../src/steering/health/types.ts";

const rule: LoadRule = { load: "requests", rate: false, capacity: "", intervalMs: 5000 };

const figures = (load: Figure, more: Partial<LoadFigures> = {}): LoadFigures => ({
  ...{ load, capacity: null, ageMs: null, draining: false },
  ...more,
});

/** The track after reports 5 seconds apart, the first at 5000. */
function after(reports: readonly (Figure | LoadFigures | Error)[], own = rule, start = 0) {
  return reports.reduce<LoadTrack>((track, report, i) => {
    const reading = { key: "k", at: start + 5000 * (i + 1), reason: "" };
    if (report instanceof Error) {
      return observeLoad(track, { ...reading, figures: null, reason: report.message }, own);
    }
    const isWhole = typeof report === "object" && report !== null;
    return observeLoad(track, { ...reading, figures: isWhole ? report : figures(report) }, own);
  }, newLoadTrack(0));
}

const loadAfter = (reports: readonly (Figure | LoadFigures | Error)[], own = rule) =>
  readLoadFact(after(reports, own), 0)?.load;
const close = (actual: number | undefined, expected: number) =>
  assert.ok(Math.abs(actual! - expected) < 1e-9, `${actual} is not ${expected}`);

test("L1: load is unknown without a report, and zero is a valid load", () => {
  assert.equal(readLoadFact(newLoadTrack(0), 100), null);
  assert.equal(loadAfter([new Error("connection refused")]), undefined);
  assert.deepEqual(readLoadFact(after([0]), 0), { load: 0, capacity: 0 });
  assert.equal(newLoadTrack(0).status, "waiting");
  assert.equal(after([0]).status, "known");
});

test("the first report counts as it is, the next are smoothed by the time between them", () => {
  assert.equal(loadAfter([100]), 100);
  close(loadAfter([100, 200]), 100 * 0.85 + 200 * 0.15);
  close(loadAfter([100, 200, 200]), 115 * 0.85 + 200 * 0.15);
  // A missed report does not give the old ones more voice.
  close(loadAfter([100, new Error("x"), 200]), 100 * 0.85 ** 2 + 200 * (1 - 0.85 ** 2));
});

test("text, negative numbers, NaN and infinity are refused, and the last good one holds", () => {
  const refusals = (
    [
      ["busy", 'requests is "busy" and not a number'],
      ["120", 'requests is "120" and not a number'],
      ["\u001b[2J", "requests is a text and not a number"],
      [-5, "requests is negative"],
      [Number.NaN, "requests is not a number"],
      [Number.POSITIVE_INFINITY, "requests is infinite"],
      [1e16, "10000000000000000 is implausibly large"],
    ] as const
  ).map(([bad, reason]) => {
    const track = after([80, bad]);
    assert.equal(readLoadFact(track, 0)!.load, 80);
    assert.deepEqual(track.load.refusal, { cause: "invalid", reason });
    const first = after([bad]);
    assert.equal(readLoadFact(first, 0), null);
    return first.status;
  });
  assert.deepEqual(new Set(refusals), new Set(["waiting"]));
  const missing = { cause: "missing", reason: "the report has no requests" };
  assert.deepEqual(after([80, null]).load.refusal, missing);
  assert.equal(after([80, "busy", 90]).load.refusal, null);
});

test("L2: a thousandfold jump is accepted after three reports in a row", () => {
  assert.equal(loadAfter([50, 50_000]), 50);
  assert.equal(loadAfter([50, 50_000, 50_000]), 50);
  assert.equal(loadAfter([50, 50_000, 51_000, 52_000]), 52_000);
  assert.equal(after([50, 50_000]).load.refusal!.cause, "jump");
  // One in between begins the count anew, and so does one of another size.
  close(loadAfter([50, 50_000, 50, 50_000, 50_000]), 50);
  assert.equal(loadAfter([50, 50_000, 5e10, 50_000, 50_000]), 50);
  // 999 times is believed at once.
  close(loadAfter([50, 49_950]), 50 * 0.85 + 49_950 * 0.15);
  // An idle machine can begin to work, and a busy one become idle.
  close(loadAfter([0, 900]), 135);
  assert.equal(loadAfter([0, 1000]), 0);
  close(loadAfter([50_000, 0]), 42_500);
});

test("L3: a load is unknown three intervals after the last good report", () => {
  const track = after([70, new Error("status 500")]);
  assert.equal(expireLoad(track, 20_000, 5000), track);
  const gone = expireLoad(track, 20_001, 5000);
  assert.equal(readLoadFact(gone, 0), null);
  assert.equal(gone.status, "unknown");
  assert.equal(gone.since, 20_001);
  assert.deepEqual(gone.load.refusal, { cause: "unanswered", reason: "status 500" });
  assert.equal(expireLoad(after([70]), 20_001, 5000).load.refusal!.reason, "no recent report");
  // One that never was good is late at the same time; one that nobody has asked for is not.
  const refused = after([new Error("status 500")]);
  assert.equal(expireLoad(refused, 15_000, 5000).status, "waiting");
  assert.equal(expireLoad(refused, 15_001, 5000).status, "unknown");
  assert.equal(expireLoad(newLoadTrack(0), 15_001, 5000).status, "waiting");
  // What comes then counts as it is.
  const back = observeLoad(gone, { key: "k", at: 30_000, figures: figures(5), reason: "" }, rule);
  assert.deepEqual([back.status, readLoadFact(back, 0)!.load], ["known", 5]);
});

test("L4: the load of a counter is its growth per second", () => {
  const counter = { ...rule, rate: true };
  assert.equal(loadAfter([1_000_000], counter), undefined);
  assert.equal(after([1_000_000], counter).load.refusal!.cause, "waiting");
  assert.equal(loadAfter([1_000_000, 1_000_500], counter), 100);
  close(loadAfter([1_000_000, 1_000_500, 1_001_500], counter), 100 * 0.85 + 200 * 0.15);
  // After a restart it begins anew, which is no negative load.
  const restarted = after([1_000_000, 1_000_500, 20], counter);
  assert.equal(readLoadFact(restarted, 0)!.load, 100);
  assert.equal(restarted.load.refusal!.reason, "the counter was reset");
  close(loadAfter([1_000_000, 1_000_500, 20, 520], counter), 100);
  // Over a gap it is the mean.
  assert.equal(loadAfter([0, new Error("x"), 1000], counter), 100);
  // A counter that has stopped is a load of zero.
  assert.equal(loadAfter([77, 77], counter), 0);
});

test("day-old figures are refused, and a small clock skew is tolerated", () => {
  const aged = (ageMs: number) => after([60, figures(90, { ageMs })]).load.refusal;
  assert.deepEqual(aged(86_400_000), {
    cause: "outdated",
    reason: "the report is 86400 seconds old",
  });
  assert.equal(aged(75_000), null);
  assert.equal(aged(75_001)!.cause, "outdated");
  assert.equal(aged(-60_000), null);
  assert.match(aged(-3_600_000)!.reason, /^the report has a time 3600 seconds in the future/);
});

test("the capacity comes from the configuration, else from the report, else it is unknown", () => {
  const reported = after([figures(50, { capacity: 400 })]);
  assert.deepEqual(readLoadFact(reported, 0), { load: 50, capacity: 400 });
  assert.deepEqual(readLoadFact(reported, 1000), { load: 50, capacity: 1000 });
  assert.deepEqual(readLoadFact(after([50]), 0), { load: 50, capacity: 0 });
  // It is not smoothed, but bounded and refused like a load.
  const next = (capacity: Figure) =>
    readLoadFact(after([figures(50, { capacity: 400 }), figures(50, { capacity })]), 0)!.capacity;
  assert.equal(next(800), 800);
  assert.equal(next(400_000), 400);
  assert.equal(next("much"), 400);
  assert.equal(next(-1), 400);
  const named = after([50], { ...rule, capacity: "slots" });
  assert.equal(named.capacity.refusal!.reason, "the report has no slots");
  assert.equal(named.load.refusal, null);
  // A capacity that is reported no longer is forgotten, and the load stays.
  const gone = after([figures(50, { capacity: 400 }), 50, 50, 50, 50]);
  assert.deepEqual(readLoadFact(expireLoad(gone, 25_000, 5000), 0), { load: 50, capacity: 0 });
});

test("L5: a draining endpoint stays so until a report ends it", () => {
  const draining = after([figures(50, { draining: true }), new Error("connection refused")]);
  assert.equal(draining.draining, true);
  assert.equal(expireLoad(draining, 1e9, 5000).draining, true);
  assert.equal(after([figures(50, { draining: true }), 50]).draining, false);
});

test("a report that is older than the last one is ignored", () => {
  const track = after([10, 20]);
  const old = { key: "k", at: 9999, figures: figures(900), reason: "" };
  assert.equal(observeLoad(track, old, rule), track);
});
