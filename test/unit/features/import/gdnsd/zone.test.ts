// SPDX-License-Identifier: Apache-2.0
/** Zone files of gdnsd: what plugins answer is taken out, and the rest keeps its meaning. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { typeText } from "../../../../../src/dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../../../../src/dns/protocol/names.ts";
import { recordOwner, recordTtl, recordType } from "../../../../../src/dns/zone/records.ts";
import { scanZone } from "../../../../../src/dns/zone/scan.ts";
import { readGdnsdZone } from "../../../../../src/features/import/gdnsd/zone.ts";

const HEAD = "@ SOA ns1 mail 1 2 3 4 5\n@ NS ns1\n";

function zone(text: string, files: Readonly<Record<string, string>> = {}) {
  const all: Record<string, string> = { "/z/a.example": text, ...files };
  const read = (file: string) =>
    file in all ? { text: all[file]! } : { error: "no such file or folder" };
  return readGdnsdZone("/z/a.example", { apex: "a.example.", ttlDefault: 86_400, read });
}

/** `owner ttl type` of all records that our own reader finds in a text. */
function records(text: string): readonly string[] {
  const options = { apex: nameFromText("a.example.")!, file: "/x" };
  const { value, faults } = scanZone(new TextEncoder().encode(text), options);
  assert.deepEqual(faults, []);
  return Array.from({ length: value.recordCount }, (_, i) => {
    const owner = nameToText(recordOwner(value, i));
    return `${owner} ${recordTtl(value, i)} ${typeText(recordType(value, i))}`;
  });
}

test("a zone that both servers read alike is served as it is", () => {
  for (const text of [
    `$TTL 60\n${HEAD}a A 192.0.2.1 ; DYNA x!y\nt TXT "a DYNA b" "@Z"\n`,
    "@ 60 SOA ns1 mail 1 2 3 4 5\n@ 60 IN NS ns1\n@ IN 1H NS ns2\n",
    `$TTL 60\n${HEAD}$ORIGIN b\nx A 192.0.2.1\n`,
  ]) {
    assert.deepEqual(zone(text), { records: [], notes: [], negativeTtlSecs: 5, text: null });
  }
});

test("records of plugins are taken out, with their TTLs", () => {
  const { records: found, text } = zone(`$TTL 600
${HEAD}WWW 300/30 DYNA geoip!www ; a comment
  MX 10 mail
  TXT "kept"
b ( 1H IN
  DYNC metafo!b )
c IN DYNA null
\t5m/1d DYNA multifo!c
`);
  assert.deepEqual(
    found.map(({ at, ...rest }) => [at.line, ...Object.values(rest)]),
    [
      [4, "www.a.example.", "DYNA", "geoip!www", 300, 30],
      [7, "b.a.example.", "DYNC", "metafo!b", 3600, 1800],
      [9, "c.a.example.", "DYNA", "null", 600, 300],
      [10, "c.a.example.", "DYNA", "multifo!c", 300, 300],
    ],
  );
  assert.deepEqual(records(text!), [
    "a.example. 600 SOA",
    "a.example. 600 NS",
    "www.a.example. 600 MX",
    "www.a.example. 600 TXT",
  ]);
});

test("a record before any $TTL has gdnsd's default", () => {
  const { text } = zone(`${HEAD}$TTL 60\na A 192.0.2.1\n`);
  assert.deepEqual(records(text!), [
    "a.example. 86400 SOA",
    "a.example. 86400 NS",
    "a.a.example. 60 A",
  ]);
});

test("@Z is the zone, @F the origin of the file, and a $TTL ends with its file", () => {
  const { text } = zone(
    `$TTL 600\n${HEAD}$INCLUDE inc/foo foo ; as in the manual\n  TXT "of ns"\nx MX 1 m.@Z\n`,
    {
      "/z/inc/foo": `$TTL 5\n$ORIGIN bar\nasdf A 192.0.2.1\n$ORIGIN baz.@F\nasdf A 192.0.2.2
$ORIGIN quux.@Z\nasdf A 192.0.2.3\n$include "deeper"\n`,
      "/z/inc/deeper": "@F A 192.0.2.4",
    },
  );
  assert.deepEqual(records(text!), [
    "a.example. 600 SOA",
    "a.example. 600 NS",
    "asdf.bar.foo.a.example. 5 A",
    "asdf.baz.foo.a.example. 5 A",
    "asdf.quux.a.example. 5 A",
    "quux.a.example. 5 A",
    "a.example. 600 TXT",
    "x.a.example. 600 MX",
  ]);
  assert.match(text!, /x MX 1 m\.a\.example\.\n/);
});

test("address limits from earlier gdnsd versions are reported", () => {
  const { notes, text } = zone(`$TTL 60\n${HEAD}$ADDR_LIMIT_V4 2\n`);
  assert.match(notes[0]!.text, /^\$ADDR_LIMIT_V4 2 is not mapped/);
  assert.equal(notes[0]!.at.line, 4);
  assert.doesNotMatch(text!, /ADDR_LIMIT/);
});

test("an unreadable entry is reported with its line, and an include cycle does not loop", () => {
  for (const [text, message] of [
    ["$INCLUDE none\n", "/z/none: no such file or folder"],
    ["$INCLUDE\n", "$INCLUDE needs a file"],
    ["$INCLUDE a.example\n", "the file includes itself"],
    ["a 1x DYNA b!c\n", "1x is not a TTL"],
    ["a..b 1 DYNA b!c\n", "a..b.a.example. is not a domain name"],
  ] as const) {
    assert.throws(() => zone(text), { message, at: { file: "/z/a.example", line: 1 } });
  }
});

test("broken entries stay, so that a check reports their place", () => {
  assert.match(zone(`${HEAD}a ( A 192.0.2.1\n`).text!, /a \( A 192\.0\.2\.1\n$/);
});

test("a TTL that gdnsd changes by default is reported", () => {
  const text = "@ SOA a b 1 2 3 4 86400\n@ NS a\na 1 A 192.0.2.1\nb 9999999 A 192.0.2.1\n";
  const lines = zone(text).notes.map(({ at }) => at.line);
  assert.deepEqual(lines, [1, 3, 4]);
});
