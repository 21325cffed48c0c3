// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfigText } from "../../../../src/state/config/load.ts";
import { withStaged } from "../../../../src/steering/resource/staged.ts";
import type { DesiredState } from "../../../../src/steering/resource/types.ts";

const TEXT = `
pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } }
probes: { web: { kind: tcp, port: 80 } }
pools:
  eu: { probes: [web], endpoints: { a: { pop: fra, v4: 192.0.2.1 } } }
  us: { probes: [web], endpoints: { a: { pop: iad, v4: 192.0.2.2 } } }
maps: { world: { default: EU, networks: { own: { prefixes: [10.0.0.0/8] } } } }
policies:
  eu: { map: world, match: { default: [eu] } }
  us: { map: world, match: { default: [us] } }
  all: { map: world, match: { EU: ["policy:eu"], default: [us] } }
zones: { example.org: { file: z, steer: { www: { policy: all }, eu: { policy: eu }, us: { policy: us } } } }
`;

function stateOf(...changes: readonly (readonly [string, string])[]): DesiredState {
  let text = TEXT;
  for (const [from, to] of changes) {
    assert.ok(text.includes(from), from);
    text = text.replace(from, to);
  }
  const { value, faults } = loadConfigText("/etc/a/azimuth.yaml", Buffer.from(text), {
    defaultCountryFile: "",
  });
  assert.ok(value, JSON.stringify(faults));
  return value.state;
}

const before = stateOf();
const ids = (list: readonly { readonly id: string }[]) => list.map(({ id }) => id);
const stage = (state: DesiredState) => withStaged(before, { revision: 7, state, share: 13 });

test("a revision with unchanged steering stages nothing", () => {
  const { state, policies } = stage(stateOf(["file: z", "file: other"]));
  assert.deepEqual([policies, state], [[], before]);
});

test("a changed endpoint stages its pool, and the policies that use it, directly or through others", () => {
  const { state, policies } = stage(stateOf(["192.0.2.1", "192.0.2.9"]));
  assert.deepEqual(policies, ["all", "eu"]);
  assert.deepEqual(ids(state.pools), ["eu", "eu~7", "us"]);
  assert.deepEqual(ids(state.policies), ["all", "all~7", "eu", "eu~7", "us"]);
  const [all, later, eu] = state.policies;
  assert.deepEqual(all!.staged, { policy: "all~7", share: 13 });
  assert.deepEqual(eu!.staged, { policy: "eu~7", share: 13 });
  assert.deepEqual(later!.match.map(({ pools }) => pools).sort(), [["policy:eu~7"], ["us"]]);
  assert.equal(state.pools[1]!.endpoints[0]!.v4, "192.0.2.9");
  assert.deepEqual(state.zones, before.zones);
});

test("a changed probe or map stages what uses it; new POPs come along, others stay as they are", () => {
  const probed = stage(stateOf(["port: 80", "port: 81"]));
  assert.deepEqual(ids(probed.state.probes), ["web", "web~7"]);
  assert.deepEqual(ids(probed.state.pools), ["eu", "eu~7", "us", "us~7"]);
  const mapped = stage(stateOf(["10.0.0.0/8", "10.0.0.0/9"]));
  assert.deepEqual(ids(mapped.state.maps), ["world", "world~7"]);
  assert.deepEqual(ids(mapped.state.pools), ["eu", "us"]);
  assert.deepEqual(mapped.policies, ["all", "eu", "us"]);
  const moved = stage(
    stateOf(
      ["pops: {", "pops: { ams: { latitude: 52, longitude: 5 },"],
      ["pop: fra", "pop: ams"],
      ["latitude: 39", "latitude: 40"],
    ),
  );
  assert.deepEqual(ids(moved.state.pops), ["ams", "fra", "iad"]);
  assert.equal(moved.state.pops[2]!.latitude, 39);
});

test("a new POP is staged even if only the networks of a map use it", () => {
  const { state } = stage(
    stateOf(
      [
        "pops: {",
        "pops: { ams: { latitude: 52, longitude: 5 }, idle: { latitude: 1, longitude: 1 },",
      ],
      ["[10.0.0.0/8]", "[10.0.0.0/8], location: ams"],
    ),
  );
  assert.deepEqual(ids(state.pops), ["ams", "fra", "iad"]);
});

test("a policy that only the revision has is added if a staged one names it, and one that it lacks stays", () => {
  const more = `policies:\n  own: { map: world, match: { default: [us] } }\n  idle: { map: world, match: { default: [eu] } }`;
  const { state, policies } = stage(
    stateOf(
      ["policies:", more],
      ["default: [us] } }\nzones", 'default: ["policy:own"] } }\nzones'],
    ),
  );
  assert.deepEqual(policies, ["all"]);
  assert.deepEqual(ids(state.policies), ["all", "all~7", "eu", "own", "us"]);
});
