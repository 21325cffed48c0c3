// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { overloadFields } from "../../../../../src/state/config/node/schema-overload.ts";

test("priority is on by default, and a regular network is at most a /16 or /40", () => {
  assert.equal(overloadFields.parse({}).priority, true);
  const takes = (network: string) => overloadFields.safeParse({ regular: [network] }).success;
  for (const one of ["10.1.0.0/16", "2001:db8::/40", "192.0.2.1"]) assert.ok(takes(one), one);
  for (const one of ["10.0.0.0/15", "2001:db8::/39", "10.0.0.1/24"]) assert.ok(!takes(one), one);
});
