// SPDX-License-Identifier: Apache-2.0
/** Verification of ZONEMD in zone files. The digests come from ldns-signzone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";

/** With mixed case, a duplicate, glue, a wildcard, the octets 0 and 1 in labels, and a ZONEMD below the apex. */
const RECORDS = `$ORIGIN t.
$TTL 60
@ SOA NS.t. Host.t. 7 3600 600 86400 60
@ NS NS
z\\001 TXT "one"
z\\000 TXT "zero"
a.z TXT "child"
Z TXT "b"
z TXT "a" "longer"
z TXT "b"
ns A 192.0.2.1
* MX 10 Mail.Example.
sub NS ns.sub
ns.sub A 192.0.2.2
below ZONEMD 1 1 1 ${"ab".repeat(48)}
`;
const SHA384 =
  "8642550585d15c2f9be9adb7b17708ffd99546b992decaef5312fd751cb7ccb13a31022df92c428256678c5783fedddb";
const SHA512 =
  "2202bfa23d79b70e3c9733731c9f192f942a159bfc563219736917296228d61bebfc789461bdfd0a59aab4225fcb735afeddaa63024080b1563562dae1303b65";

function findMismatch(text: string): string | undefined {
  const job = { apex: "t.", file: "zone", steered: [], known: null, verifiesZonemd: true };
  const { built, faults } = compileZone({ ...job, octets: new TextEncoder().encode(text) });
  const found = faults.find(({ key }) => key === "ZONEMD_MISMATCH");
  assert.equal(built === null, found !== undefined);
  return found?.detail;
}

const withDigests = (...rdatas: readonly string[]): string =>
  RECORDS + rdatas.map((rdata) => `@ ZONEMD ${rdata}\n`).join("");

test("one matching digest is enough", () => {
  assert.equal(findMismatch(withDigests(`7 1 1 ${SHA384}`)), undefined);
  assert.equal(findMismatch(withDigests(`7 1 2 ${SHA512}`)), undefined);
  const others = [`7 1 1 ${"00".repeat(48)}`, `7 240 1 ${SHA384}`];
  assert.equal(findMismatch(withDigests(...others, `7 1 2 ${SHA512}`)), undefined);
});

test("a changed address, TTL or glue record is noticed", () => {
  const text = withDigests(`7 1 1 ${SHA384}`);
  for (const [from, to] of [
    ["192.0.2.1", "192.0.2.9"],
    ["ns A", "ns 61 A"],
    ["192.0.2.2", "192.0.2.9"],
  ] as const) {
    assert.match(findMismatch(text.replace(from, to))!, /do not match/);
  }
});

test("a missing, outdated, unsupported or ambiguous digest refuses the zone", () => {
  assert.match(findMismatch(RECORDS)!, /no ZONEMD/);
  assert.match(findMismatch(withDigests(`6 1 1 ${SHA384}`))!, /for serial 6/);
  assert.match(findMismatch(withDigests(`7 1 240 ${SHA384}`))!, /SHA-384 or SHA-512/);
  const twice = withDigests(`7 1 1 ${SHA384}`, `7 1 1 ${"00".repeat(48)}`);
  assert.match(findMismatch(twice)!, /same scheme/);
});
