// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import fc from "fast-check";
import { lowerName } from "../../../../src/dns/protocol/names.ts";
import { validRdata } from "../../../../src/dns/protocol/rdata.ts";
import {
  recordLine,
  recordOwner,
  recordRdata,
  recordTtl,
  recordType,
} from "../../../../src/dns/zone/records.ts";
import { scanZone } from "../../../../src/dns/zone/scan.ts";
import {
  createWire,
  encodeDifference,
  isRegularZone,
  putWireRecord,
  readWireZone,
  wireOf,
  wireZoneToText,
} from "../../../../src/dns/zone/wire-zone.ts";
import type { TransferRecord } from "../../../../src/serving/transfer/receive.ts";
import "../../../support/seeded.ts";
import { recordOf } from "../../../support/zones/transfers.ts";
import { APEX, recordTexts } from "./zones.ts";

const OPTIONS = { apex: APEX, file: "zone" };
const CORPUS = new URL("../../../fuzz/corpus/zone/", import.meta.url);

/** test/unit/dns/protocol/rdata.test.ts shows for all other types that their text reads back. */
const SAMPLES = readdirSync(CORPUS).flatMap((file) => {
  const { value } = scanZone(readFileSync(new URL(file, CORPUS)), OPTIONS);
  return Array.from({ length: Math.min(value.recordCount, 200) }, (_, i) => ({
    owner: recordOwner(value, i),
    type: recordType(value, i),
    ttl: recordTtl(value, i),
    rdata: recordRdata(value, i),
  }));
});

function encode(records: readonly TransferRecord[]): Uint8Array {
  const sink = createWire();
  for (const record of records) putWireRecord(sink, record);
  return wireOf(sink);
}

/** Compares the value of those records that are valid with a scan of their text. */
function assertAsScanned(all: readonly TransferRecord[]): void {
  const valid = all.filter(({ type, rdata }) => validRdata(type, rdata));
  const zone = readWireZone(encode(valid), OPTIONS)!;
  assert.ok(isRegularZone(zone));
  const { value, faults } = scanZone(wireZoneToText(zone), OPTIONS);
  assert.deepEqual([faults, zone.recordCount], [[], valid.length]);
  assert.deepEqual(recordTexts(zone), recordTexts(value));
  assert.equal(recordLine(zone, valid.length - 1), recordLine(value, valid.length - 1));
}

test("as-scanned: records of many types, and of the largest size, are read as they are scanned", () => {
  const large = [`@ 0 TXT \\# 65535 ${"00".repeat(65_535)}`, "\\$\\;\\000 1 TYPE65280 \\# 0"];
  assert.ok(new Set(SAMPLES.map(({ type }) => type)).size > 15);
  assertAsScanned([...SAMPLES, ...large.map(recordOf), ...SAMPLES]);
});

test("as-scanned: any octets that are valid for their type are read as they are scanned", () => {
  const octet = fc.oneof(fc.nat(255), fc.nat(4));
  const record = fc
    .tuple(fc.constantFrom(...SAMPLES), fc.array(fc.tuple(fc.nat(), octet), { maxLength: 3 }))
    .chain((pair) => fc.tuple(fc.constant(pair), fc.nat(300), octet))
    .map(([[sample, changes], size, letter]) => {
      const rdata = sample.rdata.slice(0, size < 60 ? size : undefined);
      for (const [at, value] of changes) rdata[at % rdata.length] = value;
      return { ...sample, owner: lowerName(Uint8Array.of(1, letter, ...APEX)), rdata };
    });
  fc.assert(fc.property(fc.array(record, { minLength: 20 }), assertAsScanned), { numRuns: 20 });
});

test("as-scanned: a zone with a record outside of it, or with invalid data, is not regular", () => {
  for (const line of ["xexample.org. 60 A 192.0.2.1", "a 60 A \\# 1 00"])
    assert.ok(!isRegularZone(readWireZone(encode([recordOf(line)]), OPTIONS)!), line);
});

test("each difference replaces all earlier records of its owners", () => {
  const [a, b, c] = ["a 1 A 192.0.2.1", "b 1 A 192.0.2.2", "c 1 A 192.0.2.3"].map(recordOf);
  const change = (owner: Uint8Array, ...ttls: number[]) =>
    encodeDifference([
      { owner, after: ttls.map((ttl) => ({ ...a!, owner, ttl, rdatas: [a!.rdata] })) },
    ]);
  const differences = [change(a!.owner, 2), change(b!.owner), change(a!.owner, 3)];
  const zone = readWireZone(Buffer.concat([encode([a!, b!, b!, c!]), ...differences]), OPTIONS)!;
  assert.equal(
    Buffer.from(wireZoneToText(zone)).toString(),
    "c.example.org. 1 IN A 192.0.2.3\na.example.org. 3 IN A 192.0.2.1\n",
  );
});

test("octets that end within a record, or have an upper-case owner, are no zone", () => {
  const wire = encode([recordOf("a 1 A 192.0.2.1")]);
  for (let size = 1; size < wire.length; size += 1)
    assert.equal(readWireZone(wire.subarray(0, size), OPTIONS), null);
  assert.equal(readWireZone(wire.with(1, 0x41), OPTIONS), null);
});
