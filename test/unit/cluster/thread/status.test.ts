// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { withDifferences } from "../../../../src/cluster/thread/status.ts";
import { assessRevisionProgress } from "../../../../src/state/revision/progress.ts";

test("the revision of an earlier cluster is not in force, even if it has the same number", () => {
  const server = (zones: string, refusal?: object) => {
    const digest = { revision: 1, version: "1", zones, steering: "", maps: "", drains: "" };
    return { revision: 1, refused: 0, reasons: [], refusal, report: { digest, warnings: [] } };
  };
  const refusal = { reason: "change 3 is older than change 4", isOlder: true };
  const { subscribers = [] } = withDifferences({
    revision: 1,
    members: [server("new")],
    subscribers: [server("old", refusal), server("new", refusal), server("updated")],
  } as never);
  assert.deepEqual(
    subscribers.map((one) => assessRevisionProgress(one, 1)),
    ["refuses", "serves", "serves"],
  );
});
