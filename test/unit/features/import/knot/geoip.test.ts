// SPDX-License-Identifier: Apache-2.0
/** What mod-geoip has beyond the cases that test/slow/migration/import-steering.test.ts compares with Knot. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { checkImportReport } from "../../../../../src/features/import/check.ts";
import { importConfig } from "../../../../../src/features/import/offline.ts";
import { createFolder } from "../../../../support/control.ts";

async function convert(t: TestContext, views: string, records = "", more = "") {
  const { write, folder } = createFolder(t);
  write(
    "example.org.zone",
    `$TTL 60\n@ SOA ns1 mail 1 2 3 4 5\n@ NS ns1\nns1 A 192.0.2.53\n${records}`,
  );
  const conf = `server:\n  listen: 127.0.0.1@53\nremote:\n  - id: far\n    address: 192.0.2.9
mod-geoip:\n  - id: m\n    config-file: ${write("views", views)}
zone:\n  - domain: example.org\n    storage: ${folder}\n    module: mod-geoip/m\n${more}`;
  const {
    yaml,
    notes,
    errors = [],
  } = await checkImportReport(
    importConfig("knot", write("knot.conf", conf), `${folder}/new`),
    "knot",
    { zonesFolder: `${folder}/new` },
  );
  assert.deepEqual(errors, []);
  const made = yaml === null ? null : parse(yaml);
  return { made, notes: notes.map(({ line, text, effect }) => `${line} ${effect?.kind} ${text}`) };
}

const OFFICE = "www.example.org:\r\n  - net: 10.0.0.0/8\r\n";

test("clients are placed by their resolver unless Knot takes client subnets", async (t) => {
  const { made, notes } = await convert(
    t,
    `${OFFICE}    A: 192.0.2.1\nother.example:\n  - net: ::/0\n    A: 192.0.2.2`,
  );
  assert.deepEqual(Object.keys(made.policies), ["www"]);
  assert.equal(made.policies.www.client, "resolver");
  assert.match(
    notes.join(),
    /^2 approximated www.example.org: clients without a view get NXDOMAIN/,
  );
});

test("a CNAME for some clients becomes the addresses of its target", async (t) => {
  const { made, notes } = await convert(
    t,
    `${OFFICE}    CNAME: ns1.example.org.`,
    "www A 192.0.2.1",
  );
  assert.equal(
    made.pools[made.policies.www.match["net/10.0.0.0-8"]].endpoints["192.0.2.53"].v4,
    "192.0.2.53",
  );
  assert.match(notes.join(), /approximated .* cannot be a CNAME for some clients only/);
});

test("a name under a wildcard keeps the wildcard's records", async (t) => {
  const { made } = await convert(t, `${OFFICE}    A: 192.0.2.1`, "* A 192.0.2.7\n* TXT all");
  assert.deepEqual(Object.keys(made.pools.www.endpoints), ["192.0.2.7"]);
  assert.match(
    readFileSync(made.zones["example.org"].file, "utf8"),
    /^www.example.org. 60 IN TXT "all"/m,
  );
});

test("the views of a secondary zone are lost, and a damaged file is refused with its line", async (t) => {
  const secondary = await convert(t, `${OFFICE}    A: 192.0.2.1`, "", "    master: far");
  assert.match(secondary.notes.join(), /^2 lost the views of www.example.org are left out/);
  for (const line of ["    A: 192.0.", "    A: [ 192.0.2.1", "    A:", "  - geo: DE", "    B: 1"]) {
    const { made, notes } = await convert(t, OFFICE + line);
    assert.deepEqual([made, notes.length, notes[0]![0]], [null, 1, "3"]);
  }
});
