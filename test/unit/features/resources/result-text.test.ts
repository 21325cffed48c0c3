// SPDX-License-Identifier: Apache-2.0
/** The result of a change of resources as text. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  formatShortClientMoves,
  resultText,
} from "../../../../src/features/resources/result-text.ts";
import type { ResultDocument } from "../../../../src/state/documents/schema-resources.ts";

const EMPTY: ResultDocument = {
  dryRun: false,
  resources: [],
  warnings: [],
  absent: [],
  added: [],
  gone: [],
  cases: [],
};

test("a reply says what was done, and what becomes of unreachable servers", () => {
  const endpoint = { kind: "endpoints", id: "edge/fra2", source: "api", value: {} };
  const result = { ...EMPTY, resources: [endpoint], absent: ["ns3"] } as ResultDocument;
  assert.equal(
    resultText(result, false, "Added"),
    "Added endpoint edge/fra2.\nNot reached: ns3.\nUnreachable servers get the change when they return.\n",
  );
});

test("of 200 POPs, a preview lists only those whose share changes", () => {
  const same = Array.from({ length: 198 }, (_, i) => ({
    pop: `p${i}`,
    before: 0.005,
    after: 0.005,
  }));
  const pops = [
    ...same,
    { pop: "fra", before: 0.01, after: 0.006 },
    { pop: "sin", before: 0, after: 0.004 },
  ];
  const names = { names: ["www.example.org."], policyBefore: "www", policy: "www" };
  const cases = [{ ...names, moved: 0.004, pops, moves: [], moreMoves: 0 }];
  const text = formatShortClientMoves({ ...EMPTY, dryRun: true, cases }, false);
  assert.deepEqual(text.match(/^\w+(?= +[\d.]+ %)/gm), ["fra", "sin"]);
  assert.match(text, /are not listed/);
});
