// SPDX-License-Identifier: Apache-2.0
/** The checks of secondaries' serials, on a clock that the test moves. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  findDueCheck,
  recordFinding,
  SerialChecks,
} from "../../../../src/serving/transfer/serial-checks.ts";

const NS2 = new Map([["ns2", ["ns2"]]]);
const has = (serial: number) => ({ serial, isUnreadable: false, error: null });
const SILENT = { serial: null, isUnreadable: true, error: "silent" };
const NO_DATA = { serial: null, isUnreadable: false, error: "SERVFAIL" };

/** Plays 20 minutes of one zone. The functions get the second; the result has each verdict with its first second. */
function play(oursAt, findingAt, notifyAt = (_: number) => "acknowledged", sentAt?): string[] {
  const checks = new SerialChecks();
  checks.setSecondaries("a.", NS2, 0);
  const [check] = checks.listOfZone("a.");
  const verdicts: [string, number][] = [];
  for (let second = 1; second <= 1200; second += 1) {
    const [now, ours] = [1000 * second, oursAt(second)];
    if (ours !== oursAt(second - 1)) checks.noteChange("a.", now);
    if (findDueCheck(check.secondary, now) === undefined) continue;
    const facts = { ours, notify: notifyAt(second), transferred: sentAt?.(second), now };
    recordFinding(check, findingAt(second), facts);
    if (verdicts.at(-1)?.[0] !== check.state) verdicts.push([check.state, second]);
  }
  return verdicts.map((verdict) => verdict.join(" "));
}

const raisedAt = (at: number) => (second: number) => (second < at ? 1 : 2);
const always =
  <T>(value: T) =>
  () =>
    value;

test("a secondary is behind after a minute without the new serial, until it has it", () => {
  const verdicts = play(raisedAt(100), (second) => has(raisedAt(500)(second)));
  assert.deepEqual(verdicts, ["current 3", "late 103", "behind 163", "current 523"]);
});

test("a secondary that needs less than a minute is never behind", () => {
  const verdicts = play(raisedAt(100), (second) => has(raisedAt(159)(second)));
  assert.deepEqual(verdicts, ["current 3", "late 103", "current 163"]);
});

test("a zone that changes every second may be trailed, or led, but not stand still", () => {
  // The serials wrap around after 100 seconds.
  const ours = (second: number) => (second - 100) >>> 0;
  for (const offset of [-45, -1, 2])
    assert.deepEqual(
      play(ours, (second) => has(ours(second + offset))),
      ["late 3"],
    );
  const stuck = play(ours, (second) => has(ours(Math.min(second - 1, 200))));
  assert.deepEqual(stuck, ["late 3", "behind 263"]);
});

test("a secondary that follows only every five minutes stays behind in between", () => {
  const verdicts = play(
    (second: number) => second,
    (second: number) => has(second - (second % 300)),
  );
  assert.deepEqual(verdicts, ["late 3", "behind 63"]);
});

test("a serial that is ahead, or half the circle away, is as bad as an old one", () => {
  for (const serial of [2026010101, 2 ** 31 + 1])
    assert.deepEqual(play(always(1), always(has(serial))), ["late 3", "behind 63"]);
});

test("a secondary without data is behind, although it acknowledges NOTIFY", () => {
  assert.deepEqual(play(always(1), always(NO_DATA)), ["late 3", "behind 63"]);
});

test("a secondary that dies is noticed without a change of the zone", () => {
  const verdicts = play(always(1), (second) => (second < 10 ? has(1) : SILENT));
  assert.deepEqual(verdicts, ["current 3", "late 303", "behind 363"]);
});

test("a secondary that never answers a query is unknown as long as it takes NOTIFY", () => {
  for (const notify of ["none", "open", "failed"])
    assert.deepEqual(play(always(1), always(SILENT), always(notify)), ["late 3", "behind 63"]);

  const notifyAt = (second: number) =>
    ["acknowledged", "open"][Math.floor(second / 300)] ?? "failed";
  const verdicts = play(always(1), always(SILENT), notifyAt);
  assert.deepEqual(verdicts, ["unknown 3", "late 603", "behind 663"]);
});

test("a secondary that answers no query is judged by its transfers", () => {
  const judge = (oursAt, sentAt) => play(oursAt, always(SILENT), undefined, sentAt);
  const sentAt = (second: number) => (second < 100 ? undefined : second < 500 ? null : 2);
  assert.deepEqual(judge(raisedAt(100), sentAt), [
    "unknown 3",
    "late 303",
    "behind 363",
    "unknown 513",
  ]);

  const ours = (second: number) => second;
  assert.deepEqual(
    judge(ours, (second) => second - 2),
    ["late 3"],
  );
  assert.deepEqual(judge(ours, always(1)), ["late 3", "behind 63"]);
});

test("many zones that wait for their first check do not delay the verdict on a changed one", () => {
  const checks = new SerialChecks();
  for (let i = 0; i < 10_000; i += 1) checks.setSecondaries(`z${i}.`, NS2, 0);
  const secondary = checks.secondaries.get("ns2")!;

  // 50 queries a second.
  for (let now = 3000; now < 75_000; now += 20) {
    if (now === 10_000) checks.noteChange("z0.", now);
    const check = findDueCheck(secondary, now)!;
    const ours = check.apex === "z0." && now >= 10_000 ? 2 : 1;
    recordFinding(check, has(1), { ours, notify: "acknowledged", now });
  }
  assert.equal(checks.listOfZone("z0.")[0]!.state, "behind");
  assert.ok(secondary.checks.new.size > 5000);
});

test("a removed secondary leaves nothing, also if its query ends later", () => {
  const checks = new SerialChecks();
  checks.setSecondaries("a.", new Map([...NS2, ["ns3", ["ns3"]]]), 0);
  const [kept, removed] = checks.listOfZone("a.");
  checks.setSecondaries("a.", NS2, 1);
  recordFinding(removed, has(1), { ours: 2, notify: "failed", now: 2 });
  assert.deepEqual([removed.state, [...checks.secondaries.keys()]], ["new", ["ns2"]]);
  assert.equal(checks.listOfZone("a.")[0], kept);

  checks.setSecondaries("a.", new Map(), 3);
  assert.deepEqual([checks.listOfZone("a."), checks.secondaries.size], [[], 0]);
});
