// SPDX-License-Identifier: Apache-2.0
/**
 * What a city database costs: time and memory from the file to a map that can be served.
 *
 *     node bench/city.ts [--networks 3500000] [--granularity subdivision] [--granularity city]
 *
 * The database is generated: nobody may hand on those that are sold. Its tree has as many networks as
 * wanted, of IPv4 and IPv6, and its records have the fields of MaxMind's. Neighbouring networks are mostly
 * in neighbouring cities. Each map is compiled in a process of its own, whose largest memory is measured.
 */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { countries } from "../src/base/countries.ts";
import { compileMap } from "../src/compile/map.ts";
import { double, encode, type MmdbValue, uint16 } from "../test/support/mmdb-writer.ts";
import { createPrng, nextRandom } from "../test/support/prng.ts";
import { inFolder, logLine, round, storeResults, tableText } from "./kit.ts";

/** As many as large databases have; a map has room for 65,535 regions. */
const CITIES = 50_000;
/** Records of a city: postal codes and accuracies differ. */
const VARIANTS = 4;
const SUBDIVISIONS_PER_COUNTRY = 15;
const MARKER = [0xab, 0xcd, 0xef, ...Buffer.from("MaxMind.com")];
const SEPARATOR_SIZE = 16;

/** Nodes of the tree: left and right branch. Leaves are stored as −1 − record. */
interface Tree {
  readonly branches: Int32Array;
  nodes: number;
}

function writeDatabase(file: string, networks: number): void {
  const prng = createPrng(1);
  const chance = (): number => nextRandom(prng) / 2 ** 32;
  const tree: Tree = { branches: new Int32Array(2 * networks + 1024), nodes: 0 };
  const records = CITIES * VARIANTS;
  /** `at`: where in its space the subtree begins, 0..1. */
  const grow = (leaves: number, bits: number, at: number, size: number): number => {
    if (leaves <= 1 || bits === 0) {
      const near = Math.floor(at * CITIES + (chance() - 0.5) * 20);
      const city = Math.min(CITIES - 1, Math.max(0, near));
      return -1 - Math.min(records - 1, city * VARIANTS + Math.floor(chance() * VARIANTS));
    }
    const most = 2 ** (bits - 1);
    const wanted = Math.round(leaves * (0.2 + 0.6 * chance()));
    const left = Math.min(most, leaves - 1, Math.max(1, leaves - most, wanted));
    const node = tree.nodes;
    tree.nodes += 1;
    tree.branches[2 * node] = grow(left, bits - 1, at, size / 2);
    tree.branches[2 * node + 1] = grow(leaves - left, bits - 1, at + size / 2, size / 2);
    return node;
  };
  // The root is the first node. ::/96 is IPv4, 2000::/3 has the networks of IPv6, down to /56.
  const path = Array.from({ length: 96 }, (_, i) => i);
  tree.nodes = path.length;
  const nothing = -1 - records;
  for (const i of path) tree.branches.set([i + 1, nothing], 2 * i);
  const v4 = Math.round(networks * 0.75);
  tree.branches[2 * 95] = grow(v4, 32, 0, 1);
  tree.branches[2 * 2 + 1] = grow(networks - v4, 53, 0, 1);
  writeFileSync(file, databaseOf(tree, records));
}

function databaseOf({ branches, nodes }: Tree, records: number): Uint8Array {
  const data: number[] = [];
  const strings = new Map<string, number>();
  const offsets = Array.from({ length: records }, (_, record) => {
    const offset = data.length;
    encode(recordOf(record), data, strings);
    return offset;
  });
  const tree = new Uint8Array(nodes * 8);
  const view = new DataView(tree.buffer);
  for (let i = 0; i < 2 * nodes; i += 1) {
    const branch = branches[i]!;
    const record = -1 - branch;
    const value =
      branch >= 0 ? branch : record === records ? nodes : nodes + SEPARATOR_SIZE + offsets[record]!;
    view.setUint32(i * 4, value);
  }
  const metadata: number[] = [];
  const rows: MmdbValue = {
    node_count: nodes,
    record_size: uint16(32),
    ip_version: uint16(6),
    languages: ["en"],
    database_type: "Generated-City",
    build_epoch: 1_790_000_000n,
    description: { en: "test" },
    binary_format_major_version: uint16(2),
    binary_format_minor_version: uint16(0),
  };
  encode(rows, metadata);
  const end = Uint8Array.from([...MARKER, ...metadata]);
  return Buffer.concat([tree, new Uint8Array(SEPARATOR_SIZE), Uint8Array.from(data), end]);
}

