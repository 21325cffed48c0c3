// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { checkConfig } from "../../../../src/reconciler/offline/check-config.ts";
import { explainConfig } from "../../../../src/reconciler/offline/explain-config.ts";
import { createScorer } from "../../../../src/reconciler/offline/offline-strategies.ts";
import { tryConfig } from "../../../../src/reconciler/what-if/trial.ts";
import { whatIf } from "../../../../src/reconciler/what-if/what-if.ts";
import { longTest } from "../../../support/long.ts";
import { TRIAL_CONFIG, trialFolder } from "../../../support/steering/trial.ts";

const WITH_STRATEGY = TRIAL_CONFIG.replace("state: state }", "state: state, strategies: own }");
const config = (name: string) =>
  WITH_STRATEGY.replace("{ pool: web }", `{ pool: web, strategy: ${name} }`);
/** The POP in the United States, unless it is not whole. */
const WEST = `export default {
  score: ({ pop, health }: { pop: string; health: number }) => (pop === "iad" ? 2 * health : 1.5),
};`;
const GERMAN = Uint8Array.of(85, 214, 0, 1);

function folderWith(t: TestContext, strategy: string, name = "west") {
  const made = trialFolder(t);
  made.write("own/west.ts", strategy);
  return { ...made, file: made.write("azimuth.yaml", config(name)) };
}

test("a trial follows the strategies, and runs them again when something is down", async (t) => {
  const { file } = folderWith(t, WEST);
  const { trial } = tryConfig(file);
  const [name] = trial!.names;
  const popFor = () => trial!.select(name!, GERMAN)!.endpoints.join();
  assert.equal(await trial!.setScene([]), null);
  assert.equal(popFor(), "web/iad1");
  await trial!.setScene(["iad"]);
  assert.equal(popFor(), "web/fra1");
  await trial!.setScene([]);
  assert.equal(popFor(), "web/iad1");
  await trial!.close();
});

test("what-if, check and explain run strategies as a server does", async (t) => {
  const { file, write } = folderWith(t, WEST);
  const before = write("before.yaml", WITH_STRATEGY);
  const queries = write("clients.txt", "85.214.0.1\n");
  const wish = { before, after: file, queries, load: null, down: [], atMs: null };
  const report = await whatIf(wish);
  assert.ok(!("error" in report), JSON.stringify(report));
  const iad = report.cases[0]!.pops.find(({ pop }) => pop === "iad")!;
  assert.ok(iad.before === 0 && iad.after > 0.99, JSON.stringify(iad));
  const { faults } = await checkConfig(file);
  assert.deepEqual(
    faults.filter(({ key }) => /STRATEGY|REFERENCE/.test(key)),
    [],
  );
  const query = { name: "www.example.org", type: "A", subnet: "", transport: "udp" } as const;
  const told = await explainConfig(file, { ...query, client: "85.214.0.1" });
  assert.ok(!("error" in told), JSON.stringify(told));
  assert.match(told.replyText, /198\.51\.100\.1/);
});

test("a strategy that fails is an error with its reason, wherever it is tried", async (t) => {
  const { file, write } = folderWith(t, "export default { score: () => Number.NaN };");
  const reason = /west: .* the score is NaN, which is not a number/;
  const before = write("before.yaml", WITH_STRATEGY);
  const wish = { before, after: file, queries: null, load: null, down: [], atMs: null };
  const report = await whatIf(wish);
  assert.ok("error" in report);
  assert.match(report.error, reason);
  const [found] = (await checkConfig(file)).faults.filter(({ key }) => key === "CONFIG_STRATEGY");
  assert.match(found!.detail, reason);
  assert.equal(found!.place.line, 2);
});

test("check lists the available strategies if a policy names an unknown one", async (t) => {
  const { file, folder } = folderWith(t, WEST, "wets");
  const details = (await checkConfig(file)).faults.map(({ detail }) => detail);
  const why = `${folder}/own has no strategy of that name; did you mean west?`;
  assert.ok(
    details.includes(`policy nearest: strategy wets cannot run, because ${why}`),
    `${details}`,
  );
});

longTest(
  "a strategy that never answers is terminated after the same timeout as in a server",
  async (t) => {
    const { file } = folderWith(t, "export default { score: () => { for (;;); } };");
    const { trial } = tryConfig(file);
    const scorer = createScorer(trial!.compiled, () => 0, 2000);
    assert.match((await scorer.score())!.refusal, /no answer within 2000 ms/);
    await scorer.close();
  },
);
