// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listenText } from "../../../../../src/state/config/listen.ts";
import { loadConfigText } from "../../../../../src/state/config/load.ts";

const FILES = "certificate: a.pem, key: b.pem, ca: c.pem";
const NS1 = 'follow: { ns1: "192.0.2.1:5301" }';

function load(cluster: string) {
  const text = `node: { name: edge1, cluster: { ${cluster} } }\nzones: {}\n`;
  const { value, faults } = loadConfigText("/etc/a.yaml", Buffer.from(text), {
    defaultCountryFile: "",
  });
  const found = value?.node.cluster ?? null;
  const follows = found !== null && "follow" in found ? found : null;
  return { follows, keys: faults.map(({ key }) => key) };
}

test("a server follows others by name, with certificates of this machine", () => {
  const relays = 'relays: { edge2: "[::1]:5301" }, listen: "127.0.0.1:5302"';
  const { follows, keys } = load(`${NS1}, ${relays}, ${FILES}`);
  assert.deepEqual(keys, []);
  const texts = [...follows!.follow, ...follows!.relays].map(
    ({ name, address }) => `${name} ${listenText(address)}`,
  );
  assert.deepEqual(texts, ["ns1 192.0.2.1:5301", "edge2 [::1]:5301"]);
  assert.equal(listenText(follows!.listen!), "127.0.0.1:5302");
  assert.equal(follows!.files.key, "/etc/b.pem");
  assert.equal(load(`${NS1}, ${FILES}`).follows!.listen, null);
});

test("incomplete follow settings are an error, and so is being both a member and a follower", () => {
  assert.deepEqual(load(NS1).keys, ["CONFIG_KEY_MISSING"]);
  assert.deepEqual(load(`follow: { ns1: "*:5301" }, ${FILES}`).keys, ["CONFIG_LISTEN"]);
  assert.deepEqual(load(`follow: { edge1: "192.0.2.1:1" }, ${FILES}`).keys, ["CONFIG_REFERENCE"]);
  const both = `${NS1}, servers: { edge1: "192.0.2.9:1" }, ${FILES}`;
  assert.deepEqual(load(both).keys, ["CONFIG_VALUE"]);
  // Nobody would sign what they pass on.
  assert.deepEqual(load('relays: { edge2: "192.0.2.2:1" }').keys, ["CONFIG_VALUE"]);
});

test("options without effect on a follower, and its own address among the relays, are reported", () => {
  assert.deepEqual(load(`${NS1}, speaksFor: [EU], ${FILES}`).keys, ["CONFIG_NO_EFFECT"]);
  const relay = (address: string, listen: string) =>
    load(`${NS1}, relays: { edge2: "${address}" }, listen: "${listen}", ${FILES}`).keys;
  assert.deepEqual(relay("10.1.0.1:5301", "10.1.0.1:5301"), ["CONFIG_REFERENCE"]);
  assert.deepEqual(relay("[::1]:5301", "*:5301"), ["CONFIG_REFERENCE"]);
  assert.deepEqual(relay("10.1.0.1:5301", "10.1.0.1:5302"), []);
  assert.deepEqual(relay("10.1.0.2:5301", "*:5301"), []);
  const relays = 'relays: { edge2: "10.1.0.2:1", edge3: "[::ffff:10.1.0.2]:1" }';
  assert.deepEqual(load(`${NS1}, ${relays}, ${FILES}`).keys, ["CONFIG_REFERENCE"]);
});

test("the file of a machine in a cluster needs no zones, also if it has an error", () => {
  const text = 'node: { name: edge1, cluster: { follow: ["192.0.2.1:5301"] } }';
  const { faults } = loadConfigText("/etc/a.yaml", Buffer.from(text), { defaultCountryFile: "" });
  assert.deepEqual(
    faults.map(({ key }) => key),
    ["CONFIG_TYPE"],
  );
});
