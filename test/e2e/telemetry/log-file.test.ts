// SPDX-License-Identifier: Apache-2.0
/** The log of a server in the background does not fill the disk. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, closeSync, mkdirSync, openSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { LOG_NAME, LOG_OCTETS_MAX } from "../../../src/runtime/telemetry/log-file.ts";
import { createSite, launcherEnv, until } from "../../support/daemon.ts";
import { LAUNCHER } from "../../support/program.ts";

test("a full log is rotated at the start and later, and the server goes on writing", async (t) => {
  const site = createSite(t, { node: { log: { level: "info" } }, zones: {} });
  const file = join(dirname(site.socket), LOG_NAME);
  const fill = (line: string) => appendFileSync(file, line.repeat(LOG_OCTETS_MAX / 4));
  mkdirSync(dirname(file), { recursive: true });
  fill("before\n");

  const log = openSync(file, "a");
  const words = [LAUNCHER, "serve", site.configFile];
  const server = spawn(process.execPath, words, {
    env: launcherEnv(),
    stdio: ["ignore", log, log],
  });
  const ended = once(server, "exit");
  site.atEnd(async () => server.kill("SIGKILL") && ended);
  closeSync(log);

  await until("it listens", () => readFileSync(file).includes('"listening"'));
  assert.equal(readFileSync(file, "utf8").slice(0, 8), '{"level"');
  const kept = readFileSync(`${file}.1`, "utf8");
  assert.ok(kept.startsWith("before\n") && kept.length <= LOG_OCTETS_MAX);

  fill("later\n");
  await until("it is rotated again", () => readFileSync(`${file}.1`).includes("later\n"));
  assert.ok(readFileSync(file).length < LOG_OCTETS_MAX);
});
