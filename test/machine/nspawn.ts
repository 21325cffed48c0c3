// SPDX-License-Identifier: Apache-2.0
/**
 * Boots a real systemd at native speed, in a container of systemd-nspawn. The host needs to run none.
 *
 * A guest has only its own loopback, and writes to a layer in memory. Its mounts and processes are in
 * namespaces that end with the test, even if that is killed.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { until, untilPasses } from "../support/daemon.ts";

const missing = ["mmdebstrap", "systemd-nspawn"].filter(
  (name) => spawnSync(name, ["--version"]).error,
);
export const skipGuests =
  (process.getuid?.() !== 0 && "needs root") ||
  (missing.length > 0 && `needs ${missing.join(", ")}`);

export interface Guest {
  /** Runs a script as root, and returns stdout and stderr. Rejects if it has another exit code. */
  run(script: string, wantedCode?: number): Promise<string>;
  write(path: string, content: string): Promise<void>;
}

const COMMAND_MS_MAX = 300_000;
const ENVIRONMENT = {
  PATH: "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
  HOME: "/root",
  DEBIAN_FRONTEND: "noninteractive",
};

/** nspawn sees the cgroup of the guest as a whole hierarchy of version 2, whatever the host has. */
const BOOT = `root=$0
mount -t tmpfs none /sys/fs/cgroup
mount -t cgroup2 none /sys/fs/cgroup
mount -t tmpfs none /run
cd /run && mkdir -m 755 upper work guest
mount -t overlay none -o "lowerdir=$root,upperdir=upper,workdir=work" guest
exec systemd-nspawn --boot --directory=guest --machine=ns1 --register=no --keep-unit --private-network \\
  --link-journal=no --resolv-conf=off --timezone=off --console=read-only "$@"`;

const ISOLATE = `echo $$ >"$0/cgroup.procs"
exec setpriv --pdeathsig KILL unshare --cgroup --mount --net --pid --mount-proc --kill-child sh -ec "$@"`;

/** `root` is from `buildRoot`. `mounts` are further options of nspawn, such as `--bind=HOST:GUEST`. */
export async function bootGuest(
  t: Pick<TestContext, "after" | "diagnostic">,
  root: string,
  mounts: readonly string[],
): Promise<Guest> {
  const cgroup = mkdtempSync(join(findOwnCgroup(), "azimuth-guest-"));
  const child = spawn("sh", ["-ec", ISOLATE, cgroup, BOOT, root, ...mounts], {
    env: { ...ENVIRONMENT, SYSTEMD_NSPAWN_UNIFIED_HIERARCHY: "1" },
    stdio: ["ignore", "pipe", "pipe"],
  });
  const output = Promise.all([text(child.stdout), text(child.stderr)]);
  t.after(async () => {
    // The runner's table of processor times cannot see it.
    const micros = /usage_usec (\d+)/.exec(readFileSync(join(cgroup, "cpu.stat"), "utf8"))![1];
    t.diagnostic(`the guest's services took ${Math.round(Number(micros) / 1e6)} CPU s`);

    child.kill("SIGKILL");
    await untilPasses("the guest has ended", () => removeCgroup(cgroup));
  });

  const init = await until(
    "systemd runs",
    () => child.exitCode !== null || findSystemd(child.pid!),
  );
  if (init === true) assert.fail(`the guest has not booted:\n${(await output).join("")}`);

  const guest: Guest = {
    run: (script, wantedCode = 0) => runInside(init as number, script, wantedCode, ""),
    write: async (path, content) =>
      void (await runInside(init as number, `cat >${path}`, 0, content)),
  };
  await untilPasses("the guest has booted", () =>
    guest.run("systemctl is-active multi-user.target"),
  );
  return guest;
}

async function runInside(
  init: number,
  script: string,
  wantedCode: number,
  input: string,
): Promise<string> {
  const shell = ["bash", "-ec", `exec 2>&1; umask 022; cd; ${script}`];
  const child = spawn("nsenter", [`--target=${init}`, "--all", "--root", ...shell], {
    env: ENVIRONMENT,
    timeout: COMMAND_MS_MAX,
  });
  child.stdin.on("error", () => {}).end(input);
  // The script outlives a killed nsenter, and would keep the pipe open.
  child.on("exit", (code) => code ?? child.stdout.destroy(new Error(`${script} has not ended`)));

  const [output, failure, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, "exit"),
  ]);
  assert.equal(code, wantedCode, `$ ${script}\n${output}${failure}exit code ${code}`);
  return output.trim();
}

function findSystemd(pid: number): number | undefined {
  if (readFileSync(`/proc/${pid}/comm`, "utf8") === "systemd\n") return pid;

  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
  return children.map((child) => findSystemd(Number(child))).find(Boolean);
}

/** Below it, the limits of the test hold for its guests too. */
function findOwnCgroup(): string {
  const mount = /^\S+ (\S+) cgroup2 /m.exec(readFileSync("/proc/mounts", "utf8"));
  assert.ok(mount, "guests need a mounted cgroup2");
  return join(mount[1]!, /^0::(.*)/m.exec(readFileSync("/proc/self/cgroup", "utf8"))![1]!);
}

function removeCgroup(folder: string): void {
  for (const entry of readdirSync(folder, { withFileTypes: true }))
    if (entry.isDirectory()) removeCgroup(join(folder, entry.name));
  rmdirSync(folder);
}
