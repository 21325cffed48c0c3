// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { indexZone, iterateRRsets } from "../../../../src/dns/zone/owner-index.ts";
import { PACK_ZONES_MIN } from "../../../../src/reconciler/compile/batches.ts";
import { createKnownZones } from "../../../../src/reconciler/jobs/known-zones.ts";
import { createLoop } from "../../../../src/reconciler/jobs/loop.ts";
import { type UnchangedZones } from "../../../../src/reconciler/jobs/loop-state.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createPublisher } from "../../../../src/runtime/dataplane/publisher.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";
import { currentRoot } from "../../../../src/serving/table/publish.ts";
import { KNOWN_ZONES_NAME } from "../../../../src/state/files/known-zones.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";
import { writesOfNewZone } from "../../../../src/state/store/zone-rows.ts";
import { NOTHING_DESIRED } from "../../../../src/steering/planning/state.ts";
import type { Zone } from "../../../../src/steering/resource/types.ts";
import { createFolder, desiredState } from "../../../support/control.ts";
import { until, zoneText } from "../../../support/daemon.ts";
import { longTest } from "../../../support/long.ts";
import { zoneValue } from "../../../support/table/tables.ts";
import { NO_TRANSFER } from "../../../support/zones/no-transfer.ts";

const COUNT = 70;
const compilerEntry = new URL("../../../../workers/compiler.ts", import.meta.url);

/** A server that is started on a table and a state folder, as far as zones go. */
function beginOn(
  t: TestContext,
  folder: string,
  zones: readonly Zone[],
  memory = createMemory(64),
) {
  const lines: Record<string, unknown>[] = [];
  const destination = { write: (line: string) => void lines.push(JSON.parse(line)) };
  const log = createLog({ thread: "test", level: "info", destination });
  const publisher = createPublisher(memory);
  const known = createKnownZones(folder, compilerEntry, () => publisher.image, log);
  const compiled: string[] = [];
  const reader = openStoreReader(folder);
  t.after(reader.close);
  const loop = createLoop({
    store: { reader, head: reader.head, isHeldBack: () => false, report() {} },
    publisher,
    compilerEntry,
    log,
    known,
    stateFolder: folder,
    transitions: createTransitionRing({
      onRecord: ({ kind, subject }) => void (kind === "zone" && compiled.push(subject)),
    }),
    now: () => performance.now(),
    onTableChanged: () => {},
    onFiles: () => {},
  });
  t.after(() => loop.close());
  const tableInForce = currentRoot(memory.control) !== 0;
  const zonesInForce = { get: () => (tableInForce ? { serial: 1, owners: 1 } : undefined) };
  const state = { ...NOTHING_DESIRED, zones };
  loop.feed({ kind: "configured", now: 0, state, tableInForce, zonesInForce });
  return { known, loop, memory, compiled };
}

async function startOn(...given: Parameters<typeof beginOn>) {
  const server = beginOn(...given);
  await until("all is published", () => {
    const records = [...server.loop.core.zones.values()];
    return records.every((one) => one.phase === "loaded" && one.waiting === null);
  });
  return server;
}

test("changes-win: at a first start only zones with a finding or a change get a job", async (t) => {
  const { folder, write } = createFolder(t);
  const file = write("plain", zoneText(1));
  const files = {
    "edited.": write("edited", zoneText(1)),
    "warned.": write("warned", zoneText(1, "ns1 A 127.0.0.1")),
  };
  const apexes = [
    ...Object.keys(files),
    ...Array.from({ length: PACK_ZONES_MIN }, (_, i) => `z${i}.`),
  ];
  const zones = apexes
    .sort()
    .map((apex) => ({ apex, file: files[apex] ?? file, steered: [], transfer: NO_TRANSFER }));
  const { loop, compiled } = beginOn(t, folder, zones);

  // The edit is compiled at once. The pack comes later, and has other records.
  write("edited", zoneText(2));
  loop.feed({ kind: "files-changed", now: 0, zones: ["edited."], maps: [] });
  await Promise.resolve();
  assert.deepEqual(compiled, ["edited."]);
  write("edited", zoneText(1));

  await until("all is published", () => loop.core.zones.unsettled.size === 0);
  assert.deepEqual(compiled, ["edited.", "warned."]);
  assert.deepEqual(
    ["edited.", "warned.", "z7."].map((apex) => loop.core.zones.get(apex)!.serial),
    [2, 1, 1],
  );
  assert.equal(loop.publisher.image.zoneCount, zones.length);
  assert.equal(loop.filesRead.zones.get("z7.")![0]!.file, file);
});

