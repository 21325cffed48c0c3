// SPDX-License-Identifier: Apache-2.0
/** A real etcd with authentication, for the worlds whose cluster agrees there. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { ETCD_PASSWORD } from "./files.ts";
import { ETCD } from "./network.ts";
import { run } from "./system.ts";

export interface Etcd {
  start(): Promise<void>;
  kill(): Promise<void>;
  backUp(): Promise<void>;
  /** Needs an etcd that does not run. */
  restore(): Promise<void>;
}

const URL = `http://${ETCD}:2379`;
const START_TRIES = 1200;

const post = (path: string, body: object) =>
  fetch(`${URL}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });

async function etcdctl(...args: readonly string[]): Promise<void> {
  const line = ["etcdctl", `--endpoints=${URL}`, `--user=root:${ETCD_PASSWORD}`, ...args];
  const timeouts = ["--dial-timeout=60s", "--command-timeout=60s"];
  const { code, text } = await run([...line, ...timeouts], { timeoutMs: 120_000 });
  if (code !== 0) throw new Error(`etcdctl ${args.join(" ")}: ${text}`);
}

export async function startEtcd(folder: string): Promise<Etcd> {
  const [data, backup] = [join(folder, "etcd"), join(folder, "etcd-backup")];
  const flags = [`--data-dir=${data}`, `--listen-client-urls=${URL}`, "--bcrypt-cost=4"];
  let child: ChildProcess;
  const etcd: Etcd = {
    async start() {
      child = spawn("etcd", [...flags, `--advertise-client-urls=${URL}`], { stdio: "ignore" });
      for (let tries = 0; tries < START_TRIES; tries++) {
        if ((await fetch(`${URL}/health`).catch(() => null))?.ok) return;
        await pause(100);
      }
      throw new Error("etcd does not start");
    },
    async kill() {
      child.kill("SIGKILL");
      await once(child, "exit");
    },
    backUp: () => etcdctl("snapshot", "save", backup),
    restore() {
      rmSync(data, { recursive: true });
      return etcdctl("snapshot", "restore", backup, `--data-dir=${data}`);
    },
  };
  await etcd.start();
  await post("auth/user/add", { name: "root", password: ETCD_PASSWORD });
  await post("auth/role/add", { name: "root" });
  await post("auth/user/grant", { user: "root", role: "root" });
  if (!(await post("auth/enable", {})).ok) throw new Error("etcd does not enable authentication");
  return etcd;
}
