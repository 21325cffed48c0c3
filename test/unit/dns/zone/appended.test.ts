// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  applyAppendedDifferences,
  DIFFERENCE_MARK,
  differenceText,
} from "../../../../src/dns/zone/appended.ts";
import { indexZone } from "../../../../src/dns/zone/owner-index.ts";
import { recordLine } from "../../../../src/dns/zone/records.ts";
import { digest, zoneValue } from "../../../support/table/tables.ts";
import { linesOfZone, rrsetsOf } from "../../../support/zones/transfers.ts";

const soa = (serial: number): string => `@ 60 SOA ns h ${serial} 1 1 1 1\n`;
const zoneOf = (text: string) => zoneValue("example.org.", text);
const linesOf = (text: string): string[] => linesOfZone(rrsetsOf(zoneOf(text)));
const VERSIONS = [1, 2, 3].map((serial) => `${soa(serial)}www 60 TXT "a;${serial}"\n`);

/** The text with the difference from one of VERSIONS to the next. */
function appended(text: string, from: number, at = text.length): string {
  const changes = rrsetsOf(zoneOf(VERSIONS[from]!)).map((one) => ({ ...one, after: [one] }));
  return text + Buffer.from(differenceText({ from, to: from + 1, changes }, at, digest));
}

function read(text: string) {
  const zone = zoneOf(text);
  const tail = { text: Buffer.from(text), at: text.indexOf(DIFFERENCE_MARK) };
  const after = applyAppendedDifferences(
    { zone, index: indexZone(zone), faults: [] },
    tail,
    digest,
  );
  const faults = after.faults.map(({ key, detail }) => `${key} ${detail}`);
  return { zone: after.zone, lines: linesOfZone(rrsetsOf(after.zone)), faults };
}

const SECOND = appended(`${VERSIONS[0]}www 60 TXT "a;1"\n`, 1);
const THIRD = appended(SECOND, 2);

test("A1: a file truncated anywhere in a difference gives the previous version", () => {
  for (let size = SECOND.length; size <= THIRD.length; size += 1) {
    const { lines, faults } = read(THIRD.slice(0, size));
    assert.deepEqual([lines, faults], [linesOf(VERSIONS[size < THIRD.length ? 1 : 2]!), []]);
  }
  const twice = appended(THIRD, 2, SECOND.length);
  assert.deepEqual(read(twice).lines, linesOf(VERSIONS[2]!), "two writers at once");
});

test("other programs read the first version, and findings point into the differences", () => {
  assert.deepEqual(linesOf(THIRD), linesOf(VERSIONS[0]!));
  const line = recordLine(read(THIRD).zone, 1);
  assert.equal(THIRD.split("\n")[line - 1], ';+ www.example.org. 60 IN TXT "a;3"');
});

test("A2: an edited text, and a damaged difference in front of a sound one, are refused", () => {
  assert.match(read(`new 60 TXT x\n${THIRD}`).faults.join(), /^ZONE_DIFFERENCES .* was edited/);
  assert.match(read(THIRD.replace("ns h 1", "ns h 7")).faults.join(), /was edited/);
  assert.match(read(`${THIRD}www 60 A 192.0.2.1\n`).faults.join(), /was edited/);
  assert.match(read(THIRD.replace("a;2", "b;2")).faults.join(), /from serial 1 is damaged/);
});
