// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { rrsetToLines } from "../../../../src/dns/zone/master.ts";
import { buildNewRecords, DEFAULT_TEMPLATE } from "../../../../src/features/zones/new-records.ts";

const template = { ...DEFAULT_TEMPLATE, nameservers: ["ns.example.org"] };

function made(request: Parameters<typeof buildNewRecords>[1], rules = {}) {
  const all = { template, strict: false, lastSerial: null, ...rules };
  const result = buildNewRecords("a.example.", request, all);
  return "outcome" in result
    ? JSON.stringify(result)
    : result.sets.map(rrsetToLines).sort().join("");
}

const soa = (serial: number): string =>
  `@ 60 SOA ns.example.org. h ${serial} 7200 1800 1209600 60\n`;

test("only missing records come from the template", () => {
  assert.equal(
    made({ text: "@ 60 NS own.example.org.\n" }),
    "a.example. 3600 IN SOA own.example.org. hostmaster.a.example. 1 14400 3600 604800 300\n" +
      "a.example. 60 IN NS own.example.org.\n",
  );
  assert.match(
    made({ text: soa(5), nameservers: ["x.example.org"] }),
    /NS x\.example\.org\.\n.* 5 7200 /,
  );
  assert.match(
    made({ text: "@ 60 NS own.example.org.\n", nameservers: ["x.org"] }),
    /"nameservers"/,
  );
});

test("the primary of the template is named only by a SOA that is made from it", () => {
  const rules = { template: { ...template, primary: "hidden.example.org" } };
  assert.match(made({}, rules), / NS ns\.example\.org\.\n.* SOA hidden\.example\.org\. /);
  assert.doesNotMatch(made({ text: soa(5) }, rules), /hidden/);
});

test("the serial is newer than that of an earlier zone, also where serials wrap", () => {
  const serialOf = ([wanted, lastSerial]: readonly (number | null)[]) =>
    Number(/ (\d+) 7200 /.exec(made({ text: soa(wanted!) }, { lastSerial }))![1]);
  const cases = [
    [0, null],
    [9, 8],
    [8, 8],
    [1, 2026010100],
    [4294967290, 4294967295],
  ];
  assert.deepEqual(cases.map(serialOf), [1, 9, 9, 2026010101, 1]);
});

test("a warning is reported, and only a strict zone is refused for it", () => {
  const text = "a 60 A 192.0.2.1\na 70 A 192.0.2.2\n";
  const result = buildNewRecords(
    "a.example.",
    { text },
    { template, strict: false, lastSerial: null },
  );
  assert.match("warnings" in result ? result.warnings.join() : "", /^line \d: .*TTL/);
  assert.match(made({ text }, { strict: true }), /"refused".*TTL/);
});

test("signatures are refused", () => {
  assert.match(made({ text: "@ 60 NSEC a.example. NS SOA\n" }), /"refused"/);
});

test("lines may end as in a zone file", () => {
  const text = `${soa(5)}www 60 A 192.0.2.1\n`;
  for (const end of ["\r\n", "\r"])
    assert.equal(made({ text: text.replaceAll("\n", end) }), made({ text }));
});

test("OPT is refused, but an unassigned meta type is accepted", () => {
  const owner = nameFromText("www.a.example.");
  const withType = (type: number) =>
    made({ sets: [{ owner, type, ttl: 60, rdatas: [Uint8Array.of(1)] }] });
  assert.match(withType(41), /a type that a zone cannot contain/);
  assert.match(withType(200), /IN TYPE200 /);
});

test("two findings with the same text are one warning", () => {
  const text = "www 60 NS ns.example.org.\na.www 60 ALIAS example.org.\n";
  const rules = { template, strict: false, lastSerial: null };
  assert.equal(buildNewRecords("a.example.", { text }, rules).warnings.length, 1);
});
