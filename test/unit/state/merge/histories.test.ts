// SPDX-License-Identifier: Apache-2.0
/**
 * Pins the merge: random histories against its three engines. Where test/support/merge-model.ts has an answer, the
 * engine must give it. All results, those of conflicts and ambiguities too, are released behaviour: test/golden/merge
 * has three digests for each seed: of what was served, of what was reported, and of the stored rows.
 *
 * SEEDS=7,12 prints these histories with their rows. Run that before and after a change, and compare.
 * REWRITE=1 writes the digests anew. Those of what was served and reported may change only as a correction.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createFolder } from "../../../support/control.ts";
import { rounds } from "../../../support/long.ts";
import {
  createRecordEngine,
  createSettingsEngine,
  createSteeringEngine,
  openStore,
} from "./engines.ts";
import { type Engine, History } from "./history.ts";

const CHOSEN = process.env["SEEDS"]?.split(",").map(Number);
const isRewrite = process.env["REWRITE"] !== undefined && CHOSEN === undefined;

/** `pinned`: the seeds from 1 to this have digests. The further seeds of LONG=1 have only the model. */
const ENGINES = [
  { name: "records", create: createRecordEngine, pinned: 120 },
  { name: "steering", create: createSteeringEngine, pinned: 80 },
  { name: "settings", create: createSettingsEngine, pinned: 100 },
];

async function play(parent: string, create, seed: number): Promise<History<unknown>> {
  const folder = join(parent, String(seed));
  mkdirSync(folder);
  const store = openStore(folder);
  try {
    return new History(seed, create(store, seed)).play();
  } finally {
    store.close();
    // The compiler closes its own connection in a microtask.
    await Promise.resolve();
    rmSync(folder, { recursive: true });
  }
}

const digestLines = (lines: readonly string[]): string =>
  hash("sha256", lines.join("\n")).slice(0, 8);

const numberSteps = ({ steps, reports }: History<unknown>): string =>
  steps.map((step, i) => `${i + 1}. ${step}${reports[i] ? `; ${reports[i]}` : ""}`).join("\n");

for (const { name, create, pinned } of ENGINES) {
  test(`${name}: random histories follow the model, and end as released`, async (t) => {
    // An export line has a digest of the last change, which includes its time.
    t.mock.timers.enable({ apis: ["Date"], now: 0 });
    const { folder } = createFolder(t);
    const path = join(import.meta.dirname, `../../../golden/merge/${name}.txt`);
    const released = isRewrite ? [] : readFileSync(path, "utf8").split("\n");
    const count = isRewrite ? pinned : rounds(pinned / 4, 4 * pinned);
    const seeds = CHOSEN ?? Array.from({ length: count }, (_, i) => i + 1);
    const lines: string[] = [];
    const total = { judged: 0, overridden: 0 };

    for (const seed of seeds) {
      const history = await play(folder, create, seed);
      const { steps, reports, dumps, faults, counts } = history;
      const story = `${name}, seed ${seed}:\n${numberSteps(history)}`;
      if (CHOSEN) console.log([story, ...dumps].join("\n\n"));
      assert.deepEqual(faults, [], `${faults.join("\n")}\n${story}`);
      total.judged += counts.judged;
      total.overridden += counts.overridden;
      if (seed > pinned) continue;

      const [served, reported, stored] = [steps, reports, dumps].map(digestLines);
      const line = `${seed} served ${served} reported ${reported} stored ${stored}`;
      const wanted = isRewrite ? line : released[seed - 1];
      assert.ok(line === wanted, `"${line}" was released as "${wanted}"\n${story}`);
      lines.push(line);
    }

    if (isRewrite) writeFileSync(path, `${lines.join("\n")}\n`);
    t.diagnostic(`${total.judged} values judged, ${total.overridden} changes overridden`);
    if (!CHOSEN) assert.ok(total.judged > 5 * seeds.length && total.overridden > seeds.length / 4);
  });
}

test("steering: rolling back and forward between exports keeps the changes by API", async (t) => {
  const { folder } = createFolder(t);
  for (const seed of [909, 929])
    assert.deepEqual((await play(folder, createSteeringEngine, seed)).faults, [], `seed ${seed}`);
});

// docs/changes.md says so.
for (const [create, item, afterRollback] of [
  [createRecordEngine, "host1", 1],
  [createRecordEngine, "host4", 0],
  [createSteeringEngine, "machine1", 1],
  [createSteeringEngine, "machine2", 3],
  [createSteeringEngine, "group2", 3],
  [createSteeringEngine, "name2", 3],
  [createSettingsEngine, "customer1", 3],
] as const) {
  const outcome = afterRollback === 3 ? "returns" : "does not return";
  test(`an overridden change of ${item} ${outcome} with a rollback`, (t) => {
    const store = openStore(createFolder(t).folder);
    t.after(store.close);
    const engine: Engine<unknown> = create(store, 1);
    const { first } = engine;
    for (const value of [2, 3]) engine.change(item, value);

    const edited = { ...first, values: { ...first.values, [item]: 4 } };
    assert.ok(engine.load(edited, { revision: 2 }).join().includes(item));
    engine.settle();
    assert.equal(engine.read()[item], 4);

    engine.load(first, { revision: 3, restores: 1 });
    assert.equal(engine.read()[item], afterRollback);
  });
}
