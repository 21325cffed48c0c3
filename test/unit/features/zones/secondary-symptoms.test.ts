// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listSerialSymptoms } from "../../../../src/features/zones/secondary-symptoms.ts";

test("a secondary that is behind has one symptom, and one that is late has none", () => {
  const host = { loop: { core: { zones: new Map([["a.", { serial: 7 }]]) } } };
  const counts = { waiting: 1, current: 2, late: 3, behind: 0, unknown: 0 };
  const examples = [{ apex: "a.", state: "behind", serial: 5, error: null }];
  const secondaries = [
    { name: "ns2", counts: { ...counts, behind: 100_000 }, examples },
    { name: "ns3", counts, examples: [] },
  ];
  assert.deepEqual(
    [...listSerialSymptoms(host as never, secondaries as never)],
    [
      {
        kind: "secondary-behind",
        subject: "ns2",
        details: ["a.: serial 5 instead of 7"],
        figures: { count: 100_000, total: 100_006 },
      },
    ],
  );
});
