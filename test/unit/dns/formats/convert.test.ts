// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { zoneFileToRequestFields } from "../../../../src/base/common/new-zone.ts";
import {
  convertExport,
  findExportZoneName,
  summarizeImport,
} from "../../../../src/features/zones/exports.ts";
import {
  buildNewRecords,
  DEFAULT_TEMPLATE,
  summarizeZoneContents,
} from "../../../../src/features/zones/new-records.ts";
import {
  EXPORTS,
  route53Alias,
  route53List,
  route53Set,
  shortRecords,
} from "../../../support/migration/exports.ts";

const RULES = { template: DEFAULT_TEMPLATE, strict: false, lastSerial: null };

/** As a client sends it and the server reads it. Throws the refusal. */
async function imported(file: Buffer | string, more = {}) {
  const converted = await convertExport(zoneFileToRequestFields(Buffer.from(file)), "a.test.");
  if ("outcome" in converted) throw new Error(JSON.stringify(converted));
  const made = buildNewRecords(
    "a.test.",
    { text: converted.text, converted, acceptDifferences: true, ...more },
    RULES,
  );
  if ("outcome" in made) throw new Error(JSON.stringify(made));
  const { lines } = summarizeZoneContents("a.test.", made.sets);
  const { format, notes: grouped } = summarizeImport(converted, made.notes);
  const notes = grouped.flatMap(({ reason, records }) =>
    records.length === 0 ? reason : records.map((one) => `${reason}: ${one}`),
  );
  return { format, lines, records: shortRecords(lines), notes, warnings: made.warnings };
}

const SOA = "SOA ns.b.test. h.b.test. 1 7200 1800 1209600 60";
const HEAD = `a.test. 60 IN ${SOA}\na.test. 60 IN NS ns.b.test.\n`;

for (const [name, sample] of Object.entries(EXPORTS)) {
  test(`${sample.format}: records and notes are converted from any encoding`, async () => {
    const { text } = sample;
    const result = await imported(text);
    assert.deepEqual(
      [result.format, result.records, result.warnings],
      [sample.format, sample.records.toSorted(), []],
    );
    for (const note of sample.notes)
      assert.ok(
        result.notes.some((one) => note.test(one)),
        `${note} in\n${result.notes.join("\n")}`,
      );
    assert.equal(await findExportZoneName({ text }), name === "octodns" ? null : "a.test.");
    const marked = Buffer.from(`\ufeff${text}`, "utf16le");
    const files = [
      `\ufeff${text}`,
      `\n\n${text}\n\n`,
      text.replaceAll("\n", "\r\n"),
      text.replaceAll("\n", "\r"),
    ];
    for (const file of [...files, marked, Buffer.from(marked).swap16()])
      assert.deepEqual(await imported(file), result);
  });
}

test("Latin-1 keeps its octets where a server would serve them", async () => {
  for (const text of [`${HEAD}w 60 TXT "grün"\n`, ".a.test::ns.b.test\n'w.a.test:grün:60\n"])
    assert.deepEqual((await imported(Buffer.from(text, "latin1"))).records, [
      'w 60 TXT "gr\\252n"',
    ]);
  for (const text of ['w: { type: TXT, value: "grün" }\n', '{ "rrsets": ["grün"] }'])
    await assert.rejects(imported(Buffer.from(text, "latin1")), /cannot be decoded: save/);
  assert.throws(() => zoneFileToRequestFields(Buffer.from(HEAD, "utf16le")), /byte-order mark/);
  assert.throws(() => zoneFileToRequestFields(Buffer.of(0x1f, 0x8b)), /compressed/);
  assert.throws(() => zoneFileToRequestFields(Buffer.of(0, 0, 0, 2)), /not text/);
});

test("the zone name comes from the SOA, or else from $ORIGIN", async () => {
  const cases = {
    [`$ORIGIN .\na.test IN ${SOA}\n$ORIGIN x.a.test.`]: "a.test.",
    [`$ORIGIN test.\na 1h IN ${SOA}`]: "a.test.",
    [`$ORIGIN a.test.\na.test 1h IN ${SOA}`]: "a.test.",
    [`; b.test. ${SOA}\na.test.\t60\tIN\t${SOA}`]: "a.test.",
    "$origin a.test.\n$ORIGIN x.a.test.": "a.test.",
    [`. 60 ${SOA}`]: ".",
    [`@ ${SOA}`]: null,
  };
  for (const [text, name] of Object.entries(cases))
    assert.equal(await findExportZoneName({ text }), name, text);
});

