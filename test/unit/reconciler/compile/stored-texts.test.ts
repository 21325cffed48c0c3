// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { indexZone, iterateRRsets } from "../../../../src/dns/zone/owner-index.ts";
import { packZones } from "../../../../src/reconciler/compile/pack-zones.ts";
import { readStoredTexts } from "../../../../src/reconciler/compile/stored-texts.ts";
import { compileZone } from "../../../../src/reconciler/compile/zone.ts";
import { STORE_FILE } from "../../../../src/state/store/database.ts";
import {
  putFile,
  putSerial,
  writesOfNewZone,
  writesOfRemovedZone,
  zoneScope,
} from "../../../../src/state/store/zone-rows.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";
import { zoneValue } from "../../../support/table/tables.ts";
import { createStore } from "../../state/store/support.ts";

/** The records of zones without a file. */
const STORED: Readonly<Record<string, readonly string[]>> = {
  "usual.": ["@ MX 1 NS1", "@ MX 2 mail.x.", '*.a TXT "b c" ""', "_s._tcp SRV 0 0 1 ns1"],
  "rare-type.": ['@ HINFO "a" "b"'],
  "warned.": ["@ MX 1 mail.warned"],
  "escaped.": ["a\\ b A 192.0.2.1"],
  "many.": Array.from({ length: 300 }, (_, i) => `h${i} A 192.0.2.1`),
  "long.": [`@ TXT ${"x".repeat(40_000)}`],
  "cut-row.": [],
  "removed.": [],
};

function createZones(t: TestContext) {
  const { folder, commit } = createStore(t);
  const file = createFolder(t).write("zone", zoneText(9));
  for (const [apex, lines] of Object.entries(STORED)) {
    const zone = zoneValue(apex, zoneText(3, ...lines));
    commit(writesOfNewZone(apex, [...iterateRRsets(zone, indexZone(zone))]));
  }
  commit([putSerial(zoneScope("usual."), 0xfffffff0)]);
  const value = Uint8Array.of(0, 0, 0, 0, 9, 0, 4, 1);
  commit([{ kind: "put", scope: zoneScope("cut-row."), key: "r a.cut-row. 1", value }]);
  const scope = zoneScope("changed.");
  commit([putFile(scope, { digest: "other", serial: 1 }), putSerial(scope, 20)]);
  commit(writesOfRemovedZone("removed."));
  const apexes = [...Object.keys(STORED), "absent.", "changed.", "removed.", "plain."];
  const files = apexes.map((_, i) => (i < apexes.length - 3 ? "" : file));
  return { apexes, files, store: { stateFolder: folder } };
}

test("only zones with rows are listed, and only small, plain ones have a text", (t) => {
  const { store, apexes, files } = createZones(t);
  const found = readStoredTexts(store, apexes, files);
  assert.deepEqual(
    apexes.filter((_, i) => !found.has(i)),
    ["absent.", "plain."],
  );
  assert.deepEqual(
    apexes.filter((_, i) => found.get(i)),
    ["usual.", "rare-type.", "warned."],
  );
});

test("stored zones are packed with the same octets and basis as when compiled alone", (t) => {
  const job = createZones(t);
  const packed = packZones(job);
  assert.deepEqual(packed, packZones(job, null));
  const left = job.apexes.filter((apex, i) => {
    const file = job.files[i]!;
    const alone = { apex, file, isFromStore: file === "", steered: [], known: null };
    const { built, faults, basis, overridden } = compileZone({ ...alone, store: job.store });
    assert.deepEqual(packed.more.get(i), basis && { faults, basis, overridden }, apex);
    assert.equal(packed.at[i + 1]! > packed.at[i]!, built !== null, apex);
    return built === null;
  });
  assert.deepEqual(left, ["cut-row.", "removed.", "absent."]);
});

test("no zone is packed while the store is unreadable", (t) => {
  const { folder, write } = createFolder(t);
  const job = { apexes: ["a."], files: [write("zone", zoneText(1))] };
  writeFileSync(join(folder, STORE_FILE), "no database".repeat(100));
  const { at } = packZones({ ...job, store: { stateFolder: folder } });
  assert.equal(at[1], at[0]);
});
