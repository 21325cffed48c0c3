// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { createSaver } from "../../../../src/reconciler/jobs/saver.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher, publish } from "../../../../src/runtime/dataplane/publisher.ts";
import { listEarlierTables } from "../../../../src/runtime/dataplane/saved/history.ts";
import { SAVED_TABLE_NAME } from "../../../../src/runtime/dataplane/saved/saved-name.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { imageSize, readImageHeader } from "../../../../src/serving/table/image.ts";
import { createFolder } from "../../../support/control.ts";
import { until, zoneText } from "../../../support/daemon.ts";
import { loaded, published } from "../../../support/table/saved.ts";

test("a change is saved after a delay, and at once on shutdown; failures are only logged", async (t) => {
  const { folder } = createFolder(t);
  const lines: string[] = [];
  const destination = { write: (line: string) => void lines.push(line) };
  const log = createLog({ thread: "test", destination });
  const publisher = createPublisher(createMemory(16));
  const file = join(folder, "example.org.zone");
  const { built } = compileZone({ apex: "example.org.", file, steered: [], known: null });
  publish(publisher, { revision: 1, put: [built!] });

  // The file is there a moment before the save has ended.
  const done = Promise.withResolvers<void>();
  const saver = createSaver(publisher, folder, log, { onSaved: async () => done.resolve() });
  const saved = join(folder, SAVED_TABLE_NAME);
  saver.soon();
  assert.equal(existsSync(saved), false);
  await done.promise;
  rmSync(saved);
  await saver.close();
  assert.equal(existsSync(saved), false, "nothing changed since");

  const second = createSaver(publisher, folder, log);
  second.soon();
  await second.close();
  assert.ok(existsSync(saved));
  assert.deepEqual(lines, []);

  // S2: a change that comes while it is saved is saved as well.
  const said: string[] = [];
  const loud = { write: (line: string) => void said.push(line) };
  const twice = createSaver(
    publisher,
    folder,
    createLog({ thread: "test", level: "debug", destination: loud }),
  );
  twice.soon();
  const closing = twice.close();
  await nextTurn();
  twice.soon();
  await closing;
  assert.equal(said.filter((line) => line.includes("table saved")).length, 2);

  const third = createSaver(publisher, join(folder, "gone"), log);
  third.soon();
  await third.close();
  assert.match(lines[0]!, /could not be saved/);
  assert.match(lines[0]!, /"reason":"no such file or folder"/);
});

test("S2: the file has no increments after shutdown", async (t) => {
  const { folder, write } = createFolder(t);
  const publisher = published(join(folder, "example.org.zone"));
  const saver = createSaver(publisher, folder, createLog({ thread: "test", level: "silent" }), {
    historyMiB: 1,
  });
  const beyondImage = () => {
    const octets = readFileSync(join(folder, SAVED_TABLE_NAME));
    return octets.length - imageSize(readImageHeader(octets, octets.length).value!);
  };
  saver.soon();
  await until("it is saved", () => listEarlierTables(folder).length === 1);
  rmSync(join(folder, "history"), { recursive: true });
  const file = write("example.org.zone", zoneText(2));
  const { built } = compileZone({ apex: "example.org.", file, steered: [], known: null });
  publish(publisher, { revision: 10, put: [built!] });
  saver.soon();
  await until("the change is appended", () => beyondImage() > 0);
  await until(
    "a history that was removed begins again",
    () => listEarlierTables(folder).length === 1,
  );
  await saver.close();
  assert.equal(beyondImage(), 0);
  assert.equal(createPublisher(loaded(folder).memory).image.revision, 10);
});

test("S3: a failed save is retried automatically", async (t) => {
  const { folder } = createFolder(t);
  const later = join(folder, "later");
  const log = createLog({ thread: "test", level: "silent" });
  const publisher = createPublisher(createMemory(16));
  const file = join(folder, "example.org.zone");
  const { built } = compileZone({ apex: "example.org.", file, steered: [], known: null });
  publish(publisher, { revision: 1, put: [built!] });
  const saver = createSaver(publisher, later, log, { retryMs: 20 });
  t.after(() => saver.close());
  saver.soon();
  await until("it has failed", () => saver.problem() !== null);
  mkdirSync(later);
  await until("it is saved", () => existsSync(join(later, SAVED_TABLE_NAME)));
  await until("nothing is wrong any more", () => saver.problem() === null);
});

test("a small save that had to wait does not put off the next one", async (t) => {
  const { folder } = createFolder(t);
  const publisher = published(join(folder, "example.org.zone"));
  const now = performance.now.bind(performance);
  let saves = 0;
  // By this clock the first save takes a minute, as beside a start on a busy machine.
  t.mock.method(performance, "now", () => now() + (saves > 0 ? 60_000 : 0));
  const saver = createSaver(publisher, folder, createLog({ thread: "test", level: "silent" }), {
    async onSaved() {
      saves += 1;
    },
  });
  t.after(() => saver.close());
  saver.soon();
  await until("it is saved", () => saves === 1);
  saver.soon();
  await until("it is saved again", () => saves === 2);
});

test("S4: a failover is saved without the pause, before or after its plans are written", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(performance, "now", () => 1);
  const log = createLog({ thread: "test", level: "silent" });
  const orders = [["soon"], ["soon", "hurry"], ["hurry", "soon"]] as const;

  const begun = [];
  for (const calls of orders) {
    let hasBegun = false;
    const onSaving = () => {
      hasBegun = true;
      return async () => {};
    };
    const publisher = createPublisher(createMemory(16));
    const saver = createSaver(publisher, createFolder(t).folder, log, { onSaving });
    for (const call of calls) saver[call]();
    t.mock.timers.tick(1);
    begun.push(hasBegun);
    await saver.close();
  }
  assert.deepEqual(begun, [false, true, true]);
});

test("S5: a flush saves without a pause, and changes during a save share the next one", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { folder } = createFolder(t);
  const publisher = published(join(folder, "example.org.zone"));
  const log = createLog({ thread: "test", level: "silent" });
  let saves = 0;
  const onSaved = async () => void (saves += 1);
  const saver = createSaver(publisher, folder, log, { onSaved, flushMs: Number.MAX_VALUE });
  assert.deepEqual([await saver.flush(), saves], [true, 0]);

  const flushes = [10, 11, 12].map((revision) => {
    const file = join(folder, "example.org.zone");
    writeFileSync(file, zoneText(revision));
    const { built } = compileZone({ apex: "example.org.", file, steered: [], known: null });
    publish(publisher, { revision, put: [built!] });
    saver.soon();
    return saver.flush();
  });
  assert.deepEqual([await Promise.all(flushes), saves], [[true, true, true], 2]);
  assert.equal(createPublisher(loaded(folder).memory).image.revision, 12);

  const failing = createSaver(publisher, join(folder, "gone"), log);
  failing.soon();
  assert.equal(await failing.flush(), false);
});

test("S5: a flush does not wait for a slow save", async (t) => {
  const { folder } = createFolder(t);
  const publisher = published(join(folder, "example.org.zone"));
  const disk = Promise.withResolvers<void>();
  const saver = createSaver(publisher, folder, createLog({ thread: "test", level: "silent" }), {
    flushMs: 1,
    onSaved: () => disk.promise,
  });
  saver.soon();
  assert.equal(await saver.flush(), false);
  disk.resolve();
  await saver.close();
});
