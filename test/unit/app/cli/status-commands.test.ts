// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Condition } from "../../../../src/state/documents/documents.ts";
import { view } from "../api/sample.ts";
import { runnerFor } from "./fake.ts";

test("status succeeds if the server is ready", async (t) => {
  let ready: Condition = { ok: true, reasons: [] };
  const run = await runnerFor(t, view({ ready: () => ready }));
  const good = await run("status");
  assert.deepEqual([good.code, good.err], [0, ""]);
  assert.match(good.out, /^server {5}ns1\n/);
  ready = { ok: false, reasons: ["no table"] };
  const bad = await run("status");
  assert.equal(bad.code, 1);
  assert.match(bad.out, /^ready {6}no: no table$/m);
  const document = await run("status --json");
  assert.equal(document.code, 1);
  assert.deepEqual((JSON.parse(document.out) as { ready: Condition }).ready, ready);
});

test("transitions prints the newest changes, up to a limit", async (t) => {
  const v = view();
  const run = await runnerFor(t, v);
  assert.equal((await run("transitions --limit 2")).out.trim().split("\n").length, 3);
  assert.deepEqual(JSON.parse((await run("transitions --json")).out), v.transitions(20));
  const much = await run("transitions --limit 5000");
  assert.equal(much.code, 1);
  assert.match(much.err, /limit/);
});
