// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { trySteered } from "../../../../src/reconciler/what-if/trial.ts";
import { DEFAULT_SIGNING } from "../../../../src/steering/resource/signing.ts";
import { loadFiles } from "../../steering/resource/overlay/support.ts";

test("a trial has bundles for the names of signed zones, and not in an unsigned zone below", () => {
  const endpoints = Array.from({ length: 10 }, (_, i) => [
    `e${i}`,
    { pop: "fra", v4: `10.0.0.${i}` },
  ]);
  const { node, state } = loadFiles({
    node: { limits: { tableMiB: 16 } },
    pools: { spare: { endpoints: { ...Object.fromEntries(endpoints), c: null } } },
    policies: { web: { pool: "spare", picker: "all" } },
  });
  const owners = ["a.on.", "a.off.on.", "a.plain."];
  const names = owners.map((owner) => ({ owner, types: ["A"], policy: "web" }));
  const { trial } = trySteered(node, state, names, [
    { apex: "on.", dnssec: DEFAULT_SIGNING },
    { apex: "off.on.", dnssec: "off" },
    { apex: "plain." },
  ]);
  assert.deepEqual(
    names.map((name) => trial!.select(name, null)!.endpoints.length),
    [5, 8, 8],
  );
});
