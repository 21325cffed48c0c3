// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  decodeZoneFile,
  fromJson,
  repaired,
  zoneNameOf,
} from "../../../../src/console/zones/zone-text.ts";
import {
  contentsOf,
  DEFAULT_TEMPLATE,
  newRecords,
} from "../../../../src/features/zones/new-records.ts";

/** As the console sends it and the server reads it. */
function imported(file: Buffer | string) {
  const given = fromJson(decodeZoneFile(Buffer.from(file)));
  const zone = `${zoneNameOf(given)}.`;
  const { text, notes } = repaired(given, zone);
  const made = newRecords(
    zone,
    { text },
    { template: DEFAULT_TEMPLATE, strict: false, lastSerial: null },
  );
  assert.ok("sets" in made, JSON.stringify(made));
  return { records: contentsOf(zone, made.sets).lines.slice(1).sort(), notes };
}

const SOA = "SOA ns.b.test. h.b.test. 1 7200 1800 1209600 60";
const NS = "a.test. 60 IN NS ns.b.test.";

test("encodings and line ends give the same zone", () => {
  const text = `$ORIGIN a.test.\n@ 60 ${SOA}\n${NS}\nw 60 TXT "grün"\n`;
  const marked = Buffer.from(`\ufeff${text}`, "utf16le");
  const files = [`\ufeff${text}`, text.replaceAll("\n", "\r\n"), text.replaceAll("\n", "\r")];
  for (const file of [...files, marked, marked.subarray(2), Buffer.from(marked).swap16()])
    assert.deepEqual(imported(file), imported(text));
  assert.equal(imported(Buffer.from(text, "latin1")).records[1], 'w.a.test. 60 IN TXT "gr\\252n"');
  assert.throws(() => decodeZoneFile(Buffer.of(0x1f, 0x8b)), /compressed/);
  assert.throws(() => decodeZoneFile(Buffer.of(0, 0, 0, 2)), /no text/);
});

test("the SOA names the zone, or else $ORIGIN", () => {
  const cases = {
    [`$ORIGIN .\na.test IN ${SOA}\n$ORIGIN x.a.test.`]: "a.test",
    [`$ORIGIN test.\na 1h IN ${SOA}`]: "a.test",
    [`; b.test. ${SOA}\na.test.\t60\tIN\t${SOA}`]: "a.test",
    "$origin a.test.\n$ORIGIN x.a.test.": "a.test",
    [`. 60 ${SOA}`]: ".",
    [`@ ${SOA}`]: "",
  };
  assert.deepEqual(Object.keys(cases).map(zoneNameOf), Object.values(cases));
});

test("the output of dig has its SOA twice, and may have TSIG", () => {
  const lines = ["; <<>> DiG", `a.test. 60 IN ${SOA}`, NS, `a.test. 60 IN ${SOA}`];
  const tsig = "key.\t\t0\tANY\tTSIG\thmac-sha256. 1 300 32 AAAA 1 NOERROR 0 ";
  assert.deepEqual(imported([...lines, tsig, ";; XFR size: 3"].join("\n")).records, [NS]);
  assert.match(imported(lines.join("\n")).notes.join(), /lacks its end/);
});

test("an export of Cloudflare gets its dot, its TTLs and an ALIAS", () => {
  const { records, notes } = imported(
    [
      ";; Domain:     a.test.",
      `a.test\t3600\tIN\t${SOA}`,
      NS,
      "a.test.\t1\tIN\tCNAME\tcdn.b.test. ; cf_tags=cf-proxied:true",
      "w.a.test.\t1\tIN\tCNAME\ta.test.",
    ].join("\n"),
  );
  assert.deepEqual(records, [
    "a.test. 300 IN ALIAS cdn.b.test.",
    NS,
    "w.a.test. 300 IN CNAME a.test.",
  ]);
  assert.equal(notes.length, 4);
  assert.match(imported(`a.test. 1 IN ${SOA}\n${NS}\nw 1 IN A 192.0.2.1`).records[1]!, / 1 IN A/);
});

test("a list of Route 53 becomes records", () => {
  const set = (Name: string, Type: string, Value: string) => ({
    Name,
    Type,
    TTL: 60,
    ResourceRecords: [{ Value }],
  });
  const alias = (Type: string) => ({
    Name: "a.test.",
    Type,
    AliasTarget: { DNSName: "lb.b.test." },
  });
  const ResourceRecordSets = [
    set("a.test.", "SOA", SOA.slice(4)),
    set("a.test.", "NS", "ns.b.test."),
    set("\\052.a.test.", "CNAME", "c.b.test"),
    set("t.a.test.", "TXT", '"a\\100b"'),
    alias("A"),
    alias("AAAA"),
  ];
  assert.deepEqual(imported(JSON.stringify({ ResourceRecordSets })).records, [
    "*.a.test. 60 IN CNAME c.b.test.",
    "a.test. 60 IN ALIAS lb.b.test.",
    NS,
    't.a.test. 60 IN TXT "a@b"',
  ]);
  assert.throws(() => fromJson(JSON.stringify({ ResourceRecordSets, NextToken: "x" })), /complete/);
});

test("a title is left out, but nothing that may be a record", () => {
  const text = `a.test. 60 IN ${SOA}\n${NS}\n`;
  const titled = imported(`Zone file of a.test\nExported 2024-01-01\n\n# A note\n${text}`);
  assert.deepEqual(titled, {
    records: [NS],
    notes: ["The text above the first record is left out."],
  });
  for (const line of [
    "w A 192.0.2.1",
    "w 60 CNMAE x",
    "w AA 192.0.2.1",
    "w SSHFP 1 9 1234",
    "$INCLUDE more",
  ])
    assert.equal(repaired(`${line}\n${text}`, "a.test").text, `${line}\n${text}`);
});

test("the habits of PowerDNS, Windows DNS and GoDaddy", () => {
  const head = `a.test. 60 IN ${SOA}\n${NS}\n`;
  assert.deepEqual(
    imported(`${head}_s._tls.@ 60 IN SRV 1 1 443 b.test.\nw [AGE:36] 60 A 192.0.2.1`).records,
    ["_s._tls.a.test. 60 IN SRV 1 1 443 b.test.", NS, "w.a.test. 60 IN A 192.0.2.1"],
  );
  assert.deepEqual(imported(`$ORIGIN .\na.test 60 IN ${SOA}\n${NS}`).notes, []);
  const set = (type: string, ...contents: string[]) => {
    const records = contents.map((content, i) => ({ content, disabled: i > 0 }));
    return { name: "a.test.", type, ttl: 60, records };
  };
  const rrsets = [set("NS", "ns.b.test.", "old.b.test."), set("SOA", SOA.slice(4))];
  assert.deepEqual(imported(JSON.stringify({ name: "a.test.", rrsets })), {
    records: [NS],
    notes: ["Records that are disabled in PowerDNS are left out."],
  });
});
