// SPDX-License-Identifier: Apache-2.0
/** Empty folders in which `init` and `join` make servers, each on ports of its own. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { findServerPid } from "../../../src/runtime/threads/claim.ts";
import { launcherEnv, type Site, until } from "../daemon.ts";
import { ask } from "../daemon-client.ts";
import { ROOMY_FLAGS } from "../engine.ts";
import { freePort } from "../ports.ts";
import { LAUNCHER } from "../program.ts";
import { runVerb } from "../verbs.ts";

export type Newcomer = Awaited<ReturnType<typeof createNewcomer>>;

/** `enter`: the words that run a command on its machine. */
export async function createNewcomer(t: TestContext, name: string, enter: readonly string[] = []) {
  const folder = join(mkdtempSync(join(tmpdir(), "azimuth-new-")), name);
  mkdirSync(folder);
  const [port, clusterPort, apiPort] = [await freePort(), await freePort(), await freePort()];
  const [dns, address, api] = [port, clusterPort, apiPort].map((one) => `127.0.0.1:${one}`);
  const state = join(folder, "state");
  const call = (line: string) =>
    new Promise<{ code: number; out: string; err: string }>((resolve) => {
      const [program, ...words] = [
        ...enter,
        process.execPath,
        ...ROOMY_FLAGS,
        LAUNCHER,
        ...line.split(" "),
        "--config",
        "azimuth.yaml",
      ];
      execFile(program, words, { cwd: folder, env: launcherEnv() }, (error, out, err) =>
        resolve({ code: Number(error?.code ?? 0), out, err }),
      );
    });
  const callHere = (line: string) =>
    runVerb({ folder } as Site, ...line.split(" "), "--config", "azimuth.yaml");
  const kill = async (): Promise<void> => {
    const pid = findServerPid(state);
    if (pid !== null) process.kill(pid, "SIGKILL");
    await until(`${name} has ended`, () => findServerPid(state) === null);
  };
  t.after(async () => {
    await kill();
    rmSync(join(folder, ".."), { recursive: true, maxRetries: 5 });
  });
  return {
    name,
    folder,
    state,
    address,
    api,
    server: { host: "127.0.0.1", port },
    /** Of `init` and `join`. */
    options: `--name ${name} --listen ${dns} --address ${address} --api ${api}`,
    call,
    /** Like `call` in the test's own process, for commands that only talk to the running server. */
    callHere,
    kill,
    serve(): void {
      const [program, ...words] = [...enter, process.execPath, ...ROOMY_FLAGS, LAUNCHER, "serve"];
      spawn(program, words, { cwd: folder, env: launcherEnv(), stdio: "ignore" }).unref();
    },
    async run(line: string): Promise<string> {
      const { code, out, err } = await call(line);
      assert.equal(code, 0, `${name}: ${line}: ${out}${err}`);
      return out.trim();
    },
    /** Like `run`, by `callHere`. */
    async runHere(line: string): Promise<string> {
      const { code, out, err } = await callHere(line);
      assert.equal(code, 0, `${name}: ${line}: ${out}${err}`);
      return out.trim();
    },
    /** It has to fail with one line. */
    async refuses(line: string, reason: RegExp): Promise<void> {
      const { code, out, err } = await call(line);
      assert.match(err, reason);
      assert.deepEqual([code, out, err.trimEnd().split("\n").length], [1, "", 1], err);
    },
    read: (path: string): string => readFileSync(join(folder, path), "utf8"),
    ask: (owner: string, type = "A") => ask({ host: "127.0.0.1", port }, owner, type),
  };
}
