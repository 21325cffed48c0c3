// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { askCluster, collectSharedFiles } from "../../../src/cluster/client.ts";
import { createFolder } from "../../support/control.ts";

test("the shared files are the configuration without node, and each zone file with its includes", (t) => {
  const { write } = createFolder(t);
  const zones = "zones: { a.example: { file: zones/a } }\nzoneFolders: [{ folder: more }]\n";
  const file = write("azimuth.yaml", `node:\n  name: ns1\n${zones}`);
  write("zones/a", "$INCLUDE parts/one\n");
  write("zones/parts/one", '$INCLUDE "../two"\n');
  write("zones/two", "");
  write("more/b.example.zone", "");
  const shared = collectSharedFiles(file);
  assert.ok("files" in shared);
  assert.deepEqual(shared.files.map(({ path }) => path).sort(), [
    "azimuth.yaml",
    "more/b.example.zone",
    "zones/a",
    "zones/parts/one",
    "zones/two",
  ]);
  assert.equal(Buffer.from(shared.files[0]!.octets).toString(), zones);
});

test("a file that other servers would not find is refused, with advice", (t) => {
  const { folder, write } = createFolder(t);
  write("zones/a", "");
  const refusalOf = (text: string): string => {
    const shared = collectSharedFiles(write("sub/azimuth.yaml", text));
    return "error" in shared ? shared.error : "";
  };
  const zone = (file: string) => `zones: { a.example: { file: ${file} } }\n`;
  assert.match(refusalOf(zone("../zones/a")), /move it below .*sub/);
  assert.match(refusalOf(zone(`${folder}/zones/a`)), /make it relative to the folder/);
  assert.match(refusalOf(zone("none")), /none: /);
  assert.equal(refusalOf(`node: {\n  name: a\n}\nzones: {}\n`), "");
  const cluster = '{ servers: { ns1: "127.0.0.1:5301" }, certificate: c, key: k, ca: c }';
  assert.match(refusalOf(`node:\n  name: ns1\n  cluster: ${cluster}\n`), /has nothing to share/);
  assert.match(refusalOf("zones: ["), /has errors/);
});

test("without a cluster the error states that there is none", async (t) => {
  const { folder } = createFolder(t);
  const reply = await askCluster(join(folder, "control.sock"), { kind: "history" });
  assert.equal(reply.kind, "unreachable");
  assert.match(reply.detail, /no server with node\.cluster/);
});
