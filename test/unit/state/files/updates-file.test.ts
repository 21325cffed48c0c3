// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import fs, { mkdirSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import {
  createUpdatesFinder,
  findJournals,
  updatesPath,
} from "../../../../src/state/files/updates-file.ts";
import { createFolder } from "../../../support/control.ts";
import { wantedZone } from "../../../support/zones/transfer-thread.ts";

test("a journal is found by its zone, and the zone by its journal", (t) => {
  const { folder } = createFolder(t);
  assert.equal(createUpdatesFinder(folder)(wantedZone("example.org.")), null);
  mkdirSync(join(folder, "updates"));
  const apexes = [
    "example.org.",
    "0/25.2.0.192.in-addr.arpa.",
    ".",
    `${"a".repeat(60)}.`.repeat(4),
  ];
  const paths = apexes.map((apex) => updatesPath(folder, apex));
  for (const path of [...paths, `${paths[0]}.new`]) writeFileSync(path, "");
  assert.equal(createUpdatesFinder(folder)(wantedZone("example.org.")), paths[0]);
  assert.equal(createUpdatesFinder(folder)(wantedZone("example.org.", { primaries: ["p"] })), null);
  assert.equal(createUpdatesFinder(folder)(wantedZone("example.net.")), null);
  const found = findJournals(folder);
  assert.equal(found.size, 4);
  assert.deepEqual(
    paths.map((path) => found.get(path)),
    [...apexes.slice(0, 3), null],
  );
});

test("a zone keeps its journal while the server lacks descriptors", (t) => {
  const { folder } = createFolder(t);
  mkdirSync(join(folder, "updates"));
  const findAfter = (code: string) => {
    const failing = t.mock.method(fs, "readdirSync", () => {
      throw Object.assign(new Error("it failed"), { code });
    });
    syncBuiltinESMExports();
    try {
      return createUpdatesFinder(folder)(wantedZone("example.org."));
    } finally {
      failing.mock.restore();
      syncBuiltinESMExports();
    }
  };
  assert.equal(findAfter("EMFILE"), updatesPath(folder, "example.org."));
  assert.equal(findAfter("ENOTDIR"), null);
});