test("an unchanged zone of a folder is a row, from the first start through the next", async (t) => {
  const { folder, write } = createFolder(t);
  for (let i = 0; i < PACK_ZONES_MIN; i += 1) write(`z/z${i}.example`, zoneText(1));
  const { zones } = desiredState(folder, "zoneFolders: [z]\n");
  const first = await startOn(t, folder, zones);
  assert.equal(first.loop.core.zones.individual.size, 0);

  write("z/z3.example", zoneText(2));
  first.loop.feed({ kind: "files-changed", now: 0, zones: ["z3.example."], maps: [] });
  await until("it is served", () => first.loop.core.zones.get("z3.example.")!.serial === 2);
  assert.deepEqual([...first.loop.core.zones.individual.keys()], ["z3.example."]);
  await first.known.save(first.loop);
  const lines = readFileSync(join(folder, KNOWN_ZONES_NAME), "utf8").trimEnd().split("\n");
  assert.equal(lines.length, 3, "the header, the pack and the edited zone");

  write("z/z4.example", zoneText(2));
  const second = await startOn(t, folder, zones, first.memory);
  assert.deepEqual([...second.loop.core.zones.individual.keys()], ["z4.example."]);
  await second.known.save(second.loop);
  assert.deepEqual((await startOn(t, folder, zones, first.memory)).compiled, []);
});

test("a start on a saved table compiles the zones that have changed, and no others", async (t) => {
  const { folder, write } = createFolder(t);
  for (let i = 0; i < COUNT; i += 1) write(`z${i}.zone`, zoneText(1, `www A 192.0.2.${i}`));
  const rows = Array.from({ length: COUNT }, (_, i) => `  z${i}.example: { file: z${i}.zone }`);
  const { zones } = desiredState(folder, `zones:\n${rows.join("\n")}\n`);
  const first = await startOn(t, folder, zones);
  assert.equal(first.compiled.length, COUNT);
  await first.known.save(first.loop);
  const fileOf = (i: number): string => join(folder, `z${i}.zone`);

  // An edit of the same size, whose modification time is put back; a file that is only touched; options;
  // a zone that is new.
  const at = new Date("2026-01-01T00:00:00Z");
  writeFileSync(fileOf(3), readFileSync(fileOf(3), "utf8").replace("192.0.2.3", "192.0.2.9"));
  utimesSync(fileOf(3), at, at);
  const next = zones.map((zone) => (zone.file === fileOf(4) ? { ...zone, strict: true } : zone));
  next.unshift({ ...zones[0]!, apex: "new.example." });
  const taken = createKnownZones(folder, compilerEntry, () => first.loop.publisher.image, log());
  const { known, other } = await split(taken, next);
  assert.deepEqual(
    other.map(({ apex }) => apex),
    ["new.example.", "z3.example.", "z4.example."],
  );
  assert.equal(known.length, COUNT - 2);
  assert.equal((await split(taken, next)).known.length, 0, "later changes are those of files");

  const second = await startOn(t, folder, zones, first.memory);
  assert.deepEqual(second.compiled, ["z3.example."]);
  const { core, filesRead, publisher } = second.loop;
  assert.equal(publisher.image.zoneCount, COUNT);
  assert.equal(
    core.zones.get("z7.example.")!.owners,
    first.loop.core.zones.get("z7.example.")!.owners,
  );
  assert.equal(filesRead.zones.get("z7.example.")![0]!.file, fileOf(7));
});

