// SPDX-License-Identifier: Apache-2.0
/**
 * IXFR in: what one changed name of a large zone costs a secondary. Azimuth and Knot, interleaved.
 *
 *   node bench/transfers/ixfr-in.ts [records] [changes] [unsigned,nsec,nsec3]        saved in bench/results
 *
 * The name comes and goes in turn, in a signed zone with its signatures and the link before it. The
 * figure is the processor time of all threads from the NOTIFY until the change is saved and has been
 * passed on by IXFR to one more secondary. Knot keeps changes in its journal, and writes no zone file.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { soaSerial, soaWithSerial } from "../../src/dns/zone/serial.ts";
import { fetchZone } from "../../src/runtime/net/zone-client.ts";
import type { TransferStep } from "../../src/serving/transfer/receive.ts";
import { until } from "../../test/support/daemon.ts";
import { askUdp } from "../../test/support/daemon-client.ts";
import { missing } from "../../test/support/peers/primaries.ts";
import { startSecondary } from "../../test/support/peers/secondaries.ts";
import { freePort } from "../../test/support/ports.ts";
import {
  hostsOf,
  recordsOfLines,
  SIGNINGS,
  type Signing,
  stepOfLines,
  versionLines,
} from "../../test/support/zones/changing-zone.ts";
import { type StepPrimary, startStepPrimary } from "../../test/support/zones/step-primary.ts";
import { printRows } from "../peers/figures.ts";
import { cpuMsByThread, inFolder, logLine, median, round, storeResults } from "../support/kit.ts";
import { compilePrograms, type Server, startAzimuth } from "../support/server.ts";

const RECORDS = Number(process.argv[2] ?? 200_000);
const CHANGES = Number(process.argv[3] ?? 15);
const KINDS = SIGNINGS.filter((one) =>
  (process.argv[4] ?? "unsigned,nsec3").split(",").includes(one),
);
const APEX = "example.org.";
/** Azimuth saves its table half a second after a change. */
const CHANGE_MS = 700;
/** For what a server does after its first transfer. */
const SETTLE_MS = 3000;
const PATIENCE_MS = 120_000;

interface Secondary {
  readonly name: string;
  readonly port: number;
  readonly pid: number;
  stop(): Promise<void>;
}

async function startOwn(folder: string, program: string, primary: number): Promise<Server> {
  const resources = `remotes:
  primary: { addresses: ["127.0.0.1:${primary}"] }
zones:
  ${APEX}: { primaries: [primary], allowTransfer: [127.0.0.1] }
`;
  const options = { folder, program, resources, probe: `h0.${APEX}`, waitMs: PATIENCE_MS };
  return startAzimuth(options);
}

async function startKnot(folder: string, primaryPort: number): Promise<Secondary> {
  const port = await freePort();
  const options = { folder, apex: APEX, port, primaryPort, key: null, keepsJournalOnly: true };
  const stop = startSecondary("knot", options);
  await untilSerial(port, 1);
  return { name: "knot", port, pid: stop.pid, stop };
}

function untilSerial(port: number, serial: number): Promise<unknown> {
  const has = async (): Promise<boolean> => {
    const query = { name: APEX, type: "SOA" };
    const reply = await askUdp({ host: "127.0.0.1", port }, query).catch(() => null);
    const rdata = reply?.message.answers[0]?.rdata;
    return rdata !== undefined && soaSerial(rdata) === serial;
  };
  return until(`port ${port} has serial ${serial}`, has);
}

/** Asks as a further secondary would; throws unless the answer is the one step. */
async function passOn({ name, port }: Secondary, step: TransferStep): Promise<void> {
  const addresses = [{ host: "127.0.0.1", port }];
  const remote = { id: name, addresses, key: null, source: null, tls: null };
  const receipt = await fetchZone({ remote, key: null }, step.from.owner, step.from, () => {});
  const added = receipt.kind === "steps" ? receipt.steps[0]!.added.length : -1;
  if (added !== step.added.length) throw new Error(`${name} does not pass the difference on`);
}

/** The step to `serial`: `adding` for an even one, else its reverse. */
function stepTo(adding: TransferStep, serial: number): TransferStep {
  const soa = (at: number) => ({ ...adding.to, rdata: soaWithSerial(adding.to.rdata, at) });
  const { removed, added } = adding;
  const sides = serial % 2 === 0 ? { removed, added } : { removed: added, added: removed };
  return { from: soa(serial - 1), to: soa(serial), ...sides };
}

/** Milliseconds that the newest step of the primary costs a server. */
async function costOf(primary: StepPrimary, server: Secondary): Promise<number> {
  const step = primary.steps.at(-1)!;
  const before = cpuMsByThread(server.pid);
  await primary.notify(server.port);
  await untilSerial(server.port, soaSerial(step.to.rdata));
  await pause(CHANGE_MS);
  await passOn(server, step);
  // By thread: an idle one may end meanwhile, and its past would count against the others.
  let spent = 0;
  for (const [id, ms] of cpuMsByThread(server.pid)) spent += ms - (before.get(id) ?? 0);
  return round(spent, 1);
}

/** Milliseconds of each change, by server. */
async function change(primary: StepPrimary, servers: readonly Secondary[], adding: TransferStep) {
  const costs = servers.map((): number[] => []);
  for (let serial = 2; serial < CHANGES + 2; serial += 1) {
    primary.steps.push(stepTo(adding, serial));
    await Promise.all(servers.map(async (one, i) => costs[i]!.push(await costOf(primary, one))));
  }
  return costs;
}

async function measure(folder: string, programs: ReadonlyMap<string, string>, signing: Signing) {
  // A signed name has a link and two signatures.
  const hosts = hostsOf(Math.ceil(signing === "unsigned" ? RECORDS : RECORDS / 4));
  const lines = versionLines(1, hosts, signing);
  const adding = stepOfLines(lines, versionLines(2, hosts.set("h1a", ["A 192.0.2.1"]), signing));
  const primary = await startStepPrimary(recordsOfLines(lines));
  const servers: Secondary[] = [];
  try {
    mkdirSync(folder);
    for (const [name, program] of programs) {
      servers.push({ name, ...(await startOwn(join(folder, name), program, primary.port)) });
    }
    if (missing("knot") === false) servers.push(await startKnot(folder, primary.port));
    else logLine(`${missing("knot")}`);
    await pause(SETTLE_MS);
    const costs = await change(primary, servers, adding);
    return Object.fromEntries(servers.map(({ name }, i) => [name, costs[i]!]));
  } finally {
    for (const server of servers) await server.stop();
    primary.close();
  }
}

await inFolder(async (folder) => {
  const programs = new Map(Object.entries(compilePrograms(folder)));
  const raw: Record<string, Record<string, number[]>> = {};
  const rows: Record<string, Record<string, number>> = {};
  for (const signing of KINDS) {
    raw[signing] = await measure(join(folder, signing), programs, signing);
    const medians = Object.entries(raw[signing]).map(([name, ms]) => [name, round(median(ms), 1)]);
    rows[signing] = Object.fromEntries(medians);
  }
  const title = `One changed name of ${RECORDS} records, ms of processor time, median of ${CHANGES}`;
  printRows(title, Object.fromEntries(KINDS.map((one) => [one, one])), rows);
  const command = `node bench/transfers/ixfr-in.ts ${RECORDS} ${CHANGES} ${KINDS.join()}`;
  storeResults("ixfr-in", command, {
    "ixfr-in": { records: RECORDS, changes: CHANGES, rows, raw },
  });
});
