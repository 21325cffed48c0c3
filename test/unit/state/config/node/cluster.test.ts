// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listenText } from "../../../../../src/state/config/listen.ts";
import { loadConfigText } from "../../../../../src/state/config/load.ts";

const FILES = "certificate: a.pem, key: b.pem, ca: c.pem";

function load(cluster: string) {
  const text = `node: { name: ns1, cluster: { ${cluster} } }\nzones: {}\n`;
  const { value, faults } = loadConfigText("/etc/a.yaml", Buffer.from(text), {
    defaultCountryFile: "",
  });
  const found = value?.node.cluster ?? null;
  const etcd = found !== null && "etcd" in found ? found.etcd : null;
  const own = found !== null && "servers" in found ? found : null;
  return { cluster: own, etcd, keys: faults.map(({ key }) => key) };
}

test("a cluster has an address for each server, and files of this machine", () => {
  const { cluster } = load(`servers: { ns1: "192.0.2.1:53", ns2: "[::1]:54" }, ${FILES}`);
  assert.deepEqual(
    cluster?.servers.map(({ name, address }) => `${name} ${listenText(address)}`),
    ["ns1 192.0.2.1:53", "ns2 [::1]:54"],
  );
  assert.equal(listenText(cluster.listen), "192.0.2.1:53");
  assert.deepEqual(cluster.files, {
    certificate: "/etc/a.pem",
    key: "/etc/b.pem",
    ca: "/etc/c.pem",
  });
  const elsewhere = load(`servers: { ns1: "192.0.2.1:53" }, listen: "*:99", ${FILES}`);
  assert.equal(listenText(elsewhere.cluster!.listen), "[::]:99");
});

test("without servers there is no cluster, and an incomplete cluster section is an error", () => {
  assert.deepEqual(load("profile: wan"), { cluster: null, etcd: null, keys: [] });
  assert.deepEqual(load(FILES).keys, ["CONFIG_KEY_MISSING"]);
  assert.deepEqual(load('servers: { ns1: "192.0.2.1:53" }').keys, ["CONFIG_KEY_MISSING"]);
  assert.deepEqual(load(`servers: { ns2: "192.0.2.1:53" }, ${FILES}`).keys, ["CONFIG_REFERENCE"]);
  assert.deepEqual(load(`servers: { ns1: "*:53" }, ${FILES}`).keys, ["CONFIG_LISTEN"]);
  const twice = 'servers: { ns1: "192.0.2.1:53", ns2: "192.0.2.1:53" }';
  assert.deepEqual(load(`${twice}, ${FILES}`).keys, ["CONFIG_REFERENCE"]);
  const others = 'servers: { ns1: "192.0.2.1:53", ns2: "192.0.2.2:53", ns3: "192.0.2.2:53" }';
  assert.deepEqual(load(`${others}, ${FILES}`).keys, ["CONFIG_REFERENCE"]);
});

test("an etcd needs only its endpoints", () => {
  const at = 'endpoints: ["https://192.0.2.1:2379/"]';
  const nothing = { ca: "", certificate: "", key: "", user: "", passwordFile: "" };
  assert.deepEqual(load(`etcd: { ${at} }`).etcd, {
    endpoints: ["https://192.0.2.1:2379"],
    prefix: "/azimuth",
    ...nothing,
  });
  const { etcd } = load(`etcd: { ${at}, prefix: /dns/, user: a, passwordFile: pw }`);
  assert.deepEqual([etcd?.prefix, etcd?.passwordFile], ["/dns", "/etc/pw"]);
  assert.deepEqual(load(`etcd: { ${at}, user: a }`).keys, ["CONFIG_KEY_MISSING"]);
  assert.deepEqual(load(`etcd: { ${at}, key: a }`).keys, ["CONFIG_KEY_MISSING"]);
  assert.deepEqual(load("etcd: { user: a, passwordFile: pw }").keys, ["CONFIG_KEY_MISSING"]);
  const both = `servers: { ns1: "192.0.2.1:53" }, etcd: { ${at} }`;
  assert.deepEqual(load(both).keys, ["CONFIG_VALUE"]);
});

test("a server speaks for all regions, or for listed regions that exist", () => {
  const servers = `servers: { ns1: "192.0.2.1:53" }, ${FILES}`;
  assert.equal(load(servers).cluster?.speaksFor, undefined);
  const { cluster, keys } = load(`${servers}, speaksFor: [EU, NA/US]`);
  assert.deepEqual([cluster?.speaksFor, keys], [["EU", "NA/US"], []]);
  assert.deepEqual(load(`${servers}, speaksFor: [EU, DE]`).keys, ["CONFIG_LOCATION"]);
  assert.deepEqual(load(`${servers}, speaksFor: []`).cluster, null);
  const own = load(`${servers}, speaksFor: [EU], verdicts: own`);
  assert.deepEqual(own.keys, ["CONFIG_KEYS_EXCLUSIVE"]);
  assert.deepEqual(load("speaksFor: [EU]").keys, ["CONFIG_KEY_MISSING"]);
});

test("servers may have host names, and such a server listens on all addresses", () => {
  const { cluster } = load(`servers: { ns1: "NS1.example.net:53", ns2: "ns2.:54" }, ${FILES}`);
  assert.deepEqual(
    cluster?.servers.map(({ address }) => listenText(address)),
    ["ns1.example.net:53", "ns2.:54"],
  );
  assert.equal(listenText(cluster.listen), "[::]:53");
  const beside = (text: string) => load(`servers: { ns1: "a:53", ns2: "${text}" }, ${FILES}`).keys;
  assert.deepEqual(beside("b:53"), []);
  assert.deepEqual(beside("A:53"), ["CONFIG_REFERENCE"]);
  for (const wrong of ["b", "b:0", "b:65536", "a b:53", "a..b:53", "192.0.2.300:53", "10.1:53"]) {
    assert.deepEqual(beside(wrong), ["CONFIG_LISTEN"], wrong);
  }
  assert.deepEqual(load(`servers: { ns1: "a:53" }, listen: "a:53", ${FILES}`).keys, [
    "CONFIG_LISTEN",
  ]);
});
