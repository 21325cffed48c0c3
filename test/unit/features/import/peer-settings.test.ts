// SPDX-License-Identifier: Apache-2.0
/** TLS, client certificates, forwarded updates and ZONEMD of NSD, BIND and Knot. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { parse } from "yaml";
import { type ImportSource, importConfig } from "../../../../src/features/import/offline.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { createFolder } from "../../../support/control.ts";

const SECRET = "MTIzNDU2Nzg5MDEyMzQ1Njc4OTA=";
const OWN = { certificate: "/tls/own.pem", key: "/tls/own.key" };
const PEER = {
  addresses: ["192.0.2.2:853"],
  tls: { hostname: "peer.example", ca: "/tls/ca.pem", ...OWN },
};
const LISTENER = { ...OWN, clientCa: "/tls/ca.pem", listen: ["192.0.2.1:853"] };

/** Also checks that the result is a valid configuration. */
function convert(t: TestContext, source: ImportSource, text: string) {
  const { write } = createFolder(t);
  const { yaml, notes } = importConfig(source, write("old.conf", text));
  const { value, faults } = loadConfig(write("azimuth.yaml", yaml!), { defaultCountryFile: "" });
  assert.ok(value !== null, JSON.stringify(faults));

  const made = parse(yaml!);
  const listRemotes = (ids: readonly string[]) => ids.map((id) => made.remotes[id]);
  return { ...made, listRemotes, told: notes.map(({ text }) => text).join("\n") };
}

const NSD = `server:
  ip-address: 192.0.2.1
  ip-address: 192.0.2.1@853
  ip-address: 198.51.100.1@853
  tls-auth-port: 853
  tls-auth-xfr-only: yes
  tls-service-pem: /tls/own.pem
  tls-service-key: /tls/own.key
  tls-cert-bundle: /tls/ca.pem
tls-auth:
  name: peer
  auth-domain-name: peer.example
  client-cert: /tls/own.pem
  client-key: /tls/own.key
zone:
  name: a.example
  request-xfr: 192.0.2.2 NOKEY peer
  provide-xfr: 192.0.2.3 NOKEY peer
  provide-xfr: 192.0.2.4 NOKEY
  provide-xfr: 192.0.2.5 NOKEY unknown
`;

test("NSD: tls-auth is imported for both directions", (t) => {
  const { node, zones, listRemotes, told } = convert(t, "nsd", NSD);
  const { primaries, allowTransfer } = zones["a.example"];
  assert.deepEqual(listRemotes(primaries), [PEER]);
  assert.deepEqual(allowTransfer, [{ prefix: "192.0.2.3/32", certificate: "peer.example" }]);

  assert.deepEqual(node.tls, LISTENER);
  assert.match(told, /198\.51\.100\.1 port 853 is left out/, "it was closed to ordinary clients");
});

const BIND = `
tls own { cert-file "/tls/own.pem"; key-file "/tls/own.key"; ca-file "/tls/ca.pem"; };
tls peer { cert-file "/tls/own.pem"; key-file "/tls/own.key"; ca-file "/tls/ca.pem"; remote-hostname "peer.example"; };
primaries up { 192.0.2.2; };
options {
  listen-on tls own { 192.0.2.1; };
  listen-on { 192.0.2.1; };
  listen-on-v6 { none; };
  catalog-zones { zone "c.example" default-primaries { 192.0.2.9; }; };
};
zone "a.example" {
  type secondary;
  primaries { up tls peer; 192.0.2.7 tls ephemeral; };
  also-notify { 192.0.2.2 tls peer; };
  allow-transfer transport tls { any; };
  allow-update-forwarding { 192.0.2.0/24; };
};
zone "c.example" { type secondary; primaries { 192.0.2.9; }; allow-update-forwarding { any; }; };
`;

test("BIND: tls of servers and listeners, and allow-update-forwarding, are imported", (t) => {
  const { node, zones, listRemotes, told } = convert(t, "bind", BIND);
  const { primaries, notify, allowTransfer, allowUpdateForwarding } = zones["a.example"];
  assert.deepEqual([listRemotes(primaries), listRemotes(notify)], [[PEER], [PEER]]);
  assert.match(told, /192\.0\.2\.7 is left out: add tls/);

  assert.deepEqual(node.tls, LISTENER);
  assert.deepEqual(allowTransfer, [{ tls: true, certificate: "any" }]);

  assert.deepEqual(allowUpdateForwarding, ["192.0.2.0/24"]);
  assert.deepEqual(zones["c.example"].catalog.members.allowUpdateForwarding, []);
});

const KNOT = `server:
  listen: 192.0.2.1
  listen-tls: 192.0.2.1
  cert-file: /tls/own.pem
  key-file: /tls/own.key
  ca-file: /tls/ca.pem
key:
  - id: dhcp
    algorithm: hmac-sha256
    secret: ${SECRET}
remote:
  - id: peer
    address: 192.0.2.2
    tls: on
    cert-hostname: peer.example
  - id: plain
    address: 192.0.2.9
acl:
  - id: certified
    cert-hostname: [ ns2.example, ns3.example ]
    action: [ transfer, notify, update ]
  - id: updates
    key: dhcp
    action: update
  - id: limited
    address: 192.0.2.8
    action: update
    update-type: TXT
template:
  - id: member
    master: plain
  - id: checked
    master: plain
    zonemd-verify: on
zone:
  - domain: a.example
    master: [ plain, peer ]
    ddns-master: peer
    notify: peer
    acl: [ certified, updates, limited ]
    zonemd-verify: on
  - domain: b.example
    master: plain
    ddns-master: peer
    acl: updates
    zonemd-verify: on
    zonemd-generate: zonemd-sha512
  - domain: c.example
    master: plain
    acl: certified
    zonemd-verify: on
    catalog-role: interpret
    catalog-template: [ member, checked ]
  - domain: d.example
    zonemd-generate: zonemd-sha384
`;

test("Knot: tls and cert-hostname are imported", (t) => {
  const { node, zones, listRemotes } = convert(t, "knot", KNOT);
  const { notify, allowTransfer, allowNotify } = zones["a.example"];
  assert.deepEqual(listRemotes(notify), [PEER]);
  assert.deepEqual(node.tls, LISTENER);
  assert.deepEqual(allowTransfer, [{ certificate: "ns2.example" }, { certificate: "ns3.example" }]);
  assert.equal(allowNotify, undefined);
});

test("Knot: updates are forwarded to ddns-master, unless a limit would be lost", (t) => {
  const { zones, told } = convert(t, "knot", KNOT);
  assert.deepEqual(zones["a.example"].primaries, ["peer", "plain"]);
  assert.deepEqual(zones["a.example"].allowUpdateForwarding, [{ key: "dhcp" }]);
  assert.match(told, /acl limited is left out/);

  assert.equal(zones["b.example"].allowUpdateForwarding, undefined);
  assert.match(told, /b\.example: updates are refused/);
});

test("Knot: ZONEMD settings are imported for zones and for the members of a catalog", (t) => {
  const { zones, told } = convert(t, "knot", KNOT);
  const modes = ["a", "b", "d"].map((name) => zones[`${name}.example`].zonemd);
  assert.deepEqual(modes, ["verify", "both", "generate"]);
  assert.match(told, /zonemd-sha512 becomes SHA-384/);

  const { members, groups } = zones["c.example"].catalog;
  assert.deepEqual([members.zonemd, groups.checked.zonemd], ["off", "verify"]);
});
