// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type DelayRule,
  delayVerdict,
  type EndpointDelays,
  findPendingDelay,
  resumeDelays,
} from "../../../../src/steering/health/delay.ts";
import { type EndpointVerdict, VERDICT_UNPROBED } from "../../../../src/steering/health/verdict.ts";

const RULE: DelayRule = { failoverMs: 30, failbackMs: 100, manual: false };

type Status = "up" | "down" | "unknown";

const verdictOf = (v4: Status, v6: Status | null = null): EndpointVerdict => ({
  ...VERDICT_UNPROBED,
  ...{ status: v4, v4, v6, reason: v4 === "up" ? "" : "refused" },
});

/** Follows one endpoint; each step gives what steering goes by. */
function follow(rule: DelayRule = RULE) {
  let delays: EndpointDelays | undefined;
  const at = (
    now: number,
    verdict: EndpointVerdict,
    forced: "up" | "down" | "draining" | null = null,
  ): EndpointVerdict => {
    const next = delayVerdict(verdict, delays, rule, forced, now);
    delays = next.delays;
    return next.verdict;
  };
  return {
    at,
    /** Status, and whether it has clients though it is down. */
    see: (now: number, status: Status, forced: "up" | "down" | "draining" | null = null) => {
      const { status: given, lingers } = at(now, verdictOf(status), forced);
      return (lingers ?? 0) === 0 ? given : `${given}, lingers`;
    },
    resume: (now: number) => {
      delays = resumeDelays(delays!, now);
    },
    delay: () => findPendingDelay(delays!, rule),
  };
}

test("L1: an endpoint that was up keeps its clients for failoverMs", () => {
  const { see, delay } = follow();
  assert.equal(see(0, "up"), "up");
  assert.equal(see(10, "down"), "down, lingers");
  assert.deepEqual(delay(), { phase: "failing", endsAt: 40 });
  assert.equal(see(39, "down"), "down, lingers");
  assert.equal(see(40, "down"), "down");
});

test("L1: an endpoint that was never up is taken out by its first failure", () => {
  assert.equal(follow().see(0, "down"), "down");
  const silent = follow();
  silent.see(0, "up");
  silent.see(5, "unknown");
  assert.equal(silent.see(6, "down"), "down");
});

test("an endpoint that is back in time gets no slow start", () => {
  const { at, see } = follow();
  see(0, "up");
  see(10, "down");
  const back = at(20, { ...verdictOf("up"), recoveredAt: 20, returnedAt: 20 });
  assert.deepEqual([back.status, back.returnedAt, back.recoveredAt], ["up", null, 20]);
});

test("L2, L3: an endpoint that was out waits for failbackMs without a break, then starts slowly", () => {
  const { at, see, delay } = follow();
  see(0, "down");
  assert.equal(see(10, "up"), "draining");
  assert.deepEqual(delay(), { phase: "waiting", endsAt: 110 });
  assert.equal(see(100, "down"), "down");
  assert.equal(see(105, "up"), "draining");
  assert.equal(see(204, "up"), "draining");
  assert.match(at(204, verdictOf("up")).reason, /^healthy again/);
  const back = at(205, verdictOf("up"));
  assert.deepEqual([back.status, back.returnedAt, back.reason], ["up", 205, ""]);
  assert.equal(delay(), null);
});

test("L2: with manual only an operator ends the wait", () => {
  const { at, see, resume, delay } = follow({ ...RULE, manual: true });
  see(0, "down");
  see(1, "up");
  assert.equal(see(1e9, "up"), "draining");
  assert.deepEqual(delay(), { phase: "waiting", endsAt: null });
  resume(1e9 + 1);
  const back = at(1e9 + 2, verdictOf("up"));
  assert.deepEqual([back.status, back.returnedAt], ["up", 1e9 + 1]);
});

test("resuming an endpoint that is still down changes nothing", () => {
  const { see, resume } = follow({ ...RULE, manual: true });
  see(0, "down");
  resume(1);
  assert.equal(see(2, "down"), "down");
  assert.equal(see(3, "up"), "draining");
});

test("L4: silence changes nothing", () => {
  const out = follow();
  out.see(0, "down");
  assert.equal(out.see(1, "unknown"), "down");
  const waiting = follow();
  waiting.see(0, "down");
  waiting.see(1, "up");
  assert.equal(waiting.see(50, "unknown"), "draining");
  assert.equal(follow().see(0, "unknown"), "unknown");
});

test("L5: a machine that was switched off in maintenance returns at once", () => {
  const { see } = follow({ ...RULE, manual: true });
  see(0, "up");
  see(1, "up", "draining");
  see(2, "down", "draining");
  see(3, "up", "draining");
  assert.equal(see(4, "up"), "up");
});

test("L5: an endpoint that was out before a drain still is after it, unless it was forced up", () => {
  for (const [forced, after] of [
    ["draining", "draining"],
    ["up", "up"],
  ] as const) {
    const { see } = follow({ ...RULE, manual: true });
    see(0, "down");
    see(1, "up", forced);
    assert.equal(see(2, "up"), after);
  }
});

test("each address family has its own delay", () => {
  const { at } = follow();
  at(0, verdictOf("up", "up"));
  const failing = at(10, { ...verdictOf("up", "down"), status: "degraded" });
  assert.deepEqual([failing.v4, failing.v6, failing.lingers], ["up", "down", 2]);
  const out = at(40, { ...verdictOf("up", "down"), status: "degraded" });
  assert.deepEqual([out.status, out.lingers], ["degraded", 0]);
  const waiting = at(50, verdictOf("up", "up"));
  assert.deepEqual([waiting.status, waiting.v4, waiting.v6], ["degraded", "up", "draining"]);
  assert.equal(at(150, verdictOf("up", "up")).status, "up");
});

test("an endpoint without addresses is judged as a whole", () => {
  const whole = (status: Status) => ({ ...VERDICT_UNPROBED, status });
  const { at } = follow();
  at(0, whole("up"));
  assert.equal(at(1, whole("down")).lingers, 4);
  assert.equal(at(31, whole("down")).lingers, 0);
  assert.equal(at(32, whole("up")).status, "draining");
});
