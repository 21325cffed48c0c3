// SPDX-License-Identifier: Apache-2.0
/**
 * Runs commands as a container of the Dockerfile's image would, without an engine: as user 1000, with
 * a read-only root, the compiled program in /azimuth, and process numbers of its own. Names are
 * resolved by one file `hosts` alone, and nothing outside of this network can be reached.
 */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { readCommand, readStages } from "../../../scripts/docker/dockerfile.ts";
import { createStar } from "../netns-star.ts";
import { LAUNCHER } from "../program.ts";

const ROOT = join(import.meta.dirname, "../../..");
/** Starts in one test. */
const ADDRESSES = 32;
const GRACE_MS = 15_000;

const { instructions } = readStages(readFileSync(join(ROOT, "Dockerfile"), "utf8"), {}).at(-1)!;
const commandOf = (word: string) => readCommand(instructions.find((i) => i.word === word)!.text);
export const IMAGE = {
  entrypoint: commandOf("ENTRYPOINT"),
  command: commandOf("CMD"),
  health: commandOf("HEALTHCHECK"),
};

export interface ContainerSpec {
  readonly hostname: string;
  /** That of an earlier container. Without it, each start gets a new one. */
  readonly address?: string | undefined;
  readonly workingFolder?: string;
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly sysctls: Readonly<Record<string, string | number>>;
  readonly mounts: readonly { source: string; target: string; isReadOnly: boolean }[];
}

export interface Container {
  readonly address: string;
  /** Null while it runs. */
  exitCode(): number | null;
  log(): string;
  /** Runs another command in it. */
  exec(...command: readonly string[]): Promise<{ readonly code: number; readonly text: string }>;
  stop(signal?: NodeJS.Signals): Promise<void>;
}

export type Containers = ReturnType<typeof createContainers>;

/** Builds a private network in which commands run as they would in containers of the image. */
export function createContainers(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-containers-"));
  const started: Container[] = [];
  t.after(async () => {
    await Promise.all(started.map((one) => one.stop("SIGKILL")));
    rmSync(folder, { recursive: true, force: true });
  });
  const slots = Array.from({ length: ADDRESSES }, (_, i) => `c${i}`);
  const star = createStar(t, ["client", ...slots]);
  const hosts = join(folder, "hosts");
  writeFileSync(hosts, "");
  /** The output of a program of this machine that runs in the network; rejects if it fails. */
  const client = async (...command: readonly string[]): Promise<string> => {
    const [program, ...args] = star.inside("client", command);
    return (await promisify(execFile)(program!, args)).stdout;
  };
  const keysAt = ({ address }: Container) =>
    client("dig", `@${address}`, "+short", "example.org", "DNSKEY");
  return {
    folder,
    publish(addresses: readonly (readonly [name: string, address: string])[]): void {
      const text = addresses.map(([name, address]) => `${address} ${name}\n`).join("");
      if (readFileSync(hosts, "utf8") !== text) writeFileSync(hosts, text);
    },
    client,
    keysAt,
    /** The server has these keys of example.org, and `delv` validates the address of `www` with them. */
    async validate(server: Container, keys: string, wanted: string): Promise<void> {
      assert.equal(await keysAt(server), keys);
      const [, head, key] = /^(257 3 \d+) (.+)$/m.exec(keys)!;
      const anchor = join(folder, "anchor");
      writeFileSync(anchor, `trust-anchors { example.org. static-key ${head} "${key}"; };\n`);
      const words = [`@${server.address}`, "-a", anchor, "+root=example.org", "www.example.org"];
      const answer = await client("delv", ...words);
      assert.equal(/^; fully validated\n.*\s(\S+)\n/.exec(answer)?.[1], wanted, answer);
    },
    start(spec: ContainerSpec): Container {
      const fresh = slots[started.length]!;
      const slot = slots.find((one) => star.host(one) === spec.address) ?? fresh;
      const script = setUpScript(join(folder, fresh), hosts, spec);
      const command = [
        "unshare",
        ...NAMESPACES,
        "--fork",
        "sh",
        "-ec",
        script,
        "sh",
        ...spec.command,
      ];
      const container = run(star.inside(slot, command), spec.env, star.host(slot));
      started.push(container);
      return container;
    },
  };
}

