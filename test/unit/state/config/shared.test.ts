// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { withoutNode } from "../../../../src/state/config/shared.ts";
import { formatRevisionStamp } from "../../../../src/state/revision/revision.ts";
import { createFolder } from "../../../support/control.ts";

const NODE = `node:
  name: ns1
  state: st
  cluster:
    servers: { ns1: "192.0.2.1:53" }
    certificate: a.pem
    key: b.pem
    ca: c.pem
`;
const options = { defaultCountryFile: "", served: true };
const SECRET = "keys: { k: { algorithm: hmac-sha256, secretFile: k.secret } }\n";
const SHARED = `zones: { a.example: { file: zones/a } }\nzoneFolders: [more]\n${SECRET}`;

test("the latest revision is in force, with files of its own and of the machine", (t) => {
  const { folder, write } = createFolder(t);
  const file = write("azimuth.yaml", `${NODE}zones: { own.example: { file: own } }\n`);
  const zones = () => loadConfig(file, options).value?.state.zones.map((zone) => zone.file);
  assert.deepEqual(zones(), [`${folder}/own`], "its own sections, as long as there is no revision");

  const shared = `${folder}/st/cluster/config`;
  write("st/cluster/config/azimuth.yaml", SHARED);
  write("st/cluster/config/zones/a", "");
  write("st/cluster/config/more/b.example.zone", "");
  write("st/cluster/loaded", formatRevisionStamp(1, "files"));
  const { value, faults } = loadConfig(file, options);
  assert.deepEqual(zones(), [`${shared}/zones/a`, `${shared}/more/b.example.zone`]);
  assert.equal(value?.state.keys[0]?.secretFile, `${folder}/k.secret`);
  assert.equal(value.node.name, "ns1");
  assert.deepEqual(
    faults.map(({ key }) => key),
    ["CONFIG_SHARED"],
  );
  assert.equal(value.placeOf(["zones"]).file, `${shared}/azimuth.yaml`);
  assert.equal(value.placeOf(["node", "name"]).file, file);

  const before = value.digest;
  write("st/cluster/loaded", formatRevisionStamp(2, "other files"));
  write("azimuth.yaml", NODE);
  const next = loadConfig(file, options);
  assert.notEqual(next.value?.digest, before);
  assert.deepEqual(next.faults, []);

  write("azimuth.yaml", `${NODE}zones: {}\n`);
  assert.deepEqual(loadConfig(file, options).faults, [], "what init has written does not count");
});

test("a new server of a cluster serves nothing until there is a revision", (t) => {
  const { write } = createFolder(t);
  const { value, faults } = loadConfig(write("azimuth.yaml", NODE), options);
  assert.deepEqual([value?.state.zones, faults], [[], []]);
});

test("the node section is cut out, whatever surrounds it", () => {
  const pops = "# places\npops: {}\n";
  assert.equal(withoutNode(`${NODE}\n${pops}`), pops);
  assert.equal(withoutNode(`${pops}${NODE}`), pops);
  assert.equal(withoutNode(`${pops}node: { name: a }\nzones: {}\n`), `${pops}zones: {}\n`);
  assert.equal(withoutNode(pops), pops);
});
