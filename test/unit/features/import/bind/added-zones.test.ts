// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { importBind } from "../../../../../src/features/import/bind/convert.ts";

test("zones of rndc addzone are imported, or named as lost", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-added-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const write = (name, text) => writeFileSync(join(folder, name), text);
  const read = (file) => ({ text: readFileSync(file, "utf8") });
  const convert = () => importBind(join(folder, "named.conf"), read);
  const kinds = () =>
    convert().notes.flatMap(({ text, effect }) => (/addzone/.test(text) ? [effect?.kind] : []));
  const zone = (apex) => `zone "${apex}" { type secondary; primaries { 192.0.2.1; }; };\n`;
  write("named.conf", `options { allow-new-zones yes; };\n${zone("a.example")}`);
  assert.deepEqual(kinds(), [undefined]);
  write("_default.nzd", "");
  assert.deepEqual(kinds(), ["lost"]);
  write("_default.nzf", `# New zone file for view: _default\n${zone("b.example")}`);
  assert.deepEqual(kinds(), []);
  assert.match(convert().yaml, /a\.example:.*b\.example:/s);
  write("named.conf", zone("a.example"));
  assert.doesNotMatch(convert().yaml, /b\.example/);
});
