// SPDX-License-Identifier: Apache-2.0
/**
 * BIND's `update-policy` and Knot's rules for updates are imported, and the same UPDATEs get the same
 * verdicts from them and from Azimuth.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { type TestContext, test } from "node:test";
import { composeMessage, composeQuery } from "../../../src/dns/protocol/compose.ts";
import { Opcode, Rcode, rcodeText } from "../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { signRequest } from "../../../src/dns/protocol/tsig.ts";
import { tsigCrypto } from "../../../src/runtime/net/tsig.ts";
import { createSite, type Site, zoneText } from "../../support/daemon.ts";
import { framed, openStream, parse } from "../../support/daemon-client.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { axfr, bothServe, startImported } from "../../support/migration/imported.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";
import { DAEMONS, missing } from "../../support/peers/primaries.ts";
import { freePort } from "../../support/ports.ts";
import { recordOf } from "../../support/zones/transfers.ts";

const SECRET = Buffer.alloc(32, 5);
const BASE64 = SECRET.toString("base64");
const KEYS = ["acme", "dhcp", "admin", "idle", "a.hosts.example.org", "b.hosts.example.org"];
const NAMES = [
  ...["@", "www", "_acme-challenge", "x._acme-challenge", "dyn", "a.dyn", "b.a.dyn", "*.dyn"],
  ...["printer.dyn", "hosts", "a.hosts", "x.a.hosts", "b.hosts", "x.b.hosts"],
];

/** Prerequisites and changes, with names relative to the zone. */
type Update = readonly [readonly string[], readonly string[]];

/** Each leaves something for the next one to be judged by. */
function updatesOf(name: string): readonly Update[] {
  const txt = `${name} 60 TXT "x"`;
  const changes = [
    [txt],
    [`${name} 0 ANY *`],
    [`${name} 60 A 192.0.2.7`],
    [`${name} 60 MX 10 mail.example.net.`],
    [`${name} 0 NONE MX 10 mail.example.net.`],
    [`${name} 0 ANY AAAA`],
    [`${name} 0 NONE NS ns.example.net.`],
  ];
  return [
    ...changes.map((one): Update => [[], one]),
    [["www 0 ANY SRV"], [txt]],
    [["@ 0 ANY SOA"], [txt]],
  ];
}

const OTHERS: readonly Update[] = [
  [["@ 0 ANY SOA"], []],
  [["@ 0 NONE *"], []],
  [[], ['_acme-challenge 60 TXT "both"', "@ 60 AAAA ::1"]],
];

function namedConf({ folder }: Site, port: number): string {
  return `${KEYS.map((name) => `key ${name} { algorithm hmac-sha256; secret "${BASE64}"; };`).join("\n")}
options {
  directory "${folder}"; pid-file "${folder}/named.pid"; session-keyfile "${folder}/session.key";
  listen-on port ${port} { 127.0.0.1; }; listen-on-v6 { none; };
  recursion no; dnssec-validation no; notify no; check-names primary ignore;
  allow-transfer { 127.0.0.1; };
};
controls { };
zone "example.org" {
  type primary; file "zone";
  update-policy {
    grant acme name _acme-challenge.example.org. TXT;
    deny dhcp name printer.dyn.example.org A;
    grant dhcp wildcard *.dyn.example.org. A AAAA TXT;
    grant dhcp name *.dyn.example.org. MX;
    grant dhcp subdomain hosts.example.org. TXT;
    grant *.hosts.example.org. self . A TXT;
    grant a.hosts.example.org. selfwild . ANY;
    grant b.hosts.example.org. selfsub .;
    deny admin subdomain a.dyn.example.org. ANY;
    deny * zonesub MX;
    grant admin zonesub;
    grant admin name hosts.example.org. NS;
  };
};
`;
}

function knotConf({ folder }: Site, port: number): string {
  const rules = [
    "key: acme; update-type: TXT; update-owner: name; update-owner-name: _acme-challenge; update-owner-match: equal",
    "key: dhcp; deny: on; update-type: A; update-owner: name; update-owner-name: printer.dyn.example.org.",
    "key: dhcp; update-type: [ A, AAAA, TXT ]; update-owner: name; update-owner-name: [ dyn, hosts ]; update-owner-match: sub",
    "key: [ a.hosts.example.org, b.hosts.example.org ]; update-owner: key; update-owner-match: equal",
    "key: a.hosts.example.org; update-owner: key; update-type: TXT",
    "deny: on; update-owner: name; update-owner-name: a.dyn",
    "key: admin; address: 127.0.0.0/8; update-owner: zone; update-owner-match: sub",
  ];
  const lines = (items: string): string => `  - ${items.replaceAll("; ", "\n    ")}\n`;
  const acls = rules.map((rule, i) => lines(`id: r${i}; action: update; ${rule}`));
  return `server:
  listen: 127.0.0.1@${port}
  rundir: ${folder}
database:
  storage: ${folder}
key:
${KEYS.map((name) => lines(`id: ${name}; algorithm: hmac-sha256; secret: ${BASE64}`)).join("")}
acl:
${lines("id: all; address: 127.0.0.1; action: transfer")}${acls.join("")}
zone:
${lines(`domain: example.org; storage: ${folder}; file: zone; zonefile-sync: -1; acl: [ all, ${rules.map((_, i) => `r${i}`)} ]`)}`;
}

