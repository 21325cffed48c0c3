// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { rdataToText } from "../../../../src/dns/protocol/rdata.ts";
import { readVariantBlock } from "../../../../src/serving/sign/steered.ts";
import { computePolicyVersion } from "../../../../src/serving/sign/variants.ts";
import { zoneNode } from "../../../../src/serving/table/zone-records.ts";
import {
  APEX,
  keysOf,
  linesOf,
  type SignedTable,
  signedTable,
  sourceWith,
  specWith,
} from "../../../support/dnssec/signed-table.ts";
import { name } from "../../../support/table/tables.ts";
import { numbered, stateOf } from "./offered.ts";

const WWW = [[`www.${APEX}`, "A AAAA", "policy"]] as const;
const dual = (count: number) => stateOf(numbered(count, (i) => ({ v6: `2001:db8::${i + 1}` })));

function block(table: SignedTable, owner: string, type: number) {
  const { views, header } = table.inForce()!;
  return readVariantBlock(zoneNode(views, header, name(`${owner}.${APEX}`)), type)!;
}

test("the chain lists steered types, and the NODATA record of each lacks only that one", () => {
  const table = signedTable();
  table.sign({ source: sourceWith("www 60 TXT a\n", WWW), states: [dual(3)] });
  assert.equal(linesOf(table, "NSEC")[1], "www 120 @ A TXT AAAA RRSIG NSEC");
  const nodata = (type: number) => rdataToText(Type.NSEC, block(table, "www", type).nodata!.rdata);
  assert.deepEqual(
    [nodata(Type.A), nodata(Type.AAAA)],
    [`${APEX} TXT AAAA RRSIG NSEC`, `${APEX} A TXT RRSIG NSEC`],
  );
  assert.equal(table.facts().variants, 2 * (3 + 1));
  table.sign({ states: [stateOf(numbered(3))] });
  assert.equal(linesOf(table, "NSEC")[1], "www 120 @ A TXT RRSIG NSEC", "no endpoint has IPv6");
});

test("the chain lists both families of pools with sources or host names", () => {
  const empty = stateOf([]);
  const discovered = { ...empty, pools: [{ ...empty.pools[0]!, discover: ["source"] }] };
  for (const state of [discovered, stateOf(numbered(1, () => ({ v4: null, host: "a.test." })))]) {
    const table = signedTable();
    table.sign({ source: sourceWith("", WWW), states: [state] });
    assert.equal(linesOf(table, "NSEC")[1], "www 120 @ A AAAA RRSIG NSEC");
    table.sign({ states: [state], isFlattened: true });
    assert.match(linesOf(table, "NSEC")[1]!, / @ RRSIG NSEC$/);
  }
});

test("N3: the link of a name without endpoints has the short TTL, also with a new successor", () => {
  for (const denial of ["nsec", "nsec3"] as const) {
    const table = signedTable();
    const shortLinks = (endpoints: number, names: number): number => {
      const text = Array.from({ length: names }, (_, i) => `x${i} 60 TXT a\n`).join("");
      const states = [stateOf(numbered(endpoints), { negativeTtlSecs: 7 })];
      table.sign({
        source: sourceWith(text, WWW),
        spec: specWith({ denial }),
        states,
        isFlattened: true,
      });
      return linesOf(table, denial.toUpperCase()).filter((line) => /^\S+ 7 /.test(line)).length;
    };
    assert.deepEqual(
      [shortLinks(1, 0), shortLinks(0, 0), shortLinks(0, 20), shortLinks(1, 20)],
      [0, 1, 1, 0],
    );
  }
});

test("a changed pool signs only its new variants, and leaves the serial alone", () => {
  const table = signedTable();
  const [before, after] = [dual(3), dual(4)];
  const { serial } = table.sign({ source: sourceWith("", WWW), states: [before] }).value!;
  assert.equal(table.sign({ states: [before, after] }).value!.serial, serial);
  assert.equal(table.signed, 2);
  const versions = [before, after].map((state) => computePolicyVersion(state, "policy"));
  assert.deepEqual(table.facts().versions, { policy: versions.toSorted() });
  table.sign({ states: [before] });
  assert.equal(table.signed, 0);
  assert.equal(block(table, "www", Type.A).count, 3);
});

test("hints are signed again when the addresses of their target change", () => {
  const table = signedTable();
  const hints = "a 60 HTTPS 1 www ipv4hint=auto ipv6hint=auto\nb 60 HTTPS 1 host ipv4hint=auto\n";
  const sign = (last: number) =>
    table.sign({
      source: sourceWith(`${hints}host 60 A 192.0.2.${last}\n`, WWW),
      states: [dual(2)],
    });
  sign(1);
  assert.equal(block(table, "a", Type.HTTPS).count, 3 * 2 + 1);
  sign(2);
  assert.equal(table.signed, 2);
  const sent = Uint8Array.of(0, 1, ...name(`host.${APEX}`), 0, 4, 0, 4, 192, 0, 2, 2);
  assert.notEqual(block(table, "b", Type.HTTPS).signaturesOf([sent]), null);
});

test("too many variants are refused before any is signed, but the zone in force is still renewed", () => {
  const table = signedTable();
  table.sign({ source: sourceWith("", WWW), states: [dual(4)], variantsMax: 10 });
  const result = table.sign({ states: [dual(5)], variantsMax: 10 });
  assert.deepEqual([keysOf(result), table.signed], [["DNSSEC_BUDGET"], 0]);
  assert.match(result.faults[0]!.detail, /needs 12 signatures, 12 of them for www/);
  assert.deepEqual(keysOf(table.sign({ states: [dual(4)], variantsMax: 1, nowSecs: 2e9 })), []);
  assert.ok(table.signed > 10);
});
