// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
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
  // The database has changed since the file was made.
  utimesSync(join(folder, "_default.nzf"), 1, 1);
  assert.deepEqual(kinds(), ["lost"]);
  write("_default.nzf", zone("b.example"));
  write("named.conf", zone("a.example"));
  assert.doesNotMatch(convert().yaml, /b\.example/);
});

test("the added zones of a view with capitals are found by its hash", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-added-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "named.conf");
  const read = (path) => ({ text: readFileSync(path, "utf8") });
  writeFileSync(
    file,
    `view Inside { match-clients { 10.0.0.0/8; }; allow-new-zones yes; new-zones-directory "new"; };
     view all { };`,
  );
  writeFileSync(
    join(folder, "123a3ebc57e39958.nzf"),
    'zone "b.example" { type secondary; primaries { 192.0.2.1; }; };',
  );
  assert.match(importBind(file, read, undefined, "Inside").yaml, /b\.example:/);
  const lost = importBind(file, read).notes.filter(({ effect }) => effect?.kind === "lost");
  assert.deepEqual(
    lost.map(({ text }) => text),
    ["zone b.example of the view Inside is left out"],
  );
});
