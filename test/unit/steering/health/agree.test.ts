// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type AgreedTrack,
  agreeOnTracks,
  buildVantageReport,
  listAgreedTracks,
  listTargets,
} from "../../../../src/steering/health/agree.ts";
import { newTrack, type Track } from "../../../../src/steering/health/track.ts";
import type { VantageReport } from "../../../../src/steering/health/types.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";

const list = listTargets(["b", "a"]);
const track = (status: Track["status"], changes: Partial<Track> = {}): Track => {
  return { ...newTrack(0), status, ...changes };
};
const reports = (...statuses: readonly string[]): readonly VantageReport[] =>
  statuses.map((one) => ({ digest: list.digest, statuses: one }));

/** What three servers make of target a, step by step, as one of them sees it. */
function follow(
  ...steps: readonly (readonly [own: Track, others: readonly VantageReport[]])[]
): readonly Track[] {
  let before: ReadonlyMap<string, AgreedTrack> = new Map();
  return steps.map(([own, others], i) => {
    const tracks = new Map([["a", own]]);
    const vantages = { servers: 3, reports: others };
    before = agreeOnTracks(list, tracks, vantages, before, (i + 1) * 1000);
    return before.get("a")!.track;
  });
}
const statusesOf = (tracks: readonly Track[]) => tracks.map(({ status }) => status);

test("a report has a letter for each target, and no verdict for targets that cannot be judged", () => {
  const tracks = new Map([
    ["a", track("up")],
    ["b", track("up", { abstained: true })],
  ]);
  assert.deepEqual(buildVantageReport(list, tracks), { digest: list.digest, statuses: "u-" });
  assert.notEqual(listTargets(["ab"]).digest, listTargets(["a", "b"]).digest);
});

test("G1: the majority of the servers that can judge decides", () => {
  const [up, down] = [track("up"), track("down")];
  const found = follow(
    [down, reports("u-", "u-")],
    [up, reports("d-", "u-")],
    [up, reports("d-", "d-")],
    [up, reports("d-", "--")],
  );
  assert.deepEqual(statusesOf(found), ["up", "up", "down", "up"]);
  assert.equal(found[2]?.reason, "2 of 3 servers see it down");
  assert.deepEqual([found[2]?.since, found[3]?.recoveredAt], [3000, 4000]);
});

test("G2: an isolated server removes targets that it finds down, and restores none", () => {
  const [up, down] = [track("up"), track("down")];
  const all = reports("u-", "u-");
  assert.deepEqual(statusesOf(follow([up, all], [down, []], [track("unknown"), []], [up, []])), [
    ...["up", "down", "up", "up"],
  ]);
  const lost = reports("d-", "d-");
  assert.deepEqual(statusesOf(follow([down, lost], [up, []], [up, all])), ["down", "down", "up"]);
  // Since its start it has heard nobody.
  assert.deepEqual(statusesOf(follow([down, []], [up, []])), ["down", "up"]);
});

test("G2: results from before a server abstained remove no target when too few servers can judge", () => {
  const blind = track("down", { abstained: true });
  assert.deepEqual(statusesOf(follow([track("down"), reports("u-", "u-")], [blind, []])), [
    ...["up", "up"],
  ]);
});

test("the end of a failure that only this server saw does not count as a recovery", () => {
  const back = track("up", { recoveredAt: 500 });
  const [, last] = follow([track("down"), reports("u-", "u-")], [back, reports("u-", "u-")]);
  assert.equal(last?.recoveredAt, null);
});

test("G3: servers with other targets do not count", () => {
  const others = [{ digest: "other", statuses: "d" }, ...reports("u-")];
  assert.deepEqual(statusesOf(follow([track("up"), others])), ["up"]);
});

test("a track stays the same value as long as nothing changes", () => {
  const own = track("up");
  const [first, second] = follow([own, reports("u-", "u-")], [own, reports("u-", "d-")]);
  assert.equal(first, second);
});

test("a tick judges only the targets with a new outcome or vote", (t) => {
  const many = listTargets(Array.from({ length: 1000 }, (_, i) => `t${i}`));
  const tracks = new Map(many.keys.map((key) => [key, track("up")]));
  let agreed: ReadonlyMap<string, AgreedTrack> = new Map();
  const tick = (first: string) => {
    const report = { digest: many.digest, statuses: first.padEnd(1000, "u") };
    agreed = agreeOnTracks(many, tracks, { servers: 3, reports: [report, report] }, agreed, 1);
    return listAgreedTracks(agreed);
  };
  assert.equal(tick("u"), tick("u"));

  const { mock } = t.mock.method(tracks, "get");
  tracks.set("t7", track("down"));
  assert.equal(tick("d").get("t0")!.status, "down");
  assert.deepEqual(mock.calls.flatMap((call) => call.arguments).sort(), ["t0", "t7"]);
});

test("after any outcomes and votes the result is that of judging all targets", () => {
  const random = createPrng(72);
  const oneOf = (...choices) => choices[nextRandom(random) % choices.length];
  const tracks = new Map();
  const others = [];
  let kept: ReadonlyMap<string, AgreedTrack> = new Map();

  for (let now = 0; now < 3000; now += 1) {
    const status = oneOf("up", "down", "unknown");
    const statuses = oneOf(..."udn-") + oneOf(..."ud");
    const report = { digest: oneOf(list.digest, list.digest, "other"), statuses };
    oneOf(
      () => tracks.set(oneOf("a", "b"), track(status, { fallen: status === "down" })),
      () => others.splice(oneOf(0, 1, 2), 1, { ...report, speaksFor: [oneOf("EU", "NA")] }),
      () => others.length > 0 && others.push({ ...others.pop(), statuses }),
      () => oneOf(true, false) && others.pop(),
      () => {},
    )();

    const vantages = { servers: 4, reports: [...others], speaksFor: ["EU"] };
    const whole = agreeOnTracks(list, tracks, vantages, new Map(kept), now);
    kept = agreeOnTracks(list, tracks, vantages, kept, now);
    assert.deepEqual(kept, whole);
    assert.deepEqual(listAgreedTracks(kept), listAgreedTracks(new Map(whole)));
  }
});
