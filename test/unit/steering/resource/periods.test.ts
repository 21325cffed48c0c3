// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  applyPeriods,
  evaluatePeriodAt,
  listPlannedEnds,
} from "../../../../src/steering/resource/periods.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";

test("outside of its time a row counts as drained, and the next change is known", (t) => {
  const { folder } = createFolder(t);
  const text = CONFIG.replace(
    "fra1: {",
    "fra1: { active: { from: 2026-12-01, until: '2026-12-31 18:00' },",
  ).replace("iad: { latitude", "iad: { active: { until: 2027-06-01 }, latitude");
  const state = desiredState(folder, text);
  const at = (time: string) => applyPeriods(state, Date.parse(time));
  const drained = ({ state: { pools, pops } }: ReturnType<typeof at>): unknown[] => [
    pools[0]!.endpoints[0]!.drain,
    pops[1]!.drain,
  ];
  assert.deepEqual(drained(at("2026-11-30T23:59:59Z")), [true, false]);
  const during = at("2026-12-20T00:00:00Z");
  assert.equal(during.state, state);
  assert.equal(during.nextAt, Date.parse("2026-12-31T18:00:00Z"));
  assert.deepEqual(drained(at("2026-12-31T18:00:00Z")), [true, false]);
  const after = at("2027-06-01T00:00:00Z");
  assert.deepEqual(drained(after), [true, true]);
  assert.equal(after.nextAt, Number.POSITIVE_INFINITY);
});

test("a weekly schedule counts between from and until, on the clock of its time zone", (t) => {
  const { folder } = createFolder(t);
  const text = CONFIG.replace(
    "fra1: {",
    "fra1: { active: { from: 2026-12-17, until: '2026-12-21 20:00', " +
      "weekly: [weekdays 18:00-23:00, Sat 10:00-12:00], timeZone: Europe/Berlin },",
  );
  const state = desiredState(folder, text);
  const at = (time: string): string => {
    const { state: now, nextAt } = applyPeriods(state, Date.parse(time));
    const next = nextAt === Number.POSITIVE_INFINITY ? "never" : new Date(nextAt).toISOString();
    return `${now.pools[0]!.endpoints[0]!.drain ? "drained" : "active"} ${next.slice(0, 16)}`;
  };
  assert.equal(at("2026-12-16T18:00:00Z"), "drained 2026-12-17T17:00");
  assert.equal(at("2026-12-17T17:00:00Z"), "active 2026-12-17T22:00");
  assert.equal(at("2026-12-18T22:00:00Z"), "drained 2026-12-19T09:00");
  assert.equal(at("2026-12-21T17:00:00Z"), "active 2026-12-21T19:00");
  assert.equal(at("2026-12-21T19:00:00Z"), "drained never");
});

test("an endpoint ends with the first of its own schedule, its pool and its POP", (t) => {
  const { folder } = createFolder(t);
  const text = CONFIG.replace("fra1: {", "fra1: { active: { until: 2026-12-20 },")
    .replace("fra: {", "fra: { active: { until: 2026-12-10 },")
    .replace("iad: {", "iad: { active: { from: 2026-12-10 },");
  const ends = (time: number) => [...listPlannedEnds(desiredState(folder, text), time, 7)];
  const day = 86_400_000;
  const start = Date.UTC(2026, 11, 9);
  assert.deepEqual(ends(start), [["web/fra1", day + 7]]);
  assert.deepEqual(ends(start + day), [["web/fra1", 10 * day + 7]]);
});

test("a row that is drained anyway has no times", (t) => {
  const { folder } = createFolder(t);
  const text = CONFIG.replace("fra1: {", "fra1: { drain: true, active: { until: 2027-01-01 },");
  const { state, nextAt } = applyPeriods(desiredState(folder, text), Date.UTC(2026, 11, 1));
  const { active, drain } = state.pools[0]!.endpoints[0]!;
  assert.deepEqual([active, drain, nextAt], [undefined, true, Number.POSITIVE_INFINITY]);
});

test("a row is never active again after its last period", () => {
  const spans = [{ days: [0], from: 0, until: 60 }];
  const period = {
    fromMs: null,
    untilMs: Date.UTC(2026, 11, 25),
    weekly: { timeZone: "UTC", spans },
  };
  const friday = Date.UTC(2026, 11, 22);
  assert.deepEqual(evaluatePeriodAt(period, friday), {
    isActive: false,
    nextAt: Number.POSITIVE_INFINITY,
  });
});
