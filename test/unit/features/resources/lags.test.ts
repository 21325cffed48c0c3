// SPDX-License-Identifier: Apache-2.0
/** A change of steering counts as served only when the table has it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fault } from "../../../../src/base/faults.ts";
import { narrowed } from "../../../../src/cluster/publish/follower-progress.ts";
import { createLags } from "../../../../src/features/resources/lags.ts";
import { createCore } from "../../../../src/reconcile/core.ts";
import { createServingView } from "../../../../src/reconcile/serving.ts";
import { putZone } from "../../../../src/reconcile/zone-table.ts";
import { servingOf } from "../../../../src/store/progress.ts";

const fitting = () => ({ suspended: new Map(), early: [] });
const lag = (since: number, reason?: string) => [
  { scope: "steering", since, ...(reason && { reason }) },
];

function open(isRunning = () => false) {
  const core = Object.assign(createCore(), { hasStarted: true });
  return [
    core,
    createLags(createServingView(core, { isRunning, awaitsKeys: () => false })),
  ] as const;
}

test("it lags until the steering is published, with the reason of a refusal", () => {
  const [core, lags] = open();
  lags.note([{ key: "pops  fra", version: 3 }]);
  lags.note([{ key: "pops  ams", version: 4 }]);
  core.steeringDirty = true;
  assert.deepEqual(lags.list(core, fitting), lag(3));
  core.refusal = [fault("CONFIG_LIMIT", { file: "", line: 0, column: 0 }, "too many")];
  assert.deepEqual(lags.list(core, fitting), lag(3, "too many"));
  Object.assign(core, { steeringDirty: false, refusal: [] });
  assert.deepEqual(lags.list(core, fitting), []);
});

test("a row that this server suspends fails its own change, and no later one", () => {
  const [core, lags] = open();
  const row = { value: {}, base: "" };
  const suspended = new Map([["policies  site", { row, reason: "no location" }]]);
  const merged = () => ({ suspended, early: [] });
  lags.note([{ key: "policies  site", version: 3 }]);
  assert.deepEqual(lags.list(core, merged), lag(3, "no location"));
  lags.note([{ key: "pops  fra", version: 4 }]);
  assert.deepEqual(lags.list(core, merged), []);
});

test("a change does not get the failure of a later one, and still waits for its own publication", () => {
  const [core, lags] = open();
  const row = { value: {}, base: "" };
  const suspended = new Map([["policies  site", { row, reason: "no location" }]]);
  const results = (...versions: number[]) => {
    const progress = { version: 9, lagging: lags.list(core, () => ({ suspended, early: [] })) };
    assert.deepEqual(narrowed(progress, progress), progress, "also as the report of a follower");
    return versions.map((version) => servingOf(progress, { version, scopes: ["steering"] }));
  };
  core.steeringDirty = true;
  lags.note([{ key: "pops  fra", version: 3 }]);
  lags.note([{ key: "policies  site", version: 4 }]);
  assert.deepEqual(results(3, 4), [false, "no location"]);

  lags.note([{ key: "pops  ams", version: 5 }]);
  assert.deepEqual(results(3, 5), [false, false]);

  lags.note([{ key: "policies  site", version: 6 }]);
  core.steeringDirty = false;
  assert.deepEqual(results(3, 5, 6), [true, true, "no location"]);
});

test("a name lags while a second compilation of its zone follows the first", () => {
  let isCompiling = true;
  const [core, lags] = open(() => isCompiling);
  const zone = { apex: "example.org.", steered: [] };
  const record = { zone, phase: "loaded", faults: [], waiting: null, compiling: false };
  putZone(core.zones, zone.apex, record);
  lags.note([{ key: "names example.org. www.example.org.", version: 3 }]);
  assert.deepEqual(lags.list(core, fitting), lag(3));
  isCompiling = false;
  assert.deepEqual(lags.list(core, fitting), []);
});

test("a name whose signer is still at work is late, and fails only if none can be asked", () => {
  const [core, lags] = open();
  const zone = { apex: "example.org.", steered: [] };
  const lacks = (detail: string) => {
    const faults = [fault("DNSSEC_NOT_RECEIVED", { file: "", line: 0, column: 0 }, detail)];
    putZone(core.zones, zone.apex, {
      zone,
      phase: "stale",
      faults,
      waiting: null,
      compiling: false,
    });
    return lags.list(core, fitting);
  };
  lags.note([{ key: "names example.org. www.example.org.", version: 3 }]);
  assert.deepEqual(lacks("zone example.org.: its signatures have not arrived yet"), lag(3));
  assert.deepEqual(lacks("no signer can be reached"), lag(3, "no signer can be reached"));
});
