// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { tryConfig } from "../../../../src/reconciler/what-if/trial.ts";
import { trialFolder } from "../../../support/steering/trial.ts";

test("a selection has endpoints, scope and region; a name of the zone file has none", (t) => {
  const { folder } = trialFolder(t);
  const { trial } = tryConfig(`${folder}/azimuth.yaml`);
  const [name] = trial!.names;
  const selection = trial!.select(name!, Uint8Array.of(44, 1, 2, 3))!;
  assert.deepEqual([selection.endpoints, selection.allDown], [["web/iad1"], false]);
  assert.equal(trial!.networks(name!.policy)!.regions[selection.region], "NA/US");
  assert.equal(
    trial!.select({ ...name!, owner: "ns1.example.org." }, Uint8Array.of(44, 1, 2, 3)),
    null,
  );
});
