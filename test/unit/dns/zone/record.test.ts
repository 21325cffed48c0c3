// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { RECORD_OWNER, RECORD_WORDS } from "../../../../src/dns/zone/value.ts";
import { faultTexts, recordTexts, scan } from "./zones.ts";

test("owners may look like types, classes and TTLs", () => {
  const { value, faults } = scan(
    "$TTL 60\nIN A 1.2.3.4\nA A 1.2.3.4\n10 IN A 1.2.3.4\nmx IN 5 MX 1 mx\n",
  );
  assert.deepEqual(faults, []);
  assert.deepEqual(recordTexts(value), [
    "in.example.org. 60 A 1.2.3.4",
    "a.example.org. 60 A 1.2.3.4",
    "10.example.org. 60 A 1.2.3.4",
    "mx.example.org. 5 MX 1 mx.example.org.",
  ]);
});

test("V4: consecutive records with the same owner share its octets", () => {
  const { value } = scan("$TTL 60\na A 1.2.3.4\n TXT x\nA A 1.2.3.5\nb A 1.2.3.4\n");
  const at = (record: number): number => value.records[record * RECORD_WORDS + RECORD_OWNER]!;
  assert.equal(at(0), at(1));
  assert.equal(at(0), at(2));
  assert.notEqual(at(0), at(3));
});

test("V1, V2: owners are lower case, RDATA keeps its case", () => {
  assert.deepEqual(recordTexts(scan("$TTL 60\nWwW\\065 NS Ns.X.\n").value), [
    "wwwa.example.org. 60 NS Ns.X.",
  ]);
});

test("a repeated TTL or class, a missing type and an invalid owner each give one error", () => {
  const { faults } = scan(
    "a 5 5 A 1.2.3.4\nb IN IN A 1.2.3.4\nc 5 IN\n@.. A 1.2.3.4\n A 1.2.3.4\n",
  );
  assert.deepEqual(faultTexts(faults), [
    "zone:1:5 ZONE_TYPE 5 is not a type",
    "zone:2:6 ZONE_TYPE IN is not a type",
    "zone:3:7 ZONE_TYPE the type is missing",
    "zone:4:1 ZONE_OWNER the name has an empty label",
  ]);
});

test("malformed RDATA is kept for types that the server does not read, else left out", () => {
  const { value, faults } = scan(`$TTL 60
a APL \\# 5 0003080101
a CAA \\# 3 000061
a HTTPS \\# 7 00010000080000
b HTTPS \\# 6 000100000800
b HTTPS \\# 7 00010000040000
b 5 A \\# 3 c00002
b MX \\# 4 000a00ff
c A \\# 4 c0000201
c A \\# 5 c0000201
`);
  assert.deepEqual(recordTexts(value), [
    "a.example.org. 60 APL \\# 5 0003080101",
    "a.example.org. 60 CAA \\# 3 000061",
    "a.example.org. 60 HTTPS 1 . ohttp",
    "c.example.org. 60 A 192.0.2.1",
  ]);
  const none = "has data that is not valid for its type";
  assert.deepEqual(faultTexts(faults), [
    `zone:2:7 ~ZONE_RDATA_ODD a.example.org. APL ${none}`,
    `zone:3:7 ~ZONE_RDATA_ODD a.example.org. CAA ${none}`,
    `zone:5:9 ~ZONE_RDATA_LEFT b.example.org. HTTPS ${none}`,
    `zone:6:9 ~ZONE_RDATA_LEFT b.example.org. HTTPS ${none}`,
    `zone:7:7 ~ZONE_RDATA_LEFT b.example.org. A ${none}`,
    `zone:8:6 ~ZONE_RDATA_LEFT b.example.org. MX ${none}`,
    "zone:10:8 ZONE_RDATA A: the data has 4 bytes, but its size is given as 5",
  ]);
});

test("a name that only looks like a subdomain is reported as outside the zone", () => {
  const { faults } = scan(
    "$TTL 1\n$ORIGIN org.\nanexample A 1.2.3.4\nexample A 1.2.3.4\nx\\.example.org. A 1.2.3.4\n",
  );
  assert.deepEqual(faultTexts(faults), [
    "zone:3:1 ~ZONE_OUTSIDE anexample is outside the zone",
    "zone:5:1 ~ZONE_OUTSIDE x\\.example.org. is outside the zone",
  ]);
});
