// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkTakeover } from "../../../../../src/app/server/upgrade/takeover.ts";
import {
  packLastGood,
  writeLastGood,
} from "../../../../../src/reconciler/reload/last-good-packer.ts";
import { loadConfig } from "../../../../../src/state/config/load.ts";
import { writeFormat } from "../../../../../src/state/files/format.ts";
import { createFolder } from "../../../../support/control.ts";

test("a takeover is refused if the new program would serve less than the running one", (t) => {
  const { folder, write } = createFolder(t);
  const file = write("azimuth.yaml", "");
  const load = (text: string) => {
    write("azimuth.yaml", `node: { state: ${folder} }\n${text}\n`);
    return loadConfig(file, { defaultCountryFile: "" }).value;
  };
  const zones = "zones: { a.example: { file: a }, b.example: { file: b } }";
  writeFormat(folder);
  writeLastGood(folder, packLastGood(file, load(zones)!));
  const check = (loaded: ReturnType<typeof load>) => checkTakeover(file, loaded);
  check(load(zones));
  assert.throws(() => check(load(`${zones}\nzonse: {}`)), /has errors/);
  assert.throws(() => check(load("zones: {}")), /2 of 2 zones would be removed/);
  const keys = "keys: { edge: { algorithm: hmac-sha256, secretFile: gone } }";
  assert.throws(() => check(load(`${zones}\n${keys}`)), /gone: key edge/);

  const catalog = (row: string) =>
    load(`${zones}\nzoneDefaults: { allowQuery: [] }\ncatalogs: { c.example: ${row} }`);
  assert.throws(() => check(catalog("{}")), /covers private zones \(a.example., b.example.\)/);
  check(catalog("{ includePrivate: false }"));
  check(catalog("{ zones: [a.example] }"));
});
