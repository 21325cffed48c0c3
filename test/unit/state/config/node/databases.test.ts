// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadText } from "../../../../support/marked-config.ts";

const load = (databases: unknown) =>
  loadText(`zones: {}\nnode: { databases: ${JSON.stringify(databases)} }`);
const URL = "https://vendor.example/city?key={secret}";

test("databases are listed by name, with absolute paths and daily updates", () => {
  const [city] = load({ city: { file: "c.mmdb", url: URL, secretFile: "key" } }).value!.node
    .databases!;
  assert.deepEqual([city!.id, city!.everyMs, city!.movedMax], ["city", 86_400_000, 0.1]);
  assert.match(`${city!.file} ${city!.secretFile}`, /^\/.*\/c\.mmdb \/.*\/key$/);
});

test("a secret needs a secret file, and two databases cannot share a file", () => {
  const keysOf = (databases: unknown) => load(databases).faults.map(({ key }) => key);
  assert.deepEqual(keysOf({ city: { file: "c.mmdb", url: URL } }), ["CONFIG_KEY_MISSING"]);
  const user = { file: "c.mmdb", url: "https://vendor.example/", user: "42" };
  assert.deepEqual(keysOf({ city: user }), ["CONFIG_KEY_MISSING"]);
  const twice = { a: { file: "c.mmdb" }, b: { file: "./c.mmdb" } };
  assert.deepEqual(keysOf(twice), ["CONFIG_VALUE"]);
});
