// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createShutOut } from "../../../../src/cluster/raft/shut-out.ts";

test("voters that a recovery has dropped or never knew are reported until they are added", () => {
  const removal = { address: "192.0.2.1:5301", removed: true, author: "ops", atMs: 1 };
  const servers = [
    { ...removal, name: "lost", isLost: true },
    { ...removal, name: "retired" },
  ];
  const state = { recoveredTerm: 9, servers };
  const shutOut = createShutOut(state, undefined);

  for (const name of ["lost", "retired", "newer"]) shutOut.add({ name, key: "", isVoter: true });
  assert.deepEqual(shutOut.list(), ["lost", "newer"]);

  state.servers = [{ ...removal, name: "lost", removed: false }];
  assert.deepEqual(shutOut.list(), ["newer"]);
});