test("plain-stays-plain: a valid zone file gives what the scanner alone gives", async () => {
  const starts = [
    "",
    "@ 60 AAAA 2001:db8::1\n",
    "C:x 60 A 192.0.2.1\n",
    "x 1h HINFO pc unix\n",
    "{x} 60 TXT y\n",
  ];
  const rest =
    "$ORIGIN sub\nw 1 IN CNAME x.y\n; w.a.test. 60 IN ALIAS b.test.\n$ORIGIN .\nx.a.test 1 TXT (\n a.@ 1 IN A )\n";
  for (const text of starts.map((start) => start + HEAD + rest)) {
    const plain = buildNewRecords("a.test.", { text }, RULES);
    assert.ok("sets" in plain, JSON.stringify(plain));
    const { format, lines } = await imported(text);
    assert.deepEqual(
      [format, lines],
      ["zone file", summarizeZoneContents("a.test.", plain.sets).lines],
    );
  }
});

test("$ORIGIN without its dot does not double the names of a file without a SOA", async () => {
  const { records } = await imported("$ORIGIN a.test\nw 60 A 192.0.2.1\n", {
    nameservers: ["n.test"],
  });
  assert.deepEqual(records, ["w 60 A 192.0.2.1"]);
});

test("own name servers replace the provider's, and the numbers of the SOA stay", async () => {
  const { lines, notes } = await imported(EXPORTS.dnsimple.text, { nameservers: ["n.test"] });
  assert.deepEqual(lines.slice(0, 2), [
    "a.test. 3600 IN SOA n.test. hostmaster.a.test. 7 7200 1800 1209600 300",
    "a.test. 3600 IN NS n.test.",
  ]);
  assert.match(notes.join("\n"), /Replaced.*NS ns1\.dnsimple\.com\.\nReplaced.*SOA ns1\.dnsimple/);
});

test("dig's repeated SOA and TSIG, and the record ages of Windows, are accepted", async () => {
  const start = `; <<>> DiG 9 <<>> a.test AXFR\n${HEAD}w [AGE:36] 60 A 192.0.2.1\n`;
  const tsig = "key.\t\t0\tANY\tTSIG\thmac-sha256. 1 300 32 AAAA 1 NOERROR 0 ";
  const whole = await imported(`${start}a.test. 60 IN ${SOA}\n${tsig}\n`);
  assert.deepEqual([whole.records, whole.notes.length], [["w 60 A 192.0.2.1"], 2]);
  assert.match((await imported(start)).notes.join(), /dig is truncated/);
});

test("a title is left out, but nothing that may be a record", async () => {
  const { notes } = await imported(`Zone: a.test\nExported 2024-01-01\n\n# A note\n${HEAD}`);
  assert.equal(notes.length, 3);
  for (const line of ["w A 192.0.2", "w 60 CNMAE x", "w AA 192.0.2.1", "$INCLUDE more"])
    await assert.rejects(imported(`${line}\n${HEAD}`), /line 1: /);
});

test("a pair of aliases for A and AAAA is one ALIAS", async () => {
  const pair = ["A", "AAAA"].map((type) => route53Alias("w.", type, "lb.b.test."));
  assert.deepEqual((await imported(route53List(...pair))).records, ["w 60 ALIAS lb.b.test."]);
});

