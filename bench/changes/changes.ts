// SPDX-License-Identifier: Apache-2.0
/**
 * Changes of records by API, in four parts:
 *
 *   single    changes a second from 32 writers, and the time until one is served, beside PowerDNS on SQLite
 *   cluster   the same for three servers on this machine
 *   large     the cost of changes and starts with a zone of a thousand and of a million records
 *   zones     the same with a thousand and with 100,000 zones
 *
 *   node bench/changes/changes.ts [part …] [--smoke] [--store] [--zones N]
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { changeFiles, createCluster, isWhole } from "../../test/support/cluster.ts";
import { until } from "../../test/support/daemon.ts";
import { skipPowerDns, startPowerDns } from "../../test/support/migration/powerdns.ts";
import { KEY, replace, SERVER } from "../../test/support/migration/powerdns-client.ts";
import { freePort } from "../../test/support/ports.ts";
import {
  environment,
  inFolder,
  interleave,
  logLine,
  median,
  round,
  storeResults,
  type Table,
  tableText,
} from "../support/kit.ts";
import { compileProgram } from "../support/server.ts";
import { startWithFile } from "./changes-cost.ts";
import { measureLarge, measureZones } from "./changes-sizes.ts";
import {
  APEX,
  clientOf,
  measureRound,
  type Round,
  type Side,
  WRITERS,
  type Write,
  writerOf,
  zoneText,
} from "./writers.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { smoke: { type: "boolean" }, store: { type: "boolean" }, zones: { type: "string" } },
});
const NAMES = 1000;
const SIZES = values.smoke
  ? { rounds: 1, secs: 0.5, singles: 5, count: 20, records: 5000, zones: 2000 }
  : { rounds: 5, secs: 1.5, singles: 51, count: 300, records: 1_000_000, zones: 100_000 };

const RATE = `changes per second, ${WRITERS} writers`;
const ALONE = "changes per second, one writer";
const SERVED = "until served, ms";

/** Medians by side. The first round warms up. */
async function measureSides(sides: Readonly<Record<string, Side>>): Promise<readonly Round[]> {
  const runs = Object.entries(sides).map(([name, side]) => {
    return [name, () => measureRound(side, SIZES.secs, SIZES.singles)] as const;
  });
  const got = await interleave(Object.fromEntries(runs), SIZES.rounds + 1);
  return Object.values(got).map(([, ...rounds]) => ({
    perSec: round(median(rounds.map(({ perSec }) => perSec)), 1),
    alonePerSec: round(median(rounds.map(({ alonePerSec }) => alonePerSec)), 1),
    servedMs: round(median(rounds.map(({ servedMs }) => servedMs)), 2),
    failed: rounds.reduce((sum, { failed }) => sum + failed, 0),
  }));
}

async function powerDnsSide(
  folder: string,
  atEnd: (end: () => Promise<unknown>) => void,
  synchronous: "FULL" | "OFF",
): Promise<Side> {
  const site = { path: (name: string) => join(folder, `${name}-${synchronous}`), atEnd };
  const { url, port } = await startPowerDns(site, { "gsqlite3-pragma-synchronous": synchronous });
  const send = clientOf({
    host: "127.0.0.1",
    port: new URL(url).port,
    headers: { "x-api-key": KEY },
  });
  const zone = { name: APEX, kind: "Native", nameservers: [], zone: zoneText(NAMES) };
  const status = await send("POST", `${SERVER}/zones`, zone);
  if (status !== 201) throw new Error(`PowerDNS has refused the zone with ${status}`);
  const write: Write = async (name, address) =>
    (await send("PATCH", `${SERVER}/zones/${APEX}`, { rrsets: [replace(name, "A", address)] })) ===
    204;
  return { writes: [write], ports: [port] };
}

async function measureSingle(folder: string, program: string): Promise<Table> {
  const ends: (() => Promise<unknown>)[] = [];
  try {
    // Over TCP, like PowerDNS.
    const port = await freePort();
    const { server } = await startWithFile(
      join(folder, "single"),
      program,
      NAMES,
      `127.0.0.1:${port}`,
    );
    ends.push(server.stop);
    const writes = [writerOf(clientOf({ host: "127.0.0.1", port }))];
    const sides: Record<string, Side> = { Azimuth: { writes, ports: [server.port] } };
    if (skipPowerDns()) logLine(`no comparison: it ${skipPowerDns()}`);
    else {
      const atEnd = (end: () => Promise<unknown>): void => void ends.push(end);
      sides["PowerDNS"] = await powerDnsSide(folder, atEnd, "FULL");
      sides["PowerDNS without fsync"] = await powerDnsSide(folder, atEnd, "OFF");
    }
    const rounds = await measureSides(sides);
    const row = (label: string, key: keyof Round) => [label, ...rounds.map((one) => one[key])];
    const rows = [
      row(RATE, "perSec"),
      row("changes that failed", "failed"),
      row(ALONE, "alonePerSec"),
      row(SERVED, "servedMs"),
    ];
    return { title: "One server", head: ["", ...Object.keys(sides)], rows };
  } finally {
    for (const end of ends) await end();
  }
}

async function measureCluster(folder: string, program: string): Promise<Table> {
  const names = ["ns1", "ns2", "ns3"];
  const cluster = await createCluster({ folder: join(folder, "cluster"), names, program });
  try {
    for (const name of names) cluster.start(name);
    for (const name of names) await cluster.until(name, isWhole);
    const files = { "azimuth.yaml": `zones: { ${APEX}: { file: zone } }\n`, zone: zoneText(NAMES) };
    await changeFiles(cluster, "ns1", 0, files);
    const socketOf = (name: string): string => join(cluster.folder(name), "state/control.sock");
    const writes = names.map((name) => writerOf(clientOf({ socketPath: socketOf(name) })));
    for (const write of writes)
      await until("a change is served", () => write(`first.${APEX}`, "192.0.2.1"));
    const [got] = await measureSides({ Azimuth: { writes, ports: names.map(cluster.port) } });
    const rows = [
      [RATE, got!.perSec],
      ["changes that failed", got!.failed],
      [ALONE, got!.alonePerSec],
      ["until served by all, ms", got!.servedMs],
    ];
    return { title: "Three servers", head: ["", "Azimuth"], rows };
  } finally {
    await cluster.endAll();
  }
}

const { count, records } = SIZES;
const zones = Number(values.zones ?? SIZES.zones);
const PARTS: Readonly<Record<string, (folder: string, program: string) => Promise<Table>>> = {
  single: measureSingle,
  cluster: measureCluster,
  large: (folder, program) => measureLarge({ folder, program, count, sizes: [NAMES, records] }),
  zones: (folder, program) => measureZones({ folder, program, count, sizes: [1000, zones] }),
};

const unknown = positionals.find((name) => !Object.hasOwn(PARTS, name));
if (unknown !== undefined)
  throw new Error(`${unknown} is none of ${Object.keys(PARTS).join(", ")}`);
// The writers raise the load of the machine, so it is noted before.
const facts = environment();
const tables: Table[] = [];
await inFolder(async (folder) => {
  const program = compileProgram(join(folder, "program"));
  for (const name of positionals.length === 0 ? Object.keys(PARTS) : positionals) {
    tables.push(await PARTS[name]!(folder, program));
    process.stdout.write(`${tableText(tables.at(-1)!)}\n`);
  }
});
const command = `node bench/changes/changes.ts ${process.argv.slice(2).join(" ")}`;
if (values.store) storeResults("changes", command, { tables }, facts);
