// SPDX-License-Identifier: Apache-2.0
/**
 * First starts with 20,000 names, without a saved table: time and processor time until the first answer.
 *
 *   node bench/start.ts                       this program
 *   node bench/start.ts --against FOLDER      interleaved with another version: a checkout with `npm run build`
 *   node bench/start.ts --rounds 3            not stored
 */
import { mkdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { inFolder, logLine, median, round, storeResults, tableText } from "./kit.ts";
import { compileProgram, startAzimuth } from "./server.ts";
import { APEX, hostName, writeZone } from "./zones.ts";

const NAMES = 20_000;
const ROUNDS = 21;
const COMMAND = "node bench/start.ts --against FOLDER";

interface Start {
  readonly firstAnswerMs: number;
  readonly cpuMs: number;
}

async function startOnce(folder: string, program: string): Promise<Start> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
  writeZone(join(folder, "bench.zone"), NAMES);
  const resources = `zones:\n  ${APEX.slice(0, -1)}: { file: bench.zone }\n`;
  const server = await startAzimuth({ folder, program, resources, probe: hostName(0) });
  const start = { firstAnswerMs: server.firstAnswerMs, cpuMs: server.cpuMs() };
  await server.stop();
  return start;
}

const { values } = parseArgs({
  options: { against: { type: "string" }, rounds: { type: "string", default: String(ROUNDS) } },
});
const rounds = Number(values.rounds);

await inFolder(async (folder) => {
  const launchers = new Map([["this program", compileProgram(join(folder, "program"))]]);
  if (values.against !== undefined) {
    launchers.set("the other version", join(resolve(values.against), "bin/azimuth.mjs"));
  }
  const runs = [...launchers].map(([name, program]) => ({ name, program }));
  // What Node keeps of the compiled modules is made by the first one.
  for (const { program } of runs) await startOnce(join(folder, "server"), program);
  const starts = new Map<string, Start[]>(runs.map(({ name }) => [name, []]));
  for (let i = 0; i < rounds; i += 1) {
    for (const { name, program } of runs) {
      starts.get(name)!.push(await startOnce(join(folder, "server"), program));
    }
    logLine(`  round ${i + 1} of ${rounds}`);
  }
  const rows = [...starts].map(([name, list]) => ({
    name,
    firstAnswerMs: round(median(list.map((one) => one.firstAnswerMs))),
    cpuMs: round(median(list.map((one) => one.cpuMs))),
  }));
  process.stdout.write(
    tableText({
      title: `First start with ${NAMES} names, medians of ${rounds}`,
      head: ["program", "first answer ms", "processor time ms"],
      rows: rows.map((row) => [row.name, row.firstAnswerMs, row.cpuMs]),
    }),
  );
  if (rounds >= ROUNDS)
    storeResults("start", COMMAND, { rounds, rows, starts: Object.fromEntries(starts) });
});
