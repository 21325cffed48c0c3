// SPDX-License-Identifier: Apache-2.0
/** Each change by API that files override is reported, and no other. These are the rare cases, with short histories. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createRecordEngine, createSettingsEngine, createSteeringEngine } from "./engines.ts";
import type { Engine, Files } from "./history.ts";
import { openTestStore } from "./store.ts";

/** Seeds whose variant is a cluster. With the second one, the zone of the records is created by API. */
const [WITH_FILE, WITHOUT_FILE] = [1, 9];

const served = (value: number) => ({ value, isReported: false });
const overriddenBy = (value: number) => ({ value, isReported: true });

/** Follows one item through the revisions of a cluster. The first files are revision 1. */
function followItem<Source>(
  t: TestContext,
  create: (store, seed: number) => Engine<Source>,
  item: string,
  seed = WITH_FILE,
) {
  const store = openTestStore(t);
  const engine = create(store, seed);
  const revisions = [engine.first];

  const withValue = ({ values, source }: Files<Source>, value = values[item]!) => ({
    values: { ...values, [item]: value },
    source,
  });
  const apply = (files: Files<Source>, restores?: number) => {
    const revision = { revision: revisions.push(files), ...(restores && { restores }) };
    const isReported = engine.load(files, revision).some((line) => line.includes(item));
    const value = engine.read()[item];
    engine.settle();
    return { value, isReported };
  };

  return {
    apply,
    set: (value: number, changed = item) => engine.change(changed, value),
    /** Writes an export, and edits it if there is a value. */
    export: (value?: number) =>
      withValue({ values: engine.read(), source: engine.export() }, value),
    copy: (revision: number, value?: number) => withValue(revisions[revision - 1]!, value),
    stage: (files: Files<Source>) => engine.stage(files, { revision: revisions.length + 1 }),
    rollBack: (revision: number) => apply(revisions[revision - 1]!, revision),
  };
}

test("records: a file that overrides a deletion is reported after the zone had no file", (t) => {
  const host = followItem(t, createRecordEngine, "host4", WITHOUT_FILE);
  host.apply(host.export(7));
  host.set(0);
  assert.deepEqual(host.rollBack(1), served(0));

  assert.deepEqual(host.apply(host.copy(2, 5)), overriddenBy(5));
  // Later edits of that file override nothing more.
  assert.deepEqual(host.apply(host.copy(2, 6)), served(6));
});

test("records: a rollback reports a change that the previous files happened to contain", (t) => {
  const host = followItem(t, createRecordEngine, "host1");
  for (const value of [2, 3, 4]) host.apply(host.copy(1, value));
  host.set(2);
  host.apply(host.export());
  assert.deepEqual(host.rollBack(2), served(2));

  assert.deepEqual(host.rollBack(3), overriddenBy(3));
});

for (const item of ["name2", "machine2", "group2"]) {
  test(`steering: adding ${item} again wins against the staged export that has removed it`, (t) => {
    const resource = followItem(t, createSteeringEngine, item);
    resource.set(7);
    const files = resource.export(0);
    resource.set(0);
    resource.stage(files);

    assert.equal(resource.set(5), "done");
    assert.deepEqual(resource.apply(files), served(5));
  });
}

test("steering: a deletion wins against a staged export that has edited the resource", (t) => {
  const machine = followItem(t, createSteeringEngine, "machine1");
  machine.set(2);
  const files = machine.export(1);
  machine.stage(files);

  assert.equal(machine.set(0), "done");
  assert.deepEqual(machine.apply(files), served(0));
});

test("steering: a deletion that outlasts the rollout of an export has no warning", (t) => {
  const machine = followItem(t, createSteeringEngine, "machine1");
  machine.set(0);
  machine.apply(machine.export());
  machine.set(1);
  machine.rollBack(1);
  const files = machine.export();
  machine.stage(files);

  assert.equal(machine.set(0), "done");
  assert.deepEqual(machine.apply(files), served(0));
});

test("steering: an edit of an export overrides no change that the export was written with", (t) => {
  const pool = followItem(t, createSteeringEngine, "group2");
  const files = pool.export(8);
  pool.stage(files);
  pool.set(2);
  pool.apply(files);
  pool.set(0);

  assert.deepEqual(pool.apply(pool.export(5)), served(5));
});

test("steering: a change on top of an edit survives rolling forward", (t) => {
  const machine = followItem(t, createSteeringEngine, "machine2");
  machine.set(5);
  machine.apply(machine.export(0));
  const files = machine.export();
  machine.stage(files);
  machine.set(1);
  machine.apply(files);
  assert.deepEqual(machine.rollBack(1), served(1));
  // Only a further change beside the older files makes the history matter for the row.
  machine.set(2, "name1");

  assert.deepEqual(machine.rollBack(3), served(1));
});

test("steering: a change on top of an edit outlasts a copy of that edit", (t) => {
  const pool = followItem(t, createSteeringEngine, "group2");
  pool.set(8);
  pool.apply(pool.export());
  pool.set(7);
  pool.apply(pool.export(0));
  pool.set(6);
  const files = pool.export();
  pool.stage(files);
  pool.set(8);
  pool.apply(files);
  assert.deepEqual(pool.rollBack(2), served(8));

  assert.deepEqual(pool.apply(pool.copy(3)), served(8));
});

test("steering: the return to an export that was rolled back keeps later changes", (t) => {
  const machine = followItem(t, createSteeringEngine, "machine2");
  machine.apply(machine.export());
  machine.rollBack(1);
  machine.set(3);
  const files = machine.export();
  machine.set(6);
  assert.deepEqual(machine.apply(files), served(6));

  assert.deepEqual(machine.rollBack(2), served(6));
});

for (const edit of [3, 0]) {
  const what = edit === 0 ? "removes the zone" : "has another value";
  test(`settings: a return to the value of the files is reported if an export ${what}`, (t) => {
    const zone = followItem(t, createSettingsEngine, "customer1");
    zone.set(1);
    zone.apply(zone.export());
    zone.set(2);
    const files = zone.export(edit);
    zone.set(1);

    assert.deepEqual(zone.apply(files), overriddenBy(edit));
  });
}

test("settings: a rollback to the value that the API has set overrides nothing", (t) => {
  const zone = followItem(t, createSettingsEngine, "customer1");
  zone.set(2);
  zone.apply(zone.export(8));
  zone.apply(zone.export());
  zone.set(6);
  zone.set(8);

  assert.deepEqual(zone.rollBack(2), served(8));
});

test("settings: a rollback of an edit that the API has only restored overrides nothing", (t) => {
  const zone = followItem(t, createSettingsEngine, "customer1");
  zone.set(5);
  zone.apply(zone.export());
  zone.rollBack(1);
  zone.set(3);
  zone.apply(zone.export());
  zone.apply(zone.export(8));
  zone.set(4);
  zone.set(8);

  assert.deepEqual(zone.rollBack(2), served(3));
});

test("settings: a change warns if the staged export was edited to the value that it replaces", (t) => {
  const zone = followItem(t, createSettingsEngine, "customer1");
  zone.set(3);
  const files = zone.export(5);
  zone.set(5);
  zone.stage(files);

  assert.equal(zone.set(4), "warned");
  assert.deepEqual(zone.apply(files), overriddenBy(5));
});
