// SPDX-License-Identifier: Apache-2.0
/**
 * Runs at the end of `npm ci` in a checkout, and before the checkout becomes a package: by
 * `npm pack`, and when somebody installs it from its repository.
 *
 *   always         builds the console and the addon if that can be done, and says one line of each
 *                  at most; it never makes an install fail
 *   for a package  compiles the program to dist/ as well, and fails if that fails: a package without
 *                  a program would be installed without a word
 *
 * Plain JavaScript, because `npm ci --omit=dev` may meet a Node that cannot read types: the one of
 * node_modules is a development dependency. `prepare` and not `prepack`, because npm runs the former
 * alone when it installs from a repository, and neither for a package from a registry.
 */
import { cpSync, existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

/** As in bin/azimuth.mjs. */
const NEEDED = [22, 18];

const root = dirname(dirname(fileURLToPath(import.meta.url)));

/**
 * npm names what it packs. Other package managers do not, and have it compiled at each install.
 */
function isPacked() {
  const { npm_package_resolved, npm_command = "", npm_config_user_agent = "npm/" } = process.env;
  const packs = npm_package_resolved !== undefined || ["pack", "publish"].includes(npm_command);
  return packs || !npm_config_user_agent.startsWith("npm/");
}

/** One line on why the console is not built, or null. */
async function tryBuildConsole() {
  try {
    await (await import("./build-console.mjs")).buildConsole();
    return null;
  } catch (error) {
    const reason =
      error.code === "ERR_MODULE_NOT_FOUND"
        ? "the development dependencies are missing"
        : error.message.replaceAll("\n", " ");
    return existsSync(join(root, "src/app/api/gen/page.ts"))
      ? `the console is not built again, and may be outdated: ${reason}`
      : `the console is not built, DNS and the API work without it: ${reason}`;
  }
}

/** One line on the addon, or null. */
async function buildAddon() {
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  if (major < NEEDED[0] || (major === NEEDED[0] && minor < NEEDED[1])) {
    return `the addon was not built: it needs Node ${NEEDED.join(".")} or later, but this is ${process.versions.node}`;
  }
  try {
    return (await import("./native/build.ts")).buildOnInstall();
  } catch (error) {
    return `the addon was not built, so the slower TypeScript kernel is used: ${error.message}`;
  }
}

// A layer of an image that holds the dependencies alone has nothing to build, nor has a package.
if (existsSync(join(root, "scripts/native/build.ts")) && existsSync(join(root, "CMakeLists.txt"))) {
  const packed = isPacked();
  if (packed) await (await import("./compile.mjs")).compile();
  // The compiler builds the console itself.
  const lines = [packed ? null : await tryBuildConsole(), await buildAddon()];
  // One that was built elsewhere goes into the package.
  const chosen = process.env.AZIMUTH_NATIVE ?? "";
  const addon = join(root, "native/build/azimuth.node");
  if (packed && chosen !== "" && chosen !== "off" && chosen !== addon) cpSync(chosen, addon);
  for (const line of lines) {
    if (line !== null) console.error(`azimuth: ${line}`);
  }
}
