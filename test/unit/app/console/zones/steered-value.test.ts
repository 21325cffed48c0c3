// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutTypes, withSteering } from "../../../../../src/app/console/zones/steered-value.ts";

test("the other types of a name keep their policy", () => {
  assert.equal(withSteering(null, { policy: "a", types: ["A", "AAAA"] }), "a");
  const both = withSteering("a", { policy: "b", types: ["AAAA"] });
  assert.deepEqual(both, [
    { policy: "a", types: ["A"] },
    { policy: "b", types: ["AAAA"] },
  ]);
  assert.deepEqual(withoutTypes(both, ["A"]), { policy: "b", types: ["AAAA"] });
  assert.equal(withoutTypes({ policy: "a" }, ["A", "AAAA"]), null);
});
