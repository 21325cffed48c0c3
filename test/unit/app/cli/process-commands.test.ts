// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Condition } from "../../../../src/state/documents/documents.ts";
import { view } from "../api/sample.ts";
import { runnerFor } from "./fake.ts";

test("reload succeeds if the configuration is applied", async (t) => {
  let reloaded: Condition = { ok: true, reasons: [] };
  const run = await runnerFor(t, view({ reload: async () => reloaded }));
  const good = await run("reload");
  assert.deepEqual(good, { code: 0, out: "The configuration is in force.\n", err: "" });
  reloaded = { ok: false, reasons: ["azimuth.yaml:3:5 error CONFIG_KEY_UNKNOWN zonse"] };
  const bad = await run("reload");
  assert.deepEqual([bad.code, bad.out], [1, ""]);
  assert.match(bad.err, /was refused.*\n {2}azimuth\.yaml:3:5 error CONFIG_KEY_UNKNOWN zonse\n$/);
});
