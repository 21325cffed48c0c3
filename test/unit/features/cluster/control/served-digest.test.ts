// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createServedDigester } from "../../../../../src/features/cluster/control/served-digest.ts";
import { createCore } from "../../../../../src/reconciler/core/core.ts";
import { createArena } from "../../../../../src/serving/table/arena.ts";
import { createImage } from "../../../../../src/serving/table/table-image.ts";
import { withNames } from "../../../../../src/steering/resource/steered-names.ts";
import type { DesiredState } from "../../../../../src/steering/resource/types.ts";
import { createFolder, desiredState } from "../../../../support/control.ts";

function digestOf(
  desired: DesiredState,
  more: Partial<ReturnType<typeof createCore>> = {},
  strategies = "",
) {
  const image = createImage(createArena(new Uint8Array(0)));
  return createServedDigester({ ...createCore(), desired, ...more }, () => image)(
    desired,
    strategies,
  )!;
}

test("the digest covers everything that affects answers, and nothing machine-specific", (t) => {
  const state = desiredState(createFolder(t).folder);
  const usual = digestOf(state);
  const withPolicies = (more: object) => ({
    ...state,
    policies: state.policies.map((one) => ({ ...one, ...more })),
  });
  assert.deepEqual(digestOf(desiredState(createFolder(t).folder)), usual, "other paths");
  assert.deepEqual(digestOf(withPolicies({ site: { location: "EU" } })), usual, "another place");
  const maps = state.maps.map((one) => ({ ...one, listFolder: "/a", feedFiles: ["/a/feed.csv"] }));
  assert.deepEqual(digestOf({ ...state, maps }), usual, "paths of lists");

  const pools = state.pools.map((pool) => ({
    ...pool,
    endpoints: pool.endpoints.map((one) => ({ ...one, weight: 7 })),
  }));
  for (const other of [{ ...state, pools }, withPolicies({ ttlSecs: 7 })]) {
    assert.notEqual(digestOf(other).steering, usual.steering);
  }
  assert.notEqual(digestOf(state, {}, "near 5ad4").steering, usual.steering);
  const listed = (ms: number): string => {
    const record = { latencies: new Map([["EU fra", ms]]) };
    return digestOf(state, { maps: new Map([["world", record as never]]) }).maps;
  };
  assert.equal(listed(10), listed(10));
  assert.notEqual(listed(10), listed(90));
  const drain = {
    scope: "pop",
    id: "fra",
    state: "draining",
    source: "verb",
    author: "",
    reason: "",
    since: 1,
    until: null,
  } as const;
  assert.notEqual(digestOf(state, { forced: [{ ...drain, shared: true }] }).drains, usual.drains);
});

test("many steered names have one digest, in whatever order they were added", (t) => {
  const state = desiredState(createFolder(t).folder);
  const rows = Array.from({ length: 40 }, (_, i) => [
    `n${i}.example.org.`,
    [{ types: [1], policy: `p${i % 3}` }],
  ]);
  const digestAfter = (changes) => {
    const steered = changes.reduce((names, change) => withNames(names, [change]), []);
    return digestOf({ ...state, zones: state.zones.map((zone) => ({ ...zone, steered })) }).zones;
  };
  assert.equal(digestAfter(rows), digestAfter(rows.toReversed()));
  assert.notEqual(digestAfter(rows), digestAfter(rows.slice(1)));
});
