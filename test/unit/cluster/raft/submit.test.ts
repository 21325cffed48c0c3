// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSubmitter } from "../../../../src/cluster/raft/submit.ts";

test("an unconfirmed change reports the full disk as its cause", async () => {
  const leadership = {
    leader: () => "one",
    catchUp: async () => true,
    state: () => ({ index: 0, revisions: [] }),
    propose: () => {
      throw new Error("no longer the leader");
    },
    trouble: () => "",
  };
  const { submit } = createSubmitter(leadership, { trouble: () => "no space is left" });
  await assert.rejects(
    submit([{ kind: "withdraw" }], "request"),
    /may still be made.*because no space is left/,
  );
});
