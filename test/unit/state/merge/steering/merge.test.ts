// SPDX-License-Identifier: Apache-2.0
/** Files that do not fit the changes by API. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { describeSteeringConflicts } from "../../../../../src/state/merge/steering/merge.ts";
import { withCombined } from "../../../../../src/steering/resource/overlay/combine.ts";
import { changeOf, createWorld, loadFiles } from "../../../steering/resource/overlay/support.ts";

const VIDEO = "names example.org. video.example.org.";
const OWN_PROBE = { pop: "fra", v4: "192.0.2.99", probes: ["own"] };

function withVideo(policy: object) {
  const world = createWorld();
  world.change(changeOf(VIDEO, { value: "video" }), changeOf("policies  video", { value: policy }));
  return world;
}

test("overrides give the same state as an equivalent file", () => {
  const world = createWorld();
  const records = { TXT: ['"at fra"'] };
  world.change(
    changeOf("pops  fra", { set: { records } }),
    changeOf("endpoints edge b", { value: null }),
    changeOf("policies  web", { set: { ttlSecs: 9, preset: "fastest" } }),
  );
  const { state } = loadFiles({
    pops: { fra: { records } },
    pools: { edge: { endpoints: { b: null } } },
    policies: { web: { ttlSecs: 9, preset: "fastest" } },
  });
  const unlike = { written: [], fileDigest: "", exportPoint: "", revision: 0 };
  const served = withCombined(world.files.state, world.merged());
  assert.deepEqual({ ...served, ...unlike }, { ...state, ...unlike });
});

test("a removed pool is held in its last version, until nothing needs it", () => {
  const world = withVideo({ pool: "spare" });
  world.edit({ pools: { spare: { endpoints: { c: { weight: 3 } } } } });
  const merged = world.edit({ pools: { spare: null, edge: { minUpRatio: 0.5 } } });
  assert.deepEqual(describeSteeringConflicts(merged), [
    "pool spare stays as it was: the files remove it, but a change by API needs it",
  ]);
  const [edge, spare] = world.merged().parts.pools;
  assert.deepEqual([edge!.minUpRatio, spare!.endpoints[0]!.weight], [0.5, 3]);
  world.change(changeOf("policies  video", { set: { pool: "edge" } }));
  assert.deepEqual(
    [world.value("pools  spare"), describeSteeringConflicts(world.merged())],
    [null, []],
  );
});

for (const [kind, change] of [
  ["an endpoint", changeOf("endpoints edge own", { value: OWN_PROBE })],
  ["a pool", changeOf("pools  video", { value: { endpoints: { own: OWN_PROBE } } })],
]) {
  test(`a removed probe is held for ${kind} by API whose machine has its own probes`, () => {
    const world = createWorld();
    world.edit({ probes: { own: { kind: "tcp", port: 80 } } });
    world.change(change);
    const { held, suspended } = world.edit({ probes: { own: null } });
    assert.deepEqual([[...held.keys()], [...suspended.keys()]], [["probes  own"], []]);
  });
}

test("all that a name needs is held when the files lose their steering", () => {
  const world = createWorld();
  world.change(changeOf(VIDEO, { value: "web" }));
  const none = { pops: null, maps: null, pools: null, policies: null };
  world.edit({ ...none, zones: { "example.org": { steer: null } } });
  const { held, suspended, errors } = world.merged();
  const keys = ["maps  world", "policies  web", "pools  edge", "pops  fra"];
  assert.deepEqual([[...held.keys()].sort(), suspended.size, errors], [keys, 0, []]);
});

test("the implied map stays without a warning when the files get their first map", () => {
  const world = createWorld();
  world.edit({ maps: null });
  const policy = { map: "world", pool: "spare" };
  world.change(changeOf(VIDEO, { value: "video" }), changeOf("policies  video", { value: policy }));

  const merged = world.edit({ maps: { world: null, own: { database: "builtin" } } });
  assert.deepEqual(
    [[...merged.held.keys()], describeSteeringConflicts(merged)],
    [["maps  world"], []],
  );
});

test("of two changed resources only the one that breaks an override is held", () => {
  const world = withVideo({ match: { "net/office": "spare", default: "edge" } });
  const { held } = world.edit({
    maps: { world: { networks: null } },
    pools: { spare: { drain: true } },
  });
  assert.deepEqual([...held.keys()], ["maps  world"]);
});

test("a deletion is suspended while the files use the resource, and other changes go on", () => {
  const world = createWorld();
  world.change(changeOf("pools  spare", { value: null }));
  const merged = world.edit({ policies: { web: { pool: "spare" } } });
  assert.match(describeSteeringConflicts(merged).join("\n"), /^the change of pool spare .*$/);
  assert.notEqual(world.value("endpoints spare c"), null);
  world.change(changeOf("pops  fra", { set: { capacity: 1 } }));
  assert.deepEqual([world.merged().errors, world.merged().rows.size], [[], 1]);
  world.change(changeOf("pools  spare", { reset: true }));
  assert.equal(world.merged().suspended.size, 0);
});

test("a name whose zone is gone is suspended", () => {
  const world = withVideo({ pool: "spare" });
  const merged = world.edit({ zones: { "example.org": null, "example.net": { file: "net" } } });
  assert.match(
    describeSteeringConflicts(merged).join(),
    /^the change of steered name video.*this zone does not exist/,
  );
});
