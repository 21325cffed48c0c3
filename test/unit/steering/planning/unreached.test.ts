// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { VERDICT_UNPROBED } from "../../../../src/steering/health/verdict.ts";
import {
  judgeUnreached,
  listInseparablePairs,
} from "../../../../src/steering/planning/unreached.ts";
import type { DesiredState } from "../../../../src/steering/resource/types.ts";
import { indexEndpoints } from "../../../../src/steering/rules/endpoints.ts";

const machine = (id: string, pop: string) => ({ id, pop, v4: "192.0.2.1", v6: null, target: null });
const named = (id: string, pop: string) => [
  { ...machine(id, pop), v4: null, host: "cdn.example." },
  { ...machine(`${id}@192.0.2.1`, pop), host: "cdn.example.", from: { endpoint: id } },
];
const index = indexEndpoints({
  pops: [{ id: "fra" }, { id: "iad" }, { id: "far" }, { id: "ams" }],
  pools: [
    { id: "own", endpoints: [machine("f", "fra"), machine("i", "iad")] },
    {
      id: "found",
      endpoints: named("eu:lb", "ams").map((one) => ({ from: { source: "eu" }, ...one })),
    },
    { id: "mail", endpoints: [machine("f", "fra")] },
    { id: "cdn", endpoints: [...named("a", "iad"), ...named("b", "far"), ...named("c", "far")] },
  ].map((pool) => ({ ...pool, probes: [] })),
} as unknown as DesiredState);

function marked(destination: string, pools: string[] | null = null): readonly string[] {
  const before = index.endpoints.map(() => VERDICT_UNPROBED);
  const after = judgeUnreached(index, [{ map: "m", region: "EU/DE", destination, pools }], before);
  return index.endpoints.flatMap(({ id, parent }, i) => {
    if (after[i] === VERDICT_UNPROBED || parent !== undefined) return [];
    assert.equal(after[i]!.reason, "down for EU/DE (seen by browsers)");
    return id;
  });
}

test("a POP is left out in all pools, or in those that are named", () => {
  assert.deepEqual(marked("fra"), ["mail/f", "own/f"]);
  assert.deepEqual(marked("fra", ["own"]), ["own/f"]);
});

test("U1: a CDN and the machines at its POP fail independently", () => {
  assert.deepEqual([marked("iad"), marked("cdn/a")], [["own/i"], ["cdn/a"]]);
  assert.deepEqual(marked("far"), ["cdn/b", "cdn/c"]);
});

test("U2: a CDN stays if it shares pool and POP with one that is reached", () => {
  assert.deepEqual(marked("cdn/b"), []);
  const staying = (...all: string[]) =>
    listInseparablePairs(
      index,
      all.map((destination) => ({ map: "m", region: "EU", destination, pools: null })),
    ).map((one) => one.destination);
  assert.deepEqual([staying("cdn/a", "cdn/b"), staying("cdn/b", "cdn/c")], [["cdn/b"], []]);
});

test("a discovered endpoint with a host name is left out with its POP", () => {
  assert.deepEqual(marked("ams"), ["found/eu:lb"]);
});
