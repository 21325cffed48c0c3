// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAnycastService } from "../../../../src/features/anycast/service.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";
import { SERVER } from "../../../../src/steering/planning/forced.ts";

const GOOD = { announced: true, reason: "", trouble: "" };

function open(hasAnycast = true) {
  const core = createCore();
  const transitions = createTransitionRing();
  const clock = { now: 0 };
  const service = createAnycastService({
    hasAnycast,
    loop: { core },
    transitions,
    now: () => clock.now,
  });
  const turns = () => transitions.list().map(({ from, to, reason }) => [from, to, reason].join());
  const values = () => service.metrics().map(({ samples }) => samples[0]!.value);
  return { core, service, clock, turns, values };
}

test("reports become a state, transitions and metrics, until they end", () => {
  const { service, clock, turns, values } = open();
  assert.equal(service.status()?.state, "unknown");
  assert.deepEqual(service.report(GOOD), { forced: null, ask: null });
  assert.deepEqual(values(), [1, 0]);
  service.report({ ...GOOD, announced: false, reason: "drained" });
  assert.deepEqual(values(), [0, 0]);
  clock.now = 9000;
  service.tick();
  assert.equal(service.status()?.state, "withdrawn");
  clock.now = 11_000;
  service.tick();
  service.tick();
  assert.deepEqual(values(), [0, 1]);
  service.report({ ...GOOD, trouble: "BIRD is gone" });
  assert.equal(service.status()?.reason, "BIRD is gone");
  assert.deepEqual(turns(), [
    "unknown,announced,",
    "announced,withdrawn,drained",
    "withdrawn,unknown,`azimuth announce` does not report the state of the routes to this server: check that it is running",
  ]);
});

test("the server reports whether an operator has drained it", () => {
  const { core, service } = open();
  const about = { source: "verb", author: "", reason: "", since: null, until: null } as const;
  core.forced = [{ ...SERVER, state: "draining", ...about }];
  assert.equal(service.report(GOOD)?.forced, "draining");
});

test("without anycast prefixes there is nothing to report", () => {
  const { service, values } = open(false);
  assert.equal(service.report(GOOD), null);
  assert.equal(service.status(), null);
  assert.deepEqual(values(), []);
});
