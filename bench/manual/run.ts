// SPDX-License-Identifier: Apache-2.0
/**
 * `npm run bench:manual`: runs the benchmarks of docs/benchmarks.md and writes its tables.
 *
 * Each part is a process of its own and is published as soon as it ends. A part that fails keeps its
 * former result, and the others still run.
 */
import { spawn } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { logLine, ROOT } from "../kit.ts";
import { benchmarkFiles } from "./page.ts";
import { PART_NAMES, PARTS, type PartName } from "./parts.ts";
import { publish, type Results, readPublished, readResult } from "./results.ts";

const USAGE = `npm run bench:manual -- [part…] [--minutes N] [--smoke]

  part         ${PART_NAMES.join(", ")}; all by default
  --minutes N  time limit of the whole run; 27
  --smoke      smallest sizes: prints the page and saves nothing
`;
/** From SIGTERM to SIGKILL. */
const GRACE_MS = 5000;

/** Runs a script of bench/, which saves its result in `folder`. Throws if it fails or is too slow. */
async function runScript(command: string, folder: string, limitMs: number): Promise<void> {
  const [script, ...args] = command.trim().split(" ");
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

/** Returns `results` with the new one. Throws if the page cannot be made from them. */
async function runPart(
  name: PartName,
  results: Results,
  { smoke, leftMs }: { readonly smoke: boolean; readonly leftMs: number },
): Promise<Results> {
  const part = PARTS[name];
  if (leftMs <= 0) throw new Error("no time is left");
  const folder = mkdtempSync(join(tmpdir(), "azimuth-manual-"));
  try {
    const limitMs = smoke ? leftMs : Math.min(leftMs, Math.max(120, 2 * part.seconds) * 1000);
    await runScript(`${part.command} ${smoke ? part.smoke : part.full}`, folder, limitMs);
    const [file] = readdirSync(folder);
    if (file === undefined) throw new Error("it saved no result");
    const updated = { ...results, [name]: readResult(join(folder, file)) };
    const files = benchmarkFiles(updated);
    if (smoke) return updated;
    publish(name, join(folder, file));
    for (const [path, text] of Object.entries(files)) writeFileSync(join(ROOT, path), text);
    return updated;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      minutes: { type: "string", default: "27" },
      smoke: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  const names = PART_NAMES.filter((name) => positionals.length === 0 || positionals.includes(name));
  if (values.help || names.length < positionals.length || !(Number(values.minutes) > 0)) {
    process.stdout.write(USAGE);
    return values.help ? 0 : 2;
  }
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => process.exit(128 + constants.signals[signal]));
  }
  const deadline = performance.now() + Number(values.minutes) * 60_000 - GRACE_MS;
  let results = readPublished();
  const failed: PartName[] = [];
  for (const [i, name] of names.entries()) {
    const startedAt = performance.now();
    const seconds = names.slice(i).reduce((sum, one) => sum + PARTS[one].seconds, 0);
    const estimate = values.smoke ? "" : `, about ${Math.ceil(seconds / 60)} min to go`;
    logLine(`== ${name}: part ${i + 1} of ${names.length}${estimate}`);
    try {
      results = await runPart(name, results, { smoke: values.smoke, leftMs: deadline - startedAt });
      logLine(`== ${name}: done in ${Math.round((performance.now() - startedAt) / 1000)} s`);
    } catch (error) {
      failed.push(name);
      logLine(`== ${name}: FAILED, ${(error as Error).message}`);
    }
  }
  if (values.smoke) process.stdout.write(benchmarkFiles(results)["docs/benchmarks.md"]!);
  if (failed.length === 0) return 0;
  logLine(`repeat the failed parts: npm run bench:manual -- ${failed.join(" ")}`);
  return 1;
}

process.exitCode = await main();
