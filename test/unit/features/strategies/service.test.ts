// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createStrategies } from "../../../../src/features/strategies/service.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import type { ControlEvent } from "../../../../src/reconciler/core/event.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { listPlans } from "../../../../src/steering/rules/plan-vectors.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

/** Policy `nearest` has the strategy `own`, and `second` has `other`. */
function start(t: TestContext) {
  const { folder, write } = createFolder(t);
  const core = createCore();
  const text = CONFIG.replace("    probes: [web]\n", "")
    .replaceAll("v4:", "capacity: 100, v4:")
    .replace("order: nearest }", "strategy: own }\n  second: { pool: web, strategy: other }")
    // Scores alone decide, however many rounds pass under load.
    .replaceAll("strategy:", "allocator: top1, strategy:");
  const state = desiredState(folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const notes: string[] = [];
  let now = 0;
  const strategies = createStrategies({
    folder: join(folder, "own"),
    entry: new URL("../../../../workers/strategy/index.ts", import.meta.url),
    loop: { core, feed: (event: ControlEvent) => void step(core, event) },
    log: createLog({ thread: "test", level: "silent" }),
    transitions: { record: ({ to, reason }) => void notes.push(`${to}: ${reason}`) },
    now: () => now,
    answerMs: 600_000,
  });
  t.after(() => strategies.close());
  const round = (): void => {
    now += 5000;
    strategies.tick();
    step(core, { kind: "tick", now });
  };
  return {
    core,
    notes,
    strategies,
    round,
    remove: () => rmSync(join(folder, "own"), { recursive: true }),
    write: (name: string, source: string) => write(`own/${name}`, `export default ${source};`),
    /** Lets rounds pass until it holds. */
    rounds: (what: string, holds: () => boolean) =>
      until(what, () => {
        round();
        return holds();
      }),
    /** The POPs of the United States and of all others. */
    pops: (policy: string) =>
      listPlans(core.policies.get(policy)!.rows)
        .map(({ entries }) => core.planned.groups[entries[0]!.group]!.pop!.id)
        .join(),
    failed: () =>
      strategies
        .metrics()[0]!
        .samples.flatMap(({ labels, value }) => (value === 1 ? labels["strategy"] : [])),
    report(load: number) {
      core.loads = new Map(["web/fra1", "web/iad1"].map((id) => [id, { load, capacity: 0 }]));
    },
  };
}

const prefers = (pop: string, more = "") => `{ score: ({ pop }) => +(pop === "${pop}"), ${more} }`;

test("a failing new version of a strategy is set aside, and a removed strategy leaves no scores", async (t) => {
  const { core, notes, strategies, write, remove, round, rounds, pops, failed } = start(t);
  write("own.mjs", prefers("iad"));
  await rounds("it decides", () => pops("nearest") === "iad,iad");
  assert.deepEqual(strategies.warnings(), [
    "there is no strategy other in node.strategies, so policies that name it use their scorer instead",
  ]);

  const running = strategies.versions();
  assert.match(running, /^own [0-9a-f]{64}$/);
  write("own.mjs", "{ score() { throw new Error('no luck'); } }");
  await rounds("it is put aside", () => notes.length === 2);
  assert.deepEqual(notes, ["running: own.mjs", "put aside: own: NA/US, iad: no luck"]);
  assert.match(strategies.warnings()[0]!, /no luck; the previous version stays in use$/);
  assert.deepEqual([pops("nearest"), failed()], ["iad,iad", ["other", "own"]]);

  assert.equal(strategies.versions(), running);

  write("twin.mjs", "{ name: 'own', score: () => 5 }");
  await rounds("its name is refused", () =>
    notes.includes("put aside: twin.mjs: another strategy is already named own"),
  );
  assert.equal(pops("nearest"), "iad,iad");
  remove();
  round();
  assert.deepEqual([core.scores.size, strategies.versions()], [0, ""]);
});

test("G2: a region without a site falls back for that round, and all else goes on", async (t) => {
  const { notes, strategies, write, rounds, pops, failed, report } = start(t);
  const filter = "filter: (pop, { name }) => name !== 'NA/US' || (pop.utilisation ?? 0) < 0.8";
  write("own.mjs", prefers("fra", filter));
  write(
    "other.mjs",
    `{ score: ({ pop, utilisation }) => +(pop === (utilisation > 0.8 ? "iad" : "fra")) }`,
  );
  const both = () => `${pops("nearest")} ${pops("second")}`;
  await rounds("both decide", () => both() === "fra,fra fra,fra");
  report(85);
  await rounds(
    "the region goes by distance",
    () => failed().length === 1 && pops("nearest") === "iad,fra",
  );
  assert.deepEqual(strategies.warnings(), [
    "a strategy is failing: own: the strategy excludes every POP for the region NA/US; the policy's scorer is used instead for this region",
  ]);
  report(10);
  await rounds("the strategy decides again", () => both() === "fra,fra fra,fra");
  assert.deepEqual([failed(), strategies.warnings()], [[], []]);
  assert.deepEqual(notes.slice(2), [
    "failing: own: the strategy excludes every POP for the region NA/US",
    "running: own.mjs",
  ]);
});

test("G3: a strategy that loops or ends its thread delays no other, and is tried again", async (t) => {
  const { write, rounds, pops, failed, report, core } = start(t);
  const score = `({ pop, utilisation }) => {
    if (utilisation === 0.2) process.exit(1);
    if (utilisation === 0.3) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
    return +(pop === "iad");
  }`;
  write("own.mjs", `{ score: ${score} }`);
  write("other.mjs", "{ score: ({ utilisation }) => utilisation ?? 0 }");
  const other = () => [...core.scores].find(([key]) => key.startsWith("second"))?.[1];
  await rounds("it decides", () => pops("nearest") === "iad,iad");
  report(20);
  await rounds("it has failed", () => failed().join() === "own" && other() === 0.2);
  assert.equal(pops("nearest"), "iad,iad", "the last good scores stay");
  report(10);
  await rounds("it runs again", () => failed().length === 0);
  for (const load of [30, 40, 30]) {
    report(load);
    await rounds("the other one goes on", () => other() === load / 100);
  }
});
