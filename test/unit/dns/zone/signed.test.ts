// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { hashOfLabel } from "../../../../src/dns/protocol/hash-label.ts";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText, nameToText } from "../../../../src/dns/protocol/names.ts";
import { indexZone, ownerName } from "../../../../src/dns/zone/owner-index.ts";
import { coveredType } from "../../../../src/dns/zone/records.ts";
import { scanZone } from "../../../../src/dns/zone/scan.ts";
import {
  findDenialForm,
  findSignatureRange,
  ownerOfHash,
  withoutNsec3,
} from "../../../../src/dns/zone/signed.ts";
import { hashText, signUnsoundly } from "../../../support/dnssec/unsound-sign.ts";

const apex = nameFromText("example.org.")!;
const PLAIN = "$TTL 300\n@ SOA ns1 h 1 7200 1800 259200 120\n@ NS ns1\nns1 A 192.0.2.53\n";

function read(text: string) {
  const { value, faults } = scanZone(new TextEncoder().encode(text), { apex, file: "zone" });
  assert.deepEqual(faults, []);
  return { zone: value, index: indexZone(value) };
}

test("the denial form is none, NSEC or NSEC3, and an NSEC3PARAM takes precedence", () => {
  const form = (text: string) => {
    const { zone, index } = read(text);
    return findDenialForm(zone, index);
  };
  assert.equal(form(PLAIN), null);
  assert.equal(form(signUnsoundly("example.org.", PLAIN))?.kind, "nsec");
  const hashed = signUnsoundly("example.org.", PLAIN, { nsec3: true, salt: "ab", iterations: 2 });
  assert.deepEqual(form(hashed), { kind: "nsec3", iterations: 2, salt: Uint8Array.of(0xab) });
  const both = `${hashed}@ 120 NSEC ns1 SOA NS\n`;
  assert.equal(form(both)?.kind, "nsec3");
  // RFC 5155 §4.1.2: flags make it no statement; another algorithm is none of ours.
  assert.equal(form(both.replace(/NSEC3PARAM 1 0/, "NSEC3PARAM 1 1"))?.kind, "nsec");
  assert.equal(form(both.replace(/NSEC3PARAM 1 0/, "NSEC3PARAM 2 0"))?.kind, "nsec");
});

test("signatures are found by the type that they cover", () => {
  const { zone, index } = read(signUnsoundly("example.org.", PLAIN));
  for (const type of [Type.NS, Type.SOA, Type.NSEC, Type.DNSKEY]) {
    const owner = index.find(apex, 0, apex.length);
    const [from, to] = findSignatureRange(zone, index, owner, type);
    assert.equal(to - from, 1);
    assert.equal(coveredType(zone, index.order[from]!), type);
  }
  assert.deepEqual(
    findSignatureRange(zone, index, index.find(apex, 0, apex.length), Type.A).map((i) => i > 0),
    [true, true],
    "an empty run in its place",
  );
});

test("removing the chain also removes the names that only it owned", () => {
  const { zone } = read(signUnsoundly("example.org.", PLAIN, { nsec3: true }));
  const rest = withoutNsec3(zone);
  const names = Array.from({ length: rest.index.ownerCount }, (_, owner) =>
    nameToText(ownerName(rest.zone, rest.index, owner)),
  );
  assert.deepEqual(names.sort(), ["example.org.", "ns1.example.org."]);
});

test("a hash converts to its owner name and back (RFC 5155 appendix A)", () => {
  const salt = Buffer.from("aabbccdd", "hex");
  const label = hashText(nameFromText("example.")!, salt, 12);
  assert.equal(label, "0p9mhaveqvm6t7vbl5lop2u3t2rp3tom");
  const owner = nameFromText(`${label}.example.org.`)!;
  const hash = hashOfLabel(owner, 0)!;
  assert.deepEqual(ownerOfHash(hash, 0, apex), owner);
  assert.equal(hashOfLabel(nameFromText(`${"w".repeat(32)}.example.org.`)!, 0), null);
  assert.equal(hashOfLabel(nameFromText("short.example.org.")!, 0), null);
});
