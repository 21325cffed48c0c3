// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { readNextConfig } from "../../../../src/reconciler/compile/revision-files.ts";
import { createFolder } from "../../../support/control.ts";

test("a revision with policies and no maps is reviewed with the default map", async (t) => {
  const text = Buffer.from(`pops: { fra: { latitude: 50, longitude: 8 } }
pools: { web: { endpoints: { a: { pop: fra, v4: 192.0.2.1 } } } }
policies: { web: { pool: web } }
zones: { example.org: { file: zone, steer: { www: web } } }
`);
  const changes = new Map([["azimuth.yaml", "0".repeat(64)]]);
  const { next } = await readNextConfig({ stateFolder: createFolder(t).folder, changes, text });
  assert.equal(next?.state.policies[0].map, "world");
});