const codes = [...countries];
const LANGUAGES = ["de", "en", "es", "fr", "ja", "pt-BR", "ru", "zh-CN"];

/** Some of them are the same in several languages. */
function namesOf(text: string): MmdbValue {
  return Object.fromEntries(LANGUAGES.map((one, i) => [one, i < 5 ? text : `${text} ${one}`]));
}

function recordOf(record: number): MmdbValue {
  const city = Math.floor(record / VARIANTS);
  const [code, { continent, latitude, longitude }] =
    codes[Math.floor((city * codes.length) / CITIES)]!;
  const part = city % SUBDIVISIONS_PER_COUNTRY;
  const country = { geoname_id: 6_000_000, iso_code: code, names: namesOf(`Country ${code}`) };
  const point = {
    latitude: double(latitude + part / 10),
    longitude: double(longitude + part / 10),
  };
  return {
    city: { geoname_id: 7_000_000 + city, names: namesOf(`City ${city}`) },
    continent: { code: continent, geoname_id: 6_255_148, names: namesOf(`Continent ${continent}`) },
    country,
    location: { accuracy_radius: uint16(20), ...point, time_zone: `Zone/${code}` },
    postal: { code: String(10_000 + record) },
    registered_country: country,
    subdivisions: [{ geoname_id: 1, iso_code: `S${part}`, names: namesOf(`Part ${code} ${part}`) }],
  };
}

/** Compiles one map in this process, and prints what it took. */
function measure(file: string, granularity: string): void {
  const map = {
    id: "world",
    cityFile: file,
    countryFile: "",
    asnFile: "",
    granularity,
    networks: [],
    asns: [],
    defaultLocation: "EU",
  };
  const pops = [{ id: "fra", latitude: 50, longitude: 8, country: "DE", capacity: 0 }];
  const before = process.memoryUsage().rss;
  const startedAt = performance.now();
  const result = compileMap({ map, pops } as unknown as Parameters<typeof compileMap>[0]);
  const ms = performance.now() - startedAt;
  if (result.built === null) throw new Error(JSON.stringify(result.faults));
  const { userCPUTime, maxRSS } = process.resourceUsage();
  const figures = {
    granularity,
    secs: round(ms / 1000, 1),
    cpuSecs: round(userCPUTime / 1e6, 1),
    mostMiB: Math.round(maxRSS / 1024 - before / 2 ** 20),
    tableMiB: Math.round(result.built.octets.length / 2 ** 20),
    networks: result.networkCount,
    regions: result.regions.length,
  };
  process.stdout.write(JSON.stringify(figures));
}

const { values } = parseArgs({
  options: {
    networks: { type: "string", default: "3500000" },
    granularity: { type: "string", multiple: true, default: ["subdivision", "city"] },
    measure: { type: "string" },
  },
});
if (values.measure !== undefined) measure(values.measure, values.granularity[0]!);
else {
  await inFolder(async (folder) => {
    const file = join(folder, "city.mmdb");
    writeDatabase(file, Number(values.networks));
    const rows = values.granularity.map((granularity) => {
      const args = [import.meta.filename, "--measure", file, "--granularity", granularity];
      return JSON.parse(execFileSync(process.execPath, args, { encoding: "utf8" }));
    });
    const title = `City database of ${values.networks} networks`;
    const table = {
      title,
      head: Object.keys(rows[0]),
      rows: rows.map((row) => Object.values(row)),
    };
    process.stdout.write(tableText(table as Parameters<typeof tableText>[0]));
    const command = `node bench/city.ts --networks ${values.networks}`;
    logLine(storeResults("city", command, { rows }));
  });
}
