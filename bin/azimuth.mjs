#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
/**
 * The launcher. Plain JavaScript that any Node from 16 on can read, because its first duty is to
 * notice that the Node that runs it is too old for the rest.
 *
 *   Node is new enough       the command line is imported into this process
 *   too old, but npm package `node` is installed    that one is started, and stands in for us
 *   too old otherwise        says what to install, exit code 1
 *
 * Where sources are, they run: what was compiled from older ones would be another program, and
 * nobody would notice after an update of the checkout. An installed package has the compiled command
 * line alone, since Node reads no types below node_modules.
 */
import * as module from "node:module";
import { dirname, join, sep } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

// An `import` looks at every name of a module, and so loads what stands behind some of them.
const require = module.createRequire(import.meta.url);
const { closeSync, existsSync } = require("node:fs");

/** The same as `engines` in package.json. */
const NEEDED = [22, 18];
/** The version of the npm package `node` that is recommended. */
const RECOMMENDED = 24;
/** Set for the Node that we start, so that a wrong package cannot make us start it again and again. */
const MARK = "AZIMUTH_LAUNCHED";
/** How many descriptors a server gets from the one that it takes over from (src/app/server/upgrade/handover.ts). */
const HANDED = "AZIMUTH_HANDOVER";
/** How often the process that it started looks whether the launcher is there. Milliseconds. */
const LAUNCHER_LOOK_MS = 1000;
/** What a supervisor or a terminal sends to end, to reload or to upgrade. */
const FORWARDED = ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT", "SIGUSR2"];

const script = fileURLToPath(import.meta.url);
const root = dirname(dirname(script));

const source = join(root, "src/app/server/main.ts");
const compiled = join(root, "dist/src/server/main.js");
const fromSource = existsSync(source) && !root.split(sep).includes("node_modules");

/** Whether this Node can run the program: 23.0 to 23.5 read no types unless they are told to. */
function newEnough() {
  const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
  const isNew = major > NEEDED[0] || (major === NEEDED[0] && minor >= NEEDED[1]);
  return isNew && (!fromSource || Boolean(process.features.typescript));
}

function fail(text) {
  process.stderr.write(`azimuth: ${text}\n`);
  process.exit(1);
}

/** The binary of the npm package `node`, ours or one beside us, or null. */
function packagedNode() {
  const candidates = [join(root, "node_modules/node/bin/node")];
  try {
    const manifest = require.resolve("node/package.json");
    candidates.push(join(dirname(manifest), "bin/node"));
  } catch {
    // The package is not installed: the first candidate decides.
  }
  return candidates.find((path) => existsSync(path)) ?? null;
}

async function startInstead(binary) {
  // Here alone, because it takes longer to import than the rest of this file.
  const { spawn } = await import("node:child_process");
  const isListening = process.env.LISTEN_PID === String(process.pid);
  const count = Number((isListening ? process.env.LISTEN_FDS : process.env[HANDED]) ?? 0);
  const handed = Array.from({ length: count }, (_, i) => 3 + i);
  const child = spawn(binary, [script, ...process.argv.slice(2)], {
    stdio: ["inherit", "inherit", "inherit", ...handed],
    env: { ...process.env, [MARK]: "1" },
  });
  // A socket that stays open here would get queries that nobody reads.
  for (const descriptor of handed) closeSync(descriptor);
  for (const signal of FORWARDED) {
    process.on(signal, () => {
      // A terminal sends Ctrl-C to the child as well; a second one would mean "at once".
      if (signal === "SIGINT" && process.stdin.isTTY) return;
      child.kill(signal);
    });
  }
  child.on("error", (error) => fail(`cannot start ${binary}: ${error.message}`));
  child.on("exit", (code, signal) => {
    process.exit(signal === null ? code : 128 + require("node:os").constants.signals[signal]);
  });
}

/**
 * Keeps what Node makes of the sources beside them, which saves a quarter of the start. Not
 * in the state folder or a temporary one: what lies there is run, so it belongs where only those write
 * who may write the program. Where nobody may, there is none.
 */
function keepCompiled(folder) {
  if (process.env.NODE_COMPILE_CACHE !== undefined) return;
  const status = module.enableCompileCache?.(folder).status;
  // Threads look for it by themselves.
  if (status === module.constants?.compileCacheStatus?.ENABLED) {
    process.env.NODE_COMPILE_CACHE = folder;
  }
}

/**
 * Ends this process in order when the launcher that started it is gone. One that is killed cannot pass
 * that on, and its server would hold ports and state folder against the next one.
 */
function endWithLauncher() {
  const launcher = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === launcher) return;
    clearInterval(timer);
    process.kill(process.pid, "SIGTERM");
  }, LAUNCHER_LOOK_MS);
  timer.unref();
}

/** What is wrong with this Node, and the command that mends it where this program lies. */
function advice() {
  const needed = `needs Node ${NEEDED.join(".")}${fromSource ? ", 23.6" : ""} or later`;
  const { node } = process.versions;
  if (fromSource) return `${needed}, but this is ${node}: run "npm ci" in ${root}`;
  const [folder] = root.split(`${sep}node_modules${sep}`);
  const isGlobal = !existsSync(join(folder, "package.json"));
  const command = `npm install ${isGlobal ? "--global " : ""}node@${RECOMMENDED}`;
  return `${needed}, but this is ${node}: run "${command}"${isGlobal ? "" : ` in ${folder}`}`;
}

async function runHere() {
  if (process.env[MARK] !== undefined) {
    // Not for whatever is started from here: its parent is no launcher.
    delete process.env[MARK];
    // systemd has started the launcher, and waits for the server.
    for (const name of ["WATCHDOG_PID", "LISTEN_PID"]) {
      if (process.env[name] === String(process.ppid)) process.env[name] = String(process.pid);
    }
    endWithLauncher();
  }
  const entry = fromSource ? source : compiled;
  if (!existsSync(entry)) fail(`neither ${compiled} nor ${source} exists: install Azimuth again`);
  // The compiled program keeps its own cache (workers/loader.ts).
  if (fromSource) keepCompiled(join(root, "node_modules/.cache/azimuth"));
  const { main } = await import(pathToFileURL(entry).href);
  const code = await main(process.argv.slice(2));
  if (typeof code === "number") process.exitCode = code;
}

if (newEnough()) {
  await runHere();
} else {
  const binary = process.env[MARK] === undefined ? packagedNode() : null;
  if (binary === null) fail(advice());
  else await startInstead(binary);
}
