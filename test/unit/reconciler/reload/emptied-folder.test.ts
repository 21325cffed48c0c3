// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { makeBackup } from "../../../../src/features/recovery/backup.ts";
import { openConfiguration } from "../../../../src/reconciler/reload/configuration.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { createTransitionRing } from "../../../../src/runtime/telemetry/transitions.ts";
import { loadConfig } from "../../../../src/state/config/load.ts";
import { writeFormat } from "../../../../src/state/files/format.ts";

test("an emptied folder keeps its zones until a confirmation, also at a start, and fails a backup", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-emptied-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const write = (name: string, text: string): string => {
    const file = join(folder, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
    return file;
  };
  const files = ["few/a.example", "many/b.example", "many/c.example", "many/d.example"];
  const [emptied, single] = files.map((file) => write(file, ""));
  const configFile = write("azimuth.yaml", "node: { state: . }\nzoneFolders: [few, many]\n");
  writeFormat(folder);
  const { node } = loadConfig(configFile, { defaultCountryFile: "" }).value!;
  const start = () => {
    const configuration = openConfiguration({
      data: { configFile, lastGood: null, node },
      composer: { extend: (state) => state },
      log: createLog({ thread: "test", level: "silent" }),
      transitions: createTransitionRing(),
      servesSaved: true,
      onApply: (_, keep) => void keep(),
    });
    configuration.begin();
    return configuration;
  };
  const backUp = () => makeBackup(configFile, join(folder, "backup.tar"), true);

  const running = start();
  rmSync(emptied);
  assert.equal(running.reload(false), false);
  assert.deepEqual((await backUp()).lacking, [emptied]);
  const restarted = start();
  assert.equal(restarted.desired().zones.length, 4);
  assert.match(restarted.state.faults.at(-1).detail, /^few has no zone file, .* a\.example\./);

  assert.equal(restarted.reload(true), true);
  assert.equal((await backUp()).complete, true);
  // A folder that stays empty does not hold up the others.
  rmSync(single);
  assert.equal(restarted.reload(false), true);
  assert.equal(restarted.desired().zones.length, 2);
});
