// SPDX-License-Identifier: Apache-2.0
/** What the preview of `apply` says about steering resources. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { previewRevision } from "../../../../src/reconciler/resources/preview.ts";
import { viewOfFiles } from "../../../../src/steering/resource/overlay/view.ts";
import { changeOf, createWorld, loadFiles } from "../../steering/resource/overlay/support.ts";

test("the preview names overridden and broken changes, and includes API zones", () => {
  const world = createWorld({ zones: { "api.example": { file: "unused" } } }, 1);
  world.change(
    changeOf("names api.example. www.api.example.", { value: "video" }),
    changeOf("policies  video", { value: { pool: "spare" } }),
    changeOf("pops  fra", { set: { capacity: 1 } }),
  );
  const { state } = loadFiles({ pops: { fra: { capacity: 2 } }, pools: { spare: null } });
  const sections = Object.entries(viewOfFiles(state).sections);
  const raw = Object.fromEntries(sections.map(([name, rows]) => [name, Object.fromEntries(rows)]));
  const present = { ...world, merged: world.merged() };
  const { overridden, broken } = previewRevision(present, loadFiles().state, { state, raw });
  assert.match(overridden.join("\n"), /^POP fra, set by API .* gets \w+ from the files$/);
  assert.match(broken.join("\n"), /^pool spare stays as it was.*$/);
});
