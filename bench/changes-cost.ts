// SPDX-License-Identifier: Apache-2.0
/** The processor time of one change by API, by the size of its zone and by the number of zones. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { nameFromText } from "../src/dns/names.ts";
import { encodeStoredZone, ZONES_SCOPE } from "../src/reload/stored-zones.ts";
import type { Write as StoreWrite } from "../src/store/transaction.ts";
import { openStoreWriter } from "../src/store/writer.ts";
import { writesOfNewZone } from "../src/store/zone-rows.ts";
import { indexZone, rrsetsOf } from "../src/zone/owner-index.ts";
import { scanZone } from "../src/zone/scan.ts";
import { spentMs, untilIdle } from "./idle.ts";
import { logLine, round, type Table } from "./kit.ts";
import { type Server, startAzimuth } from "./server.ts";
import {
  APEX,
  clientOf,
  measureServed,
  nextAddress,
  type Send,
  writerOf,
  zoneText,
} from "./writers.ts";

export interface CostOptions {
  readonly folder: string;
  readonly program: string;
  /** The small and the large case. */
  readonly sizes: readonly [number, number];
  /** Changes of each kind. */
  readonly count: number;
}

const WAIT_MS = 300_000;

/** Its API is reached by the control socket. Resolves when it has served a change. */
async function startWritable(folder: string, program: string, zones: string, api = "off") {
  const resources = `zones: ${zones}\nzoneTemplate: { nameservers: [ns1.${APEX}] }\n`;
  const begun = performance.now();
  const server = await startAzimuth({
    folder,
    program,
    resources,
    api,
    probe: `ns1.${APEX}`,
    waitMs: WAIT_MS,
  });
  const send = clientOf({ socketPath: join(folder, "state/control.sock") });
  while (!(await writerOf(send)(`first.${APEX}`, nextAddress()))) {
    if (performance.now() > begun + WAIT_MS) throw new Error("the server takes no changes");
    await pause(20);
  }
  return { server, send, writableMs: performance.now() - begun };
}

export function startWithFile(folder: string, program: string, names: number, api = "off") {
  mkdirSync(folder);
  writeFileSync(join(folder, "zone"), zoneText(names));
  return startWritable(folder, program, `{ ${APEX}: { file: zone } }`, api);
}

/** Processor time of the server for each call, after as many calls to warm up. Milliseconds. */
async function costOf({ pid }: Server, count: number, change: (i: number) => Promise<boolean>) {
  let before = 0;
  for (let i = 0; i < 2 * count; i += 1) {
    if (i === count) before = spentMs(pid);
    if (!(await change(i))) throw new Error("a change has failed");
  }
  return round((spentMs(pid) - before) / count, 2);
}

/** `cases`: the figures of the small and of the large case, by label. */
function tableOf(
  title: string,
  heads: readonly string[],
  cases: readonly Record<string, number>[],
): Table {
  const [small, large] = cases as [Record<string, number>, Record<string, number>];
  const rows = Object.keys(small).map((key) => {
    return [key, small[key]!, large[key]!, (large[key]! / small[key]!).toFixed(2)];
  });
  return { title, head: ["", ...heads, "ratio"], rows };
}

export async function measureLarge({ folder, program, sizes, count }: CostOptions): Promise<Table> {
  const cases = [];
  for (const names of sizes) {
    const { server, send } = await startWithFile(join(folder, `large-${names}`), program, names);
    try {
      await untilIdle(server.pid);
      const write = writerOf(send);
      const change = (i: number) => write(`h${(i * 7919) % names}.${APEX}`, nextAddress());
      cases.push({
        "change of a record, CPU ms": await costOf(server, count, change),
        "until served, ms": round(
          await measureServed({ writes: [write], ports: [server.port] }, 51),
          2,
        ),
      });
    } finally {
      await server.stop();
    }
  }
  const heads = sizes.map((size) => `${size.toLocaleString("en")} records`);
  return tableOf("Size of the zone", heads, cases);
}

const zoneName = (i: number): string => (i === 0 ? APEX : `z${i}.example.`);

/** Writes the rows that the API would, in a fraction of the time. */
export function fillStore(stateFolder: string, zones: number): void {
  mkdirSync(stateFolder, { recursive: true });
  const writer = openStoreWriter(stateFolder, false);
  const text = Buffer.from(zoneText(1));
  const value = encodeStoredZone({ settings: {}, attributes: {} });
  const writesOf = (apex: string): StoreWrite[] => {
    const zone = scanZone(text, { apex: nameFromText(apex)!, file: "" }).value;
    const records = writesOfNewZone(apex, [...rrsetsOf(zone, indexZone(zone))]);
    return [{ kind: "put", scope: ZONES_SCOPE, key: apex, value }, ...records];
  };
  for (let base = 0, from = 0; from < zones; base += 1, from += 10_000) {
    const apexes = Array.from({ length: Math.min(10_000, zones - from) }, (_, i) =>
      zoneName(from + i),
    );
    writer.apply([{ base, reads: [], writes: apexes.flatMap(writesOf) }]);
  }
  writer.close();
}

async function costsWithZones(server: Server, send: Send, zones: number, count: number) {
  const zoneOf = (i: number): string => zoneName((i * 7919) % zones);
  const path = "/api/v1/zones";
  return {
    "change of a record, CPU ms": await costOf(server, count, (i) =>
      writerOf(send, zoneOf(i))(`h0.${zoneOf(i)}`, nextAddress()),
    ),
    "creation of a zone, CPU ms": await costOf(
      server,
      count,
      async (i) => (await send("POST", path, { zone: `z${i}-new.example` })) === 201,
    ),
    "deletion of a zone, CPU ms": await costOf(
      server,
      count,
      async (i) => (await send("DELETE", `${path}/z${i}-new.example`)) === 200,
    ),
  };
}

export async function measureZones({ folder, program, sizes, count }: CostOptions): Promise<Table> {
  const cases = [];
  for (const zones of sizes) {
    const place = join(folder, `zones-${zones}`);
    fillStore(join(place, "state"), zones);
    const first = await startWritable(place, program, "{}");
    const compiled = await untilIdle(first.server.pid).finally(first.server.stop);
    logLine(`${zones} zones are compiled in ${compiled.cpuMs} CPU ms`);
    const { server, send, writableMs } = await startWritable(place, program, "{}");
    try {
      const { cpuMs } = await untilIdle(server.pid);
      cases.push({
        ...(await costsWithZones(server, send, zones, count)),
        "restart until the first answer, ms": round(server.firstAnswerMs),
        "restart until the first change, ms": round(writableMs),
        "restart, CPU ms": cpuMs,
        "memory, MiB": round(server.rssMiB()),
      });
    } finally {
      await server.stop();
    }
  }
  const heads = sizes.map((size) => `${size.toLocaleString("en")} zones`);
  return tableOf("Number of zones", heads, cases);
}
