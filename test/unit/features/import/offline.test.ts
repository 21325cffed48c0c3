// SPDX-License-Identifier: Apache-2.0
/** `azimuth import` reads files of this machine, and regular ones only. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { importConfig } from "../../../../src/features/import/offline.ts";
import { createFolder } from "../../../support/control.ts";

test("each source is read by its own importer", (t) => {
  const { write, folder } = createFolder(t);
  const bind = importConfig("bind", write("a", 'zone z.example { type primary; file "z"; };'));
  assert.match(bind.yaml!, new RegExp(`file: ${folder}/z`));
  const nsd = importConfig("nsd", write("b", "zone: name: z.example zonefile: /z"));
  assert.match(nsd.yaml!, /file: \/z/);
  const gdnsd = importConfig("gdnsd", write("c", "options => { dns_port => 5353 }"));
  assert.match(gdnsd.yaml!, /"\*:5353"/);
  for (const from of ["bind", "gdnsd", "nsd"] as const) {
    for (const file of [folder, "/dev/zero", `${folder}/none`]) {
      const { yaml, notes } = importConfig(from, file);
      assert.equal(yaml, null, file);
      assert.equal(notes.length, 1, file);
    }
  }
});

test("texts in UTF-16 are read", (t) => {
  const { write } = createFolder(t);
  const text = "zone: name: z.example zonefile: /z";
  const { yaml } = importConfig("nsd", write("a", Buffer.from(`\ufeff${text}`, "utf16le")));
  assert.match(yaml!, /file: \/z/);
});

test("a new zone file has the octets of the old one, and an edited one is not replaced", (t) => {
  const { write, folder } = createFolder(t);
  const config = write("config", "plugins => { null => {} }");
  const zone = "$TTL 60\n@ SOA a b 1 2 3 4 5\n@ NS a\nn DYNA null\nt TXT Z\u00fcrich\n";
  write("zones/a.example", Buffer.from(zone, "latin1"));
  const { written } = importConfig("gdnsd", config, `${folder}/new`);
  assert.deepEqual(written, [`${folder}/new/a.example`]);
  assert.match(readFileSync(written![0]!, "latin1"), /t TXT Z\\252rich\n/);
  write("new/a.example", "mine");
  const { yaml, notes } = importConfig("gdnsd", config, `${folder}/new`);
  assert.equal(yaml, null);
  assert.match(notes.at(-1)!.text, /move it, or choose another folder with --zones/);
});
