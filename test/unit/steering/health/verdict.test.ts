// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { newTrack, type Track } from "../../../../src/steering/health/track.ts";
import {
  combineFamilies,
  judgeEndpoint,
  VERDICT_UNPROBED,
} from "../../../../src/steering/health/verdict.ts";

const track = (status: Track["status"], fields: Partial<Track> = {}): Track => ({
  ...newTrack(0),
  status,
  reason: `it is ${status}`,
  ...fields,
});
const tracks = new Map([
  ["up", track("up")],
  ["up2", track("up")],
  ["down", track("down")],
  ["unknown", track("unknown")],
]);
const judge = (v4: string[] | null, v6: string[] | null, whole: string[] = []) =>
  judgeEndpoint({ v4, v6, whole }, tracks);

test("an endpoint is down if any probe is down, else unknown if any is unknown, else up", () => {
  assert.equal(judge(["up", "up2"], null).status, "up");
  assert.equal(judge(["up", "unknown"], null).status, "unknown");
  assert.equal(judge(["down", "unknown", "up"], null).status, "down");
  assert.equal(judge(["a target without a track"], null).status, "unknown");
});

test("families are judged separately: one that is down degrades, one that is unknown is ignored", () => {
  const verdict = judge(["down"], ["up"]);
  assert.deepEqual([verdict.v4, verdict.v6, verdict.status], ["down", "up", "degraded"]);
  assert.equal(judge(["down"], ["down"]).status, "down");
  assert.equal(judge(["up"], ["unknown"]).status, "up");
  assert.equal(judge(["unknown"], ["unknown"]).status, "unknown");
});

test("a separate probe address decides the status of all families", () => {
  const verdict = judge([], [], ["down"]);
  assert.deepEqual([verdict.v4, verdict.v6, verdict.status], ["down", "down", "down"]);
  assert.equal(judge(null, null, ["down"]).status, "down");
  assert.equal(judge(null, null, ["up"]).status, "up");
});

test("an endpoint without probes is up", () => {
  assert.equal(judge([], null).status, "up");
  assert.equal(judge(null, null).status, "up");
  assert.equal(VERDICT_UNPROBED.status, "up");
});

test("reason, recovery and suspicion come from the tracks", () => {
  assert.equal(judge(["up", "down"], null).reason, "it is down");
  assert.equal(judge(["up"], null).reason, "");
  assert.equal(judge(["up"], ["unknown"]).reason, "");
  const own = new Map([
    ["a", track("up", { recoveredAt: 5 })],
    ["b", track("up", { recoveredAt: 9, against: 1 })],
  ]);
  const verdict = judgeEndpoint({ v4: ["a"], v6: ["b"], whole: [] }, own);
  assert.deepEqual([verdict.recoveredAt, verdict.suspect], [9, true]);
});

test("an endpoint that kept serving in one family does not count as recovered", () => {
  const own = new Map([
    ["steady", track("up")],
    ["back", track("up", { recoveredAt: 5 })],
    ["later", track("up", { recoveredAt: 9 })],
    ["down", track("down")],
  ]);
  const returned = (v4: string[] | null, v6: string[] | null, whole: string[] = []) =>
    judgeEndpoint({ v4, v6, whole }, own).returnedAt;
  assert.equal(returned(["steady"], ["back"]), null);
  assert.equal(returned(["back"], ["later"]), 5);
  assert.equal(returned(["down"], ["later"]), 9);
  assert.equal(returned(["steady"], ["steady"], ["back"]), 5);
  assert.equal(returned(null, null, ["back"]), 5);
});

test("the statuses of the families combine into up, degraded or down", () => {
  assert.equal(combineFamilies(["up", "up"]), "up");
  assert.equal(combineFamilies(["down", "unknown"]), "degraded");
  assert.equal(combineFamilies(["unknown", "up"]), "up");
  assert.equal(combineFamilies(["down"]), "down");
});

test("k of n: an endpoint is up with k probes up, and down when unknown ones cannot reach k", () => {
  const status = (upMin: number, ...v4: string[]) =>
    judgeEndpoint({ v4, v6: null, whole: [], upMin }, tracks).status;
  assert.equal(status(2, "up", "down", "up2"), "up");
  assert.equal(status(1, "unknown", "up"), "up");
  assert.equal(status(2, "up", "down", "unknown"), "unknown");
  assert.equal(status(2, "down", "unknown"), "down");
  assert.equal(status(1, "down"), "down");
});

test("a spare probe that fails or recovers starts no slow start and lowers no TTL", () => {
  const all = new Map([
    ...tracks,
    ["back", track("up", { recoveredAt: 9, since: 9 })],
    ["shaky", track("up", { against: 1 })],
  ]);
  const by = (upMin: number) => {
    const verdict = judgeEndpoint({ v4: ["back", "shaky", "up"], v6: null, whole: [], upMin }, all);
    return [verdict.recoveredAt, verdict.returnedAt, verdict.suspect];
  };
  assert.deepEqual([1, 2, 3].map(by), [
    [null, null, false],
    [null, null, true],
    [9, 9, true],
  ]);
});

test("a name is up with one address, and down with all addresses of a family", () => {
  const status = (v4: string[], v6: string[]) => {
    const of = (family: 4 | 6, all: string[]) => all.map((key) => ({ family, keys: [key] }));
    const addresses = [...of(4, v4), ...of(6, v6)];
    return judgeEndpoint({ v4: null, v6: null, whole: [...v4, ...v6], addresses }, tracks).status;
  };
  assert.equal(status(["down", "up"], ["down"]), "up");
  assert.equal(status(["down"], ["unknown"]), "down");
  assert.equal(status(["down", "unknown"], []), "unknown");
});
