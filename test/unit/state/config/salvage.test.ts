// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listenText } from "../../../../src/state/config/listen.ts";
import { readNode, salvageNode } from "../../../../src/state/config/salvage.ts";
import { createFolder } from "../../../support/control.ts";

const MACHINE = { hostName: "host", cpuCount: 2 };

test("the readable part of the node section is kept, and no other address is substituted", (t) => {
  const { folder, write } = createFolder(t);
  const read = (text: string) => salvageNode(write("azimuth.yaml", text), MACHINE);
  const listenIn = (text: string) => read(text)?.listen.map(listenText) ?? null;
  const node = "node:\n  state: kept\n  listen:\n  - 192.0.2.1:53\n";
  const at = ["192.0.2.1:53"];

  assert.equal(read(`${node}zonse: [\n`)?.stateFolder, `${folder}/kept`);
  assert.deepEqual(listenIn(`${node}zonse: [\n`), at);
  assert.deepEqual(listenIn(`zones: {a: [}\n${node}`), at);
  // The error is in the section itself: of syntax, of a value, of a name.
  assert.deepEqual(listenIn(`${node}  tls: {\n`), at);
  assert.deepEqual(listenIn(`${node}  workers: many\n  lgo: {}\n`), at);
  assert.deepEqual(listenIn("node: { listen: ['192.0.2.1:53', localhost] }\n"), at);
  // Certificate and key belong together.
  assert.deepEqual(listenIn(`${node}  tls: { listen: ['*:853'] }\n`), at);

  assert.equal(read("node: { listen: [localhost] }\n"), null);
  assert.equal(read("node: { lisetn: ['192.0.2.1:53'] }\n"), null);
  assert.equal(read("node:\n  listen: [192.0.2.1:53\n  state: kept\n"), null);
  assert.equal(read(""), null);
  assert.equal(salvageNode(`${folder}/none`, MACHINE), null);
  // The file is whole, and has no address: the default is meant.
  assert.equal(listenIn("node: { state: kept }\nzonse: {}\n")?.length, 2);
});

test("an error in section node is reported with its line and column", (t) => {
  const file = createFolder(t).write("azimuth.yaml", "zones: {}\nnode:\n  state: [kept]\n");
  assert.match(String(readNode(file, MACHINE)), /azimuth\.yaml:3:10: /);
});
