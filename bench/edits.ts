// SPDX-License-Identifier: Apache-2.0
/**
 * What one edit costs beside few and beside many other zones or policies.
 *
 *     node bench/edits.ts [--edits 31] [--program <launcher>] [part of a name …]
 *
 * Both servers run at the same time, and are edited interleaved. Each edit is timed from its last rename
 * until a query gets its result.
 *
 * The processor time is that of all edits with what follows them, such as the saving of the table, less what
 * the server takes in as long a time without edits.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { untilIdle } from "./idle.ts";
import { inFolder, logLine, median, round, storeResults, tableText } from "./kit.ts";
import {
  COUNTRIES,
  FIRST_TTL_SECS,
  ONE_REGION,
  policiesText,
  replaceFile,
  writeZones,
  zoneRow,
  zoneText,
} from "./large-configs.ts";
import { type Asker, compileProgram, openAsker, startAzimuth } from "./server.ts";

/** A server's files, and an edit that can be made again and again. */
interface Subject {
  readonly resources: (version: number) => string;
  readonly probe: string;
  /** The zone file that an edit writes; its row is there already, or comes with `resources`. */
  readonly file?: (version: number) => readonly [name: string, text: string];
  readonly isServed: (asker: Asker, version: number) => Promise<boolean>;
}

interface Case {
  readonly name: string;
  readonly many: number;
  readonly make: (folder: string, count: number, edits: number) => Subject;
}

const FEW = 10;
/** From one edit of a server to its next: the table is saved in between. Milliseconds. */
const STEP_MS = 1200;
/** After a start, until its compilers have ended and its garbage is collected. Milliseconds. */
const REST_MS = 50_000;

function ttl(folder: string, policies: number, map: string, zones = ""): Subject {
  writeFileSync(join(folder, "s.zone"), zoneText(1));
  return {
    resources: (version) => policiesText(policies, map, version) + zones,
    probe: "p0.s.example",
    isServed: async (asker, version) =>
      (await asker.askTtl("p0.s.example", 20)) === FIRST_TTL_SECS + version,
  };
}

function record(resources: string): Subject {
  return {
    resources: () => resources,
    probe: "www.z0.example",
    file: (version) => ["zones/z0.example.zone", zoneText(1 + version)],
    isServed: async (asker, version) =>
      (await asker.ask("www.z0.example", 1)) === `192.0.2.${1 + version}`,
  };
}

function newZone(resources: Subject["resources"]): Subject {
  return {
    resources,
    probe: "www.z0.example",
    file: (version) => [`zones/new${version}.example.zone`, zoneText(1)],
    isServed: async (asker, version) => (await asker.ask(`www.new${version}.example`, 1)) !== null,
  };
}

const rows = (folder: string, count: number): string => writeZones(folder, count).join("");
const newRows = (first: number, last: number): string =>
  Array.from({ length: last - first + 1 }, (_, i) => zoneRow(`new${first + i}.example`)).join("");
const TRANSFERS = "zoneDefaults: { allowTransfer: [127.0.0.1] }\n";

function inZoneFolder(folder: string, count: number): string {
  writeZones(folder, count);
  return "zoneFolders: [zones]\n";
}

const CASES: readonly Case[] = [
  { name: "a TTL, beside policies", many: 10_000, make: (at, n) => ttl(at, n, ONE_REGION) },
  {
    name: "a TTL, beside policies for all countries",
    many: 1000,
    make: (at, n) => ttl(at, n, COUNTRIES),
  },
  {
    name: "a TTL, beside zones",
    many: 10_000,
    make: (at, n) => ttl(at, 1, ONE_REGION, rows(at, n)),
  },
  { name: "a record", many: 10_000, make: (at, n) => record(`zones:\n${rows(at, n)}`) },
  {
    name: "a record, all zones with transfers",
    many: 10_000,
    make: (at, n) => record(`${TRANSFERS}zones:\n${rows(at, n)}`),
  },
  {
    name: "a record, in a zone folder",
    many: 10_000,
    make: (at, n) => record(inZoneFolder(at, n)),
  },
  {
    name: "a new zone, all with transfers",
    many: 10_000,
    make(at, n) {
      const old = rows(at, n);
      return newZone((version) => `${TRANSFERS}zones:\n${old}${newRows(1, version)}`);
    },
  },
  {
    name: "a removed zone, all with transfers",
    many: 10_000,
    make(at, n, edits) {
      const old = rows(at, n);
      for (let i = 1; i <= edits; i += 1) {
        writeFileSync(join(at, `zones/new${i}.example.zone`), zoneText(1));
      }
      return {
        resources: (version) => `${TRANSFERS}zones:\n${old}${newRows(version + 1, edits)}`,
        probe: "www.z0.example",
        isServed: (asker, version) => asker.isRefused(`www.new${version}.example`, 20),
      };
    },
  },
  {
    name: "a new zone, in a zone folder",
    many: 10_000,
    make(at, n) {
      const resources = inZoneFolder(at, n);
      return newZone(() => resources);
    },
  },
];

