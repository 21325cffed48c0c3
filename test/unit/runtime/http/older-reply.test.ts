// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { statusText } from "../../../../src/app/cli/status-text.ts";
import { readers } from "../../../../src/runtime/http/schemas.ts";

for (const release of ["e44e299", "9f1ebea6"]) {
  test(`status and endpoints of a running ${release} can be shown`, () => {
    const file = join(import.meta.dirname, "../../../released", release, "replies.json");
    const replies = JSON.parse(readFileSync(file, "utf8"));
    assert.match(statusText(readers.status(replies.status)!, false), /version 0\.1\.0/);
    const [first] = readers.endpoints(replies.endpoints)!;
    assert.deepEqual([first!.pool, first!.probed, first!.forced], ["web", "up", null]);
  });
}

test("a reply that fits no version is still rejected", () => {
  assert.deepEqual([readers.status({}), readers.endpoints([{}, 1])], [null, null]);
});
