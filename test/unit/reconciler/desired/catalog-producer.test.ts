// SPDX-License-Identifier: Apache-2.0
/** The rows of produced catalogs in a real store, read back as a secondary would. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import {
  createProducer,
  type Producer,
} from "../../../../src/reconciler/desired/catalog-producer.ts";
import { ZONES_SCOPE } from "../../../../src/reconciler/desired/stored-zone-rows.ts";
import { readCatalog } from "../../../../src/serving/transfer/catalog.ts";
import {
  readCatalogStates,
  writesOfLaterSerial,
} from "../../../../src/state/store/catalog-rows.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";
import { readRRsetRows, readZoneHead, zoneScope } from "../../../../src/state/store/zone-rows.ts";
import type { ProducedCatalog, Zone } from "../../../../src/steering/resource/types.ts";
import { createFolder } from "../../../support/control.ts";
import { NO_TRANSFER } from "../../../support/zones/no-transfer.ts";

const APEX = "catalog.example.";
const SCOPE = zoneScope(APEX);
const NOW = 1_800_000_000;
const ALL: ProducedCatalog = { apex: APEX, zones: ["**"], exceptZones: [], transfer: NO_TRANSFER };

const zone = (apex: string, transfer = {}, more = {}): Zone => {
  return { apex, file: "", steered: [], transfer: { ...NO_TRANSFER, ...transfer }, ...more };
};
const [A, B] = [zone("a."), zone("b.")];

function openStore(t: TestContext) {
  const { folder } = createFolder(t);
  const writer = openStoreWriter(folder, false);
  const reader = openStoreReader(folder);
  t.after(() => [reader, writer].map((one) => one.close()));
  const made = { reads: 0, writes: 0 };
  const counting = { ...reader, get: (key: never) => ++made.reads && reader.get(key) } as never;
  /** Makes all changes of the producer. `see` is called after each. */
  const settle = (producer: Producer, zones: readonly Zone[], catalogs = [ALL], see = () => {}) => {
    Object.assign(made, { reads: 0, writes: 0 });
    producer.want({ zones, catalogs });
    for (let next = producer.next(counting); next !== "done"; next = producer.next(counting)) {
      if (next === "more") continue;
      assert.equal(writer.apply([{ ...next, base: reader.head().version }])[0]!.kind, "done");
      made.writes += next.writes.length;
      see();
    }
    return { ...made };
  };
  const members = () => {
    const read = readCatalog(nameFromText(APEX)!, readRRsetRows(reader, SCOPE));
    assert.ok("members" in read);
    return read.members;
  };
  const listed = () => members().map(({ zone, groups }) => [zone, ...groups].join(" "));
  return {
    reader,
    writer,
    settle,
    members,
    listed,
    serial: () => readZoneHead(reader, SCOPE).serial,
  };
}

const start = (secs = NOW) => createProducer(() => secs * 1000);

test("a catalog lists the selected zones with their groups, under the SHA-1 of their names", (t) => {
  const { settle, members, listed } = openStore(t);
  const producer = start();
  const others = [zone("c.", { catalog: {} }), zone("f.", {}, { forward: {} }), zone("x.lan.")];
  const zones = [A, zone("b.", { catalogGroups: ["one", "two"] }), ...others];
  settle(producer, zones, [{ ...ALL, exceptZones: ["*.lan"] }]);
  assert.deepEqual(listed(), ["a.", "b. one two"]);
  assert.equal(members()[0]!.label, "d4c542c17cab0c3ac01ac7b669a4ac4704b379d1");
  settle(producer, [A, B, ...others], [{ ...ALL, zones: ["b", "**.lan"] }]);
  assert.deepEqual(listed(), ["b.", "x.lan."]);
});

test("P1: adding a zone costs the same in a large catalog, which is complete only with all zones", (t) => {
  const costs = [1, 600].map((length) => {
    const { settle, listed, reader } = openStore(t);
    const producer = start();
    const zones = Array.from({ length }, (_, i) => zone(`z${1000 + i}.`));
    settle(producer, zones, [ALL], () => {
      if (readCatalogStates(reader).get(APEX)!.phase === "complete")
        assert.equal(listed().length, length);
    });
    assert.equal(readCatalogStates(reader).get(APEX)!.phase, "complete");
    return settle(producer, [A, ...zones]);
  });
  assert.deepEqual(costs[1], costs[0]);
  assert.equal(costs[0]!.writes, 2, "the PTR and the serial");
});

test("P1: a start finds what has changed meanwhile, and changes nothing else", (t) => {
  const { settle, listed } = openStore(t);
  settle(start(), [A]);
  assert.equal(settle(start(), [A]).writes, 0);
  settle(start(), [B]);
  assert.deepEqual(listed(), ["b."]);
});

test("P2: a server that is behind cannot list a zone that was deleted", (t) => {
  const { settle, reader, writer } = openStore(t);
  const producer = start();
  settle(producer, []);
  producer.want({ zones: [A], catalogs: [ALL] });
  const base = reader.head().version;
  const late = producer.next(reader);
  assert.ok(typeof late === "object");
  const row = { kind: "put", scope: ZONES_SCOPE, key: "a.", value: Uint8Array.of(1) } as const;
  writer.apply([{ base, reads: [], writes: [row] }]);
  writer.apply([{ base: base + 1, reads: [], writes: [{ ...row, value: null }] }]);
  assert.equal(writer.apply([{ ...late, base }])[0]!.kind, "conflict");
});

test("P3: the serial rises with each change, also when a removed catalog comes back", (t) => {
  const { settle, serial, reader } = openStore(t);
  const serials = [NOW - 1];
  for (const zones of [[A], [A, B], [A]]) {
    settle(start(), zones);
    serials.push(serial());
  }
  settle(start(), [A], []);
  assert.deepEqual(reader.list(SCOPE), []);
  settle(start(NOW - 1000), [A]);
  serials.push(serial());
  settle(start(NOW + 1000), [B]);
  assert.ok(serial() >= NOW + 1000);
  assert.ok(
    serials.every((one, i) => i === 0 || one > serials[i - 1]!),
    String(serials),
  );
});

test("a store that replaces another one goes on after the serial of its catalog", (t) => {
  const old = openStore(t);
  old.settle(start(NOW + 1000), [A]);
  for (const isProduced of [true, false]) {
    const { settle, serial, reader, writer } = openStore(t);
    if (isProduced) settle(start(), [A]);
    const writes = writesOfLaterSerial(reader, old.reader, APEX);
    writer.apply([{ base: reader.head().version, reads: [], writes }]);
    settle(start(), [A]);
    assert.ok(serial() > old.serial());
    assert.deepEqual(writesOfLaterSerial(reader, old.reader, APEX), []);
  }
});

test("until `includePrivate` is written, a private zone neither enters nor leaves a catalog", (t) => {
  const { settle, listed } = openStore(t);
  const zones = ["a.", "b."].map((apex) => zone(apex, { allowQuery: [] }));
  settle(start(), [A]);
  settle(start(), zones);
  assert.deepEqual(listed(), ["a."]);

  settle(start(), zones, [{ ...ALL, includePrivate: true }]);
  assert.deepEqual(listed().sort(), ["a.", "b."]);
  settle(start(), zones, [{ ...ALL, zones: ["**", "b."], includePrivate: false }]);
  assert.deepEqual(listed(), ["b."]);
});
