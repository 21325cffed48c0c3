// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOTHING_NOTED, writeNote } from "../../../../src/features/databases/files.ts";
import { createDatabases, nextPollAt } from "../../../../src/features/databases/service.ts";
import type { LastGood } from "../../../../src/runtime/threads/messages.ts";
import { createFolder } from "../../../support/control.ts";

const HOUR = 3_600_000;

test("D2, D3: the next poll follows the interval with jitter, and backs off after failures", () => {
  const at = (failures: number, part = 0, lookedAt = HOUR) =>
    (nextPollAt({ everyMs: 24 * HOUR }, { failures, lookedAt }, part) - lookedAt) / HOUR;
  assert.equal(at(0, 0, 0), 0);
  assert.deepEqual([at(0), at(0, 1)], [24, 18]);
  assert.deepEqual(
    [1, 2, 3, 20].map((failures) => at(failures)),
    [1 / 12, 1 / 6, 1 / 3, 24],
  );
});

test("status and metrics show the result of the last poll", (t) => {
  const { folder, write } = createFolder(t);
  const file = `${folder}/country.mmdb`;
  const other = write("other.mmdb", "none");
  const now = 1_700_000_100_000;
  const databases = createDatabases({
    configFile: "",
    entry: new URL("file:///none"),
    name: "ns1",
    now: () => now,
    log: { info: () => {}, error: () => {} },
    transitions: { record: () => {} },
  });
  const row = {
    url: "",
    checksumUrl: "",
    user: "",
    secretFile: "",
    ca: "",
    everyMs: 1,
    movedMax: 1,
  };
  const wanted = [
    { ...row, id: "country", file },
    { ...row, id: "other", file: other },
  ];
  const maps = [{ cityFile: "", countryFile: file, asnFile: "" }];
  databases.configured({ node: { databases: wanted }, state: { maps } } as unknown as LastGood);
  writeNote(file, { ...NOTHING_NOTED, state: "refused", detail: "too much" });
  writeNote(other, { ...NOTHING_NOTED, error: "status 503", failures: 3 });
  databases.tick();
  assert.deepEqual(databases.warnings(), [
    "a new version of database country was refused: too much",
    "database other could not be updated: status 503",
  ]);
  const samples = databases.metrics().map(({ name, samples }) => [name, ...samples]);
  assert.deepEqual(samples, [
    ["azimuth_database_age_seconds", { labels: { file }, value: 100 }],
    [
      "azimuth_database_update_failures",
      { labels: { database: "country" }, value: 0 },
      { labels: { database: "other" }, value: 3 },
    ],
    [
      "azimuth_database_refused",
      { labels: { database: "country" }, value: 1 },
      { labels: { database: "other" }, value: 0 },
    ],
  ]);
});
