// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import type { Answered } from "../../../../src/runtime/net/resolver.ts";
import { createHostSource } from "../../../../src/runtime/sources/host.ts";
import { answered, simulate } from "../../../support/steering/hosts.ts";

const V4 = ["192.0.2.1"];
const watch = (ofA: (nowMs: number) => Answered | string) =>
  simulate(createHostSource, { kind: "host", name: "lb.test." }, ({ type }, now) =>
    type === Type.A ? ofA(now) : answered([], 1),
  );
const gaps = (times: Iterable<number>): number[] =>
  [...times].map((at, i, all) => at - all[i - 1]!).slice(1);

test("a name is queried again at three quarters of its TTL, between 10 seconds and an hour", async () => {
  for (const [ttl, ms] of [
    [0, 10_000],
    [400, 300_000],
    [86_400, 3_600_000],
  ] as const) {
    const seen = watch(() => answered(V4, ttl));
    await seen.pass(5 * ms);
    const waits = gaps(seen.rounds);
    assert.ok(
      waits.length >= 5 && waits.every((one) => one <= ms && one >= Math.max(10_000, 0.9 * ms)),
      `${waits}`,
    );
    assert.ok(ttl === 0 || new Set(waits).size > 1, "names drift apart");
    seen.stop();
    await seen.pass(5 * ms);
    assert.equal(seen.rounds.size, waits.length + 1);
  }
});

test("the full TTL is reported, not the countdown of a cache; a lower one is learned", async () => {
  let [full, expiresAt] = [400, 0];
  const seen = watch((now) => {
    if (now >= expiresAt) expiresAt = now + full * 1000;
    return answered(V4, Math.round((expiresAt - now) / 1000));
  });
  await seen.pass(4_000_000);
  assert.deepEqual([seen.facts.ttlSecs, seen.reports], [400, [0]]);
  assert.ok(seen.rounds.size <= 21, "twice in a TTL at most");
  full = 300;
  await seen.pass(2_500_000);
  assert.deepEqual([seen.facts.ttlSecs, seen.reports.length], [300, 2]);
});

test("changed sets are 30 seconds apart, and the last one arrives", async () => {
  const seen = watch((now) =>
    answered([`192.0.2.${Math.floor(Math.min(now, 110_000) / 10_000)}`], 1),
  );
  await seen.pass(200_000);
  assert.deepEqual(
    [seen.reports, seen.ids()],
    [[0, 10_000, 40_000, 70_000, 100_000, 130_000], ["192.0.2.11"]],
  );
});

test("after failures the wait grows to a minute", async () => {
  const seen = watch(() => "SERVFAIL");
  seen.script = () => "SERVFAIL";
  await seen.pass(300_000);
  const waits = gaps(seen.rounds);
  assert.ok(
    waits[0] === 10_000 && waits.slice(3).every((one) => one >= 54_000 && one <= 60_000),
    `${waits}`,
  );
});
