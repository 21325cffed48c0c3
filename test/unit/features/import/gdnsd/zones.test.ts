// SPDX-License-Identifier: Apache-2.0
/** Each file of gdnsd's folder is a zone that is named after it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { convertGdnsd } from "../../../../support/migration/gdnsd.ts";

const ZONE = "$TTL 60\n@ SOA ns1 mail 1 2 3 4 5\n@ NS ns1\nns1 A 127.0.0.1\n";

test("file names become zone names, and folders, hidden files and invalid names are skipped", (t) => {
  const { made, notes } = convertGdnsd(t, "", "", {
    "zones/Example.ORG.": ZONE,
    "zones/0@26.2.0.192.in-addr.arpa": ZONE,
    "zones/.hidden": "nothing",
    "zones/inc/part": "nothing",
    "zones/a.EXAMPLE": ZONE,
    [`zones/${"x".repeat(64)}`]: ZONE,
  });
  assert.deepEqual(Object.keys(made.zones).sort(), [
    "0/26.2.0.192.in-addr.arpa",
    "a.example",
    "example.org",
  ]);
  assert.match(made.zones["example.org"].file, /\/zones\/Example\.ORG\.$/);
  assert.equal(notes.length, 2);
  assert.match(notes.join(), /there is another file for a\.example/);
  assert.match(notes.join(), /its name is not that of a zone/);
  assert.deepEqual(Object.keys(convertGdnsd(t, "", "", { "zones/ROOT_ZONE": ZONE }).made.zones), [
    ".",
    "a.example",
  ]);
});

test("owners are relative where that is unambiguous, and rewritten zones get new files", (t) => {
  const config = "plugins => { multifo => { r => 192.0.2.1 } }";
  const names = ["@", "www", "*", "x.corp", "example"].map((name) => `${name} DYNA multifo!r\n`);
  const { made, zones } = convertGdnsd(t, config, names.join(""));
  assert.deepEqual(Object.keys(made.zones["a.example"].steer), [
    "@",
    "www",
    "*",
    "x.corp.a.example.",
    "example",
  ]);
  assert.match(made.zones["a.example"].file, /\/new\/a\.example$/);
  assert.match(
    zones["new/a.example"]!,
    /^; azimuth import [\da-f]{16}\n; From ".*\/zones\/a\.example"\./,
  );
});

test("a folder without zones is reported", (t) => {
  const { notes } = convertGdnsd(t, "", "", { "zones/a.example": ZONE });
  assert.deepEqual(notes, []);
});
