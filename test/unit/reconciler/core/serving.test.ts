// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type FaultKey, fault } from "../../../../src/base/common/faults.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import {
  createServingView,
  listAllKnownErrors,
  type Serving,
} from "../../../../src/reconciler/core/serving.ts";
import { findZoneLack } from "../../../../src/reconciler/core/zone-lack.ts";
import { putZone } from "../../../../src/reconciler/core/zone-table.ts";
import { desiredState } from "../../../support/control.ts";
import { configText } from "../../../support/dnssec/signed-loops.ts";

const faultOf = (key: FaultKey) => fault(key, { file: "", line: 0, column: 0 }, key);

function wordsOf(serving: Serving): string {
  if (serving.kind === "served") return "served";
  if (serving.kind === "pending") return `awaits ${serving.awaits}`;
  return `failed ${serving.faults.map(({ key }) => key)} ${findZoneLack(serving) ?? ""}`.trim();
}

function createWorld() {
  const core = Object.assign(createCore(), { hasStarted: true });
  const [running, keyless] = [new Set<string>(), new Set<string>()];
  const among = (set: Set<string>) => (apex?: string) => (apex ? set.has(apex) : set.size > 0);
  const jobs = { isRunning: among(running), awaitsKeys: among(keyless), isReceived: () => true };
  const view = createServingView(core, jobs);
  const set = (apex: string, fields: object = {}): void => {
    const sound = { phase: "loaded", inForce: true, faults: [], waiting: null, compiling: false };
    putZone(core.zones, apex, {
      zone: { apex, steered: [], transfer: { primaries: [] } },
      ...sound,
      ...fields,
    });
  };
  set("a.");
  const ofAll = (): Serving => {
    const [awaits, faults] = [view.awaited(), listAllKnownErrors(core, () => true)];
    if (awaits !== null) return { kind: "pending", awaits };
    return faults.length === 0 ? { kind: "served" } : { kind: "failed", faults };
  };
  /** Of the zone `a.`, of the steering, and of everything. */
  const states = () => [view.ofZone("a."), view.ofSteering(), ofAll()].map(wordsOf);
  return { core, running, keyless, set, states };
}

test("own-work-only: the jobs, keys and faults of one zone do not affect the served state of another", () => {
  const { core, running, keyless, set, states } = createWorld();
  assert.deepEqual(states(), ["served", "served", "served"]);
  set("b.", { compiling: true });
  assert.deepEqual(states(), ["served", "served", "awaits job"]);
  set("b.");
  running.add("b.");
  assert.deepEqual(states(), ["served", "served", "awaits job"]);
  running.clear();
  keyless.add("b.");
  assert.deepEqual(states(), ["served", "served", "awaits keys"]);
  keyless.clear();
  set("b.", { waiting: { policies: [] } });
  core.refusal = [faultOf("TABLE_FULL")];
  assert.deepEqual(states(), ["served", "served", "failed TABLE_FULL"]);
});

test("served-is-true: a zone is pending while it waits for a second job, for keys or for publication", () => {
  const { core, running, keyless, set, states } = createWorld();
  running.add("a.");
  assert.equal(states()[0], "awaits job");
  running.clear();
  keyless.add("a.");
  assert.equal(states()[0], "awaits keys");
  set("a.", { waiting: { policies: [] } });
  assert.equal(states()[0], "awaits publication");
  core.refusal = [faultOf("TABLE_FULL")];
  assert.equal(states()[0], "failed TABLE_FULL");
  core.isPublishScheduled = true;
  assert.equal(states()[0], "awaits publication");
});

test("pending-ends: a zone that lacks data from other servers fails, and names the missing data", () => {
  const { set, states } = createWorld();
  set("a.", { phase: "failed", faults: [faultOf("DNSSEC_TIMES"), faultOf("DNSSEC_KEY_AWAITED")] });
  assert.equal(states()[0], "failed DNSSEC_KEY_AWAITED keys");
});

test("an earlier refusal does not apply to steering whose zones are still being compiled", () => {
  const { core, set, states } = createWorld();
  Object.assign(core, { steeringDirty: true, refusal: [faultOf("TABLE_REFERENCE")] });
  set("a.", { waiting: { policies: ["web"] }, isWithSteering: true });
  set("b.", { compiling: true, isWithSteering: true });
  assert.deepEqual(states(), ["awaits publication", "awaits job", "awaits job"]);
  set("b.");
  assert.deepEqual(states(), Array(3).fill("failed TABLE_REFERENCE"));
});

test("an earlier refusal does not apply to steering that waits for another server's signatures", () => {
  const { core, states } = createWorld();
  const desired = desiredState("/", configText());
  core.maps.set("world", { built: {}, faults: [], compiling: false });
  core.signedVersions.set("a.", { web: ["an earlier version"] });
  Object.assign(core, { desired, steeringDirty: true, refusal: [faultOf("TABLE_FULL")] });
  assert.deepEqual(states(), ["served", "awaits publication", "awaits job"]);

  core.steeringRefusal = core.refusal;
  assert.deepEqual(states(), ["served", "failed TABLE_FULL", "failed TABLE_FULL"]);
});
