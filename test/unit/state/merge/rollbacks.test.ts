// SPDX-License-Identifier: Apache-2.0
/** Short histories in which files agree with a change without having seen it, or have taken one back. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createRecordEngine, createSettingsEngine, createSteeringEngine } from "./engines.ts";
import type { Engine, Files } from "./history.ts";
import { openTestStore } from "./store.ts";

/** A cluster whose first files are in force as revision 1. */
function openCluster<Source>(
  t: TestContext,
  create: (store, seed: number) => Engine<Source>,
  item: string,
) {
  const store = openTestStore(t);
  const engine = create(store, 1);
  const revisions: Files<Source>[] = [engine.first];

  /** Returns the value of the item. No example has a conflict. */
  const load = (files: Files<Source>, restores?: number): number => {
    const revision = revisions.push(files);
    assert.deepEqual(engine.load(files, { revision, ...(restores && { restores }) }), []);
    engine.read();
    engine.settle();
    return engine.read()[item]!;
  };
  return {
    set: (value: number) => assert.equal(engine.change(item, value), "done"),
    export: (source?: Partial<Source>) =>
      load({ values: engine.read(), source: { ...engine.export(), ...source } }),
    /** Edits the files in force. */
    edit(value: number, source?: Partial<Source>) {
      const files = revisions.at(-1)!;
      const values = { ...files.values, [item]: value };
      return load({ values, source: { ...files.source, ...source } });
    },
    rollBack: (revision: number) => load(revisions[revision - 1]!, revision),
  };
}

test("records: a change outlasts a rollback to a file that happens to have it", (t) => {
  const cluster = openCluster(t, createRecordEngine, "host1");
  assert.equal(cluster.edit(2), 2);
  cluster.set(1);

  assert.equal(cluster.rollBack(1), 1);
  assert.equal(cluster.rollBack(2), 1);
});

test("records: a falling serial does not restore a removed record", (t) => {
  const cluster = openCluster(t, createRecordEngine, "host4");
  cluster.set(2);
  assert.equal(cluster.export({ serial: 10 }), 2);
  assert.equal(cluster.edit(0), 0);

  assert.equal(cluster.edit(0, { serial: 5 }), 0);
  assert.equal(cluster.rollBack(1), 2);
});

test("records: an edit of an older file has not seen the change, whatever its serial", (t) => {
  const cluster = openCluster(t, createRecordEngine, "host4");
  cluster.set(2);
  assert.equal(cluster.export({ serial: 10 }), 2);

  assert.equal(cluster.rollBack(1), 2);
  assert.equal(cluster.edit(0, { serial: 11 }), 2);
});

test("steering: a lost export line does not restore a removed endpoint", (t) => {
  const cluster = openCluster(t, createSteeringEngine, "machine2");
  cluster.set(2);
  assert.equal(cluster.export(), 2);
  assert.equal(cluster.edit(0), 0);

  assert.equal(cluster.rollBack(1), 2);
  assert.equal(cluster.rollBack(3), 0);
  assert.equal(cluster.edit(0, { exportPoint: undefined, comment: "not the first file" }), 0);
});

test("steering: an edited export returns without a conflict", (t) => {
  const cluster = openCluster(t, createSteeringEngine, "machine2");
  cluster.set(2);
  assert.equal(cluster.export(), 2);
  assert.equal(cluster.edit(3), 3);

  assert.equal(cluster.rollBack(1), 2);
  assert.equal(cluster.rollBack(3), 3);
});

test("steering: a change outlasts a rollback to files that happen to have it", (t) => {
  const cluster = openCluster(t, createSteeringEngine, "machine1");
  assert.equal(cluster.edit(2), 2);
  cluster.set(1);

  assert.equal(cluster.rollBack(1), 1);
  assert.equal(cluster.rollBack(2), 1);
});

test("settings: a change outlasts a rollback to files that happen to have it", (t) => {
  const cluster = openCluster(t, createSettingsEngine, "customer1");
  cluster.set(1);
  assert.equal(cluster.export(), 1);
  assert.equal(cluster.edit(2), 2);
  cluster.set(1);

  assert.equal(cluster.rollBack(2), 1);
  assert.equal(cluster.rollBack(3), 1);
});

for (const [create, item] of [
  [createRecordEngine, "host1"],
  [createSteeringEngine, "machine1"],
]) {
  test(`${item}: a change that has won against a rollout outlasts its rollback, and the way forward`, (t) => {
    const engine = create(openTestStore(t), 1);
    const { first } = engine;
    const edited = { ...first, values: { ...first.values, [item]: 2 } };
    engine.stage(edited, { revision: 2 });
    assert.equal(engine.change(item, 3), "done");

    for (const [i, files] of [edited, first, edited].entries()) {
      assert.deepEqual(engine.load(files, { revision: i + 2, ...(i > 0 && { restores: i }) }), []);
      engine.settle();
      assert.equal(engine.read()[item], 3);
    }
  });
}
