// SPDX-License-Identifier: Apache-2.0
/** The configuration of a next revision is read in another thread if it is large. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { loadNextConfig } from "../../../src/features/cluster/control/changed-zones.ts";
import { readNextConfig } from "../../../src/reconciler/compile/revision-files.ts";
import { findSteeredRows } from "../../../src/steering/resource/steered-names.ts";

function jobOf(count: number) {
  const rows = (row: (i: number) => string) => Array.from({ length: count }, (_, i) => row(i));
  const lines = [
    "pops: { fra: { latitude: 50, longitude: 8 } }",
    "maps: { world: { country: country.mmdb, default: EU } }",
    "pools: { web: { endpoints: { a: { pop: fra, v4: 192.0.2.1 } } } }",
    "policies: { www: { pools: [web] } }",
    "zones:",
    "  a.example:",
    "    file: a.zone",
    "    steer:",
    ...rows((i) => `      name${i}: www`),
    ...rows((i) => `  z${i}.example: { file: z${i}.zone }`),
  ];
  return { changes: new Map([["azimuth.yaml", "0"]]), text: Buffer.from(`${lines.join("\n")}\n`) };
}

test("a large configuration is read in a thread, with the same result", async (t) => {
  const stateFolder = mkdtempSync(join(tmpdir(), "azimuth-next-"));
  t.after(() => rmSync(stateFolder, { recursive: true }));
  const threadless = {
    stateFolder,
    configuration: { state: { loaded: { state: { zones: [] } } } },
  };
  const entries = { compiler: new URL("../../../workers/compiler.ts", import.meta.url) };
  const [small, large] = [jobOf(2), jobOf(3000)];
  assert.equal((await loadNextConfig(threadless, small)).next.paths.size, 3);
  await assert.rejects(loadNextConfig(threadless, large), /compiler/);
  const { next } = await loadNextConfig({ ...threadless, entries }, large);
  const { next: here } = await readNextConfig({ ...large, stateFolder });
  assert.deepEqual([next.state, next.paths], [here.state, here.paths]);
  assert.equal(JSON.stringify(next.raw), JSON.stringify(here.raw));
  assert.equal(next.paths.get("z2999.example."), "z2999.zone");
  assert.equal(
    findSteeredRows(next.state.zones[0].steered, "name2999.a.example.")[0].policy,
    "www",
  );
});
