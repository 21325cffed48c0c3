// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import fc from "fast-check";
import { lowerName } from "../../../../src/dns/protocol/names.ts";
import { validRdata } from "../../../../src/dns/protocol/rdata.ts";
import { createLineWriter } from "../../../../src/dns/zone/line-writer.ts";
import {
  checkpointsOf,
  collectedValue,
  collectReceivedRecord,
  createCollector,
} from "../../../../src/dns/zone/received.ts";
import {
  recordOwner,
  recordRdata,
  recordTtl,
  recordType,
} from "../../../../src/dns/zone/records.ts";
import { createScanner, scanZone } from "../../../../src/dns/zone/scan.ts";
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

/** Compares the value of those records that are valid with a scan of their text. */
function assertAsScanned(all: readonly TransferRecord[]): void {
  const pieces: Uint8Array[] = [];
  const lines = createLineWriter((piece) => pieces.push(piece.slice()));
  const collector = createCollector(APEX);
  for (const record of all.filter(({ type, rdata }) => validRdata(type, rdata))) {
    assert.ok(collectReceivedRecord(collector, record, lines.size()));
    lines.write(record);
  }
  lines.flush();
  const text = Buffer.concat(pieces);
  const received = collectedValue(collector, "zone");
  const scanner = createScanner(OPTIONS);
  for (const { at, context } of checkpointsOf(received)) {
    scanner.push(text.subarray(scanner.position(), at));
    assert.deepEqual([scanner.position(), scanner.context()], [at, context]);
  }
  scanner.push(text.subarray(scanner.position()));
  const { value, faults } = scanner.end();
  assert.deepEqual(faults, []);
  assert.deepEqual(recordTexts(received.zone), recordTexts(value));
  assert.deepEqual(received.zone, value);
}

test("R1: records of many types, and of the largest size, are collected as they are scanned", () => {
  const large = [`@ 0 TXT \\# 65535 ${"00".repeat(65_535)}`, "\\$\\;\\000 1 TYPE65280 \\# 0"];
  assert.ok(new Set(SAMPLES.map(({ type }) => type)).size > 15);
  assertAsScanned([...SAMPLES, ...large.map(recordOf), ...SAMPLES]);
});

test("R1: any octets that are valid for their type are collected as they are scanned", () => {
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

test("R1: a record outside of the zone is not collected", () => {
  assert.ok(
    !collectReceivedRecord(createCollector(APEX), recordOf("xexample.org. 60 A 192.0.2.1"), 0),
  );
});
