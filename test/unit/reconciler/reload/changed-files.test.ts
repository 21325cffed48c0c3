// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { readFileStamp } from "../../../../src/base/system/file-stamp.ts";
import { CLOCK_LAG_MS } from "../../../../src/base/system/writers.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { createFilesRead } from "../../../../src/reconciler/jobs/files-read.ts";
import type { Loop } from "../../../../src/reconciler/jobs/loop.ts";
import { createChangedFiles } from "../../../../src/reconciler/reload/changed-files.ts";
import { openConfiguration } from "../../../../src/reconciler/reload/configuration.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { createFolder } from "../../../support/control.ts";
import { until, zoneText } from "../../../support/daemon.ts";

/** A configuration that was read, and whose files are not watched yet. */
function readConfiguration(t: TestContext, configFile: string) {
  const { node } = loadConfig(configFile, { defaultCountryFile: "" }).value!;
  const configuration = openConfiguration({
    data: { configFile, lastGood: null, node },
    composer: { extend: (state) => state },
    log: createLog({ thread: "control", level: "error" }),
    transitions: { record: () => null as never },
    servesSaved: false,
    onApply: () => {},
  });
  const filesRead = { zones: createFilesRead(), maps: createFilesRead() };
  const changed: string[] = [];
  const loop = {
    core: createCore(),
    filesRead,
    feed: ({ zones }) => changed.push(...zones),
  } as Loop;
  const files = createChangedFiles({
    configFile,
    active: true,
    savedZonesFolder: join(node.stateFolder, "zones"),
    now: () => performance.now(),
    configuration: () => configuration,
    loop: () => loop,
  });
  t.after(files.close);
  return {
    configuration,
    filesRead,
    changed,
    watch: files.configured,
    zones: () => configuration.desired().zones.map((z) => z.apex),
  };
}

test("W9: an edit between the first reading and the watch is loaded", async (t) => {
  const { write } = createFolder(t);
  const text = "zones:\n  example.org: { file: example.org.zone }\n";
  const file = write("azimuth.yaml", text);
  const { watch, zones } = readConfiguration(t, file);
  renameSync(write("next.yaml", `${text}  plain.example: { file: plain.example.zone }\n`), file);
  watch();
  assert.deepEqual(zones(), ["example.org."]);
  await until("the edit is loaded", () => zones().includes("plain.example."));
});

test("W9: a file added to a zone folder between the first reading and the watch is loaded", async (t) => {
  const { folder, write } = createFolder(t);
  write("zones/example.org.zone", zoneText(1));
  const { watch, zones } = readConfiguration(t, write("azimuth.yaml", "zoneFolders: [zones]\n"));
  renameSync(join(folder, "plain.example.zone"), join(folder, "zones/plain.example.zone"));
  watch();
  assert.deepEqual(zones(), ["example.org."]);
  await until("the zone is found", () => zones().includes("plain.example."));
});

test("a replaced file of a zone folder causes no reload, and a new one is found by its name", async (t) => {
  const { folder, write } = createFolder(t);
  const file = write("zones/example.org", zoneText(1));
  const configFile = write("azimuth.yaml", "zoneFolders: [zones]\n");
  // A file that is as new as the reading counts as changed (W9).
  await pause(2 * CLOCK_LAG_MS);
  const { configuration, filesRead, changed, watch, zones } = readConfiguration(t, configFile);
  const reload = t.mock.method(configuration, "reload");
  filesRead.zones.set("example.org.", [{ file, stamp: readFileStamp(file) }]);
  watch();

  renameSync(write("zones/.new", zoneText(2)), file);
  await until("the zone is read", () => changed.includes("example.org."));
  await pause(100);
  const added = join(folder, "zones/plain.example");
  renameSync(write("zones/.new", zoneText(1)), added);
  await until("the zone is found", () => zones().includes("plain.example."));
  assert.deepEqual(
    reload.mock.calls.map(({ arguments: [, members] }) => members?.has(added)),
    [true],
  );
});

test("revision-is-whole: a revision's zone files wait until it is loaded, and other files do not", async (t) => {
  const { folder, write } = createFolder(t);
  const [shared, own] = [write("cluster/config/zone", zoneText(1)), write("own", zoneText(1))];
  const filesRead = { zones: createFilesRead(), maps: createFilesRead() };
  for (const file of [shared, own])
    filesRead.zones.set(file, [{ file, stamp: readFileStamp(file) }]);
  const { node, state } = loadConfig(write("azimuth.yaml", "node: { state: . }\nzones: {}\n"), {
    defaultCountryFile: "",
  }).value!;
  const loaded = { node, revision: 1, files: [], folders: [], state };
  const read = [];
  const files = createChangedFiles({
    configFile: join(folder, "azimuth.yaml"),
    active: true,
    savedZonesFolder: join(folder, "zones"),
    now: () => 0,
    configuration: () => ({ state: { loaded, faults: [], credentialFaults: [] } }),
    loop: () => ({ core: createCore(), filesRead, feed: ({ zones }) => read.push(...zones) }),
  });
  t.after(files.close);
  files.configured();
  const replaceBoth = async (serial: number): Promise<string[]> => {
    for (const file of [shared, own]) renameSync(write("next", zoneText(serial)), file);
    await until("the other file is read", () => read.includes(own));
    return read.splice(0);
  };
  const marker = write("cluster/incomplete", "");
  assert.deepEqual(await replaceBoth(2), [own]);
  write("cluster/loaded", "2\n");
  rmSync(marker);
  assert.deepEqual(await replaceBoth(3), [own]);
  loaded.revision = 2;
  files.check();
  assert.deepEqual(read, [shared]);
});
