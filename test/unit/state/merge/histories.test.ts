// SPDX-License-Identifier: Apache-2.0
/**
 * Random histories against the merge of records, steering and settings. Where test/support/merge-model.ts has an answer,
 * the merge must give it. SEEDS=7,12 prints these histories with their rows; SEEDS=1-20000 plays a range.
 */
import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createFolder } from "../../../support/control.ts";
import { rounds } from "../../../support/long.ts";
import {
  createHastySteeringEngine,
  createRecordEngine,
  createSettingsEngine,
  createSteeringEngine,
} from "./engines.ts";
import { type Engine, History } from "./history.ts";
import { openStore, openTestStore } from "./store.ts";

const { SEEDS = "" } = process.env;
const range = (first: number, last: number) =>
  Array.from({ length: last - first + 1 }, (_, i) => first + i);
const CHOSEN = (SEEDS.match(/[\d-]+/g) ?? []).flatMap((text) => {
  const [first, last = first] = text.split("-").map(Number);
  return range(first!, last!);
});

/** In the `hard` histories, files go back and forth between several exports. */
const ENGINES = [
  { name: "records", create: createRecordEngine, hard: [180, 249, 888, 14_788, 15_869] },
  {
    name: "steering",
    create: createSteeringEngine,
    hard: [909, 929, 952, 1008, 1412, 1725, 1845, 1948, 2209, 5709, 7665, 8429, 10_528],
  },
  {
    name: "hasty",
    create: createHastySteeringEngine,
    hard: [2209, 5709, 7665, 8429, 10_528],
  },
  { name: "settings", create: createSettingsEngine, hard: [804, 1425, 2269] },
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

const numberSteps = ({ steps, reports }: History<unknown>): string =>
  steps.map((step, i) => `${i + 1}. ${step}${reports[i] ? `; ${reports[i]}` : ""}`).join("\n");

for (const { name, create, hard } of ENGINES) {
  test(`${name}: random histories follow the model`, async (t) => {
    const { folder } = createFolder(t);
    const seeds = CHOSEN.length > 0 ? CHOSEN : [...range(1, rounds(25, 400)), ...hard];
    const total = { judged: 0, overridden: 0 };
    const failures: string[] = [];

    for (const seed of seeds) {
      const history = await play(folder, create, seed);
      const { dumps, faults, counts } = history;
      const story = `${name}, seed ${seed}: ${faults.join("; ")}\n${numberSteps(history)}`;
      if (CHOSEN.length > 0 && !SEEDS.includes("-")) console.log([story, ...dumps].join("\n\n"));
      if (faults.length > 0) failures.push(failures.length === 0 ? story : story.split("\n")[0]!);
      total.judged += counts.judged;
      total.overridden += counts.overridden;
    }

    assert.ok(failures.length === 0, failures.join("\n"));
    t.diagnostic(`${total.judged} values judged, ${total.overridden} changes overridden`);
    if (CHOSEN.length === 0)
      assert.ok(total.judged > 5 * seeds.length && total.overridden > seeds.length / 4);
  });
}

// docs/changes.md says so.
for (const [create, item, afterRollback] of [
  [createRecordEngine, "host1", 1],
  [createRecordEngine, "host4", 3],
  [createSteeringEngine, "machine1", 1],
  [createSteeringEngine, "machine2", 3],
  [createSteeringEngine, "group2", 3],
  [createSteeringEngine, "name2", 3],
  [createSettingsEngine, "customer1", 3],
] as const) {
  const outcome = afterRollback === 3 ? "returns" : "does not return";
  test(`an overridden change of ${item} ${outcome} with a rollback`, (t) => {
    const store = openTestStore(t);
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

test("a return to the value of the files joins the past, also before their merge is stored", (t) => {
  const engine = createHastySteeringEngine(openTestStore(t), 1);
  engine.change("machine1", 2);
  engine.load({ values: engine.read(), source: engine.export() }, {});
  engine.load(engine.first, {});
  engine.change("machine1", 1);

  const [past] = /past endpoints spare machine1.*/.exec(engine.dump())!;
  assert.deepEqual(past.match(/(?<=192\.0\.2\.)\d/g), ["1", "2", "2", "1"]);
});