async function send(port: number, name: string, [before, changes]: Update): Promise<string> {
  const empty = parse(composeQuery({ name: "example.org.", type: "SOA", opcode: Opcode.UPDATE }));
  const [answers, authorities] = [before.map(recordOf), changes.map(recordOf)];
  const key = { name: nameFromText(name)!, algorithm: "hmac-sha256", secret: SECRET } as const;
  const message = composeMessage({ ...empty, answers, authorities });
  const { octets } = signRequest(message, key, Math.floor(Date.now() / 1000), tsigCrypto);
  const stream = await openStream({ host: "127.0.0.1", port });
  stream.socket.write(framed(octets));
  const [reply] = await stream.got(1);
  stream.socket.destroy();
  // Knot refuses with NOTAUTH.
  return rcodeText(reply!.rcode === Rcode.NOTAUTH ? Rcode.REFUSED : reply!.rcode);
}

/** They change nothing: the names have no records, and any denial of Knot matches an empty update. */
const ONLY_KNOT_REFUSES = [
  'acme [[],["a.dyn 0 ANY *"]]: REFUSED, NOERROR',
  'acme [[],["b.a.dyn 0 ANY *"]]: REFUSED, NOERROR',
  'dhcp [[],["a.dyn 0 ANY *"]]: REFUSED, NOERROR',
  'dhcp [[],["b.a.dyn 0 ANY *"]]: REFUSED, NOERROR',
  'dhcp [["@ 0 ANY SOA"],[]]: REFUSED, NOERROR',
  'dhcp [["@ 0 NONE *"],[]]: REFUSED, YXDOMAIN',
  'admin [["@ 0 ANY SOA"],[]]: REFUSED, NOERROR',
  'admin [["@ 0 NONE *"],[]]: REFUSED, YXDOMAIN',
];

async function compare(t: TestContext, kind: "bind" | "knot"): Promise<void> {
  const site = createSite(t, { zones: {} });
  const port = await freePort();
  site.write("zone", zoneText(1, "www A 192.0.2.1", "printer.dyn A 192.0.2.2"));
  site.write("peer.conf", (kind === "bind" ? namedConf : knotConf)(site, port));
  const { name, flags } = DAEMONS[kind];
  const child = spawn(findDaemon(name)!, [...flags, site.path("peer.conf")], { stdio: "ignore" });
  site.atEnd(() => stopDaemon(child));
  const { v4, notes } = await startImported(site, kind, site.path("peer.conf"));
  const journal = "its file may lack updates that the journal has: run knotc -f zone-flush first";
  assert.doesNotMatch(notes.replaceAll(journal, ""), /update|left out/);
  await bothServe(v4, port, ["example.org"]);

  const differences: string[] = [];
  const counts = new Map<string, number>();
  for (const key of KEYS) {
    // BIND tests prerequisites for any key that it knows; Azimuth only for those that may update.
    for (const update of [...NAMES.flatMap(updatesOf), ...(key === "idle" ? [] : OTHERS)]) {
      const [theirs, ours] = [await send(port, key, update), await send(v4.port, key, update)];
      counts.set(theirs, (counts.get(theirs) ?? 0) + 1);
      if (theirs !== ours) differences.push(`${key} ${JSON.stringify(update)}: ${theirs}, ${ours}`);
    }
  }
  t.diagnostic(JSON.stringify(Object.fromEntries(counts)));
  assert.deepEqual(differences, kind === "knot" ? ONLY_KNOT_REFUSES : []);
  for (const rcode of ["NOERROR", "REFUSED", "NXRRSET"]) assert.ok(counts.get(rcode)! > 10, rcode);
  const records = (at: number) => axfr(at, "example.org").filter((line) => !/ soa /.test(line));
  assert.deepEqual(records(v4.port), records(port));
}

for (const kind of ["bind", "knot"] as const) {
  const skip = missing(kind) || (findDaemon("dig") === null && "no dig here");
  test(
    `the imported rules of ${kind} accept and refuse the same updates as the original`,
    { skip: skip || (kind === "knot" && skipUnlessLong) },
    (t) => compare(t, kind),
  );
}
