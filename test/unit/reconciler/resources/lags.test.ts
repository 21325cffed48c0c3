// SPDX-License-Identifier: Apache-2.0
/** A change of steering counts as served only when the table has it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fault } from "../../../../src/base/common/faults.ts";
import {
  listUnservedFollowers,
  narrowLags,
  readReport,
  summariseProgress,
} from "../../../../src/cluster/publish/follower-progress.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { createServingView } from "../../../../src/reconciler/core/serving.ts";
import { putZone } from "../../../../src/reconciler/core/zone-table.ts";
import { SteeringLags } from "../../../../src/reconciler/resources/lags.ts";
import {
  checkChangeServed,
  NO_PROGRESS,
  STEERING_WAIT_MS,
  servedUpTo,
} from "../../../../src/state/store/progress.ts";

const fitting = () => ({ suspended: new Map(), early: [] });
const lag = (since: number, reason?: string) => [
  { scope: "steering", since, ...(reason && { reason }) },
];

const resultsOf = (lagging, ...versions: number[]) =>
  versions.map((version) =>
    checkChangeServed({ version: 9, lagging }, { version, scopes: ["steering"] }),
  );

function open(isRunning = () => false, clock = { ms: 0 }) {
  const core = Object.assign(createCore(), { hasStarted: true });
  return [
    core,
    new SteeringLags(
      createServingView(core, { isRunning, awaitsKeys: () => false }),
      () => clock.ms,
    ),
  ] as const;
}

test("a change is reported as lagging until its steering is published, with the reason of a refusal", () => {
  const [core, lags] = open();
  lags.note([{ key: "pops  fra", version: 3 }]);
  lags.note([{ key: "pops  ams", version: 4 }]);
  core.steeringDirty = true;
  assert.deepEqual(lags.list(fitting), lag(3));
  core.refusal = [fault("CONFIG_LIMIT", { file: "", line: 0, column: 0 }, "too many")];
  assert.deepEqual(lags.list(fitting), lag(3, "too many"));
  Object.assign(core, { steeringDirty: false, refusal: [] });
  assert.deepEqual(lags.list(fitting), []);
});

test("a row that this server suspends fails its own change, and no later one", () => {
  const clock = { ms: 0 };
  const [, lags] = open(undefined, clock);
  const row = { value: {}, base: "" };
  const suspended = new Map([["policies  site", { row, reason: "no location" }]]);
  const merged = () => ({ suspended, early: [] });
  lags.note([{ key: "policies  site", version: 3 }]);
  assert.deepEqual(lags.list(merged), lag(3, "no location"));
  lags.note([{ key: "pops  fra", version: 4 }]);
  assert.deepEqual(resultsOf(lags.list(merged), 3, 4), ["no location", true]);
  clock.ms += STEERING_WAIT_MS;
  assert.deepEqual(lags.list(merged), []);
});

test("a change does not get the failure of an earlier one that came with it", () => {
  const [core, lags] = open();
  const suspended = new Map([["policies  site", { reason: "no location" }]]);
  const list = () => lags.list(() => ({ suspended, early: [] }));
  core.steeringDirty = true;
  lags.note([{ key: "policies  site", version: 3 }]);
  lags.note([{ key: "pops  fra", version: 4 }]);
  assert.deepEqual(resultsOf(list(), 3, 4), ["no location", false]);

  core.steeringDirty = false;
  assert.deepEqual(resultsOf(list(), 3, 4), ["no location", true]);
  assert.equal(servedUpTo({ version: 4, lagging: list() }), 4);
  // An earlier version looks only at this scope.
  assert.deepEqual(
    list().filter(({ scope }) => scope === "steering"),
    [],
  );

  // As after an edit of the files. A client that repeats change 3 must not get its old failure.
  suspended.clear();
  assert.deepEqual(list(), []);
});

test("each of many overlapping changes gets its own result, also through a relay", () => {
  for (let pattern = 0; pattern < 3 ** 6; pattern++) {
    const [core, lags] = open();
    const suspended = new Map();
    const wanted: (string | true)[] = [];
    let sent = NO_PROGRESS;
    const report = (): void => {
      const lagging = lags.list(() => ({ suspended, early: [] }));
      sent = narrowLags({ version: wanted.length, lagging }, sent);
    };

    core.steeringDirty = true;
    for (const [index, digit] of [...pattern.toString(3).padStart(6, "0")].entries()) {
      const key = `policies  p${index}`;
      if (digit !== "0") suspended.set(key, { reason: `reason ${digit}` });
      wanted.push(digit === "0" || `reason ${digit}`);
      lags.note([{ key, version: wanted.length }]);
      if ((pattern >> index) & 1) report();
    }
    const versions = wanted.map((_, index) => index + 1);
    report();
    const waiting = wanted.map((result) => result !== true && result);
    assert.deepEqual(resultsOf(sent.lagging, ...versions), waiting, `pattern ${pattern}`);

    core.steeringDirty = false;
    report();
    const { progress } = readReport({ progress: sent });
    const followers = summariseProgress([{ name: "f", progress }], [], 0);
    const named = versions.map(
      (version) =>
        listUnservedFollowers(followers, { version, scopes: ["steering"] })?.[0]?.reason ?? true,
    );
    assert.deepEqual([resultsOf(sent.lagging, ...versions), named], [wanted, wanted]);
  }
});

test("a change does not get the failure of a later one, and still waits for its own publication", () => {
  const [core, lags] = open();
  const row = { value: {}, base: "" };
  const suspended = new Map([["policies  site", { row, reason: "no location" }]]);
  const results = (...versions: number[]) => {
    const progress = { version: 9, lagging: lags.list(() => ({ suspended, early: [] })) };
    assert.deepEqual(narrowLags(progress, progress), progress, "also as the report of a follower");
    return versions.map((version) =>
      checkChangeServed(progress, { version, scopes: ["steering"] }),
    );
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
  const zone = { apex: "example.org.", steered: [], transfer: { primaries: [] } };
  const record = { zone, phase: "loaded", faults: [], waiting: null, compiling: false };
  putZone(core.zones, zone.apex, record);
  lags.note([{ key: "names example.org. www.example.org.", version: 3 }]);
  assert.deepEqual(lags.list(fitting), lag(3));
  isCompiling = false;
  assert.deepEqual(lags.list(fitting), []);
});

test("a name whose signer is still working lags, and fails only if no signer can be asked", () => {
  const [core, lags] = open();
  const zone = { apex: "example.org.", steered: [], transfer: { primaries: [] } };
  const lacks = (detail: string, isLate?: true) => {
    const missing = fault("DNSSEC_NOT_RECEIVED", { file: "", line: 0, column: 0 }, detail);
    const faults = [{ ...missing, isLate }];
    putZone(core.zones, zone.apex, {
      zone,
      phase: "stale",
      faults,
      waiting: null,
      compiling: false,
    });
    return lags.list(fitting);
  };
  lags.note([{ key: "names example.org. www.example.org.", version: 3 }]);
  assert.deepEqual(lacks("zone example.org.: its signatures have not arrived yet", true), lag(3));
  assert.deepEqual(lacks("no signer can be reached"), lag(3, "no signer can be reached"));
});

test("failures are never reported as successes, even when there are too many to list singly", () => {
  const versions = Array.from({ length: 40 }, (_, index) => index + 1);
  for (const nameRow of [(version: number) => `policies  p${version}`, () => "policies  p"]) {
    const [, lags] = open();
    const suspended = new Map(
      versions.map((version) => [nameRow(version), { reason: `${version}` }]),
    );
    lags.note(versions.map((version) => ({ key: nameRow(version), version })));
    lags.note([{ key: "pops  fra", version: 41 }]);

    const progress = { version: 41, lagging: lags.list(() => ({ suspended, early: [] })) };
    assert.ok(progress.lagging.length < 25);
    for (const version of versions)
      assert.equal(typeof checkChangeServed(progress, { version, scopes: ["steering"] }), "string");
  }
});
