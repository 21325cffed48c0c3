// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Serials } from "../../../../src/features/alias/serials.ts";
import { warnOfSecondaries } from "../../../../src/features/drain/secondaries.ts";
import { CONFIG, desiredState } from "../../../support/control.ts";

const APEX = "example.org.";
const FLATTENED = "steer: { www: nearest }, transferSteered: flatten, allowTransfer: [192.0.2.9]";
const desired = desiredState("/none", CONFIG.replace("steer: { www: nearest }", FLATTENED));
const loop = {
  core: { desired, zones: new Map([[APEX, { inForce: true, waiting: null }]]) },
  signing: { factsOf: () => null, sourceSerial: () => 1 },
};

test("the serial rises for a return to records that another server has replaced meanwhile", async () => {
  let row = null;
  let raises = 0;
  const store = { reader: { get: () => row, head: () => ({ version: 1 }) } };
  const change = async (_, { also }) => {
    [row] = also.writes;
    raises += 1;
    return { outcome: "done" };
  };
  const aliases = { zones: new Map() };
  const serials = new Serials({ loop, store, transfer: { change } }, aliases, () => true);

  await serials.raise([APEX]);
  await serials.raise([APEX]);
  assert.equal(raises, 1);

  row = { ...row, value: Buffer.from("of another server") };
  serials.onStore([row]);
  await serials.raise([APEX]);
  assert.equal(raises, 2);
});

test("a drain in a cluster warns of secondaries only if it holds on one server", () => {
  const host = { loop, data: { node: { cluster: {} } } };
  const result = { subject: "web/fra1", forced: { state: "draining" }, done: true };
  assert.deepEqual(warnOfSecondaries(host, { ...result, shared: true }), []);
  assert.match(warnOfSecondaries(host, { ...result, shared: false })[0], /one server only/);
});
