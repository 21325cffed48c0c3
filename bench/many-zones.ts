// SPDX-License-Identifier: Apache-2.0
/**
 * Many small zones: Azimuth, Knot and NSD, interleaved. Processor time of a start, and of a reload after one
 * zone file has changed; resident memory after both.
 *
 *     node bench/many-zones.ts [zones] [rounds]
 */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PEER_KINDS } from "../test/support/peer-configs.ts";
import { findDaemon } from "../test/support/peers.ts";
import { freePort } from "../test/support/ports.ts";
import { spentMs, untilIdle } from "./idle.ts";
import { inFolder, interleave, logLine, median, round, storeResults, tableText } from "./kit.ts";
import { memoryOf } from "./peers/process.ts";
import { compileProgram, openAsker, type Server, startAzimuth, startProcess } from "./server.ts";

const ZONES = Number(process.argv[2] ?? 10_000);
const ROUNDS = Number(process.argv[3] ?? 3);
const WAIT_MS = 600_000;

interface Spent {
  readonly startMs: number;
  readonly reloadMs: number;
  readonly residentMiB: number;
}

const apexes = Array.from({ length: ZONES }, (_, i) => `z${i}.example.`);
const probe = `www.${apexes.at(-1)!}`;
const zoneText = (serial: number): string =>
  `$TTL 300\n@ SOA ns1 host ${serial} 7200 1800 259200 120\n@ NS ns1\nns1 A 192.0.2.53\nwww A 192.0.2.${serial}\n`;

type Start = (folder: string) => Promise<Server>;

const ownServer =
  (program: string): Start =>
  (folder) => {
    const rows = apexes.map((apex) => `  ${apex}: { file: ../${apex}zone }\n`);
    const resources = `zones:\n${rows.join("")}`;
    return startAzimuth({
      folder: join(folder, "own"),
      program,
      resources,
      probe,
      waitMs: WAIT_MS,
    });
  };

const otherServer =
  (kind: (typeof PEER_KINDS)[number]): Start =>
  async (folder) => {
    const port = await freePort();
    const zones = apexes.map((apex) => ({ apex, text: "", owners: [] }));
    const args = kind.configure(folder, port, zones);
    return startProcess(port, probe, [findDaemon(kind.daemon)!, ...args], undefined, WAIT_MS);
  };

const measured = (start: Start) => (): Promise<Spent> =>
  inFolder(async (folder) => {
    for (const apex of apexes) writeFileSync(join(folder, `${apex}zone`), zoneText(1));
    const server = await start(folder);
    try {
      const { cpuMs: startMs } = await untilIdle(server.pid);
      const file = join(folder, `${apexes[0]!}zone`);
      writeFileSync(`${file}.new`, zoneText(2));
      renameSync(`${file}.new`, file);
      process.kill(server.pid, "SIGHUP");
      const asker = await openAsker(server.port);
      while ((await asker.ask(`www.${apexes[0]!}`, 20)) !== "192.0.2.2");
      asker.close();
      await untilIdle(server.pid);
      const reloadMs = spentMs(server.pid) - startMs;
      const { rssKib, pssKib } = memoryOf(server.pid);
      const spent = { startMs, reloadMs, residentMiB: round(Math.max(rssKib, pssKib) / 1024) };
      logLine(JSON.stringify(spent));
      return spent;
    } finally {
      await server.stop();
    }
  });

const got = await inFolder((folder) => {
  const sides: Record<string, () => Promise<Spent>> = {
    azimuth: measured(ownServer(compileProgram(folder))),
  };
  for (const kind of PEER_KINDS.filter(({ name }) => name === "knot" || name === "nsd")) {
    if (findDaemon(kind.daemon) !== null) sides[kind.name] = measured(otherServer(kind));
    else logLine(`${kind.daemon} is not installed`);
  }
  return interleave(sides, ROUNDS);
});
const middle = (name: string, what: keyof Spent): number =>
  median(got[name]!.map((spent) => spent[what]));
process.stdout.write(
  `${tableText({
    title: `${ZONES} zones, medians of ${ROUNDS} interleaved rounds`,
    head: ["server", "start, CPU ms", "reload, CPU ms", "resident MiB"],
    rows: Object.keys(got).map((name) => [
      name,
      middle(name, "startMs"),
      middle(name, "reloadMs"),
      middle(name, "residentMiB"),
    ]),
  })}\n`,
);
storeResults("many-zones", `node bench/many-zones.ts ${ZONES} ${ROUNDS}`, { zones: ZONES, got });
