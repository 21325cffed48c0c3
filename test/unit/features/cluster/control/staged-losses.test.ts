// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { findStagedLosses } from "../../../../../src/features/cluster/control/staged-losses.ts";
import { createCore } from "../../../../../src/reconciler/core/core.ts";
import { CONFIG, createFolder, desiredState } from "../../../../support/control.ts";

test("only empty answers for names that stay steered count as losses of a rollout", (t) => {
  const { folder } = createFolder(t);
  const losses = (from: string, to: string) =>
    findStagedLosses(
      createCore(),
      desiredState(folder),
      desiredState(folder, CONFIG.replaceAll(from, to)),
    );
  assert.deepEqual(losses("www: nearest", "www: { policy: nearest, types: [AAAA] }"), []);
  assert.deepEqual(losses("probes: [web]", "probes: [web]\n    drain: true"), []);
  assert.deepEqual(losses("v4: ", "v6: 64:ff9b::"), [
    "www.example.org.: all clients get no IPv4 address",
  ]);
});
