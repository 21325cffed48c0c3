// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { guessNode } from "../../../../src/reconciler/reload/guess.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { createFolder } from "../../../support/control.ts";

const TEXTS: readonly string[] = [
  "zones: {}\n",
  "node: { state: ./elsewhere, limits: { tableMiB: 32 } }\nzones: {}\n",
  "# first\nzones: {}\nnode:\n  # a comment\n\n  state: /var/lib/x\n# another\n  limits:\n    tableMiB: 64\n",
  "zones: {}\nnode:\n  workers: 1\n",
  '{ "node": { "workers": 1 }, "zones": {} }\n',
];

test("the guess agrees with the full loader", (t) => {
  const { write } = createFolder(t);
  for (const text of TEXTS) {
    const file = write("azimuth.yaml", text);
    const { node } = loadConfig(file, { defaultCountryFile: "" }).value!;
    const { stateFolder: folder, limits } = node;
    const expected = { file, folder, tableMiB: limits.tableMiB, hasTable: false, hasXdp: false };
    assert.deepEqual(guessNode(file), expected, text);
  }
});

test("a configuration in UTF-16 is read, too", (t) => {
  const { folder } = createFolder(t);
  const file = `${folder}/azimuth.yaml`;
  writeFileSync(file, Buffer.from("\ufeffnode:\r\n  state: /var/lib/x\r\n", "utf16le"));
  assert.equal(guessNode(file)?.folder, "/var/lib/x");
});

test("without a readable configuration there is no guess", (t) => {
  const { folder, write } = createFolder(t);
  assert.equal(guessNode(`${folder}/none`), null);
  const many = write("many", "node: { limits: { tableMiB: many } }\n");
  assert.equal(guessNode(many)?.tableMiB, 1024);
  const large = write("large", "node: { limits: { tableMiB: 2048 } }\n");
  assert.equal(guessNode(large)?.tableMiB, 1024);
  // The memories of the program at XDP are made once.
  const xdp = write("xdp", "node: { xdp: { interfaces: [eth0] } }\n");
  assert.equal(guessNode(xdp)?.hasXdp, true);
});
