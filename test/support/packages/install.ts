// SPDX-License-Identifier: Apache-2.0
/**
 * Installs the checkout as a package, outside the checkout. The dependencies come from a registry on
 * loopback, and the addon is the one that is built here, since compiling it takes minutes.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { buildOnce } from "../build-once.ts";
import { nativeForTests } from "../native.ts";
import { PATH } from "./installed.ts";
import { installedIn, serveRegistry } from "./registry.ts";

const ROOT = join(import.meta.dirname, "../../..");
const ADDON = join(ROOT, "native/build/azimuth.node");
/** The rest of the development dependencies is a third of a gigabyte, and is not needed here. */
const TOOLS = ["esbuild", "typescript", "@types/node", "preact", "uplot", "world-atlas"];

const { reason } = nativeForTests();
const missing = ["npm", "git"].filter((name) => spawnSync(name, ["--version"]).status !== 0);
export const skipInstall = missing.length > 0 ? `not installed: ${missing.join(", ")}` : reason;

export const WAYS = ["its repository", "a tarball of npm pack"] as const;

type Way = (typeof WAYS)[number];

/** Gives the folder in whose node_modules the package is. All tests of a run share it. */
export async function install(t: TestContext, way: Way = "a tarball of npm pack"): Promise<string> {
  const name = `npm-${WAYS.indexOf(way)}`;
  return join(await buildOnce(name, (folder) => installIn(t, folder, way)), "home");
}

async function installIn(t: TestContext, folder: string, way: Way): Promise<void> {
  const checkout = join(folder, "checkout");
  copyCheckout(checkout);
  const registry = await serveRegistry(t, installedIn(ROOT, true));
  const env = {
    AZIMUTH_NATIVE: ADDON,
    NPM_CONFIG_REGISTRY: registry,
    NPM_CONFIG_CACHE: join(folder, "cache"),
    NPM_CONFIG_AUDIT: "false",
  };
  let source: string;
  if (way === "its repository") {
    const who = ["-c", "user.name=test", "-c", "user.email=test@example.org"];
    await run(checkout, {}, "git", "init", "--quiet");
    await run(checkout, {}, "git", "add", "--all");
    await run(checkout, {}, "git", ...who, "commit", "--quiet", "--message", "all");
    source = `git+file://${checkout}`;
  } else {
    symlinkSync(join(ROOT, "node_modules"), join(checkout, "node_modules"));
    await run(checkout, env, "npm", "pack", "--silent", "--pack-destination", folder);
    source = join(folder, globSync("*.tgz", { cwd: folder })[0]!);
  }
  const home = join(folder, "home");
  mkdirSync(home);
  writeFileSync(join(home, "package.json"), '{ "private": true }\n');
  const options = way === "its repository" ? ["--allow-git=root"] : [];
  await run(home, env, "npm", "install", ...options, source);
}

async function run(
  cwd: string,
  env: Readonly<Record<string, string>>,
  program: string,
  ...args: readonly string[]
): Promise<string> {
  const { NODE_TEST_CONTEXT: _, ...inherited } = process.env;
  const all = { ...inherited, PATH, NPM_CONFIG_USERCONFIG: "/dev/null", NO_COLOR: "1", ...env };
  const child = spawn(program, args, { cwd, env: all, stdio: ["ignore", "pipe", "pipe"] });
  const [stdout, stderr, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, "close"),
  ]);
  assert.equal(code, 0, `${program} ${args.join(" ")}\n${stdout}${stderr}`);
  return stdout;
}

/** A copy of the checkout that wants no more tools than its package is made with. */
function copyCheckout(folder: string): void {
  const listed = spawnSync("git", ["ls-files", "-co", "--exclude-standard"], { cwd: ROOT });
  for (const path of listed.stdout.toString().trim().split("\n")) {
    const isWanted = !/^(bench|k6|test)\//.test(path) && existsSync(join(ROOT, path));
    if (isWanted) cpSync(join(ROOT, path), join(folder, path));
  }
  const file = join(folder, "package.json");
  const manifest = JSON.parse(readFileSync(file, "utf8"));
  const tools = Object.entries(manifest.devDependencies).filter(([name]) => TOOLS.includes(name));
  manifest.devDependencies = Object.fromEntries(tools);
  writeFileSync(file, JSON.stringify(manifest));
  writeFileSync(join(folder, "package-lock.json"), "{}");
}