test("aliases of Route 53 give the same answers, or are reported", async () => {
  const { records, notes } = await imported(
    route53List(
      route53Set("both.", "A", "192.0.2.1"),
      route53Set("both.", "AAAA", "2001:db8::1"),
      route53Set("both.", "MX", "1 m.b.test"),
      route53Alias("four.", "A", "both.a.test."),
      route53Alias("four.", "MX", "both.a.test."),
      route53Alias("mixed.", "A", "lb.b.test."),
      route53Set("mixed.", "AAAA", "2001:db8::2"),
      route53Alias("mixed.", "HTTPS", "lb.b.test."),
      route53Alias("fo.", "A", "spare.b.test.", { SetIdentifier: "b", Failover: "SECONDARY" }),
      route53Alias("fo.", "A", "main.b.test.", { SetIdentifier: "a", Failover: "PRIMARY" }),
      route53Set("c.", "CNAME", "small.b.test", { SetIdentifier: "a", Weight: 1 }),
      route53Set("c.", "CNAME", "large.b.test", { SetIdentifier: "b", Weight: 9 }),
      route53Set("g.", "A", "192.0.2.5", {
        SetIdentifier: "a",
        GeoLocation: { CountryCode: "DE" },
      }),
      route53Set("g.", "A", "192.0.2.6", { SetIdentifier: "b", GeoLocation: { CountryCode: "*" } }),
      { Name: "tp.a.test.", Type: "A", TrafficPolicyInstanceId: "1" },
    ),
  );
  assert.deepEqual(
    records.filter((one) => !one.startsWith("both")),
    [
      "c 60 CNAME large.b.test.",
      "fo 60 ALIAS main.b.test.",
      "four 60 A 192.0.2.1",
      "four 60 MX 1 m.b.test.",
      "g 60 A 192.0.2.6",
      "mixed 60 ALIAS lb.b.test.",
    ],
  );
  const left = notes
    .filter((one) => one.startsWith("Left out"))
    .map((one) => /: (\w+)\S+ (\w+)/.exec(one)!.slice(1).join(" "));
  assert.deepEqual(left.sort(), ["c CNAME", "fo A", "g A", "mixed AAAA", "mixed HTTPS", "tp A"]);
});

test("a zone of tinydns below this one is only delegated", async () => {
  const { records, notes } = await imported(
    ".a.test::n.test\n.k.a.test:192.0.2.1:a\n+w.k.a.test:192.0.2.2\n",
  );
  assert.deepEqual(records, ["a.ns.k 259200 A 192.0.2.1", "k 259200 NS a.ns.k.a.test."]);
  assert.match(notes.join(), /zone below.*w\.k\.a\.test\. A/);
});

test("text-stays-text: a value cannot inject a line or a comment", async () => {
  const { records } = await imported(route53List(route53Set("t;.", "TXT", 'a;b\nx "c\n"')));
  assert.deepEqual(records, ['t\\; 60 TXT "a;b\\010x" "c\\010"']);
});

test("an unknown or truncated export is refused in one line", async () => {
  const { route53, google, octodns, tinydns, cli53 } = EXPORTS;
  const cases: [string, RegExp][] = [
    [route53.text.slice(0, -40), /JSON that is truncated/],
    [route53.text.replace("{", '{"NextToken": "x",'), /only one page/],
    [google.text.slice(0, -9), /Google Cloud DNS that is truncated/],
    [octodns.text.slice(0, -5), /YAML that is truncated/],
    [`${octodns.text}more: !include more.yaml\n`, /line 2\d: .*!include/],
    [`${octodns.text}no: *same\n`, /appears twice/],
    [`${octodns.text}loop: &loop [*loop, *loop]\n`, /aliases expand too far/],
    [octodns.text.replace("type: MX", "type: XM"), /XM does not take/],
    [`${tinydns.text}+cut`, /line 14 is truncated/],
    [cli53.text.slice(0, -28), /line 10 is truncated/],
    ["name,type,value\nwww,A,192.0.2.1\nftp,A,192.0.2.2\n", /neither a zone file nor/],
    ["<html>\n<body>Please sign in</body>\n", /neither a zone file nor/],
    ['{"error": "denied"}', /neither a zone file nor/],
    ["providers:\n  config: {class: x}\n", /neither a zone file nor/],
  ];
  for (const [text, reason] of cases) {
    await assert.rejects(imported(text), reason);
    await assert.rejects(imported(text), /"errors":\[\]/);
  }
  await assert.rejects(
    imported(route53List(route53Set("w.", "A", "x"))),
    /w\.a\.test\. 60 IN A x: A/,
  );
});

test("a text without records of the zone makes an empty zone, and one with foreign records none", async () => {
  const more = { nameservers: ["ns.b.test"] };
  for (const text of ["", "; nothing\n", "$TTL 60\n", HEAD]) {
    const { records, warnings } = await imported(text, more);
    assert.deepEqual([records, warnings], [[], []]);
  }
  await assert.rejects(
    imported(HEAD.replaceAll("a.test", "c.test"), more),
    /for another zone: it has no record of a\.test/,
  );
  await assert.rejects(imported(`${HEAD}www.c.test. 60 A 192.0.2.1\n`), /is outside the zone/);
});

