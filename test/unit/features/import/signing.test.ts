// SPDX-License-Identifier: Apache-2.0
/** The settings with which BIND and Knot sign. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { importConfig } from "../../../../src/features/import/offline.ts";
import { createFolder } from "../../../support/control.ts";
import { convert } from "../../../support/migration/import-settings.ts";

test("the policies of BIND are inherited, converted, and make no key", (t) => {
  const { zones, signing, told } = convert(
    t,
    "bind",
    `
options { directory "/var/my bind"; dnssec-policy Own; notify no; allow-transfer { none; }; };
dnssec-policy "Own" {
  keys { ksk lifetime P1Y algorithm 8; zsk key-directory lifetime 4w2d algorithm 8; };
  nsec3param optout yes; signatures-validity P1W; signatures-refresh P5DT12H; dnskey-ttl PT10M; purge-keys 0;
};
zone a.example { type primary; file "/a"; key-directory "keys"; inline-signing yes; };
zone b.example { type primary; file "/b"; dnssec-policy none; inline-signing yes; };
zone c.example { type secondary; primaries { 192.0.2.1; }; dnssec-policy none; auto-dnssec maintain; };`,
  );
  assert.deepEqual(
    Object.values(zones).map(({ dnssec }) => dnssec),
    ["from-own", undefined, "from-bind"],
  );
  assert.deepEqual(signing, {
    "from-own": {
      imported: true,
      denial: "nsec3",
      validityDays: 7,
      renewDays: 1.5,
      zskDays: 30,
      kskDays: 365,
      dnskeyTtlSecs: 600,
      marginSecs: 3900,
    },
    "from-bind": { imported: true },
  });
  assert.match(told.join("\n"), /purge-keys is not mapped\n.*optout is not mapped/);
  assert.match(
    told.join("\n"),
    /import a.example '\/var\/my bind\/keys' --from 127.0.0.1:53 --offline/,
  );
});

test("the policies of Knot are converted with its defaults, and no signer is overlooked", (t) => {
  const { zones, signing, told } = convert(
    t,
    "knot",
    `
database:
  storage: /k
remote:
  - id: up
    address: 192.0.2.1@5300
submission:
  - id: up
    parent: up
policy:
  - id: one
    single-type-signing: on
    ksk-lifetime: 90d
    ksk-submission: up
    nsec3: on
    offline-ksk: on
template:
  - id: default
    dnssec-signing: on
zone:
  - domain: a.example
  - domain: b.example
    dnssec-policy: one
  - domain: c.example
    dnssec-signing: off
  - domain: d.example
    dnssec-signing: off
    module: mod-onlinesign
`,
  );
  assert.deepEqual(
    Object.values(zones).map(({ dnssec }) => signing[dnssec]),
    [
      { imported: true, zskDays: 30 },
      { imported: true, denial: "nsec3", kskDays: 90, parents: ["192.0.2.1:5300"] },
      undefined,
      { imported: true },
    ],
  );
  assert.match(
    told.join("\n"),
    /import a.example \/k\/keys\/keys --from.*\n.*offline-ksk is not mapped/,
  );
});

test("a signed file is replaced by a copy with only the operator's records", (t) => {
  const { write } = createFolder(t);
  const kept = ["a.example. 60 IN SOA n. h. 7 1 1 1 1", "sub.a.example. 60 IN DS 1 13 99 aa"];
  const made = [
    "@ DNSKEY 257 3 13 AQAB",
    "@ NSEC @ SOA",
    "@ RRSIG SOA 13 2 60 2 1 1 @ AQAB",
    "@ TYPE65534 \\# 1 00",
  ];
  const file = write("signed", `${[...kept, ...made].join("\n")}\n`);
  const config = write(
    "knot.conf",
    `zone:\n  - domain: a.example\n    file: ${file}\n    dnssec-signing: on\n`,
  );
  const { yaml, written } = importConfig("knot", config, `${file}-copies`);
  assert.ok(yaml!.includes(`file: ${written![0]}`));
  assert.deepEqual(readFileSync(written![0]!, "utf8").trimEnd().split("\n").slice(1), kept);
});
