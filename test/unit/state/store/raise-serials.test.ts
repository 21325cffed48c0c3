// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { raiseSerials } from "../../../../src/state/store/raise-serials.ts";
import {
  putFile,
  putSerial,
  readZoneHead,
  zoneScope,
} from "../../../../src/state/store/zone-rows.ts";
import { createStore } from "./support.ts";

test("a serial rises and never falls, and the file of a zone with rows stays", (t) => {
  const { folder, reader, commit } = createStore(t);
  const [own, file] = ["own", "given"].map((digest) => ({ digest, serial: 1 }));
  for (const [apex, serial] of [
    ["low.", 5],
    ["high.", 50],
  ] as const) {
    commit([putFile(zoneScope(apex), own!), putSerial(zoneScope(apex), serial)]);
  }
  const apexes = ["low.", "high.", "new."];
  raiseSerials(
    folder,
    apexes.map((apex) => ({ apex, serial: 20, file: file! })),
  );
  const heads = apexes.map((apex) => readZoneHead(reader, zoneScope(apex)));
  const found = heads.map((head) => `${head.serial} ${head.file?.digest}`);
  assert.deepEqual(found, ["20 own", "50 own", "20 given"]);
});