test("GoDaddy: names get their final dot only in the older files, which have none", async () => {
  const file = (dot: string) =>
    [
      `A.TEST.\t3600\tIN\tSOA\tns1.domaincontrol.com.\tdns.jomax.net${dot} (\n\t1\n\t2\n\t3\n\t4\n\t5\n\t)`,
      `@ 60 IN NS ns1.domaincontrol.com${dot}`,
      "@ 60 IN A GoCentral Published Site",
      "@ 60 IN MX 5 mx.b.test",
      "www 60 IN CNAME @\n",
    ].join("\n");
  const older = await imported(file(""));
  assert.deepEqual(older.records, ["@ 60 MX 5 mx.b.test.", "www 60 CNAME a.test."]);
  assert.match(older.lines[0]!, / dns\.jomax\.net\. /);
  assert.equal((await imported(file("."))).records[0], "@ 60 MX 5 mx.b.test.a.test.");
});

test("tinydns: lines of the SRV patch are imported", async () => {
  const text =
    "S_s._tcp.a.test::b.test:80:50:10:60\nS_t._tcp.a.test:192.0.2.1:x:81\n.a.test::ns.b.test\n";
  const { records, notes } = await imported(text);
  assert.match(
    notes.join(),
    /^The numbers of these SRV records are read as port, weight, priority[^,]* SRV 10 50 80 b\.test\.$/,
  );
  assert.deepEqual(records, [
    "_s._tcp 60 SRV 10 50 80 b.test.",
    "_t._tcp 86400 SRV 0 0 81 x.srv._t._tcp.a.test.",
    "x.srv._t._tcp 86400 A 192.0.2.1",
  ]);
});

test("tinydns: a record that expires later is imported, and one that has expired is not", async () => {
  const { records, notes } = await imported(
    ".a.test::ns.b.test\n+later.a.test:192.0.2.1:0:4000000f00000000\n+past.a.test:192.0.2.2:0:4000000000000001\n",
  );
  assert.deepEqual(records, ["later 3600 A 192.0.2.1"]);
  assert.match(notes.join("\n"), /without the expiry time.*later.*\nLeft out.*past/);
});

test("only an export that changes answers is refused until that is accepted", async () => {
  const refusalOf = (text: string) =>
    imported(text, { acceptDifferences: false }).then(() => "", String);
  const cloudflare = (
    records: string,
  ) => `a.test. 1 IN SOA x.ns.cloudflare.com. h.b.test. 1 7200 1800 1209600 60
a.test. 1 IN NS x.ns.cloudflare.com.\n${records}\n`;
  const exact = [
    cloudflare("w.a.test. 1 IN A 192.0.2.1 ; cf_tags=cf-proxied:false"),
    route53List(route53Set("w.", "A", "192.0.2.1"), route53Alias("", "A", "w.a.test.")),
    EXPORTS.powerdns.text.replaceAll('"LUA"', '"TXT"'),
    `${HEAD}w 60 A 192.0.2.1\nw 30 A 192.0.2.2\n`,
  ];
  for (const text of exact) assert.equal(await refusalOf(text), "");

  const differing = [
    cloudflare("w.a.test. 1 IN A 192.0.2.1"),
    cloudflare("w.a.test. 60 IN A 192.0.2.1\nw.a.test. 30 IN A 192.0.2.2"),
    ".a.test::ns.b.test\n+*.a.test:192.0.2.1\n",
    ...["cloudflare", "route53", "azure", "octodns", "tinydns"].map((name) => EXPORTS[name].text),
  ];
  for (const text of differing) assert.match(await refusalOf(text), /has-differences/);
});

test("the escapes of octoDNS are read as in a zone file", async () => {
  const { records } = await imported(
    String.raw`
'': { type: NS, value: ns.b.test. }
t: { type: TXT, value: 'say \"hi\" there\; \\o/' }
n:
  type: NAPTR
  value: { order: 1, preference: 1, flags: U, service: s, regexp: '!^\\+49(.*)$!sip:\\1@b!', replacement: . }
`,
  );
  assert.deepEqual(records, [
    String.raw`n 3600 NAPTR 1 1 "U" "s" "!^\\+49(.*)$!sip:\\1@b!" .`,
    String.raw`t 3600 TXT "say \"hi\" there; \\o/"`,
  ]);
});
