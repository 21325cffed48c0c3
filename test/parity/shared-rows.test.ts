// SPDX-License-Identifier: Apache-2.0
/** Policies with the same rows of plan memory are counted apart, by all three kernels. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { POLICY_TALLIES_AT } from "../../src/base/layout/gen/counters.ts";
import { composeQuery } from "../../src/dns/protocol/compose.ts";
import { sumAnswersByPolicyAndPop } from "../../src/runtime/dataplane/tally-sums.ts";
import { isRowIndex } from "../../src/serving/table/shared-rows.ts";
import { askXdp, compareXdpCounters, openXdpWorld, xdpReason } from "../support/kernel/xdp.ts";
import { nativeForTests } from "../support/native.ts";
import { range } from "../support/steering/many-policies.ts";
import { askOctets, createWorld } from "../support/world.ts";

const { addon, reason } = nativeForTests();
const QUERIES = [0, 7, 7, 269].map((i) => composeQuery({ name: `n${i}.t.`, type: "A" }));

function askScript(memory?, takenRows = 0) {
  const ids = range(270).map((i) => `n${i}`);
  const networks = range(250).map((i) => ({ name: `r${i}`, prefixes: [`10.${i}.0.0/16`] }));
  const world = createWorld({
    memory,
    takenRows,
    planRows: 32_768,
    zones: { "t.": "@ 300 SOA ns1 h 1 7200 1800 259200 120\n@ NS ns1\nns1 A 192.0.2.53\n" },
    pops: [{ id: "ams" }, { id: "fra" }],
    maps: [{ id: "world", networks }],
    pools: [{ id: "edge", endpoints: [{ id: "one", pop: "fra", v4: "192.0.2.1" }] }],
    policies: ids.map((id) => ({ id, match: [{ location: "default", pools: ["edge"] }] })),
    names: ids.map((id) => ({ zone: "t.", owner: `${id}.t.`, types: ["A"], policy: id })),
  });
  for (const query of QUERIES) askOctets(world, query, { client: "10.99.0.1" });
  return world;
}

test("each policy with shared rows has its own count of answers", () => {
  const { tallies, image } = askScript().publisher;
  assert.ok(image.planRows.some(isRowIndex));
  const counts = sumAnswersByPolicyAndPop(tallies, 1).map((count) =>
    Object.values(count).join(" "),
  );
  assert.deepEqual(counts, ["n0 fra 1", "n7 fra 2", "n269 fra 1"]);
});

test("C++ and XDP count shared rows in the same words", { skip: xdpReason(addon, reason) }, (t) => {
  let counters: Float64Array;
  const xdp = openXdpWorld(addon, (memory) => {
    counters = askScript(memory).kernel.counters;
  });
  t.after(xdp.close);

  for (const query of QUERIES) assert.ok(askXdp(xdp, Uint8Array.of(10, 99, 0, 1), query, 1));
  compareXdpCounters(xdp, []);
  assert.deepEqual(
    xdp.counters.slice(POLICY_TALLIES_AT),
    counters.slice(POLICY_TALLIES_AT, xdp.counters.length),
  );
});

test("XDP follows plans beyond its default memory", { skip: xdpReason(addon, reason) }, (t) => {
  const xdp = openXdpWorld(addon, (memory) => askScript(memory, 500_000), 48);
  t.after(xdp.close);
  for (const query of QUERIES) assert.ok(askXdp(xdp, Uint8Array.of(10, 99, 0, 1), query, 1));
});
