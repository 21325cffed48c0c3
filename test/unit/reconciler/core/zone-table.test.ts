// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import {
  createZoneTable,
  dropZone,
  putZone,
  takeTouched,
} from "../../../../src/reconciler/core/zone-table.ts";
import { createFolder, desiredState, drive, publications } from "../../../support/control.ts";

const COUNT = 500;

function coreWithZones(folder: string) {
  const names = Array.from({ length: COUNT }, (_, i) => `z${i}.example`);
  const rows = names.map((name) => `  ${name}: { file: plain.example.zone }`).join("\n");
  const core = createCore();
  drive(core, {
    ...{ kind: "configured", now: 0, tableInForce: false },
    state: desiredState(folder, `zones:\n${rows}\n`),
  });
  return core;
}

test("exact-lists: a zone appears in exactly the lists that match its state", (t) => {
  const { folder } = createFolder(t);
  const record = coreWithZones(folder).zones.get("z0.example.")!;
  const table = createZoneTable();
  const sizes = () => [table, table.compiling, table.waiting, table.absent].map((one) => one.size);
  const loading = { ...record, compiling: true, waiting: null, inForce: false, held: false };
  putZone(table, "a.", loading);
  assert.deepEqual(sizes(), [1, 1, 0, 1]);
  putZone(table, "a.", { ...loading, compiling: false, held: true });
  assert.deepEqual(sizes(), [1, 0, 0, 0]);
  putZone(table, "a.", loading);
  dropZone(table, "a.");
  assert.deepEqual(sizes(), [0, 0, 0, 0]);
});

test("exact-lists: after any changes the table agrees with a plain map of records", () => {
  const record = fc.record({
    phase: fc.constantFrom("loading", "loaded", "stale", "failed", "expired"),
    serial: fc.constantFrom(0, 7, 2 ** 32 - 1),
    owners: fc.nat(),
    faults: fc.constantFrom([], [{ key: "ZONEMD_NOT_MADE" }], [{ key: "FILE_UNREADABLE" }]),
    waiting: fc.constantFrom(null, { serial: 1 }),
    compiling: fc.boolean(),
    isWithSteering: fc.boolean(),
    inForce: fc.boolean(),
    held: fc.boolean(),
    expired: fc.boolean(),
    loadedAt: fc.constantFrom(null, 0, 1.5),
  });
  const changes = fc.array(fc.tuple(fc.nat(5), fc.option(record, { freq: 4 })), { size: "medium" });
  const isUnreceived = ({ zone, inForce, expired, faults }) =>
    zone.transfer.primaries.length > 0 &&
    !inForce &&
    !expired &&
    faults[0]?.key !== "ZONEMD_NOT_MADE";
  const lists = {
    unreceived: isUnreceived,
    faulty: (one) => one.faults.length > 0 && !isUnreceived(one),
    compiling: (one) => one.compiling,
    waiting: (one) => one.waiting !== null,
    awaited: (one) => one.compiling && one.isWithSteering,
    independent: (one) => one.waiting !== null && !one.isWithSteering,
    absent: (one) => !one.inForce && !one.held,
    unsettled: (one) => !(one.phase === "loaded" && one.inForce && one.waiting === null),
  };
  const property = fc.property(changes, (list) => {
    const [table, model] = [createZoneTable(), new Map()];
    for (const [i, fields] of list) {
      const apex = `z${i}.`;
      if (fields === null) {
        dropZone(table, apex);
        model.delete(apex);
        continue;
      }
      const zone = { apex, transfer: { primaries: i % 2 === 0 ? [] : ["p"] } };
      putZone(table, apex, { ...fields, zone });
      const isWithSteering = fields.isWithSteering && (fields.compiling || fields.waiting !== null);
      model.set(apex, { ...fields, isWithSteering, zone });
    }
    assert.deepEqual(new Map(table.keys().map((apex) => [apex, table.get(apex)])), model);
    for (const [name, belongs] of Object.entries(lists)) {
      const expected = new Set([...model.keys()].filter((apex) => belongs(model.get(apex))));
      assert.deepEqual([new Set(table[name].keys()), table[name].size], [expected, expected.size]);
    }
    assert.equal([...takeTouched(table)].length, model.size);
    assert.equal(table.touched.size, 0);
  });
  fc.assert(property, { seed: 1, numRuns: 50 });
});

test("a tick, and compiling and publishing one zone, read no other zone", (t) => {
  const { folder } = createFolder(t);
  const core = coreWithZones(folder);
  const apex = "z7.example.";
  const { built } = compileZone({ ...core.zones.get(apex)!.zone, known: null });
  const walks: string[] = [];
  for (const way of ["values", "keys"] as const) {
    t.mock.method(core.zones as unknown as Map<string, unknown>, way as "values", () => {
      walks.push(String(way));
      return [][Symbol.iterator]();
    });
  }
  const changed = { kind: "files-changed", now: 100, zones: [apex], maps: [] } as const;
  assert.equal(step(core, changed).length, 1);
  const zone = { ...built!, apex: nameFromText(apex)!, serial: 9 };
  step(core, { kind: "zone-compiled", now: 100, apex, built: zone, faults: [] });
  const [only] = publications(step(core, { kind: "turn-ended", now: 100 }));
  assert.equal(only!.put.length, 1);
  step(core, { kind: "publication-done", now: 100, faults: [] });
  step(core, { kind: "tick", now: 250 });
  assert.equal(core.zones.get(apex)!.serial, 9);
  assert.deepEqual(walks, []);
});