const NAMESPACES = ["--mount", "--uts", "--pid"];
const AS_USER = ["setpriv", "--reuid=1000", "--regid=1000", "--clear-groups", "--no-new-privs"];

function setUpScript(root: string, hosts: string, spec: ContainerSpec): string {
  mkdirSync(join(root, "etc"), { recursive: true });
  writeFileSync(join(root, "etc/nsswitch.conf"), "hosts: files\npasswd: files\n");
  // A name may have several lines.
  writeFileSync(join(root, "etc/host.conf"), "multi on\n");
  writeFileSync(join(root, "etc/passwd"), "node:x:1000:1000::/home/node:/bin/sh\n");
  writeFileSync(join(root, "etc/hosts"), "");
  const same = (path: string) => ({ source: path, target: path, isReadOnly: true });
  const mounts = [
    ...spec.mounts,
    { source: dirname(dirname(LAUNCHER)), target: "/azimuth", isReadOnly: true },
    // The compiled program has links into the checkout.
    ...["/usr", ROOT, dirname(process.execPath)].map(same),
  ].toSorted((a, b) => a.target.length - b.target.length);
  return [
    ...Object.entries(spec.sysctls).map(
      ([name, value]) => `echo ${value} > /proc/sys/${name.replaceAll(".", "/")}`,
    ),
    `hostname ${spec.hostname}`,
    `mount --bind ${root} ${root} && cd ${root}`,
    "mkdir -p dev proc sys tmp etc/azimuth var/lib/azimuth",
    ...["bin", "lib", "lib64", "sbin"].map((name) => `ln -s usr/${name} ${name}`),
    "mount --rbind /dev dev; mount --rbind /sys sys; mount -t proc proc proc",
    `mount --bind ${hosts} etc/hosts`,
    ...mounts.map(({ source, target }) => `mkdir -p .${target}; mount --bind ${source} .${target}`),
    ...[...mounts.filter((one) => one.isReadOnly).map((one) => one.target), ""].map(
      (target) => `mount -o remount,bind,ro ${root}${target}`,
    ),
    `exec chroot ${root} env -C ${spec.workingFolder ?? "/azimuth"} ${AS_USER.join(" ")} "$@"`,
  ].join("\n");
}

/**
 * Spawns the process of a container, and returns a handle to read its log, exec in it and stop it.
 */
function run(command: readonly string[], own: ContainerSpec["env"], address: string): Container {
  const env = { PATH: `${dirname(process.execPath)}:/usr/sbin:/usr/bin`, ...own };
  const child = spawn(command[0]!, command.slice(1), { env, detached: true, stdio: "pipe" });
  child.stdin.end();
  let log = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (part) => (log += part));
  let code: number | null = null;
  const ended = new Promise<void>((resolve) =>
    child.on("close", (status) => {
      code = status ?? 137;
      resolve();
    }),
  );
  return {
    address,
    exitCode: () => code,
    log: () => log,
    exec: (...words) =>
      new Promise((resolve) => {
        const first = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, "utf8").trim();
        const enter = ["--target", first, ...NAMESPACES, "--net", "--root", "--wd"];
        execFile("nsenter", [...enter, ...AS_USER, ...words], { env }, (error, out, err) =>
          resolve({ code: error === null ? 0 : Number(error.code), text: out + err }),
        );
      }),
    async stop(signal = "SIGTERM") {
      const send = (one: NodeJS.Signals): void => {
        if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, one);
      };
      send(signal);
      // A shell with the process number 1 ignores SIGTERM.
      const timer = setTimeout(send, GRACE_MS, "SIGKILL");
      await ended;
      clearTimeout(timer);
    },
  };
}
