// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { EndpointRecords } from "../../../../src/steering/resource/types.ts";
import { configWith, expectMarked, loadText } from "../../../support/marked-config.ts";

const POPS =
  "pops: { fra: { latitude: 50, longitude: 8.6 }, iad: { latitude: 39, longitude: -77 } }";

const poolsWith = (yaml: string): string =>
  `pools:\n  us: { endpoints: { a: { pop: iad, v4: 192.0.2.2 } } }\n` +
  `  eu: { endpoints: { a: { pop: fra, v4: 192.0.2.1, ${yaml} } } }`;

/** Records of the endpoint eu/a, written in YAML. */
function recordsOf(yaml: string, pops = POPS): readonly EndpointRecords[] | undefined {
  const pools = poolsWith(yaml);
  const { value, faults } = loadText(configWith({ pops, pools }));
  assert.ok(value !== null, JSON.stringify(faults));
  return value.state.pools[0]!.endpoints[0]!.records;
}

const txt = (yaml: string): readonly string[] =>
  recordsOf(`records: { TXT: ${yaml} }`)!.flatMap(({ data }) => data);

test("a text is taken literally, with blanks, semicolons, quotes and all letters", () => {
  assert.deepEqual(txt("v=spf1 include:example.org -all"), ['"v=spf1 include:example.org -all"']);
  assert.deepEqual(txt('"a=1; b=2"'), ['"a=1; b=2"']);
  assert.deepEqual(txt(`'say "hi" \\'`), ['"say \\"hi\\" \\\\"']);
  assert.deepEqual(txt("grüße"), ['"gr\\195\\188\\195\\159e"']);
  assert.deepEqual(txt('["2", "1", "2"]'), ['"1"', '"2"'], "each once, in order");
});

test("a text that begins with a quote is read as in a zone file", () => {
  assert.deepEqual(txt(`'"one" "two; three" \\052'`), ['"one" "two; three" "4"']);
});

test("a long text becomes as many strings as it takes", () => {
  const [long] = txt("x".repeat(600));
  assert.deepEqual(
    long!.split(" ").map((one) => one.length - 2),
    [255, 255, 90],
  );
});

test("names are complete, with or without a final dot, and types in any case", () => {
  const records = recordsOf(
    "records: { mx: [10 Mail.example.org, 20 mail.example.net.], srv: 0 1 5060 localhost., https: '1 . alpn=\"h3,h2\"', type65280: '\\# 1 ab' }",
  );
  assert.deepEqual(records, [
    { type: "HTTPS", data: ['1 . alpn="h3,h2"'] },
    { type: "MX", data: ["10 Mail.example.org.", "20 mail.example.net."] },
    { type: "SRV", data: ["0 1 5060 localhost."] },
    { type: "TYPE65280", data: ["\\# 1 ab"] },
  ]);
});

test("an endpoint has the records of its POP for the types of which it has none", () => {
  const pops = POPS.replace("8.6", "8.6, records: { TXT: fra, MX: 0 . }");
  assert.deepEqual(recordsOf("records: { TXT: own }", pops), [
    { type: "MX", data: ["0 ."] },
    { type: "TXT", data: ['"own"'] },
  ]);
  assert.deepEqual(recordsOf("weight: 1", pops)!.length, 2);
  assert.equal(recordsOf("weight: 1"), undefined);
});

/** What is said of `records`, in which the place of the fault is marked. */
function refusal(records: string): string {
  const pools = poolsWith(`records: { ${records} }`);
  return expectMarked(configWith({ pops: POPS, pools })).join("\n");
}

test("a wrong record is refused with its place and a reason", () => {
  assert.match(refusal("MX: <CONFIG_RECORD>mail.example.org"), /MX: /);
  assert.match(
    refusal("MX: [10 a.b, <CONFIG_RECORD>10 mail]"),
    /mail is not a complete name.* mail\./,
  );
  assert.match(
    refusal("SRV: <CONFIG_RECORD>0 0 80 192.0.2.1"),
    /192\.0\.2\.1 is an IP address, but the record needs/,
  );
  assert.match(refusal("HTTPS: <CONFIG_RECORD>1 . ipv4hint=auto"), /for zone files/);
  assert.match(refusal('CAA: <CONFIG_RECORD>"0 issue \\"a"'), /CAA: /);
  assert.match(refusal('MX: <CONFIG_RECORD>"10 a.b\\n20 c.d"'), /MX: /);
  assert.match(refusal(`TXT: <CONFIG_RECORD>${"x".repeat(8000)}`), /exceed the maximum/);
});

test("an unknown type, or one that has its own key, is refused", () => {
  assert.match(refusal("<CONFIG_RECORD>TXXT: a"), /not a record type.*TXT/);
  assert.match(refusal("<CONFIG_RECORD>SOA: a"), /cannot be steered/);
  assert.match(refusal("<CONFIG_RECORD>A: 192.0.2.1"), /write v4 instead/);
  assert.match(refusal("<CONFIG_RECORD>CNAME: a.b"), /write target instead/);
  assert.match(refusal("TXT: a, <CONFIG_RECORD>txt: b"), /listed twice/);
  const many = Array.from({ length: 64 }, (_, i) => `TYPE${1000 + i}: '\\# 0', `).join("");
  assert.match(refusal(`${many}<CONFIG_RECORD>TXT: a`), /more than 64 types/);
  assert.match(refusal("TXT: <CONFIG_TYPE>42"), /42, but must be a text; write it in quotes/);
  assert.match(
    refusal("TXT: hello, <CONFIG_RECORD>world"),
    /contains a comma, put the record in quotes/,
  );
});
