// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { chmodSync, cpSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { closeStateFiles } from "../../../../src/state/files/private-state.ts";

for (const sample of ["single", "cluster", "follower"]) {
  test(`all that 0.6.0 has left in the folder of a ${sample} is closed to other users`, (t) => {
    const folder = mkdtempSync(join(tmpdir(), "azimuth-state-"));
    t.after(() => rmSync(folder, { recursive: true }));
    const stored = join(import.meta.dirname, `../../../released/d6b5e6c1/${sample}/stored`);
    // The samples keep large files compressed, under other names.
    cpSync(stored, folder, { recursive: true, filter: (path) => !path.endsWith(".br") });
    for (const name of readdirSync(folder)) chmodSync(join(folder, name), 0o755);

    assert.deepEqual(closeStateFiles(folder), []);
    const open = readdirSync(folder).filter((name) => statSync(join(folder, name)).mode & 0o077);
    assert.deepEqual(
      open.filter((name) => !["azimuth.pid", "cluster.joined"].includes(name)),
      [],
    );
  });
}

test("a file in the place of the folder is left to the error of the start", () => {
  assert.deepEqual(closeStateFiles(import.meta.filename), []);
});
