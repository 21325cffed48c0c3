// SPDX-License-Identifier: Apache-2.0
/** A migration of a released state folder loses nothing if it is killed, or if the disk fills. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { migrate } from "../../../src/migrations/migrate.ts";
import { STEPS } from "../../../src/migrations/steps.ts";
import { needsMigration, STATE_FORMAT } from "../../../src/state/files/format.ts";
import { createFolder } from "../../support/control.ts";
import { copySample } from "../../support/released/samples.ts";
import { readState } from "./state.ts";

const SCRIPT = join(import.meta.dirname, "migrate-once.ts");
const cannotMount =
  spawnSync("unshare", ["-rm", "true"]).status !== 0 && "needs namespaces for mounts";

function openSample(t: TestContext, sample: string) {
  const folder = join(createFolder(t).folder, "site");
  const [configFile, stateFolder] = [join(folder, "azimuth.yaml"), join(folder, "state")];
  const reset = (): void => {
    rmSync(folder, { recursive: true, force: true });
    copySample(sample, folder);
    // Each copy has other times in it.
    rmSync(join(stateFolder, "latencies.json"), { force: true });
    rmSync(join(stateFolder, "azimuth.pid"), { force: true });
  };
  const run = async () => (await migrate({ configFile, stateFolder, warn() {} })).finish();
  const listBackups = () => globSync(join(stateFolder, "before-upgrade-*")).sort();

  reset();
  return { folder, configFile, stateFolder, reset, run, listBackups };
}

// The first has journals and an old table. The second has rows in a store and in the log of a cluster.
for (const sample of ["9f1ebea6/single", "d6b5e6c1/cluster"]) {
  test(`the migration of ${sample} may be killed at any step`, async (t) => {
    const { configFile, stateFolder, reset, run, listBackups } = openSample(t, sample);
    const runUntil = (count: number) =>
      spawnSync(process.execPath, [SCRIPT, configFile, "kill", `${count}`], { encoding: "utf8" });

    const old = readState(stateFolder);
    const { stdout, stderr } = runUntil(0);
    assert.equal(stderr, "");
    const actions: string[] = JSON.parse(stdout);
    const migrated = readState(stateFolder);
    assert.ok(STEPS.every(({ name }) => actions.includes(name)));
    assert.notEqual(migrated["store.db"], old["store.db"]);
    assert.equal(readFileSync(join(stateFolder, "format"), "utf8"), `${STATE_FORMAT}\n`);

    for (const [i, action] of actions.entries()) {
      reset();
      assert.equal(runUntil(i + 1).signal, "SIGKILL", action);
      const [oldState = stateFolder] = listBackups();
      assert.deepEqual(readState(oldState), old, `the old state, killed at: ${action}`);

      if (needsMigration(stateFolder)) await run();
      assert.deepEqual(readState(stateFolder), migrated, `the result, killed at: ${action}`);
    }
  });

  test(`the migration of ${sample} waits for a full disk`, { skip: cannotMount }, async (t) => {
    const { folder, configFile, stateFolder, run } = openSample(t, sample);
    const mount = `cp -a $0 $0.copy && mount -t tmpfs -o size=32m s $0 && cp -a $0.copy/. $0`;
    const command = [process.execPath, SCRIPT, configFile, "fill"];
    const words = ["-rm", "sh", "-c", `${mount} && exec "$@"`, folder, ...command];
    const { stdout, stderr } = spawnSync("unshare", words, { encoding: "utf8" });
    assert.equal(stderr, "");

    const { errors, state } = JSON.parse(stdout);
    for (const error of errors) assert.match(error, /nothing is lost: .*(no space|is full)/i);
    assert.ok(errors.length > 10);
    if (sample.startsWith("9f1ebea6")) assert.match(errors.join(), /the saved table: no space/);

    await run();
    assert.deepEqual(state, readState(stateFolder));
  });
}
