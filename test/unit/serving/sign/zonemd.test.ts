// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { zoneOfRRsets } from "../../../../src/dns/zone/records.ts";
import { verifyZonemd } from "../../../../src/dns/zone/zonemd.ts";
import { DIGEST_ONLY_SPEC } from "../../../../src/serving/sign/windows.ts";
import { readZoneRRsets } from "../../../../src/serving/table/zone-records.ts";
import {
  ALL_KINDS,
  DAY,
  hostLines,
  keysOf,
  linesOf,
  NOW,
  type SignedTable,
  signedTable,
  sourceWith,
  specWith,
} from "../../../support/dnssec/signed-table.ts";

const STALE = `@ 300 ZONEMD 1 1 1 ${"00".repeat(48)}\n`;

function findMismatch(table: SignedTable): string | null {
  const { views, header } = table.inForce()!;
  return verifyZonemd(zoneOfRRsets(header.apex, readZoneRRsets(views, header)), createHash);
}

const SPECS = {
  unsigned: DIGEST_ONLY_SPEC,
  NSEC: specWith({ denial: "nsec" }),
  NSEC3: specWith({ denial: "nsec3" }),
};

for (const [kind, spec] of Object.entries(SPECS)) {
  test(`${kind}: the digest is right after an edit and after a renewal`, () => {
    const table = signedTable(undefined, 1 << 23);
    const text = ALL_KINDS + hostLines(600) + STALE;
    const steps = [
      { source: sourceWith(text) },
      { source: sourceWith(`${text}new 300 A 192.0.2.1\n`, [], 2) },
      { nowSecs: NOW + 5 * DAY },
    ];
    for (const step of steps) {
      assert.deepEqual(keysOf(table.sign({ ...step, spec, wantsZonemd: true })), []);
      assert.equal(findMismatch(table), null);
    }
  });
}

test("a signed zone gets a higher serial with its digest, and lists it in the chain", () => {
  const table = signedTable();
  table.sign({ source: sourceWith("") });
  const { serial } = table.inForce()!.header;

  table.sign({ wantsZonemd: true });
  assert.equal(table.inForce()!.header.serial, serial + 1);
  assert.match(linesOf(table, "NSEC").find((line) => line.startsWith("@"))!, /ZONEMD/);
});

test("a steered zone gets a warning, and loses the digest of its file", () => {
  const table = signedTable();
  const source = sourceWith(STALE, [["www.example.org.", "A", "policy"]]);
  const result = table.sign({ source, spec: DIGEST_ONLY_SPEC, wantsZonemd: true });
  assert.deepEqual([keysOf(result), linesOf(table, "ZONEMD")], [["ZONEMD_NOT_MADE"], []]);
});
