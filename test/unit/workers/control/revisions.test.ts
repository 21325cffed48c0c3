// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createRevisions } from "../../../../workers/control/revisions.ts";

test("a revision that was refused is reported once more when it can be used", async () => {
  const state = { isRefused: true, credentialFaults: [] };
  const reports: (readonly [number, boolean, number])[] = [];
  const reload = async () =>
    state.isRefused
      ? { ok: false, inForce: false, reasons: ["no location"] }
      : { ok: true, reasons: [] };
  const revisions = createRevisions(state, reload, ({ revision, inForce, reasons }) => {
    reports.push([revision, inForce, reasons.length]);
  });
  const tick = async () => {
    revisions.tick();
    await turn();
  };
  await revisions.load(7);
  await tick();
  assert.deepEqual(reports, [[7, false, 1]]);
  state.isRefused = false;
  for (let i = 0; i < 3; i += 1) await tick();
  assert.deepEqual(reports, [
    [7, false, 1],
    [7, true, 0],
  ]);
});

test("a revision is reported once more when a certificate was renewed", async () => {
  const state = { isRefused: false, credentialFaults: ["expired"] };
  const reports: (readonly string[])[] = [];
  const reload = async () => ({ ok: true, reasons: state.credentialFaults });
  const revisions = createRevisions(state as never, reload, ({ reasons }) => reports.push(reasons));
  await revisions.load(7);
  for (const faults of [["expired"], [], []]) {
    state.credentialFaults = faults;
    revisions.tick();
    await turn();
  }
  assert.deepEqual(reports, [["expired"], []]);
});
