// SPDX-License-Identifier: Apache-2.0
/**
 * Runs a plan in namespaces of its own for network, mounts, time and processes. No packet can leave them,
 * and however the drill ends, the kernel removes all that a world has made.
 */

import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { createDice } from "./dice.ts";
import type { PromiseId } from "./patience.ts";
import type { Plan } from "./plan.ts";
import { isInstalled } from "./system.ts";
import type { Program } from "./world.ts";

export interface Job {
  readonly plan: Plan;
  readonly programs: readonly Program[];
}

export interface Result {
  /** Actions and troubles that have met in a scene. */
  readonly pairs: string[];
  /** One for each claim that has not held. */
  readonly failures: Failure[];
}

export interface Failure {
  readonly promise: PromiseId;
  readonly claim: string;
  readonly seen: string;
  /** Scenes that had begun. */
  readonly scenes: number;
}

const UNSHARE = [
  ...(process.getuid!() === 0 ? [] : ["--user", "--map-root-user"]),
  ..."--net --mount --time --pid --fork --kill-child --mount-proc".split(" "),
];

/**
 * Uptimes at which milliseconds in 32 bits change their sign, at which they wrap, and at which the steps of
 * samples wrap. The microseconds of the rate limiter wrap at the first two as well.
 */
const WRAPS_MS = [2 ** 31, 2 ** 32, 2 ** 53 / 1e6];

/** Seconds to add to the monotonic clock, so that a wrap comes during the first scenes, also in a replay. */
function drawClockOffset({ shape }: Plan): number {
  const dice = createDice(crc32(JSON.stringify(shape)));
  const leadSecs = (shape.kind === "single" ? 5 : 15) + dice.below(15);
  return Math.round(dice.pick(WRAPS_MS) / 1000) - leadSecs - process.hrtime()[0];
}

/** Why the drill cannot run here; false if it can. */
export function drillReason(): string | false {
  const missing = ["unshare", "nsenter", "prlimit", "ip", "openssl"].find(
    (one) => !isInstalled(one),
  );
  if (missing !== undefined) return `the drill needs ${missing}`;
  const { status, stderr } = spawnSync("unshare", [
    ...UNSHARE,
    "ip",
    "link",
    "add",
    "type",
    "veth",
  ]);
  return status !== 0 && `the drill needs namespaces: ${String(stderr).trim()}`;
}

/** Compiles the checkout into `folder`, once as it is and once as a later version. */
export function buildPrograms(checkout: string, folder: string): Program[] {
  const dist = join(folder, "dist");
  execFileSync(process.execPath, [join(checkout, "scripts/compile.mjs"), dist], { stdio: "pipe" });
  return installPrograms(checkout, dist, folder);
}

/** The same with `dist`, which was compiled from that checkout. */
export function installPrograms(checkout: string, dist: string, folder: string): Program[] {
  const manifest = JSON.parse(readFileSync(join(checkout, "package.json"), "utf8"));
  const later = manifest.version.replace(/\d+$/, (patch: string) => Number(patch) + 1);
  return [manifest.version, later].map((version) => {
    const root = join(folder, version);
    mkdirSync(join(root, "native/build"), { recursive: true });
    cpSync(dist, join(root, "dist"), {
      recursive: true,
      filter: (path) => !path.endsWith("/.cache"),
    });
    cpSync(join(checkout, "bin"), join(root, "bin"), { recursive: true });
    writeFileSync(join(root, "package.json"), JSON.stringify({ ...manifest, version }));
    symlinkSync(join(checkout, "node_modules"), join(root, "node_modules"));
    const addon = "native/build/azimuth.node";
    if (existsSync(join(checkout, addon))) cpSync(join(checkout, addon), join(root, addon));
    const canStoreSockets = existsSync(join(checkout, addon));
    return { launcher: join(root, "bin/azimuth.mjs"), version, canStoreSockets };
  });
}

/** The folder with the logs stays if the plan fails. */
export async function playIsolated(job: Job): Promise<Result & { readonly folder: string }> {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-drill-"));
  writeFileSync(join(folder, "job.json"), JSON.stringify(job));
  // The shell is process 1. It waits for orphans, such as the successor in an upgrade.
  const shell = ["sh", "-c", '"$@"; exit', "sh"];
  const player = [process.execPath, join(import.meta.dirname, "play.ts"), folder];
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  const clock = `--monotonic=${drawClockOffset(job.plan)}`;
  const child = spawn("unshare", [...UNSHARE, clock, ...shell, ...player], {
    stdio: "inherit",
    env,
  });
  const kill = () => void child.kill("SIGKILL");
  process.once("exit", kill);
  const [code] = await once(child, "exit");
  process.off("exit", kill);
  if (code !== 0) throw new Error(`the drill itself has failed; its logs are in ${folder}`);
  const result: Result = JSON.parse(readFileSync(join(folder, "result.json"), "utf8"));
  if (result.failures.length === 0) rmSync(folder, { recursive: true });
  return { ...result, folder };
}
