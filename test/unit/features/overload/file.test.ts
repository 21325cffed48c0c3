// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  REGULARS_FILE_NAME,
  readRegularsFile,
  writeRegularsFile,
} from "../../../../src/features/overload/file.ts";
import { listCoveredNetworks } from "../../../../src/features/overload/networks.ts";
import { createFolder } from "../../../support/control.ts";

test("networks are read as written; invalid rows are left out and reported", async (t) => {
  const { folder, write } = createFolder(t);
  assert.deepEqual(readRegularsFile(folder), { rows: [], problem: null, isDamaged: false });
  const rows = ["192.0.2.0/24", "2001:db8:1::/48"].map(
    (text, i) => [listCoveredNetworks(text, 1)[0]!, { activeSecs: 3600, idleSecs: i / 4 }] as const,
  );
  await writeRegularsFile(folder, rows);
  assert.deepEqual(readRegularsFile(folder).rows, rows);
  const good = { network: "192.0.2.0/24", activeSecs: 3600, idleSecs: 0 };
  const bad = [null, { ...good, network: "::/0" }, { ...good, idleSecs: -1 }];
  write(REGULARS_FILE_NAME, JSON.stringify({ networks: [good, ...bad] }));
  const read = readRegularsFile(folder);
  assert.deepEqual(read.rows, rows.slice(0, 1));
  assert.match(read.problem!, /^3 of 4 rows are not valid/);
});
