// SPDX-License-Identifier: Apache-2.0
/**
 * Pins the merge: random histories against its three engines. Where test/support/merge-model.ts has an answer, the
 * engine must give it. All results, those of conflicts and ambiguities too, are released behaviour: test/golden/merge
 * has three digests for each seed: of what was served, of what was reported, and of the stored rows.
 *
 * SEEDS=7,12 prints these histories with their rows. Run that before and after a change, and compare.
 * REWRITE=1 writes the digests anew. A changed line means that an upgrade changes what operators get.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createFolder } from "../../support/control.ts";
import { rounds } from "../../support/long.ts";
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

/** Where released behaviour contradicts the model, by engine and seed. */
const KNOWN_FAULTS = {
  // A zone of the API is exported, the API deletes an RRset, and a rollback leads to the zone without a file.
  // A file that has changed that RRset then wins the conflict, as it should, but nothing reports it.
  "records 93": ["after step 27, host1 loses a change without a warning"],
  // Older files meet a change that was made on top of later ones. The files win and that is reported, where the model
  // sees no conflict.
  "steering 221": ["after step 39, name2 has no conflict, but is reported"],
  "steering 273": ["after step 42, group2 has no conflict, but is reported"],
  "steering 312": [
    "after step 38, machine1 has no conflict, but is reported",
    "after step 38, machine2 has no conflict, but is reported",
  ],
  // The API and the staged files have both removed a name, and the API adds it again during the rollout. The promotion
  // removes it and reports that, but the reply to the change had no warning.
  "steering 320": ["after step 15, name2 is lost in a rollout"],
};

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
    const path = join(import.meta.dirname, `../../golden/merge/${name}.txt`);
    const released = isRewrite ? [] : readFileSync(path, "utf8").split("\n");
    const seeds = CHOSEN ?? Array.from({ length: rounds(pinned, 4 * pinned) }, (_, i) => i + 1);
    const lines: string[] = [];
    const total = { judged: 0, overridden: 0 };

    for (const seed of seeds) {
      const history = await play(folder, create, seed);
      const { steps, reports, dumps, faults, counts } = history;
      const story = `${name}, seed ${seed}:\n${numberSteps(history)}`;
      if (CHOSEN) console.log([story, ...dumps].join("\n\n"));
      const known = KNOWN_FAULTS[`${name} ${seed}`] ?? [];
      assert.deepEqual(faults, known, `${faults.join("\n")}\n${story}`);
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
