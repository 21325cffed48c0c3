// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { upstreamShape } from "../../../../src/state/documents/schemas.ts";

test("a resolver with an unknown breaker state is refused, and unknown keys are kept", () => {
  const one = { upstream: "10.0.0.1:53", state: "open", answered: 0, failed: 5, error: null };
  assert.deepEqual(upstreamShape.parse({ ...one, more: 1 }), { ...one, more: 1 });
  assert.equal(upstreamShape.safeParse({ ...one, state: "ajar" }).success, false);
});
