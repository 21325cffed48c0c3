// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openEarlierServers } from "../../../../src/cluster/thread/earlier-servers.ts";
import { openFiles } from "../../../../src/cluster/thread/files.ts";
import { FILES_FOLDER, UPGRADED_FILE } from "../../../../src/state/revision/revision.ts";
import { createFolder } from "../../../support/control.ts";

const [OLD, NEW, STOPPED] = [{ digest: { version: "0.3.0" } }, { version: "0.4.0" }, undefined];

/** The voter a, which starts without revisions and sees the report of b. */
function createVoter(t) {
  const { folder } = createFolder(t);
  const revisions = [];
  const open = () => {
    openFiles(join(folder, FILES_FOLDER));
    return openEarlierServers(folder, { revisions }, console, () => []);
  };
  let earlier = open();
  return {
    add: (isUpgraded) => revisions.push({ number: revisions.length + 1, isUpgraded }),
    restart(lost?) {
      if (lost) rmSync(join(folder, lost));
      earlier = open();
    },
    async sees(report) {
      const members = [{ name: "a" }, { name: "b", report }];
      const found = await earlier.ask(Promise.resolve({ name: "a", trouble: "", members }));
      return [found.revision, ...found.names];
    },
  };
}

test("a cluster that never ran an earlier release lists no earlier servers, also without the file", async (t) => {
  const { add, restart, sees } = createVoter(t);
  assert.deepEqual(await sees(STOPPED), [0]);
  add(true);
  assert.deepEqual(await sees(STOPPED), [0]);
  restart("earlier-servers.json");
  assert.deepEqual(await sees(STOPPED), [0]);
});

test("a voter that joins a mixed cluster counts a stopped server", async (t) => {
  const { add, sees } = createVoter(t);
  await sees(STOPPED);
  add(false);
  assert.deepEqual(await sees(STOPPED), [1, "b"]);
  assert.deepEqual(await sees(NEW), [1]);
  assert.deepEqual(await sees(STOPPED), [1]);
});

test("the revision at a downgrade is remembered, for another voter and for this one", async (t) => {
  const { add, restart, sees } = createVoter(t);
  add(true);
  assert.deepEqual(await sees(OLD), [1, "b"]);
  await sees(NEW);
  add(true);
  restart();
  assert.deepEqual(await sees(NEW), [1]);
  restart(UPGRADED_FILE);
  assert.deepEqual(await sees(NEW), [2]);
  add(true);
  restart();
  assert.deepEqual(await sees(NEW), [2]);
});
