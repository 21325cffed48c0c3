// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { fault } from "../../../src/base/common/faults.ts";
import { isDiskFull, readKeyAndDetail } from "../../../src/cluster/fixed-texts.ts";
import { describeDiskError } from "../../../src/cluster/thread/disk.ts";
import { faultLine } from "../../../src/reconciler/desired/unserved-text.ts";

test("a full disk is recognised in the trouble that a server reports", () => {
  assert.equal(isDiskFull(describeDiskError({ code: "ENOSPC" })), true);
  assert.equal(isDiskFull(describeDiskError({ code: "EROFS" })), false);
});

test("the line of a finding gives its key and detail, without its place", () => {
  const line = faultLine(
    fault("ZONE_NO_SOA", { file: "a.zone", line: 1, column: 1 }, "a. has none"),
  );
  assert.equal(readKeyAndDetail(line), "ZONE_NO_SOA a. has none");
  assert.equal(readKeyAndDetail("and 3 more"), undefined);
});
