// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { listOrphans } from "../../../../src/reconciler/resources/prune.ts";
import type { Role } from "../../../../src/state/documents/roles.ts";
import { createFolder, desiredState } from "../../../support/control.ts";

const CONFIG = `
pops:
  own: { latitude: 1, longitude: 1 }
  shared: { latitude: 2, longitude: 2 }
  office: { latitude: 3, longitude: 3 }
  idle: { latitude: 4, longitude: 4 }
probes:
  own: { kind: push }
  shared: { kind: push }
pools:
  own:
    probes: [own, shared]
    endpoints:
      a: { pop: own, v4: 192.0.2.1 }
      b: { pop: shared, v4: 192.0.2.2 }
      c: { pop: office, v4: 192.0.2.3 }
  shared: { endpoints: { a: { pop: shared, v4: 192.0.2.4, probes: [shared] } } }
  spare: { endpoints: { a: { pop: shared, v4: 192.0.2.5 } } }
maps:
  world: { default: EU, networks: { office: { prefixes: [10.0.0.0/8], location: office } } }
policies:
  outer: { pools: ["policy:inner", shared, spare] }
  inner: { pool: own }
  other: { pool: shared }
  idle: { pool: spare }
zones:
  example.org: { file: example.org.zone, steer: { www: outer, video: other } }
  plain.example: { file: plain.example.zone }
`;

function pruneWww(t: TestContext, role: Role, config = CONFIG): string[] {
  const { folder } = createFolder(t);
  const before = desiredState(folder, config);
  const after = desiredState(folder, config.replace("www: outer, ", ""));
  return listOrphans([before, after], [], role).map(({ kind, id }) => `${kind} ${id}`);
}

test("only-orphans: resources used by another name, an idle policy, an endpoint or a map are kept", (t) => {
  const wanted = ["policies inner", "policies outer", "pools own", "probes own", "pops own"];
  assert.deepEqual(pruneWww(t, "admin"), wanted);
});

test("a name in another zone keeps the policy and everything that it uses", (t) => {
  const config = CONFIG.replace("plain.example.zone", "plain.example.zone, steer: { a: outer }");
  assert.deepEqual(pruneWww(t, "admin", config), []);
});

test("probes are kept if the caller could not recreate them", (t) => {
  assert.ok(!pruneWww(t, "operate").includes("probes own"));
});
