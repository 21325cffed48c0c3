// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  clusterShape,
  filePartShape,
  revisionShape,
} from "../../../../src/state/revision/schemas.ts";

test("a server without a leader or a revision can be described", () => {
  const server = { name: "ns1", address: "", role: "unreachable", since: null, revision: 0 };
  const members = [{ ...server, revisionSince: null, reasons: [] }];
  const fleet = {
    name: "ns1",
    leader: "",
    term: 0,
    rollout: null,
    revision: 0,
    trouble: "no majority",
    members,
  };
  assert.deepEqual(clusterShape.parse(fleet), fleet);
  const revision = { number: 0, at: null, author: "", reason: "" };
  assert.deepEqual(revisionShape.parse(revision), revision);
  assert.equal(filePartShape.safeParse({ size: 3, offset: -1, data: "" }).success, false);
});
