// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { findAffectedClients } from "../../../../src/features/troubles/clients.ts";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { finishInSlices } from "../../../../src/runtime/http/work-queue.ts";
import { countryMmdb } from "../../../support/daemon.ts";
import { trialFolder } from "../../../support/steering/trial.ts";

test("a few queries of unknown clients do not hide the affected countries", async (t) => {
  const { folder, write } = trialFolder(t);
  write("country.mmdb", countryMmdb({ "85.0.0.0/8": "DE" }));
  const { core } = compileAll(`${folder}/azimuth.yaml`).compiled!;
  const { regions } = core.policies.get("nearest")!.structure;
  const traffic = { byRegion: () => regions.map(({ name }) => (name === "default" ? 0.03 : 0)) };
  const noted = [{ symptom: { kind: "pop-overloaded", subject: "fra" }, onset: {} }];

  const clients = await finishInSlices(findAffectedClients(core, () => traffic, noted, null));
  assert.deepEqual(clients!.regions, [
    { region: "default", queriesPerSecond: 0.03, pops: ["fra"] },
    { region: "EU/DE", queriesPerSecond: null, pops: ["fra"] },
  ]);
});
