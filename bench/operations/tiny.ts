// SPDX-License-Identifier: Apache-2.0
/**
 * A tiny server with one zone: its first start, its memory at rest, and `azimuth status` beside a Node.js that does nothing.
 *
 *     node bench/operations/tiny.ts [names] [rounds]        saved in bench/results
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type Figures, printRounds } from "../peers/figures.ts";
import { inFolder, interleave, median, storeResults } from "../support/kit.ts";
import { compilePrograms, startAzimuth } from "../support/server.ts";
import { APEX, hostName, writeZone } from "../support/zones.ts";

const NAMES = Number(process.argv[2] ?? 100);
const ROUNDS = Number(process.argv[3] ?? 5);
/** Threads that only the start needs have ended by then. */
const REST_MS = 6000;
const COMMANDS = 5;
const LABELS = {
  startMs: "first answer, ms",
  restMiB: "memory at rest, MiB",
  statusMs: "`azimuth status`, ms",
  nodeMs: "`node -e 0`, ms",
};

function timeNode(...args: string[]): number {
  const times = Array.from({ length: COMMANDS }, () => {
    const begun = performance.now();
    execFileSync(process.execPath, args);
    return performance.now() - begun;
  });
  return median(times);
}

function measure(program: string): Promise<Figures> {
  return inFolder(async (folder) => {
    writeZone(join(folder, "zone"), NAMES);
    const resources = `zones: { ${APEX}: { file: zone } }\n`;
    const server = await startAzimuth({ folder, program, resources, probe: hostName(0) });
    try {
      await pause(REST_MS);
      return {
        startMs: server.firstAnswerMs,
        restMiB: server.rssMiB(),
        statusMs: timeNode(program, "status", "--config", join(folder, "azimuth.yaml")),
        nodeMs: timeNode("-e", "0"),
      };
    } finally {
      await server.stop();
    }
  });
}

await inFolder(async (folder) => {
  const programs = Object.entries(compilePrograms(folder));
  const sides = Object.fromEntries(programs.map(([name, one]) => [name, () => measure(one)]));
  // The first start of a program fills its compile cache.
  await interleave(sides, 1);
  const rounds = await interleave(sides, ROUNDS);

  const title = `One zone of ${NAMES} names`;
  const rows = printRounds(title, LABELS, rounds);
  const own = Object.entries(LABELS).map(([key, label]) => [label, rows[key]!["azimuth"]!]);
  const tables = [{ title, head: ["", "Azimuth"], rows: own }];
  storeResults("tiny", `node bench/operations/tiny.ts ${NAMES} ${ROUNDS}`, { tables, rounds });
});
