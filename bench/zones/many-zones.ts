// SPDX-License-Identifier: Apache-2.0
/**
 * Many small zones, each in its own file, beside other servers: the first start, memory, the
 * reload of one zone, and Azimuth's restart from its saved table. Servers may use all processors.
 *
 *     node bench/zones/many-zones.ts [zones] [rounds] [--servers azimuth-native,nsd] [--prepare]
 *
 * `--prepare` only writes the zone files.
 */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { AnswerTimeout, until } from "../peers/ask.ts";
import { type Figures, printRounds } from "../peers/figures.ts";
import type { PeerServer, Prepared } from "../peers/kinds.ts";
import { type Begun, configureZones, requestReload, startAnswering } from "../peers/life.ts";
import { savedTable } from "../peers/measure.ts";
import { endAllAtExit, memoryOf, treeCpuMs } from "../peers/process.ts";
import { chooseServers } from "../peers/servers/all.ts";
import { addressOf, FIRST_SERIAL } from "../peers/workloads.ts";
import { keptZones, smallApex, smallApexes, smallZone } from "../peers/zone-folders.ts";
import { spentMs, untilIdle } from "../support/idle.ts";
import { inFolder, logLine, median, round, storeResults } from "../support/kit.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    servers: { type: "string", default: "azimuth-native,before,nsd,knot,gdnsd" },
    prepare: { type: "boolean", default: false },
  },
});
const ZONES = Number(positionals[0] ?? 100_000);
const ROUNDS = Number(positionals[1] ?? 3);
/** A server may clean up some seconds after a large start. That counts for its time and its memory. */
const SETTLE_MS = 7000;
const SETTLING_ZONES = 10_000;
const WAIT_MS = Math.max(60_000, ZONES);
/** A start is complete when so many zones, spread over all, are served. */
const SAMPLE = 50;
/** Edits are repeated up to this number, or until they have taken EDITS_MS. */
const EDITS = 5;
const EDITS_MS = 2000;
const EDIT_PAUSE_MS = 300;

const LABELS = {
  startMs: "first start, ms",
  startCpuMs: "first start, CPU ms",
  residentMiB: "memory, MiB",
  reloadMs: "reload of one zone until served, ms",
  reloadCpuMs: "reload of one zone, CPU ms",
  restartMs: "restart until the first answer, ms",
  restartReadyMs: "restart until an edit is served, ms",
  restartCpuMs: "restart, CPU ms",
};
type Found = Partial<Record<keyof typeof LABELS, number>>;

const zones = keptZones(smallApexes(ZONES), (i) => smallZone(i));
const editedFile = join(zones.path, smallApex(0));
let serial = FIRST_SERIAL;

const questionOf = (i: number) => ({ name: `www.${smallApex(i)}.`, type: "A" });

/** The new file is written outside of the folder, where no server takes it for a zone. */
function replaceEdited(text: string): void {
  if (readFileSync(editedFile, "utf8") === text) return;
  writeFileSync(`${zones.path}.new`, text);
  renameSync(`${zones.path}.new`, editedFile);
}

/** Changes an address of the first zone, and returns the milliseconds until it is served. */
async function edit(prepared: Prepared, { running, asker }: Begun): Promise<number> {
  serial += 1;
  const address = `192.0.2.${serial % 256}`;
  replaceEdited(smallZone(0, serial, address));
  const options = { startedAt: performance.now(), waitMs: WAIT_MS, broken: running.ended };
  const reloading = requestReload(prepared.reload);
  const ms = await until(asker, questionOf(0), address, options);
  await reloading;
  return ms;
}

async function whileRunning(
  site: { readonly prepared: Prepared; readonly port: number },
  use: (begun: Begun, startedAt: number) => Promise<void>,
): Promise<void> {
  const startedAt = performance.now();
  const begun = await startAnswering(site, questionOf(ZONES - 1), addressOf(ZONES - 1), WAIT_MS);
  try {
    await use(begun, startedAt);
  } finally {
    begun.asker.close();
    await begun.running.stop();
  }
}

