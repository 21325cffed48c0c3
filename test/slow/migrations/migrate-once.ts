// SPDX-License-Identifier: Apache-2.0
/**
 * A process of interrupted.test.ts, which migrates the state folder beside a configuration.
 *
 *   kill N   dies before its Nth action; with 0 it prints the actions
 *   fill     fills the disk, and frees a little of it after each failure; prints the errors
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { dirname, join } from "node:path";
import { migrate } from "../../../src/migrations/migrate.ts";
import { STEPS } from "../../../src/migrations/steps.ts";
import { readState } from "./state.ts";

const [configFile, mode, count] = process.argv.slice(2);
const stateFolder = join(dirname(configFile), "state");
const run = async () => (await migrate({ configFile, stateFolder, warn() {} })).finish();

if (mode === "kill") {
  const actions = [];
  const interrupt = (owner, method, describe) => {
    const original = owner[method];
    owner[method] = (...args) => {
      const action = describe(...args);
      if (action && actions.push(action) === Number(count)) process.kill(process.pid, "SIGKILL");
      return original(...args);
    };
  };
  const inState = (verb, path) => !path.includes("/state/migration/") && `${verb} ${path}`;
  for (const step of STEPS) interrupt(step, "run", () => step.name);
  interrupt(fs, "copyFileSync", (from) => from.endsWith("/table.azimuth") && "copy");
  interrupt(fs, "renameSync", (_, to) => inState("rename", to));
  interrupt(fs, "rmSync", (path) => fs.existsSync(path) && inState("remove", path));
  syncBuiltinESMExports();
  await run();
  console.log(JSON.stringify(actions));
} else {
  const before = readState(stateFolder);
  const ballast = join(stateFolder, "../ballast");
  const findFree = () => fs.statfsSync(stateFolder).bavail * 4096;
  fs.writeFileSync(ballast, new Uint8Array(findFree()));

  const errors = [];
  for (let free = 4096; ; free = Math.ceil((free * 0.1) / 4096) * 4096 + free) {
    try {
      await run();
      break;
    } catch (error) {
      errors.push(error.message);
      assert.equal(fs.existsSync(join(stateFolder, "migration")), false);
      fs.truncateSync(ballast, fs.statSync(ballast).size + findFree() - free);
      assert.deepEqual(readState(stateFolder), before);
    }
  }
  console.log(JSON.stringify({ errors, state: readState(stateFolder) }));
}
