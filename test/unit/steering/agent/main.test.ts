// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { launcherEnv, until } from "../../../support/daemon.ts";
import { LAUNCHER } from "../../../support/program.ts";

function run(t: TestContext, text: string | null) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  const file = join(folder, "agent.yaml");
  if (text !== null) writeFileSync(file, text);
  const child = spawn(process.execPath, [LAUNCHER, "agent", file], {
    stdio: ["ignore", "ignore", "pipe"],
    env: launcherEnv(),
  });
  t.after(() => {
    child.kill("SIGKILL");
    rmSync(folder, { recursive: true, force: true });
  });
  let stderr = "";
  child.stderr.on("data", (chunk) => {
    stderr += chunk;
  });
  const ended = new Promise<number | null>((resolve) => child.on("exit", resolve));
  return { child, ended, file, stderr: () => stderr };
}

test("the agent listens, reads its configuration again, and stops on request", async (t) => {
  const agent = run(t, "listen: 127.0.0.1:0\n");
  const port = await until("it listens", () => /port (\d+)/.exec(agent.stderr())?.[1] ?? null);
  assert.equal((await fetch(`http://127.0.0.1:${port}/load`)).status, 200);
  writeFileSync(agent.file, "lisen: 1\n");
  agent.child.kill("SIGHUP");
  await until("it refuses", () => agent.stderr().includes("the old configuration stays"));
  agent.child.kill("SIGTERM");
  assert.equal(await agent.ended, 0);
});

test("a broken or missing configuration makes the agent exit with 1 and the reason", async (t) => {
  const broken = run(t, "listen: 5\n");
  assert.equal(await broken.ended, 1);
  assert.match(broken.stderr(), /agent\.yaml:1: listen: must be an address and a port/);
  const missing = run(t, null);
  assert.equal(await missing.ended, 1);
  assert.match(missing.stderr(), /agent\.yaml: no such file/);
});
