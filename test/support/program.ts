// SPDX-License-Identifier: Apache-2.0
/**
 * The compiled program, as people install it, for tests that start servers: each thread of one that
 * runs from sources reads, strips and compiles three hundred files. Packages are compiled into it.
 *
 * It is made when the first test wants it, in a folder that is named after the sources, so that none
 * is ever older than they are and tests side by side share one.
 */
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { compileProgram } from "../../bench/support/server.ts";
import type { runProgram as RunProgram } from "../../src/app/cli/program.ts";
import type { createActions as CreateActions } from "../../src/app/server/actions.ts";
import type { start as Start } from "../../src/app/server/launch.ts";

const ROOT = join(import.meta.dirname, "../..");
const PARENT = join(ROOT, "dist/tests");
/** The program of other sources is kept that long. */
const KEPT_MS = 3_600_000;

/** Names what the program is made of. */
function digestOfSources(): string {
  const hash = createHash("sha256");
  const files = globSync(
    [
      "{src,workers}/**/*.{ts,tsx,css,html}",
      "bin/*",
      "package*.json",
      "scripts/{compile*.mjs,build-console.mjs,gen/world.ts}",
    ],
    {
      cwd: ROOT,
      // The compiler writes this file from the sources of the console.
      exclude: ["src/app/api/gen/page.ts"],
    },
  );
  for (const file of files.sort()) {
    const { size, mtimeMs } = statSync(join(ROOT, file));
    hash.update(`${file} ${size} ${mtimeMs}\n`);
  }
  return hash.digest("hex").slice(0, 16);
}

function compiledProgram(): string {
  const folder = join(PARENT, digestOfSources());
  if (existsSync(folder)) return folder;
  mkdirSync(PARENT, { recursive: true });
  // Tests that began before the sources changed still start threads from theirs.
  const old = Date.now() - KEPT_MS;
  const older = readdirSync(PARENT).filter((name) => statSync(join(PARENT, name)).mtimeMs < old);
  // Readable by all: some tests run it as another user.
  const fresh = join(PARENT, `new-${process.pid}`);
  compileProgram(fresh);
  try {
    renameSync(fresh, folder);
  } catch {
    // Another test was faster.
    rmSync(fresh, { recursive: true });
  }
  for (const name of older) rmSync(join(PARENT, name), { recursive: true, force: true });
  return folder;
}

const program = compiledProgram();
const SCRIPTS = join(program, "dist/src/shared");

/** Coverage does not see which lines of the sources the compiled program runs. */
const usesSources = process.env["NODE_V8_COVERAGE"] !== undefined;

/** The exports of the script whose name begins with `name`, or of its source. */
async function importCompiled<T>(name: string, source: string): Promise<T> {
  if (usesSources) return import(pathToFileURL(join(ROOT, "src", source)).href);

  const [script] = globSync(`${name}-*.js`, { cwd: SCRIPTS });
  if (script === undefined) throw new Error(`the compiled program has no ${name}`);
  return createRequire(import.meta.url)(join(program, "dist/workers/loader.js")).load(script) as T;
}

/** Names the scripts that are loaded with the one whose name begins with `name`, and that one. */
export function listScripts(name: string): readonly string[] {
  const names = new Set(globSync(`${name}*.js`, { cwd: SCRIPTS }));
  if (names.size === 0) throw new Error(`the compiled program has no ${name}`);
  for (const script of names) {
    for (const [, loaded] of readScript(script).matchAll(/__host\.load\("(.*?)"/g))
      names.add(loaded!);
  }
  return [...names];
}

export const readScript = (name: string): string => readFileSync(join(SCRIPTS, name), "latin1");

/** Runs a command, and returns the texts of the scripts that it has loaded. */
export async function listLoadedScripts(args: readonly string[]): Promise<readonly string[]> {
  const spy = `
    const vm = process.getBuiltinModule("node:vm");
    vm.Script = class extends vm.Script {
      constructor(text, options) {
        super(text, options);
        console.error(options?.filename);
      }
    };`;
  const flags = ["--import", `data:text/javascript,${encodeURIComponent(spy)}`];
  const { stderr } = await promisify(execFile)(process.execPath, [...flags, LAUNCHER, ...args]);
  return [...stderr.matchAll(/shared\/(.*\.js)$/gm)].map(([, name]) => readScript(name!));
}

/** The folder `dist` of the program. */
export const COMPILED = join(program, "dist");
/** The command `azimuth`. */
export const LAUNCHER = join(program, "bin/azimuth.mjs");
/** Where a thread begins, by the name of its file in `workers`: `udp/index`. */
export function workerEntry(name: string): URL {
  if (usesSources) return pathToFileURL(join(ROOT, "workers", `${name}.ts`));
  return pathToFileURL(join(program, "dist/workers", `${name}.js`));
}
/** Starts a server in this process. */
export const { start } = await importCompiled<{ readonly start: typeof Start }>(
  "src-app-server-launch",
  "app/server/launch.ts",
);

/** The command line, for verbs that run in this process. */
export async function commandLine(): Promise<{
  readonly runProgram: typeof RunProgram;
  readonly createActions: typeof CreateActions;
}> {
  return importCompiled("actions", "app/server/actions.ts");
}