test("a zone that changes later is appended to what was saved, and is known at the next start", async (t) => {
  const { folder, write } = createFolder(t);
  for (let i = 0; i < COUNT; i += 1) write(`z/z${i}.example`, zoneText(1));
  const { zones } = desiredState(folder, "zoneFolders: [z]\n");
  const { known, loop } = await startOn(t, folder, zones);
  const saved = async (): Promise<string> => {
    await known.save(loop);
    return readFileSync(join(folder, KNOWN_ZONES_NAME), "utf8");
  };
  const edit = async (serial: number): Promise<void> => {
    write("z/z3.example", zoneText(serial));
    loop.feed({ kind: "files-changed", now: 0, zones: ["z3.example."], maps: [] });
    await until("it is served", () => loop.core.zones.get("z3.example.")!.serial === serial);
  };
  const unknown = async () =>
    (
      await split(
        createKnownZones(folder, compilerEntry, () => loop.publisher.image, log()),
        zones,
      )
    ).other;
  const before = await saved();
  await edit(2);
  assert.equal((await unknown()).length, 1);
  const after = await saved();
  assert.match(after.replace(before, ""), /^\["z3\.example\.".*\n$/);
  assert.deepEqual(await unknown(), []);
  rmSync(join(folder, KNOWN_ZONES_NAME));
  await edit(3);
  await saved();
  assert.deepEqual(await unknown(), [], "a file that was removed is written anew");
});

function split(zones: UnchangedZones, wanted: readonly Zone[]) {
  const known: unknown[] = [];
  return new Promise<{ known: unknown[]; other: readonly Zone[] }>((resolve) => {
    zones.take(
      wanted,
      (found) => known.push(...found),
      (other) => resolve({ known, other }),
    );
  });
}

function log() {
  return createLog({ thread: "test", level: "silent" });
}

test("zones of the store are compiled at a start only if their rows have changed", async (t) => {
  const { folder } = createFolder(t);
  const writer = openStoreWriter(folder, false);
  t.after(writer.close);
  const create = (apex: string, base: number, ...lines: string[]) => {
    const zone = zoneValue(apex, zoneText(1, ...lines));
    return {
      base,
      reads: [],
      writes: writesOfNewZone(apex, [...iterateRRsets(zone, indexZone(zone))]),
    };
  };
  const apexes = Array.from({ length: COUNT }, (_, i) => `z${i}.example.`).sort();
  writer.apply(apexes.map((apex) => create(apex, 0)));
  const settings = { file: "", isFromStore: true, steered: [], transfer: NO_TRANSFER } as const;
  const zones = apexes.map((apex) => ({ apex, ...settings }));
  const first = await startOn(t, folder, zones);
  await first.known.save(first.loop);
  // Made again, with the same serial.
  writer.apply([create("z5.example.", COUNT, "new A 192.0.2.1")]);
  const second = await startOn(t, folder, zones, first.memory);
  assert.deepEqual(second.compiled, ["z5.example."]);
  assert.equal(second.loop.rows.served("z6.example.")?.serial, 1);
});

longTest("one large zone of the store is not compiled again at a start", async (t) => {
  const { folder } = createFolder(t);
  const writer = openStoreWriter(folder, false);
  t.after(writer.close);
  const apex = "example.org.";
  const zone = zoneValue(apex, zoneText(1, "$GENERATE 1-5000 h$ A 192.0.2.1"));
  const writes = writesOfNewZone(apex, [...iterateRRsets(zone, indexZone(zone))]);
  writer.apply([{ base: 0, reads: [], writes }]);
  const zones = [{ apex, file: "", isFromStore: true, steered: [], transfer: NO_TRANSFER }];
  const first = await startOn(t, folder, zones);
  await first.known.save(first.loop);
  assert.deepEqual((await startOn(t, folder, zones, first.memory)).compiled, []);
});

test("a zone that compiles to what the saved table has does not wait for the rest of a start", async (t) => {
  const { folder, write } = createFolder(t);
  const names = ["edited", "gone", "same", "slow"];
  for (const name of names) write(name, zoneText(1));
  const rows = names.map((name) => `${name}.example: { file: ${name} }`);
  const { zones } = desiredState(folder, `zones: { ${rows} }`);
  const { memory } = await startOn(t, folder, zones);
  write("edited", zoneText(1, "www A 192.0.2.1"));
  const { loop } = beginOn(t, folder, zones.toSpliced(1, 1), memory);
  loop.signing.use(({ apex }) => ({ kind: apex === "slow.example." ? "wait" : "plain" }));
  const recordOf = (name: string) => loop.core.zones.get(`${name}.example.`)!;
  await until("they are compiled", () => loop.core.zones.compiling.size === 1);
  write("same", zoneText(2));
  loop.feed({ kind: "files-changed", now: 1, zones: ["same.example."], maps: [] });
  await until("its edit is served", () => recordOf("same").serial === 2);
  assert.deepEqual([recordOf("slow").compiling, recordOf("edited").waiting !== null], [true, true]);
});