async function firstStart(prepared: Prepared, begun: Begun, startedAt: number): Promise<Found> {
  const { pid, ended } = begun.running;
  const options = { startedAt, waitMs: WAIT_MS, broken: ended };
  let startMs = 0;
  for (let i = 0; i < ZONES; i += Math.ceil(ZONES / SAMPLE)) {
    startMs = await until(begun.asker, questionOf(i), addressOf(i), options);
  }
  await savedTable(prepared, 0);
  await untilIdle(pid);
  await pause(ZONES < SETTLING_ZONES ? 0 : SETTLE_MS);
  const { cpuMs } = await untilIdle(pid);
  const { rssKib, pssKib } = memoryOf(pid);
  return { startMs, startCpuMs: cpuMs, residentMiB: Math.max(rssKib, pssKib) / 1024 };
}

async function reloads(prepared: Prepared, begun: Begun): Promise<Found> {
  const { pid } = begun.running;
  const before = { ticked: spentMs(pid), exact: treeCpuMs(pid) };
  const deadline = performance.now() + EDITS_MS;
  const times: number[] = [];
  while (times.length < EDITS && performance.now() < deadline) {
    times.push(await edit(prepared, begun));
    // Changes that follow each other closely may be held back and read together.
    await pause(EDIT_PAUSE_MS);
  }
  const idle = await untilIdle(pid);
  // One clock has steps of 10 ms, and the other misses threads and children that have ended.
  const cpuMs = Math.max(idle.cpuMs - before.ticked, treeCpuMs(pid) - before.exact);
  return { reloadMs: median(times), reloadCpuMs: cpuMs / times.length };
}

async function restart(prepared: Prepared, begun: Begun, startedAt: number): Promise<Found> {
  await edit(prepared, begun);
  const restartReadyMs = performance.now() - startedAt;
  const { cpuMs } = await untilIdle(begun.running.pid);
  return { restartMs: begun.startMs, restartReadyMs, restartCpuMs: cpuMs };
}

/** Adds each figure to `found` as soon as it is known. */
async function measure(server: PeerServer, folder: string, found: Found): Promise<void> {
  const keep = (more: Found): void => {
    Object.assign(found, more);
    logLine(`${server.name}: ${Object.entries(more).map(([key, n]) => `${key} ${round(n, 1)}`)}`);
  };
  try {
    replaceEdited(smallZone(0));
    const site = await configureZones(server, zones, folder);
    await whileRunning(site, async (begun, startedAt) => {
      keep(await firstStart(site.prepared, begun, startedAt));
      const reloaded = await reloads(site.prepared, begun).catch((error) => {
        // The manual has a dash if another server takes too long for this.
        if (server.name.startsWith("azimuth") || !(error instanceof AnswerTimeout)) throw error;
        logLine(`${server.name}: the reload timed out, ${error.message}`);
        return {};
      });
      keep(reloaded);
    });
    if (site.prepared.savedTable === undefined) return;
    await whileRunning(site, async (begun, startedAt) => {
      keep(await restart(site.prepared, begun, startedAt));
    });
  } catch (error) {
    logLine(`${server.name}: FAILED, ${(error as Error).message}`);
    process.exitCode = 1;
  } finally {
    replaceEdited(smallZone(0));
  }
}

function report(rounds: Readonly<Record<string, readonly Figures[]>>): void {
  const rows = printRounds(
    `${ZONES} zones, medians of ${ROUNDS} interleaved rounds`,
    LABELS,
    rounds,
  );
  const command = `node bench/zones/many-zones.ts ${ZONES} ${ROUNDS} --servers ${values.servers}`;
  storeResults("many-zones", command, { zones: ZONES, rows, rounds });
}

async function measureAll(folder: string): Promise<void> {
  const { servers } = chooseServers(folder, values.servers.split(","));
  const rounds: Record<string, Found[]> = Object.fromEntries(servers.map(({ name }) => [name, []]));
  // A start can take minutes, so a run that is stopped still reports what it has.
  process.on("exit", () => report(rounds));
  for (let i = 0; i < ROUNDS; i += 1) {
    for (const server of servers) {
      const found: Found = {};
      rounds[server.name]!.push(found);
      await inFolder((own) => measure(server, own, found));
    }
  }
}

endAllAtExit();
if (!values.prepare) await inFolder(measureAll);
