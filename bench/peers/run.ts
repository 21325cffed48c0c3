// SPDX-License-Identifier: Apache-2.0
/**
 * Answers over UDP: Azimuth beside other servers and beside the limit of the system's sockets.
 *
 * In each round every server is started, checked, loaded and ended under each workload before the
 * next round begins: a machine whose speed drifts does it to all of them, and no server runs while
 * another is measured. Nothing is installed here: what is missing is named and left out.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { buildLoad } from "../load/load.ts";
import { logLine, storeResults, tableText } from "../support/kit.ts";
import { machine, versionOf } from "./environment.ts";
import { type Cell, WORKLOADS, type WorkloadName } from "./kinds.ts";
import { makeReady } from "./life.ts";
import { measureCell } from "./measure.ts";
import { endAllAtExit } from "./process.ts";
import { bestRun, type PeersResult, summarize, tablesOf } from "./result.ts";
import { chooseServers, SERVER_NAMES } from "./servers/all.ts";
import { FULL, QUICK, type Sizes } from "./workloads.ts";

const USAGE = `npm run bench:peers -- [options]

  --rounds N         rounds of everything, 3
  --seconds S        length of a run of the generator, 3
  --servers a,b      ${SERVER_NAMES.join(",")}
  --workloads W1,W2  ${WORKLOADS.join(",")}
  --quick            one round of short runs, smaller zones
  --label TEXT       is saved with the result
`;

interface Plan {
  readonly rounds: number;
  readonly seconds: number;
  readonly sizes: Sizes;
  readonly quick: boolean;
  readonly servers: readonly string[];
  readonly workloads: readonly WorkloadName[];
  readonly label: string;
}

/** The plan from the arguments, or an error message. */
function planOf(args: readonly string[]): Plan | string {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rounds: { type: "string" },
      seconds: { type: "string" },
      servers: { type: "string" },
      workloads: { type: "string" },
      label: { type: "string", default: "" },
      quick: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return USAGE;
  const rounds = Number(values.rounds ?? (values.quick ? 1 : 3));
  const seconds = Number(values.seconds ?? (values.quick ? 0.5 : 3));
  if (!(Number.isInteger(rounds) && rounds >= 1 && rounds <= 99)) return `--rounds\n${USAGE}`;
  if (!(seconds >= 0.2 && seconds <= 60)) return `--seconds is 0.2 to 60\n${USAGE}`;
  const servers = listOf(values.servers, SERVER_NAMES);
  const workloads = listOf(values.workloads, WORKLOADS);
  if (typeof servers === "string") return `${servers}\n${USAGE}`;
  if (typeof workloads === "string") return `${workloads}\n${USAGE}`;
  const { quick, label } = values;
  return { rounds, seconds, servers, workloads, quick, label, sizes: quick ? QUICK : FULL };
}

/** An unknown option is reported like any other mistake. */
function planOrWhyNot(args: readonly string[]): ReturnType<typeof planOf> {
  try {
    return planOf(args);
  } catch (error) {
    return `${(error as Error).message}\n${USAGE}`;
  }
}

function listOf<T extends string>(text: string | undefined, known: readonly T[]): T[] | string {
  if (text === undefined) return [...known];
  const wanted = text.split(",");
  const unknown = wanted.find((one) => !known.includes(one as T));
  if (unknown !== undefined) return `${unknown} is none of ${known.join(", ")}`;
  return known.filter((one) => wanted.includes(one));
}

async function measureAll(plan: Plan, folder: string): Promise<PeersResult> {
  const startedAt = Date.now();
  const reason = buildLoad();
  if (reason !== null) throw new Error(`no load generator: ${reason}`);
  const { servers, leftOut } = chooseServers(folder, plan.servers);
  const versions = Object.fromEntries(servers.map((server) => [server.name, versionOf(server)]));
  const environment = { ...machine(), versions };
  const ready = new Map(plan.workloads.map((name) => [name, makeReady(folder, name, plan.sizes)]));
  const cells: Cell[] = [];
  for (let round = 1; round <= plan.rounds; round += 1) {
    for (const name of plan.workloads) {
      for (const server of servers.filter(({ workloads }) => workloads.includes(name))) {
        const { seconds } = plan;
        const cell = await measureCell(server, ready.get(name)!, { folder, seconds, round });
        cells.push(cell);
        const minutes = ((Date.now() - startedAt) / 60_000).toFixed(1);
        logLine(`${minutes} min  round ${round}/${plan.rounds}  ${cellText(cell)}`);
      }
    }
  }
  const { rounds, seconds, quick, label } = plan;
  return {
    command: `npm run bench:peers -- ${process.argv.slice(2).join(" ")}`.trim(),
    environment,
    results: {
      peers: {
        label,
        quick,
        rounds,
        seconds,
        workloads: Object.fromEntries([...ready].map(([name, one]) => [name, one.workload.doc])),
        servers: servers.map(({ name, doc, notes, answers }) => ({ name, doc, notes, answers })),
        leftOut,
        medians: summarize(cells),
        cells,
      },
    },
  };
}

function cellText(cell: Cell): string {
  const name = `${cell.workload} ${cell.server.padEnd(14)}`;
  if (cell.failed !== undefined) return `${name} NOT MEASURED: ${cell.failed}`;
  const figure = (value: number | undefined, digits: number, unit: string): string =>
    value === undefined ? "" : ` ${value.toFixed(digits)} ${unit}`;
  const { runs } = cell;
  const best = bestRun(cell)?.rate ?? 0;
  return [
    `${name} ${Math.round(best).toLocaleString("en")} q/s`,
    figure(runs?.open100k?.cpuMicrosPerQuery, 2, "µs at 100k"),
    figure(cell.startMs, 0, "ms start"),
    figure(cell.savedStartMs, 0, "ms saved"),
    figure(cell.editMs, 1, "ms edit"),
    figure((cell.pssKib ?? 0) / 1024, 0, "MiB"),
    cell.trouble === undefined ? "" : `  TROUBLE: ${cell.trouble}`,
  ].join("");
}

async function main(): Promise<number> {
  const plan = planOrWhyNot(process.argv.slice(2));
  if (typeof plan === "string") {
    process.stdout.write(plan);
    return plan === USAGE ? 0 : 2;
  }
  const folder = mkdtempSync(join(tmpdir(), "azimuth-peers-"));
  endAllAtExit();
  process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  const result = await measureAll(plan, folder);
  const name = plan.quick ? "peers-quick" : "peers";
  storeResults(name, result.command, result.results, result.environment);
  for (const table of tablesOf(result)) process.stdout.write(`${tableText(table)}\n`);
  return 0;
}

process.exitCode = await main();
