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

test("a change is reported as made if it is applied while the leader's reply is lost", async () => {
  const outcome = { kind: "forced", request: "request" };
  const state = { index: 0, revisions: [] };
  const leadership = {
    leader: () => "one",
    catchUp: async () => true,
    state: () => state,
    async propose() {
      state.index += 1;
      settle(outcome);
      throw new Error("the connection was reset");
    },
    trouble: () => "",
  };
  const { submit, settle } = createSubmitter(leadership, { trouble: () => "" });
  assert.equal(await submit([{ kind: "forced" }], "request", 0), outcome);
});
