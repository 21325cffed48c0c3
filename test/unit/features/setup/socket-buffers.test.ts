// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { raiseBufferLimit } from "../../../../src/features/setup/socket-buffers.ts";
import { createFolder } from "../../../support/control.ts";

const LIMIT = "proc/sys/net/core/rmem_max";
const SETTING = "etc/sysctl.d/30-azimuth.conf";

function createMachine(t, limit: number): string {
  const { folder } = createFolder(t);
  for (const path of [LIMIT, SETTING]) mkdirSync(dirname(`${folder}/${path}`), { recursive: true });
  writeFileSync(`${folder}/${LIMIT}`, `${limit}\n`);
  return folder;
}

test("a low limit of socket buffers is raised, now and for the next boot", (t) => {
  const root = createMachine(t, 212_992);
  assert.deepEqual(raiseBufferLimit(root), [`Wrote ${root}/${SETTING}.`]);
  assert.equal(readFileSync(`${root}/${LIMIT}`, "utf8"), "4194304");
  assert.match(readFileSync(`${root}/${SETTING}`, "utf8"), /^-net.core.rmem_max = 4194304$/m);
});

test("a higher limit stays", (t) => {
  const root = createMachine(t, 26_214_400);
  assert.deepEqual(raiseBufferLimit(root), []);
  assert.equal(existsSync(`${root}/${SETTING}`), false);
});
