// SPDX-License-Identifier: Apache-2.0
/**
 * Answers from a TLD zone and from many small zones, unsigned and signed, over UDP and TCP, beside other
 * servers.
 *
 *     node bench/answers/data-sets.ts [--delegations N] [--zones N] [--rounds N] [--seconds S] [--prepare]
 *
 * Starts take longer than the loads, so all servers of a data set are started once and then take turns.
 * The turns are many and short, because the speed of a virtual machine changes within seconds.
 * `--prepare` only writes the zone files.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { compareRounds, intervalText } from "../compare/ratio.ts";
import { buildLoad, type ClosedLoad, runLoad } from "../load/load.ts";
import { writeQuestions } from "../load/questions.ts";
import { askOverTcp, openAsker, until } from "../peers/ask.ts";
import { type Figures, mediansByRow, printRows } from "../peers/figures.ts";
import type { PeerServer, ZoneFolder } from "../peers/kinds.ts";
import { configureZones } from "../peers/life.ts";
import { pinForLoad, savedTable } from "../peers/measure.ts";
import { endAllAtExit, type Running, startServer } from "../peers/process.ts";
import { chooseServers } from "../peers/servers/all.ts";
import { type Case, type DataSet, dataSets, faultOf } from "../peers/tld-and-hosting.ts";
import { untilIdle } from "../support/idle.ts";
import { inFolder, interleave, logLine, storeResults } from "../support/kit.ts";

const { values } = parseArgs({
  options: {
    delegations: { type: "string", default: "100000" },
    zones: { type: "string", default: "10000" },
    rounds: { type: "string", default: "40" },
    seconds: { type: "string", default: "0.05" },
    servers: { type: "string", default: "azimuth-native,nsd,knot,gdnsd" },
    prepare: { type: "boolean", default: false },
  },
});
const SIZES = { delegations: Number(values.delegations), zones: Number(values.zones) };
const SECONDS = Number(values.seconds);
const QUESTIONS = Math.max(SIZES.delegations, SIZES.zones);
/** Answers whose records are checked before the load, over each transport. */
const SAMPLE = 100;
const START_WAIT_MS = 60_000;
const RIGHT = "right";

interface Side {
  readonly name: string;
  readonly running: Running;
  readonly port: number;
}

function reportFailure(set: DataSet, server: string, error: unknown): void {
  logLine(`${set.name}, ${server}: FAILED, ${(error as Error).message}`);
  process.exitCode = 1;
}

/** Returns when the server has answered the sample correctly, and has finished its start. */
async function start(
  server: PeerServer,
  zones: ZoneFolder,
  sample: readonly Case[],
  folder: string,
) {
  mkdirSync(folder);
  const { prepared, port } = await configureZones(server, zones, folder);
  const running = startServer(prepared);
  const options = { startedAt: performance.now(), waitMs: START_WAIT_MS, broken: running.ended };
  let asked = sample[0]!;
  const asker = await openAsker(port, (answer) => faultOf(asked, answer) ?? RIGHT);
  try {
    for (asked of sample) await until(asker, asked, RIGHT, options);
    await savedTable(prepared, 0);
    await untilIdle(running.pid);
    for (const one of sample) {
      const fault = faultOf(one, await askOverTcp(port, one));
      if (fault !== null) throw new Error(`${one.name} over TCP: ${fault}`);
    }
    return { name: server.name, running, port };
  } catch (error) {
    await running.stop();
    throw error;
  } finally {
    asker.close();
  }
}

/** A load that fails, or that gets a wrong answer, gives no figure. */
async function loads(set: DataSet, side: Side, questions: string): Promise<Figures> {
  const shared = {
    server: `127.0.0.1:${side.port}`,
    questions,
    mode: "closed",
    seconds: SECONDS,
    warmupSeconds: SECONDS / 4,
    ...pinForLoad(side.running.pid),
  } as const;
  const load = async (options: ClosedLoad) => {
    const report = await runLoad(options);
    if (report.wrong > 0) throw new Error(`${report.wrong} answers were wrong`);
    return report;
  };
  try {
    const udp = await load(shared);
    const tcp = await load({ ...shared, tcp: "kept", outstanding: 32, timeoutMs: 2000 });
    return { [`${set.name} udp`]: udp.rate, [`${set.name} tcp`]: tcp.cpuMicrosPerQuery! };
  } catch (error) {
    reportFailure(set, side.name, error);
    return {};
  }
}

async function measure(set: DataSet, servers: readonly PeerServer[], folder: string) {
  const zones = set.zones();
  const cases = set.cases(QUESTIONS);
  const questions = join(folder, "questions");
  writeQuestions(questions, cases);
  const started = await Promise.all(
    servers.map((server) =>
      start(server, zones, cases.slice(0, SAMPLE), join(folder, server.name)).catch((error) => {
        reportFailure(set, server.name, error);
        return null;
      }),
    ),
  );
  const sides = started.filter((side) => side !== null);
  logLine(`${set.name}: ${sides.map(({ name }) => name).join(", ")}`);
  const turns = sides.map((side) => [side.name, () => loads(set, side, questions)]);
  const rounds = await interleave<Figures>(Object.fromEntries(turns), Number(values.rounds));
  await Promise.all(sides.map(({ running }) => running.stop()));
  logRatios(`${set.name} udp`, rounds);
  return rounds;
}

/** The rate of the first server to that of each other one, turn by turn. */
function logRatios(row: string, rounds: Readonly<Record<string, readonly Figures[]>>): void {
  const listRates = (name: string) => rounds[name]!.flatMap((figures) => figures[row] ?? []);
  const complete = Object.keys(rounds).filter(
    (name) => listRates(name).length === Number(values.rounds),
  );
  const [first, ...others] = complete;

  for (const name of others) {
    const pairs = { base: listRates(name), head: listRates(first!) };
    const ratio = compareRounds({ name, unit: "", isRate: true, ...pairs });
    logLine(`${row}: ${first} ÷ ${name} ${intervalText(ratio)}`);
  }
}

async function measureAll(folder: string): Promise<void> {
  const reason = buildLoad();
  if (reason !== null) throw new Error(`no load generator: ${reason}`);
  const { servers } = chooseServers(folder, values.servers.split(","));
  const withoutDnssec = servers.filter((one) => one.lacksDnssec).map(({ name }) => name);
  const rounds: Record<string, Figures[]> = {};
  const labels: Record<string, string> = {};
  for (const set of dataSets(SIZES)) {
    const able = servers.filter((one) => !(set.signed && one.lacksDnssec));
    const got = await inFolder((own) => measure(set, able, own));
    for (const [name, list] of Object.entries(got))
      rounds[name] = [...(rounds[name] ?? []), ...list];
    labels[`${set.name} udp`] = `${set.name}, UDP, answers per second`;
    labels[`${set.name} tcp`] = `${set.name}, TCP, CPU µs`;
  }
  const rows = mediansByRow(rounds);
  printRows(`${SIZES.delegations} delegations, ${SIZES.zones} zones`, labels, rows);
  for (const name of withoutDnssec) process.stdout.write(`${name} cannot serve signed zones.\n`);
  const command = ["node bench/answers/data-sets.ts", ...process.argv.slice(2)].join(" ");
  storeResults("data-sets", command, { ...SIZES, withoutDnssec, rows, rounds });
}

endAllAtExit();
if (values.prepare) for (const set of dataSets(SIZES)) set.zones();
else await inFolder(measureAll);
