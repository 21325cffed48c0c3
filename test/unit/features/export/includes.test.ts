// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { Type } from "../../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../../src/dns/protocol/names.ts";
import { rrsetToLines } from "../../../../src/dns/zone/master.ts";
import { indexZone, iterateRRsets } from "../../../../src/dns/zone/owner-index.ts";
import { scanZone } from "../../../../src/dns/zone/scan.ts";
import { keepIncludes } from "../../../../src/features/export/includes.ts";
import { createFolder } from "../../../support/control.ts";

const HEAD = "$TTL 60\n@ SOA ns.invalid. a 1 60 60 600 60\n";
const [SPF, MAIL] = ['@ TXT "v=spf1 -all"\n', "mx.sub A 192.0.2.1\n"];

/** `served` has the records of the zone beside its SOA. */
function keep(t, served: string, exportPath = "zones/a") {
  const { folder, write } = createFolder(t);
  write("zones/a", `${HEAD}$INCLUDE spf.inc\n$ORIGIN sub\n$INCLUDE ../mail.inc ; ours\n`);
  write("zones/spf.inc", SPF);
  write("mail.inc", "mx A 192.0.2.1\n");

  const { value } = scanZone(Buffer.from(HEAD + served), { apex: nameFromText("a.")!, file: "" });
  const rrsets = [...iterateRRsets(value, indexZone(value))];
  const soa = rrsets.find(({ type }) => type === Type.SOA)!;
  const place = { folder, path: "zones/a", exportPath, isZoneFile: () => false };
  const kept = keepIncludes(place, soa, rrsets);
  const own = kept.rrsets.filter((rrset) => rrset !== soa).map(rrsetToLines);
  return { ...kept, own: own.join("") };
}

test("includes stay with their origins, and the zone keeps only its other records", (t) => {
  const { directives, own, texts, inlined } = keep(t, `${SPF}${MAIL}@ TXT added\n`);
  assert.equal(
    directives,
    "$TTL 60\n$INCLUDE spf.inc\n$ORIGIN sub\n$INCLUDE ../mail.inc ; ours\n$ORIGIN a.\n",
  );
  assert.equal(own, 'a. 60 IN TXT "added"\n');
  assert.deepEqual([[...texts.keys()], inlined], [["zones/spf.inc", "mail.inc"], []]);
});

test("only an include whose records were changed is written into the zone", (t) => {
  for (const changed of ["", "@ TXT other\n", SPF.replace("@", "@ 30")]) {
    const { directives, inlined } = keep(t, changed + MAIL);
    assert.deepEqual([directives.match(/\w+\.inc/g), inlined], [["mail.inc"], ["spf.inc"]]);
  }
  assert.equal(keep(t, "").directives, "");
});

test("a zone that gets another path still finds its includes", (t) => {
  assert.match(keep(t, SPF + MAIL, "moved/a").directives, /^\$INCLUDE "\.\.\/zones\/spf\.inc"$/m);
});
