// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createProbeWatch, judgeCertificateDates } from "../../../../src/features/probes/watch.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";
import type { CertificateDates, ProberStats } from "../../../../src/steering/health/types.ts";
import { CONFIG, createFolder, desiredState } from "../../../support/control.ts";
import { exposition } from "../../../support/families.ts";

const DAY_SECS = 86_400;
const NOW_SECS = Date.UTC(2027, 0, 1) / 1000;
const STATS: ProberStats = {
  ...{ inFlight: 0, late: 3, probes: 10, failures: 2, abstained: 1, cutFamilies: [] },
};

/** Two endpoints that are asked over TLS, and what is known of their certificates. */
function world(t: Parameters<typeof createFolder>[0]) {
  const core = createCore();
  const text = CONFIG.replace("kind: tcp, port: 80", "kind: https, host: www.example.org");
  const state = desiredState(createFolder(t).folder, text);
  step(core, { kind: "configured", now: 0, state, tableInForce: false });
  const ring = createTransitionRing();
  let nowSecs = NOW_SECS;
  const watch = createProbeWatch({ core, transitions: ring, wallTime: () => nowSecs * 1000 });
  return {
    watch,
    /** Certificates of 90 days, by days that are left of them. */
    show: (...daysLeft: number[]) => {
      const outcomes = core.targets.targets.map(({ key }, i) => {
        const toSecs = nowSecs + daysLeft[i]! * DAY_SECS;
        const certificate = { fromSecs: toSecs - 90 * DAY_SECS, toSecs };
        return { key, passed: true, rttMs: 1, reason: "", at: 1, certificate };
      });
      step(core, { kind: "probe-reported", now: 1, outcomes });
    },
    report: (stats: Partial<ProberStats> = {}, days = 0) => {
      nowSecs += days * DAY_SECS;
      const before = ring.counts().recorded;
      watch.report({ ...STATS, ...stats });
      return ring
        .list({ after: before })
        .map(({ subject, from, to }) => `${subject}: ${from} → ${to}`);
    },
    reasons: () => ring.list().map(({ reason }) => reason),
  };
}

test("an expiring certificate is reported once per name, and once when it is renewed", (t) => {
  const w = world(t);
  w.show(60, 15);
  assert.deepEqual(w.report(), []);
  const name = "www.example.org: certificate";
  assert.deepEqual(w.report({}, 2), [`${name} valid → certificate expires soon`]);
  assert.deepEqual(w.reasons(), [
    "198.51.100.1:443 has a certificate until 2027-01-16T00:00:00.000Z",
  ]);
  assert.deepEqual(w.report({}, 1), []);
  w.show(90, 10);
  assert.deepEqual(w.report(), [], "one edge still has the old one");
  assert.deepEqual(w.report({}, 10), [`${name} expires soon → certificate expired`]);
  w.show(90, 90);
  assert.deepEqual(w.report(), [`${name} expired → certificate valid`]);
});

test("the expiry warning begins at a quarter of a certificate's lifetime, two weeks at most", () => {
  const state = (lifeDays: number, leftDays: number) => {
    const dates: CertificateDates = { fromSecs: 0, toSecs: lifeDays * DAY_SECS };
    return judgeCertificateDates(dates, (lifeDays - leftDays) * DAY_SECS);
  };
  assert.equal(state(365, 15), "certificate valid");
  assert.equal(state(365, 13), "certificate expires soon");
  assert.equal(state(6, 2), "certificate valid");
  assert.equal(state(6, 1), "certificate expires soon");
  assert.equal(state(6, 0), "certificate expired");
});

test("a family that the prober does not judge is reported, and has a metric", (t) => {
  const w = world(t);
  const text = () => exposition(w.watch.families());
  assert.match(text(), /^azimuth_prober_abstains\{family="ipv6"\} 0$/m);
  assert.deepEqual(w.report({ cutFamilies: [6] }), ["ipv6: judges → abstains"]);
  assert.deepEqual(w.report({ cutFamilies: [6] }), []);
  assert.match(text(), /^azimuth_prober_abstains\{family="ipv4"\} 0$/m);
  assert.match(text(), /^azimuth_prober_abstains\{family="ipv6"\} 1$/m);
  assert.deepEqual(w.report(), ["ipv6: abstains → judges"]);
});

test("failing control targets are reported as long as they suspend the judging of endpoints", (t) => {
  const w = world(t);
  const control = (n: number, passed: boolean) => {
    return { address: `192.0.2.${n}:443`, family: 4, passed, reason: "" } as const;
  };
  const controls = [control(1, false), control(2, true)];
  w.report({ controls });
  assert.deepEqual(w.watch.warnings(), []);
  w.report({ controls, cutFamilies: [4] });
  assert.deepEqual(w.watch.warnings(), [
    "probe results over IPv4 are ignored: 1 of 2 control targets fail (192.0.2.1:443)",
  ]);
  const text = exposition(w.watch.families());
  assert.match(text, /^azimuth_control_target_up\{address="192\.0\.2\.1:443"\} 0$/m);
  assert.match(text, /^azimuth_control_target_up\{address="192\.0\.2\.2:443"\} 1$/m);
  w.report({ cutFamilies: [6] });
  assert.deepEqual(w.watch.warnings(), []);
});

test("attempts are counted by their result", (t) => {
  const w = world(t);
  w.report();
  const text = exposition(w.watch.families());
  for (const [result, count] of Object.entries({ passed: 7, failed: 2, abstained: 1 })) {
    assert.ok(text.includes(`azimuth_probe_attempts_total{result="${result}"} ${count}\n`));
  }
  assert.ok(text.includes("azimuth_probe_rounds_late_total 3\n"));
});
