// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createExplainer } from "../../../../src/reconciler/service-host/explainer.ts";
import { tryConfig } from "../../../../src/reconciler/what-if/trial.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";
import { trialFolder } from "../../../support/steering/trial.ts";

test("a trial selects the same as explain and select, for any client and any outage", async (t) => {
  const { write, folder } = trialFolder(t);
  void write;
  const { trial, faults } = tryConfig(`${folder}/azimuth.yaml`);
  assert.ok(trial !== null, JSON.stringify(faults));
  const { memory, core } = trial.compiled;
  const explainer = createExplainer(memory, core, 1232);
  const [name] = trial.names;
  const prng = createPrng(14);
  const full = new Map([
    ["web/fra1", 4000],
    ["web/lhr1", 100],
    ["web/iad1", 5000],
  ]);
  for (const down of [[], ["fra"], ["web/iad1", "pop:lhr"], ["pool:web"]]) {
    assert.equal(await trial.setScene(down, full), null);
    for (let i = 0; i < 50; i += 1) {
      const word = nextRandom(prng);
      const address = Uint8Array.of(word >>> 24, word >>> 16, word >>> 8, word);
      const client = address.join(".");
      const chosen = trial.select(name!, address)?.endpoints;
      const told = explainer.explain({
        name: name!.owner,
        type: "A",
        client,
        subnet: "",
        transport: "udp",
      });
      assert.ok(!("error" in told));
      const picked = told.steering!.candidates.filter((one) => one.picked);
      assert.deepEqual(
        picked.map(({ endpoint }) => endpoint),
        chosen,
      );
      const selected = explainer.select(name!.owner, client);
      assert.deepEqual(
        selected?.endpoints.map(({ endpoint }) => endpoint),
        chosen,
      );
    }
  }
});

test("explain shows that load has moved clients, and where to", async (t) => {
  const { folder } = trialFolder(t);
  const { trial } = tryConfig(`${folder}/azimuth.yaml`);
  const { memory, core } = trial!.compiled;
  const explainer = createExplainer(memory, core, 1232);
  const shared = () => {
    const query = { type: "A", client: "44.1.2.3", subnet: "", transport: "udp" } as const;
    const told = explainer.explain({ name: "www.example.org", ...query });
    return "error" in told ? undefined : told.steering!.shared;
  };
  await trial!.setScene([]);
  assert.equal(shared(), undefined);
  await trial!.setScene(
    [],
    new Map([
      ["web/fra1", 100],
      ["web/lhr1", 100],
      ["web/iad1", 6000],
    ]),
  );
  const { by, pops } = shared()!;
  assert.equal(by, "load");
  assert.deepEqual(
    pops.map(({ pop }) => pop),
    ["iad", "lhr"],
  );
});

test("a scene replaces the one before it, and shares add up", async (t) => {
  const { folder } = trialFolder(t);
  const { trial } = tryConfig(`${folder}/azimuth.yaml`);
  const [name] = trial!.names;
  const clients = [{ address: Uint8Array.of(85, 214, 0, 1), part: 1 }];
  await trial!.setScene(["fra"]);
  assert.deepEqual([...trial!.shares(name!, clients)], [["web/lhr1", 1]]);
  await trial!.setScene([]);
  assert.deepEqual([...trial!.shares(name!, clients)], [["web/fra1", 1]]);
  assert.match((await trial!.setScene(["nowhere"]))?.refusal ?? "", /nowhere/);
});
