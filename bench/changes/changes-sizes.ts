// SPDX-License-Identifier: Apache-2.0
/** The cost of changes by API and of starts, by the size of a zone and by the number of zones. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { nameFromText } from "../../src/dns/protocol/names.ts";
import { indexZone, iterateRRsets } from "../../src/dns/zone/owner-index.ts";
import { scanZone } from "../../src/dns/zone/scan.ts";
import { encodeStoredZone, ZONES_SCOPE } from "../../src/reconciler/desired/stored-zone-rows.ts";
import type { Write } from "../../src/state/store/transaction.ts";
import { openStoreWriter } from "../../src/state/store/writer.ts";
import { writesOfNewZone } from "../../src/state/store/zone-rows.ts";
import { replace, SERVER } from "../../test/support/migration/powerdns-client.ts";
import { untilIdle } from "../support/idle.ts";
import { round, type Table } from "../support/kit.ts";
import {
  costOf,
  type Figures,
  longestWait,
  measureColdStart,
  restartFigures,
  startWithFile,
  type Writable,
  withServer,
} from "./changes-cost.ts";
import { APEX, measureServed, nextAddress, WRITERS, writerOf, zoneText } from "./writers.ts";

export interface SizeOptions {
  readonly folder: string;
  readonly program: string;
  /** The small and the large case. */
  readonly sizes: readonly [number, number];
  /** Changes of each kind. */
  readonly count: number;
}

const ZONES = "/api/v1/zones";
const CATALOG = "catalog.example";
/** The most that one POST may have. */
const BULK_RRSETS = 10_000;
/** Zones of one transaction of `fillStore`. */
const FILLED_ZONES = 10_000;
/** The last zones, which are made by requests. */
const REQUESTED_ZONES = 990;
const FILL_MS_MAX = 300_000;

/** Every zone may be transferred, so each change is written to its journal too. */
const TRANSFERRED = `zones: {}
remotes: { secondary: { addresses: [127.0.0.1] } }
zoneDefaults: { allowTransfer: [secondary] }`;

async function tableOf(
  [title, unit]: readonly [string, string],
  sizes: SizeOptions["sizes"],
  measure: (size: number) => Promise<Figures>,
): Promise<Table> {
  const [small, large] = [await measure(sizes[0]), await measure(sizes[1])];
  const rows = Object.keys(small).map((key) => {
    return [key, small[key]!, large[key]!, (large[key]! / small[key]!).toFixed(2)];
  });
  const heads = sizes.map((size) => `${size.toLocaleString("en")} ${unit}`);
  return { title, head: ["", ...heads, "ratio"], rows };
}

export const zoneName = (i: number): string => (i === 0 ? APEX : `z${i}.example.`);

/** Writes the rows that the API would, in a fraction of the time. */
export function fillStore(folder: string, names: number, zones = 1): void {
  const stateFolder = join(folder, "state");
  mkdirSync(stateFolder, { recursive: true });
  const writer = openStoreWriter(stateFolder, false);
  const text = Buffer.from(zoneText(names));
  const value = encodeStoredZone({ settings: {}, attributes: {} });
  const writesOf = (apex: string): Write[] => {
    const zone = scanZone(text, { apex: nameFromText(apex)!, file: "" }).value;
    const all = writesOfNewZone(apex, [...iterateRRsets(zone, indexZone(zone))]);
    const records = all.filter(({ kind }) => kind === "put");
    return [{ kind: "put", scope: ZONES_SCOPE, key: apex, value }, ...records];
  };
  for (let base = 0; base * FILLED_ZONES < zones; base += 1) {
    const from = base * FILLED_ZONES;
    const length = Math.min(FILLED_ZONES, zones - from);
    const writes = Array.from({ length }, (_, i) => zoneName(from + i)).flatMap(writesOf);
    writer.apply([{ base, reads: [], writes }]);
  }
  writer.close();
}

export function measureLarge({ folder, program, sizes, count }: SizeOptions): Promise<Table> {
  return tableOf(["Size of the zone", "records"], sizes, async (names) => {
    const place = { folder: join(folder, `stored-${names}`), program, resources: TRANSFERRED };
    fillStore(place.folder, names);
    const cold = await measureColdStart(place);
    const filed = await startWithFile(join(folder, `file-${names}`), program, names);
    const inFile = await untilIdle(filed.server.pid)
      .then(() => costOfRecord(filed, names, count))
      .finally(filed.server.stop);
    return withServer(place, async (one) => {
      const restart = await restartFigures(one);
      const side = { writes: [writerOf(one.send)], ports: [one.server.port] };
      return {
        "change of a record, CPU ms": await costOfRecord(one, names, count),
        "the same in a zone with a file, CPU ms": inFile,
        "until served, ms": round(await measureServed(side, 51), 2),
        ...(await measureBulk(one)),
        ...cold,
        ...restart,
      };
    });
  });
}

