// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { estimateDirectiveOutput } from "../../../../src/dns/zone/ahead.ts";
import { findSizeFault, scanZone } from "../../../../src/dns/zone/scan.ts";

const octets = (text: string) => new TextEncoder().encode(text);

test("directives are counted only at the beginning of a line", () => {
  const text = `$TTL 300
$GENERATE 0-9 a$ A 192.0.2.1
$generate 0-10/5 b$ A 192.0.2.1
$GENERATE nonsense b$ A 192.0.2.1
$INCLUDE "big" x.example.
$INCLUDE none
a TXT "$GENERATE 0-65535" ; $INCLUDE big
`;
  const sizes = (path: string) => (path === "big" ? 1000 : 0);
  assert.deepEqual(estimateDirectiveOutput(octets(text), sizes), {
    records: 13,
    generatedOctets: 208,
    octets: 1000,
  });
});

test("reading stops when a zone exceeds its size, and a $GENERATE that cannot fit is not begun", () => {
  const apex = nameFromText("a.example.")!;
  const scan = (text: string) =>
    scanZone(octets(`$TTL 300\n${text}`), { apex, file: "f", sizeMax: 4096 });
  const lines = Array.from({ length: 1000 }, (_, i) => `h${i} A 192.0.2.1\n`).join("");
  for (const [text, least] of [
    [lines, 50],
    ["$GENERATE 0-65535 h$ A 192.0.2.1\n", 0],
  ] as const) {
    const { value, faults } = scan(text);
    assert.deepEqual(
      faults.map((one) => one.key),
      ["ZONE_TOO_LARGE"],
    );
    assert.ok(value.recordCount >= least && value.recordCount < 4096 / 24);
  }
});

test("the first record of a $GENERATE shows that the rest cannot fit", () => {
  const options = { apex: nameFromText("a.example.")!, file: "f", sizeMax: 1_000_000 };
  // Each step makes 255 octets from 8 characters.
  const generate = (steps: number) => `$GENERATE 1-${steps} h$ 5 TXT \${0,255}\n`;
  const { value, faults } = scanZone(octets(generate(10_000)), options);
  assert.deepEqual([value.recordCount, faults.map(({ key }) => key)], [1, ["ZONE_TOO_LARGE"]]);

  assert.equal(findSizeFault(octets(generate(1000).repeat(3)), options), null);
  assert.equal(findSizeFault(octets(generate(1000).repeat(5)), options)?.place.line, 4);
  const sample = scanZone(octets(generate(1000).repeat(3)), { ...options, isSample: true });
  assert.equal(sample.value.recordCount, 3);
});
