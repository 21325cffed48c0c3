// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { findJsonCheckFailure } from "../../../../../src/steering/plugins/probe-http/json.ts";

const BODY = JSON.stringify({
  state: "warm",
  checks: [{ lag: 7, ok: true }],
  key: "k".repeat(40),
  none: null,
});

test("a field must exist, and have an accepted value of the same type", () => {
  const cases = [
    [{ path: "state", oneOf: ["ok", "warm"] }, null],
    [{ path: "checks.0.ok", oneOf: [true] }, null],
    [{ path: "none", oneOf: [null] }, null],
    [{ path: "checks" }, null],
    [{ path: "checks.0.lag", min: 7, max: 7 }, null],
    [{ path: "state", oneOf: ["ok"] }, 'state is "warm", not "ok"'],
    [{ path: "checks.0.ok", oneOf: ["true"] }, 'checks.0.ok is true, not "true"'],
    [{ path: "checks.0.lag", max: 5 }, "checks.0.lag is 7, more than 5"],
    [{ path: "checks.0.lag", min: 8 }, "checks.0.lag is 7, less than 8"],
    [{ path: "none", max: 1 }, "none is null, not a number"],
    [{ path: "key", oneOf: [1] }, "key is a text of 40 characters, not 1"],
    [{ path: "checks.1.ok" }, "the body has no field checks.1.ok"],
  ] as const;
  for (const [check, failure] of cases) assert.equal(findJsonCheckFailure(check, BODY), failure);
  assert.equal(findJsonCheckFailure({ path: "state" }, `\uFEFF${BODY}`), null);
  assert.equal(findJsonCheckFailure({ path: "state" }, "<html>"), "the body is not JSON");
});
