// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { createTrialJob, runTrial } from "../../../../src/reconciler/resources/dry-run.ts";
import { createFolder, desiredState } from "../../../support/control.ts";
import { createSections } from "../../../support/steering/many-policies.ts";

const entries = { trial: new URL("../../../../workers/trial.ts", import.meta.url) };

test("a trial is repeated if the map that it reads has left the table", async (t) => {
  const { folder, write } = createFolder(t);
  write("a.zone", "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n");
  const sections = { node: { state: "state", limits: { tableMiB: 16 } }, ...createSections(1, 3) };
  const loop = compileAll(write("azimuth.yaml", JSON.stringify(sections))).compiled;

  const before = loop.core.desired;
  sections.policies.n0 = { pool: "pool1" };
  const after = desiredState(folder, JSON.stringify(sections));
  const job = createTrialJob(loop.loaded.node, [before, after]);
  const report = runTrial({ entries, loop }, job, t.signal);

  // Its memory is used for something else before the thread has started.
  const { image } = loop.publisher;
  const [{ ref, size }] = image.maps;
  loop.publisher.image = { ...image, maps: [] };
  image.views.u8.fill(0, ref, ref + size);
  const { error, cases } = await report;
  assert.deepEqual([error, cases?.[0].moved.toFixed(2)], [undefined, "1.00"]);
});