async function openSide(folder: string, subject: Subject, program: string) {
  const resources = subject.resources(0);
  const { probe } = subject;
  const server = await startAzimuth({ folder, program, probe, resources, waitMs: 600_000 });
  await untilIdle(server.pid);
  const asker = await openAsker(server.port);
  const config = join(folder, "azimuth.yaml");
  const node = readFileSync(config, "utf8").slice(0, -resources.length);
  return {
    server,
    /** Gives the milliseconds until it is served. */
    async edit(version: number): Promise<number> {
      const [file, text] = [subject.file?.(version), subject.resources(version)];
      const isOther = text !== resources;
      if (file !== undefined) replaceFile(join(folder, file[0]), file[1]);
      if (isOther) replaceFile(config, node + text);
      const startedAt = performance.now();
      while (!(await subject.isServed(asker, version))) {
        if (performance.now() - startedAt > 60_000) throw new Error("the edit is not served");
        await pause(1);
      }
      return performance.now() - startedAt;
    },
    close() {
      asker.close();
      return server.stop();
    },
  };
}

type Side = Awaited<ReturnType<typeof openSide>>;

async function compare(sides: readonly Side[], edits: number) {
  const spent = (): number[] => sides.map(({ server }) => server.cpuMs());
  await pause(REST_MS);
  const times = sides.map((): number[] => []);
  const [before, startedAt] = [spent(), performance.now()];
  for (let version = 1; version <= edits; version += 1) {
    for (const [i, side] of sides.entries()) {
      times[i]!.push(await side.edit(version));
      await pause(STEP_MS / sides.length);
    }
  }
  await pause(STEP_MS);
  const edited = spent();
  await pause(performance.now() - startedAt);
  return spent().map((idle, i) => ({
    servedMs: round(median(times[i]!), 1),
    firstMs: round(times[i]![0]!, 1),
    cpuMs: round((2 * edited[i]! - before[i]! - idle) / edits, 1),
  }));
}

function measure({ name, many, make }: Case, program: string, edits: number) {
  return inFolder((small) =>
    inFolder(async (large) => {
      const sides: Side[] = [];
      try {
        sides.push(await openSide(small, make(small, FEW, edits), program));
        sides.push(await openSide(large, make(large, many, edits), program));
        const [few, ofMany] = await compare(sides, edits);
        logLine(`${name}: ${JSON.stringify([few, ofMany])}`);
        return { name, count: many, few: few!, many: ofMany! };
      } finally {
        for (const side of sides) await side.close();
      }
    }),
  );
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    program: { type: "string" },
    edits: { type: "string", default: "31" },
    print: { type: "boolean", default: false },
  },
});
const results = await inFolder(async (folder) => {
  const program = values.program ?? compileProgram(folder);
  const got = [];
  for (const one of CASES) {
    if (positionals.length > 0 && !positionals.some((part) => one.name.includes(part))) continue;
    got.push(await measure(one, program, Number(values.edits)));
  }
  return got;
});
const table = tableText({
  title: `One edit beside ${FEW} others and beside many, milliseconds`,
  head: ["edit", "many", "served, few", "many", "first, few", "many", "processor, few", "many"],
  rows: results.map(({ name, count, few, many }) => {
    return [
      name,
      count,
      few.servedMs,
      many.servedMs,
      few.firstMs,
      many.firstMs,
      few.cpuMs,
      many.cpuMs,
    ];
  }),
});
process.stdout.write(`${table}\n`);
if (!values.print) {
  storeResults("edits", `node bench/edits.ts ${process.argv.slice(2).join(" ")}`, {
    edits: results,
  });
}
