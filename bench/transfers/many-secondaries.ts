// SPDX-License-Identifier: Apache-2.0
/**
 * A new secondary fetches many small zones from one NSD in another network namespace, with Linux's
 * default ports. Timed from the start of the process until every zone has been answered. Needs root.
 *
 *   node bench/transfers/many-secondaries.ts [zones] [azimuth,knot] [rounds]        saved in bench/results
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createNet, tcpConnectsOf } from "../../test/support/netns.ts";
import { nsdServer } from "../../test/support/peers/peer-configs.ts";
import { findDaemon, stopDaemon } from "../../test/support/peers/peers.ts";
import { type Figures, printRounds } from "../peers/figures.ts";
import { spentMs } from "../support/idle.ts";
import { inFolder, logLine, round, storeResults } from "../support/kit.ts";
import { BEFORE, compileProgram, openAsker } from "../support/server.ts";

const ZONES = Number(process.argv[2] ?? 100_000);
const SERVERS = (process.argv[3] ?? (BEFORE ? "azimuth,before,knot" : "azimuth,knot")).split(",");
const ROUNDS = Number(process.argv[4] ?? 3);
/** Set in the process that runs in the namespace of the secondary: the namespace and address of NSD. */
const PRIMARY = "BENCH_PRIMARY";
const PORT = 5300;
const PATIENCE_MS = 3_600_000;
const ZONE_TEXT = `$TTL 300
@ SOA ns1 host 1 86400 1800 1209600 300
@ NS ns1
@ MX 10 www
ns1 A 192.0.2.1
www A 192.0.2.2
`;
const apexes = Array.from({ length: ZONES }, (_, i) => `z${i}.example`);
const forEachZone = (row: (apex: string) => string): string => apexes.map(row).join("");

function written(folder: string, name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

/** Writes its configuration, and gives its command line. */
type Secondary = (folder: string, primary: string) => readonly string[];

function configureAzimuth(folder: string, primary: string, tree?: string): readonly string[] {
  const text = `node: { listen: ["127.0.0.1:${PORT}"], workers: 1, api: "off", state: ./state }
remotes:
  nsd: { addresses: ["${primary}:${PORT}"] }
zones:
${forEachZone((apex) => `  ${apex}: { primaries: [nsd] }\n`)}`;
  const program = compileProgram(join(folder, "program"), tree);
  return [process.execPath, program, "serve", written(folder, "azimuth.yaml", text)];
}

const SECONDARIES: Record<string, Secondary> = {
  azimuth: configureAzimuth,
  before: (folder, primary) => configureAzimuth(folder, primary, BEFORE),
  // Knot reuses connections only with remote-pool-limit.
  knot(folder, primary) {
    const text = `server:
  listen: 127.0.0.1@${PORT}
  rundir: ${folder}
  remote-pool-limit: 16
database:
  storage: ${folder}
remote:
  - id: nsd
    address: ${primary}@${PORT}
template:
  - id: default
    storage: ${folder}
    master: nsd
zone:
${forEachZone((apex) => `  - domain: ${apex}\n`)}`;
    return [findDaemon("knotd")!, "-c", written(folder, "knot.conf", text)];
  },
};

/** Waits for each of these zones in turn. */
async function untilServed(zones: readonly string[], host: string, hasEnded: () => boolean) {
  const asker = await openAsker(PORT, host);
  const end = performance.now() + PATIENCE_MS;
  try {
    for (const [i, apex] of zones.entries()) {
      while ((await asker.ask(`www.${apex}.`, 200)) === null) {
        if (hasEnded() || performance.now() > end) throw new Error(`${apex} is not served`);
        await pause(50);
      }
      if (i % 10_000 === 9999) logLine(`${i + 1} zones are served`);
    }
  } finally {
    asker.close();
  }
}

async function measure(name: string, folder: string, primary: string): Promise<Figures> {
  const [command, ...args] = SECONDARIES[name]!(folder, primary);
  const before = tcpConnectsOf(process.pid);
  const begun = performance.now();
  const child = spawn(command!, args, { stdio: "ignore" });
  try {
    await untilServed(apexes, "127.0.0.1", () => child.exitCode !== null);
    const ms = round(performance.now() - begun);
    const connections = tcpConnectsOf(process.pid) - before;
    return { ms, cpuMs: spentMs(child.pid!), connections };
  } finally {
    await stopDaemon(child);
  }
}

async function compare(folder: string, namespace: string, primary: string): Promise<void> {
  mkdirSync(join(folder, "nsd"));
  written(folder, "nsd/zone", ZONE_TEXT);
  const text = `${nsdServer(join(folder, "nsd"), PORT).replace("127.0.0.1", primary)}remote-control:
  control-enable: no
pattern:
  name: all
  zonefile: zone
  provide-xfr: 0.0.0.0/0 NOKEY
${forEachZone((apex) => `zone:\n  name: ${apex}\n  include-pattern: all\n`)}`;
  const line = [findDaemon("nsd")!, "-d", "-c", written(folder, "nsd.conf", text)];
  const nsd = spawn("ip", ["netns", "exec", namespace, ...line], { stdio: "ignore" });
  const rounds: Record<string, Figures[]> = {};
  try {
    await untilServed(apexes.slice(-1), primary, () => nsd.exitCode !== null);
    for (let i = 0; i < ROUNDS; i += 1) {
      for (const name of SERVERS) {
        // Folders stay until the end: ext4 can be slow to create files after many were deleted.
        const own = join(folder, `${name}-${i}`);
        mkdirSync(own);
        const figures = await measure(name, own, primary);
        rounds[name] = [...(rounds[name] ?? []), figures];
        logLine(`${name}: ${JSON.stringify(figures)}`);
      }
    }
  } finally {
    await stopDaemon(nsd);
  }
  const labels = { ms: "ms", cpuMs: "CPU ms", connections: "connections" };
  const rows = printRounds(
    `A new secondary of ${ZONES} zones, medians of ${ROUNDS} interleaved rounds`,
    labels,
    rounds,
  );
  const command = `node bench/transfers/many-secondaries.ts ${ZONES} ${SERVERS} ${ROUNDS}`;
  storeResults("many-secondaries", command, { zones: ZONES, rows, rounds });
}

const [namespace, address] = process.env[PRIMARY]?.split(" ") ?? [];
if (namespace !== undefined && address !== undefined) {
  await inFolder((folder) => compare(folder, namespace, address));
} else {
  const { server, client, inside } = createNet({ after: (end) => process.once("exit", end) });
  const env = { ...process.env, [PRIMARY]: `${server.namespace} ${server.v4}` };
  const child = spawn(...inside(client, ...process.argv), { stdio: "inherit", env });
  // The child gets the same signal from the terminal, and the namespaces go after it.
  process.on("SIGINT", () => {});
  process.exitCode = (await once(child, "exit"))[0] ?? 1;
}
