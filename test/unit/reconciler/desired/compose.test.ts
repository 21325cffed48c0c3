// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createComposer } from "../../../../src/reconciler/desired/compose.ts";

test("steps run in a fixed order whenever they are added, and each sees every change", () => {
  const composer = createComposer();
  const readers: string[] = [];
  for (const name of ["lookups", "zones of the API", "rollout"] as const)
    composer.use(name, {
      extend: (state) => [...state, name],
      read: () => readers.push(name) === 1,
    });
  const order = ["zones of the API", "rollout", "lookups"];
  assert.deepEqual([composer.extend([]), composer.read([]), readers], [order, true, order]);
  assert.equal(composer.read([]), false);
});