function costOfRecord({ server, send }: Writable, names: number, count: number): Promise<number> {
  const write = writerOf(send);
  return costOf(server, count, (i) => write(`h${(i * 7919) % names}.${APEX}`, nextAddress()));
}

/** The POST adds names, and the PATCH of PowerDNS's API gives them other addresses. */
async function measureBulk({ send }: Writable): Promise<Figures> {
  const names = Array.from({ length: BULK_RRSETS }, (_, i) => `n${i}.${APEX}`);
  const changes = names.map((name) => ({ name, type: "A", ttl: 60, data: [nextAddress()] }));
  const rrsets = names.map((name) => replace(name, "A", nextAddress()));
  const figures: Record<string, number> = {};
  const time = async (method: string, path: string, body: object): Promise<void> => {
    const begun = performance.now();
    const status = await send(method, path, body);
    if (status !== 200 && status !== 204) throw new Error(`${method} has got ${status}`);
    figures[`${method} of 10,000 RRsets, ms`] = round(performance.now() - begun);
  };
  const heldMs = await longestWait(send, async () => {
    await time("POST", `${ZONES}/${APEX}/records`, { changes });
    await time("PATCH", `${SERVER}/zones/${APEX}`, { rrsets });
  });
  return { ...figures, "longest wait for the control thread meanwhile, ms": heldMs };
}

export function measureZones({ folder, program, sizes, count }: SizeOptions): Promise<Table> {
  return tableOf(["Number of zones", "zones"], sizes, async (zones) => {
    const place = { folder: join(folder, `zones-${zones}`), program, resources: TRANSFERRED };
    fillStore(place.folder, 1, zones - REQUESTED_ZONES);
    const [, made, costs] = await withServer(place, async (one) => [
      await untilIdle(one.server.pid),
      await createZones(one, zones),
      await costsWithZones(one, zones, count),
    ]);
    const resources = `${TRANSFERRED}\ncatalogs: { ${CATALOG}: {} }`;
    const listed = await withServer({ ...place, resources }, async (one) => {
      const deadline = performance.now() + FILL_MS_MAX;
      while ((await one.send("GET", `${ZONES}/${CATALOG}/records?limit=1`)) !== 200) {
        if (performance.now() > deadline) throw new Error("the catalog is not served");
        await pause(100);
      }
      await untilIdle(one.server.pid);
      return costsWithZones(one, zones, count);
    });
    const withCatalog = Object.entries(listed).map(([label, ms]) => [
      `with a catalog: ${label}`,
      ms,
    ]);
    return { ...made, ...costs, ...Object.fromEntries(withCatalog) };
  });
}

async function createZones({ send }: Writable, zones: number): Promise<Figures> {
  const begun = performance.now();
  let next = zones - REQUESTED_ZONES;
  const run = async (): Promise<void> => {
    while (next < zones) {
      const zone = zoneName(next++);
      const records = [{ name: `h0.${zone}`, type: "A", data: [nextAddress()] }];
      const status = await send("POST", ZONES, { zone, records });
      if (status !== 201) throw new Error(`the creation of ${zone} has got ${status}`);
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, run));
  const perSec = round((1000 * REQUESTED_ZONES) / (performance.now() - begun));
  return { [`zones created per second, ${WRITERS} writers`]: perSec };
}

async function costsWithZones(
  { server, send }: Writable,
  zones: number,
  count: number,
): Promise<Figures> {
  const zoneOf = (i: number): string => zoneName((i * 7919) % zones);
  // Spread over the list of zones.
  const newZone = (i: number): string => zoneOf(i).replace(".", `-new${i}.`);
  const cost = (request: (i: number) => Promise<number>): Promise<number> =>
    costOf(server, count, async (i) => [200, 201].includes(await request(i)));
  return {
    "change of a record, CPU ms": await costOf(server, count, (i) =>
      writerOf(send, zoneOf(i))(`h0.${zoneOf(i)}`, nextAddress()),
    ),
    "creation of a zone, CPU ms": await cost((i) => send("POST", ZONES, { zone: newZone(i) })),
    "change of its settings, CPU ms": await cost((i) =>
      send("POST", `${ZONES}/${newZone(i)}/settings`, { settings: { allowTransfer: [] } }),
    ),
    "its deletion, CPU ms": await cost((i) => send("DELETE", `${ZONES}/${newZone(i)}`)),
  };
}
