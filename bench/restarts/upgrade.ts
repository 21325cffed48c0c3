// SPDX-License-Identifier: Apache-2.0
/**
 * Queries that upgrades lose: the server is replaced again and again by a program of the same version,
 * while the load generator asks at a fixed rate, and compares each answer with the one that is right.
 * With `--kill` it is killed instead and started again at once, as a service manager does.
 *
 *   node bench/restarts/upgrade.ts [--kill]                      50 times at 20,000 queries per second
 *   node bench/restarts/upgrade.ts --times 5 --rate 5000         others; stored with --store
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { apiCall } from "../../src/base/common/api.ts";
import { CONTROL_SOCKET_NAME } from "../../src/runtime/http/socket.ts";
import { askServer } from "../../src/runtime/terminal/client.ts";
import { buildLoad, type LoadReport, runLoad } from "../load/load.ts";
import { writeQuestions } from "../load/questions.ts";
import { inFolder, logLine, median, round, storeResults, tableText } from "../support/kit.ts";
import { compileProgram, startAzimuth, startProcess } from "../support/server.ts";
import { APEX, hostName, writeZone } from "../support/zones.ts";

const NAMES = 20_000;
const TIMES = 50;
const RATE = 20_000;
/** The measured part of a load, which begins a second after its start, and when the server is replaced in it. */
const LOAD_SECS = 6;
const REPLACED_AFTER_MS = 1500;
/** No resolver asks again earlier. */
const LOST_AFTER_MS = 400;
const POLL_MS = 10;

interface Replaced {
  readonly load: LoadReport;
  /** From the order, or the kill, to the first reply of the new program. */
  readonly tookMs: number;
}

async function measure(
  folder: string,
  { times, rate, kill }: { times: number; rate: number; kill: boolean },
): Promise<readonly Replaced[]> {
  writeZone(join(folder, "bench.zone"), NAMES);
  const questions = join(folder, "questions.azq");
  writeQuestions(questions, questionsOf());
  const program = compileProgram(folder);
  const resources = `zones:\n  ${APEX.slice(0, -1)}: { file: bench.zone }\n`;
  const first = await startAzimuth({ folder, program, resources, probe: hostName(0) });
  let server = first;
  const replace = async (): Promise<number> => {
    if (!kill) return upgrade(join(folder, "state", CONTROL_SOCKET_NAME), program);
    process.kill(server.pid, "SIGKILL");
    const config = join(folder, "azimuth.yaml");
    const command = [process.execPath, program, "serve", "--config", config];
    server = await startProcess(server.port, hostName(0), command, undefined, 60_000);
    return server.firstAnswerMs;
  };
  const done: Replaced[] = [];
  try {
    // The saved table and the control socket come a moment after the first answer.
    for (const name of ["table.azimuth", CONTROL_SOCKET_NAME]) {
      while (!existsSync(join(folder, "state", name))) await pause(POLL_MS);
    }
    for (let i = 0; i < times; i += 1) {
      const loading = runLoad({
        mode: "open",
        rate,
        server: `127.0.0.1:${server.port}`,
        questions,
        seconds: LOAD_SECS,
        timeoutMs: LOST_AFTER_MS,
      });
      await pause(REPLACED_AFTER_MS);
      const tookMs = await replace();
      const load = await loading;
      done.push({ load, tookMs });
      const { sent, lost, wrong, latencyMicros } = load;
      logLine(
        `  ${i + 1}: ${sent} sent, ${lost} lost, ${wrong} wrong, max ${latencyMicros.max} µs`,
      );
    }
    return done;
  } finally {
    if (!kill) await endOwner(folder);
    await server.stop();
  }
}

function* questionsOf() {
  for (let i = 0; i < NAMES; i += 1) yield { name: hostName(i), type: "A", rcode: 0, answers: 1 };
}

/** Milliseconds until the new program has taken over. */
async function upgrade(socket: string, program: string): Promise<number> {
  const startedAt = performance.now();

  const begun = await askServer(socket, apiCall("upgrade", { query: { program } }));
  if (begun.kind !== "document") throw new Error(JSON.stringify(begun));
  const { id } = begun.document;
  for (;;) {
    await pause(POLL_MS);
    const reply = await askServer(socket, apiCall("upgradeStatus"));
    if (reply.kind !== "document") continue;
    const status = reply.document;
    if (status.id !== id || status.state === "running") continue;
    if (status.state === "done") return performance.now() - startedAt;
    throw new Error(status.reason);
  }
}

/** The last program was started by the one before it, and not from here. */
async function endOwner(folder: string): Promise<void> {
  const claim = join(folder, "state/azimuth.pid");
  const owner = Number(readFileSync(claim, "utf8").split(" ", 1)[0]);
  process.kill(owner, "SIGTERM");
  while (existsSync(`/proc/${owner}/task`)) await pause(POLL_MS);
}

const { values } = parseArgs({
  options: {
    times: { type: "string", default: String(TIMES) },
    rate: { type: "string", default: String(RATE) },
    kill: { type: "boolean", default: false },
    store: { type: "boolean", default: false },
  },
});
const [times, rate, kill] = [Number(values.times), Number(values.rate), values.kill];
const missing = buildLoad();
if (missing !== null) throw new Error(missing);
const done = await inFolder((folder) => measure(folder, { times, rate, kill }));
const sum = (of: (load: LoadReport) => number): number =>
  done.reduce((all, { load }) => all + of(load), 0);
const results = {
  [kill ? "kills" : "upgrades"]: times,
  rate,
  sent: sum(({ sent }) => sent),
  lost: sum(({ lost }) => lost),
  wrong: sum(({ wrong }) => wrong),
  refused: sum(({ refused }) => refused),
  medianTookMs: round(median(done.map(({ tookMs }) => tookMs))),
  maxTookMs: round(Math.max(...done.map(({ tookMs }) => tookMs))),
  medianP99Micros: round(median(done.map(({ load }) => load.latencyMicros.p99))),
  maxLatencyMicros: round(Math.max(...done.map(({ load }) => load.latencyMicros.max))),
};
const head = Object.keys(results);
const title = kill ? "killed and started again" : "upgrades";
process.stdout.write(tableText({ title, head, rows: [Object.values(results)] }));
if (values.store || (times === TIMES && rate === RATE)) {
  const command = ["node bench/restarts/upgrade.ts", ...process.argv.slice(2)].join(" ");
  storeResults(kill ? "kill" : "upgrade", command, { ...results, runs: done });
}
