// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { ENDPOINTS_MAX } from "../../../../src/base/layout/limits.ts";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { addAliases } from "../../../../src/serving/alias/policies.ts";
import type { Resolved } from "../../../../src/serving/alias/resolve.ts";
import { getPolicyVariants } from "../../../../src/serving/sign/variants.ts";
import { NOTHING_DESIRED } from "../../../../src/steering/planning/state.ts";

const EIGHT = Array.from({ length: 8 }, (_, i) => `192.0.2.${i}`);
const resolved = (addresses: readonly string[]): Resolved => ({
  ...{ kind: "remote", state: "ok", name: "x.", ttlSecs: 60, notes: [] },
  answers: [{ location: "default", addresses }],
});
const GIVEN = new Map([
  ["~alias:A:60::a.", resolved(EIGHT)],
  ["~alias:A:60::b.", resolved(EIGHT)],
  ["~alias:A:60::c.", resolved(["192.0.2.9"])],
]);

test("equal addresses share a pool, which needs one signature", () => {
  const { state } = addAliases(NOTHING_DESIRED, GIVEN, () => 1);
  assert.equal(state.pools.length, 2);
  assert.deepEqual([...getPolicyVariants([state], "~alias:A:60::a.", Type.A).ends], [8]);
});

test("an ALIAS for which the table has no room fails alone", () => {
  const pools = [{ id: "full", probes: [], endpoints: new Array(ENDPOINTS_MAX - 1) }];
  const added = addAliases({ ...NOTHING_DESIRED, pools }, GIVEN, () => 1);
  assert.deepEqual(
    [...added.resolved.values()].map(({ state }) => state),
    ["failed", "failed", "ok"],
  );
  assert.deepEqual(
    added.state.policies.map(({ allDown }) => allDown),
    ["servfail", "servfail", "none"],
  );
});
