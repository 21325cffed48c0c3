// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { downForText } from "../../../../src/steering/health/endpoint-status.ts";

test("regions are named with the servers that report them", () => {
  const eu = { region: "EU", servers: ["ns1", "ns2"] };
  assert.equal(downForText([]), "");
  assert.equal(downForText([eu]), "down for EU (seen by ns1, ns2)");
  assert.equal(
    downForText([eu, { region: "default", servers: [] }]),
    "down for EU (seen by ns1, ns2) and regions that no server names (seen by most servers)",
  );
});
