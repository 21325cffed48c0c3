// SPDX-License-Identifier: Apache-2.0
/** A zone that grows by changes stays within the memory that its next build needs. The test sets the room. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Ledger } from "../../../../src/base/system/budget/ledger.ts";
import { findRefusal, MIB, measureReserve } from "../../../../src/base/system/budget/room.ts";
import { onSignal } from "../../../../src/base/system/budget/signals.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { RRSET_KEYS, zoneScope } from "../../../../src/state/store/zone-rows.ts";
import { APEX, createSharedStore, startServer } from "../../../support/zones/record-servers.ts";

/** The data of a TXT record with 50 kB. */
const makeText = (letter: string): string => `"${letter.repeat(250)}" `.repeat(200);

/** 20,000 records, most of them in so few RRsets that most shards have none. */
const makeAddressLines = (): string[] =>
  Array.from(
    { length: 20_000 },
    (_, i) => `${i < 5000 ? `h${i}` : `set${i % 10}`} A 10.0.${i >> 8}.${i & 255}`,
  );

test("a zone with 2 MB of rows", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared);
  const lines = Array.from({ length: 40 }, (_, i) => `t${i} TXT ${makeText("x")}`);
  assert.equal((await server.put(...lines)).outcome, "done");
  const withSets = await startServer(t, createSharedStore(t), { lines: makeAddressLines() });

  t.mock.method(process.memoryUsage, "rss", () => 0);
  const ledger = new Ledger();
  const setRoom = (mib: number): void => {
    ledger.setMeasurement({ limit: 512 * MIB, available: 0, resident: 0 });
    const available = measureReserve(ledger) + mib * MIB;
    ledger.setMeasurement({ limit: 512 * MIB, available, resident: 0 });
  };
  ledger.share();
  // Later tests in this process find the same ledger.
  t.after(() => ledger.setMeasurement({ limit: 2 ** 40, available: 2 ** 40, resident: 0 }));

  await t.test("is read in pages of limited size", () => {
    const page = { after: "", limit: 1000, sizeMax: 120_000 };
    assert.equal(shared.reader.list(zoneScope(APEX), RRSET_KEYS, page).length, 3);
    assert.equal(shared.rows().length, 40);
  });

  await t.test("is not built without room for its rows, although its file is small", () => {
    const store = { stateFolder: shared.folder };
    const build = () =>
      compileZone({ apex: APEX, file: server.file, steered: [], known: null, store });
    setRoom(3);
    assert.throws(build, (error) => findRefusal(error)?.kind === "shortage");
    setRoom(20);
    assert.equal(build().recordCount, 42);
  });

  await t.test("grows if a collection of garbage makes room for its build", async () => {
    setRoom(8);
    const removeListener = onSignal("collect", () => setRoom(20));
    assert.equal((await server.put("a A 192.0.2.1")).outcome, "done");
    removeListener();
  });

  await t.test("does not grow without that room, but its records can change", async () => {
    setRoom(8);
    const { outcome, reason } = await server.put("b A 192.0.2.1");
    assert.equal(outcome, "refused");
    assert.match(reason, /could not be built after a restart: it needs 12 MiB of memory/);
    assert.equal(shared.rows().length, 41);

    assert.equal((await server.put("a A 192.0.2.2")).outcome, "done");
    assert.equal((await server.update("t0 0 ANY TXT")).outcome, "done");
  });

  await t.test("needs less room for its size than one with large RRsets", async () => {
    setRoom(5);
    assert.match((await withSets.put("b A 192.0.2.1")).reason, /after a restart: it needs 9 MiB/);
    setRoom(10);
    assert.equal((await withSets.put("b A 192.0.2.1")).outcome, "done");
  });
});
