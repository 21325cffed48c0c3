// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { changeDatabase, listDatabases } from "../../../../src/features/databases/offline.ts";
import { createFolder } from "../../../support/control.ts";

test("the commands know which databases the configuration keeps updated", async (t) => {
  const { write } = createFolder(t);
  const rows = "country: { file: country.mmdb }, city: { file: city.mmdb }";
  const config = write("azimuth.yaml", `zones: {}\nnode: { databases: { ${rows} } }\n`);
  const found = await listDatabases(config);
  assert.ok(!("error" in found));
  assert.deepEqual(
    found.map(({ id, builtAt, state }) => [id, builtAt?.slice(0, 4), state]),
    [
      ["country", "2023", "none"],
      ["city", undefined, "none"],
    ],
  );
  const request = { action: "rollback", force: false, dryRun: false } as const;
  assert.deepEqual(await changeDatabase(config, { ...request, id: "town" }), {
    error: "there is no database town: node.databases has country, city",
  });
  const [none] = [await changeDatabase(config, { ...request, id: "city" })];
  assert.equal("detail" in none! && none.detail, "there is no previous version");
  const file = write("new.mmdb", "text");
  const put = await changeDatabase(config, { ...request, action: "put", id: "city", file });
  assert.match("detail" in put ? put.detail : "", /^it is not a MaxMind database/);
  assert.ok("error" in (await listDatabases(write("broken.yaml", "zones: ["))));
});

test("neither a geofeed nor the built-in database is reported as missing before its first download", async (t) => {
  const { write } = createFolder(t);
  write("cloud.csv", "44.0.0.0/24,DE\n");
  const rows = "builtin: {}, cloud: { file: cloud.csv }, gone: { file: gone.csv }";
  const text = `zones: {}\nnode: { state: state, databases: { ${rows} } }\n`;
  const found = await listDatabases(write("azimuth.yaml", text));
  assert.deepEqual(
    found.map(({ builtAt }) => builtAt !== null),
    [true, true, false],
  );
});

test("a geofeed that a map would refuse does not replace the one in use", async (t) => {
  const { write } = createFolder(t);
  const feed = "44.0.0.0/24,DE\n44.0.1.0/24,FR\n44.0.2.0/24,US\n";
  write("cloud.csv", feed);
  const config = write(
    "azimuth.yaml",
    "zones: {}\nnode: { databases: { cloud: { file: cloud.csv } } }",
  );
  const put = async (text: string) => {
    const request = { action: "put", id: "cloud", force: true, dryRun: false } as const;
    return (await changeDatabase(config, { ...request, file: write("new", text) })).detail;
  };
  assert.match(await put(feed.slice(0, 20)), /seems to be truncated/);
  assert.match(await put(feed + "<p>Not found</p>\n".repeat(5)), /most of its lines/);
});
