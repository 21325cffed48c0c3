// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  computeEndpointLoads,
  computePopFullness,
} from "../../../../src/reconciler/what-if/fullness.ts";
import { tryConfig } from "../../../../src/reconciler/what-if/trial.ts";
import { TRIAL_CONFIG, trialFolder } from "../../../support/steering/trial.ts";

test("names share the load, and a POP is as full as its limited endpoints, or as itself", (t) => {
  const { write } = trialFolder(t);
  const text = TRIAL_CONFIG.replace("longitude: 8", "longitude: 8, capacity: 1000").replace(
    "      lhr1:",
    "      lhr2: { pop: lhr, v4: 192.0.2.22 }\n      lhr1:",
  );
  const { trial } = tryConfig(write("azimuth.yaml", text));
  const clients = [{ address: Uint8Array.of(85, 214, 0, 1), part: 1 }];
  const asking = trial!.names.map((name) => ({ name, clients }));
  assert.deepEqual([...computeEndpointLoads(trial!, asking, 800)], [["web/fra1", 800]]);
  const loads = new Map([
    ["web/fra1", 800],
    ["web/lhr1", 1000],
    ["web/lhr2", 5000],
  ]);
  assert.deepEqual(
    [...computePopFullness(trial!, loads)],
    [
      ["fra", 0.8],
      ["iad", 0],
      ["lhr", 0.25],
    ],
  );
});

test("the addresses of a host name fill the capacity of its endpoint, which counts once", () => {
  const pop = { id: "fra", capacity: 0 };
  const capacities = { bandwidth: 1000 };
  const createEntry = (id, endpoint) => ({ id: `web/${id}`, pool: "web", pop, endpoint });
  const member = { capacity: 0, capacities, from: { endpoint: "cdn" } };
  const endpoints = [
    createEntry("cdn", { capacity: 100, capacities }),
    createEntry("cdn@192.0.2.1", member),
    createEntry("cdn@192.0.2.2", member),
  ];
  const trial = { compiled: { core: { endpoints: { pops: [pop], endpoints } } } };
  const loads = new Map([
    ["web/cdn@192.0.2.1", 20],
    ["web/cdn@192.0.2.2", 30],
  ]);

  assert.equal(computePopFullness(trial, loads).get("fra"), 0.5);
  assert.equal(computePopFullness(trial, loads, { bandwidth: 15 }).get("fra"), 0.75);
});
