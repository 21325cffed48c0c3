// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { summarizeAnnounced } from "../../../../src/features/anycast/daemon.ts";

test("a daemon is classified as holding all, some or none of the prefixes", () => {
  const found = [
    [true, true],
    [false, true],
    [false, false],
  ];
  assert.deepEqual(found.map(summarizeAnnounced), ["all", "some", "none"]);
});
