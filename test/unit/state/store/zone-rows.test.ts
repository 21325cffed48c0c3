// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { rrsetToLines } from "../../../../src/dns/zone/master.ts";
import { indexZone, iterateRRsets } from "../../../../src/dns/zone/owner-index.ts";
import {
  apexOfScope,
  baseOf,
  decodeRRset,
  readRRsetRows,
  readZoneHead,
  readZoneHeads,
  writesOfNewZone,
  writesOfRemovedZone,
  zoneScope,
} from "../../../../src/state/store/zone-rows.ts";
import { zoneValue } from "../../../support/table/tables.ts";
import { createStore } from "./support.ts";

function setsOf(text: string) {
  const zone = zoneValue("example.org.", `$TTL 300\n${text}\n`);
  return [...iterateRRsets(zone, indexZone(zone))];
}

test("the rows of a new zone read back, over several pages and whatever the names", (t) => {
  const { commit, reader } = createStore(t);
  const scope = zoneScope("example.org.");
  const odd = setsOf(
    'a\\032b\\.c TXT "x y" ""\n\\255 TYPE999 \\# 0\n$GENERATE 1-1100 h$ A 192.0.2.1',
  );
  commit(writesOfNewZone("example.org.", [...setsOf("@ SOA ns host 77 1 2 3 4"), ...odd]));
  const lines = [...readRRsetRows(reader, scope)]
    .map(rrsetToLines)
    .filter((one) => !/SOA/.test(one));
  assert.deepEqual(lines.sort(), odd.map(rrsetToLines).sort());
  assert.equal(readZoneHead(reader, scope).serial, 77);
  const scopes = [zoneScope("absent.example."), scope];
  const oneByOne = () => scopes.map((one) => readZoneHead(reader, one));
  assert.deepEqual(readZoneHeads(reader, scopes), oneByOne());
  commit(writesOfRemovedZone("example.org."));
  assert.deepEqual(readZoneHeads(reader, scopes), oneByOne());
  assert.deepEqual(readZoneHead(reader, scope), {
    file: null,
    serial: 0,
    fileVersion: 2,
    version: 2,
  });
});

test("a base ignores order, the case of names and the serial, but not the TTL", () => {
  const base = (text: string) => baseOf(setsOf(text)[0]!);
  const [mx] = setsOf("@ MX 1 a\n@ MX 2 b");
  assert.equal(baseOf({ ...mx!, rdatas: mx!.rdatas.toReversed() }), base("@ MX 1 A\n@ MX 2 b"));
  assert.equal(base("@ SOA a b 1 1 2 3 4"), base("@ SOA a b 2 1 2 3 4"));
  assert.notEqual(base("@ SOA a b 1 1 2 3 4"), base("@ SOA a b 1 1 2 3 5"));
  assert.notEqual(base("@ 1 TXT a"), base("@ 2 TXT a"));
  assert.notEqual(base("@ TXT a"), base("@ TXT A"));
});

test("the scope of a view is not that of its zone, and a truncated row is refused", () => {
  assert.equal(apexOfScope(zoneScope("0/25.2.0.192.in-addr.arpa.")), "0/25.2.0.192.in-addr.arpa.");
  assert.equal(apexOfScope(zoneScope("a.", "inside")), null);
  const value = new Uint8Array([0, 0, 0, 0, 9, 0, 4, 192, 0]);
  assert.throws(() => decodeRRset({ key: "r a. 1", value }), /damaged/);
});
