// SPDX-License-Identifier: Apache-2.0
/**
 * Runs parts of parts.ts one after the other, for `npm run bench:manual` and `npm run bench:peers`.
 *
 * Each part is a process of its own. If it fails, what it has saved is kept, and the others still run.
 */
import { spawn } from "node:child_process";
import { copyFileSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { basename, join } from "node:path";
import { parseArgs } from "node:util";
import { logLine, ROOT, resultsFolder } from "../support/kit.ts";
import { PARTS, type Part, type PartName } from "./parts.ts";

export interface Suite {
  /** Name of its script in package.json. */
  readonly script: string;
  readonly names: readonly PartName[];
  /** Gets the result file of a part, which is removed afterwards. Throws if it is of no use. */
  take(name: PartName, file: string, how: Outcome): void;
}

export interface Outcome {
  readonly smoke: boolean;
  /** False if the script failed, or was stopped, after it had saved some figures. */
  readonly complete: boolean;
}

const usageOf = ({ script, names }: Suite): string => `npm run ${script} -- [part…] [options]

  part         ${names.join(", ")}; all by default
  --minutes N  time limit of the whole run
  --smoke      smallest sizes; saves nothing
  --prepare    only writes the zone files of the parts, which later runs use

BENCH_BEFORE=FOLDER adds the program of another built checkout to the parts that can compare with it.
`;
/** From SIGTERM to SIGKILL. */
const GRACE_MS = 5000;

/** Runs a script of bench/, which saves its result in `folder`. Throws if it fails or is too slow. */
async function runScript(command: string, folder: string, limitMs: number): Promise<void> {
  const [script, ...args] = command.trim().split(/ +/);
  // In a process group of its own, so that its servers can be stopped with it.
  const child = spawn(process.execPath, [join("bench", script!), ...args], {
    cwd: ROOT,
    env: { ...process.env, BENCH_RESULTS: folder },
    stdio: ["ignore", "inherit", "inherit"],
    detached: true,
  });
  const signalGroup = (signal: NodeJS.Signals): void => {
    try {
      process.kill(-child.pid!, signal);
    } catch {
      // The group has already ended.
    }
  };
  const stop = (): void => signalGroup("SIGTERM");
  process.on("exit", stop);
  const deadline = performance.now() + limitMs;
  const timers = [
    setTimeout(stop, limitMs),
    setTimeout(() => signalGroup("SIGKILL"), limitMs + GRACE_MS),
  ];
  const code = await new Promise((resolve) => child.once("exit", resolve));
  for (const timer of timers) clearTimeout(timer);
  process.off("exit", stop);
  signalGroup("SIGKILL");
  if (code === 0) return;
  const isLate = performance.now() >= deadline;
  throw new Error(isLate ? `stopped after ${Math.round(limitMs / 1000)} s` : `exit code ${code}`);
}

/** Copies a result to the saved ones, without publishing it. */
export function keepResult(file: string): void {
  const kept = join(resultsFolder(), basename(file));
  copyFileSync(file, kept);
  logLine(`kept as ${kept}`);
}

interface Settings {
  readonly smoke: boolean;
  readonly prepare: boolean;
}

async function runPart(suite: Suite, name: PartName, settings: Settings, leftMs: number) {
  const part: Part = PARTS[name];
  const { smoke, prepare } = settings;
  if (leftMs <= 0) throw new Error("no time is left");
  const command = `${part.command} ${smoke ? part.smoke : part.full}`;
  const limitMs = Math.min(leftMs, Math.max(120, 3 * part.seconds) * 1000);
  const folder = mkdtempSync(join(tmpdir(), "azimuth-part-"));
  try {
    if (prepare) return await runScript(`${command} --prepare`, folder, limitMs);
    const failure = await runScript(command, folder, limitMs).catch((error: Error) => error);
    const [file] = readdirSync(folder).map((one) => join(folder, one));
    if (file === undefined) throw failure ?? new Error("it saved no result");
    try {
      suite.take(name, file, { smoke, complete: !failure });
    } catch (error) {
      if (!smoke) keepResult(file);
      throw failure ?? error;
    }
    if (failure) throw failure;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Runs the parts that the command line names, in its order. Returns the exit code. */
export async function runSuite(suite: Suite): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      minutes: { type: "string", default: "Infinity" },
      smoke: { type: "boolean", default: false },
      prepare: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  const wanted = positionals.length === 0 ? suite.names : (positionals as PartName[]);
  const isKnown = wanted.every((name) => suite.names.includes(name));
  if (values.help || !isKnown || !(Number(values.minutes) > 0)) {
    process.stdout.write(usageOf(suite));
    return values.help ? 0 : 2;
  }
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
  }
  const programs = mkdtempSync(join(tmpdir(), "azimuth-programs-"));
  process.env["BENCH_PROGRAMS"] = programs;
  process.on("exit", () => rmSync(programs, { recursive: true, force: true }));

  const names = wanted.filter((name) => !values.prepare || "prepares" in PARTS[name]);
  const deadline = performance.now() + Number(values.minutes) * 60_000 - GRACE_MS;
  const failed: PartName[] = [];
  for (const [i, name] of names.entries()) {
    const startedAt = performance.now();
    const seconds = names.slice(i).reduce((sum, one) => sum + PARTS[one].seconds, 0);
    const isFull = !values.smoke && !values.prepare;
    const estimate = isFull ? `, about ${Math.ceil(seconds / 60)} min to go` : "";
    logLine(`== ${name}: part ${i + 1} of ${names.length}${estimate}`);
    try {
      await runPart(suite, name, values, deadline - startedAt);
      logLine(`== ${name}: done in ${Math.round((performance.now() - startedAt) / 1000)} s`);
    } catch (error) {
      failed.push(name);
      logLine(`== ${name}: FAILED, ${(error as Error).message}`);
    }
  }
  if (failed.length === 0) return 0;
  logLine(`repeat the failed parts: npm run ${suite.script} -- ${failed.join(" ")}`);
  return 1;
}
