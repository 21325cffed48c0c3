// SPDX-License-Identifier: Apache-2.0
/**
 * Random maps of gdnsd's plugin geoip: each client gets the datacenters that gdnsd finds for it. And
 * spoiled configurations: there is a sentence with a line, or a configuration that Azimuth takes.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import fc from "fast-check";
import type { ReadText } from "../../src/features/import/draft.ts";
import { importGdnsd } from "../../src/features/import/gdnsd/convert.ts";
import { importConfig } from "../../src/features/import/offline.ts";
import { loadConfig, loadConfigText } from "../../src/state/config/load.ts";
import { foldMap } from "../../src/steering/geo/build.ts";
import { distanceKm } from "../../src/steering/geo/distance.ts";
import { matchLocation } from "../../src/steering/geo/location.ts";
import { keyHigh, keyLow, parseAddress } from "../../src/steering/geo/prefix.ts";
import type { FoldedMap, Region } from "../../src/steering/geo/types.ts";
import { readMmdb } from "../../src/steering/mmdb/mmdb.ts";
import type { Policy, Pop } from "../../src/steering/resource/types.ts";
import { assertBounded } from "../support/fuzz.ts";
import {
  GDNSD_CENTERS,
  GDNSD_INCLUDED,
  GDNSD_NETS,
  GDNSD_SETS,
  GDNSD_ZONE,
  gdnsdTypes,
} from "../support/migration/gdnsd.ts";
import { findDaemon } from "../support/peers/peers.ts";
import { maxmindPlace } from "../support/steering/mmdb-files.ts";
import { writeMmdb } from "../support/steering/mmdb-writer.ts";
import "../support/seeded.ts";

const CENTERS = ["fra", "iad", "sin", "gru"] as const;
const PLACES = [
  ["EU/DE/BE/Berlin", 52.5, 13.4],
  ["EU/DE/BY/Munich", 48.1, 11.6],
  ["EU/DE/BY/Nuremberg", 49.5, 11.1],
  ["EU/FR/IDF/Paris", 48.9, 2.4],
  ["EU/FR//Paris", 48.8, 2.3],
  ["EU/FR", 46, 2],
  ["NA/US/TX/Dallas", 32.8, -96.8],
  ["NA/US/TX/Paris", 33.7, -95.6],
  ["NA/US/TX", 31, -100],
  ["NA/US/CA/San Jose", 37.3, -121.9],
  ["NA/CA/ON/Toronto", 43.7, -79.4],
  ["AS/SG//Singapore", 1.3, 103.8],
  ["AS/CY/02/Limassol", 34.7, 33],
  ["SA/BR/SP/Campinas", -22.9, -47.1],
  ["AF/ZA/GP", -26, 28],
  ["OC", -30, 150],
] as const;

const lists = fc.shuffledSubarray([...CENTERS], { minLength: 1 });
type Tree = readonly string[] | { readonly [key: string]: Tree };

/** A list, or a hash of some of the keys below a path, with or without a default. */
const trees = (path: string): fc.Arbitrary<Tree> => {
  const depth = path === "" ? 0 : path.split("/").length;
  const below = PLACES.flatMap(([one]) => {
    const parts = one.split("/").filter((part) => part !== "");
    return one.startsWith(path) ? parts.slice(depth, depth < 2 ? depth + 1 : parts.length) : [];
  });
  if (depth > 3 || below.length === 0) return lists;
  const rows = [...new Set(below)].map((key) => [key, trees(depth === 0 ? key : `${path}/${key}`)]);
  const hash = fc.record({ default: lists, ...Object.fromEntries(rows) }, { requiredKeys: [] });
  return depth === 0 ? hash : fc.oneof(lists, hash);
};

const prefixes = fc.record({
  second: fc.nat(19),
  third: fc.nat(3),
  length: fc.constantFrom(8, 16, 22, 24),
});
const worlds = fc.record({
  map: trees(""),
  nets: fc.array(fc.tuple(prefixes, lists), { maxLength: 6 }),
  auto: fc.boolean(),
});

const vscf = (tree: Tree): string =>
  Array.isArray(tree)
    ? `[ ${tree.join(", ")} ]`
    : `{ ${Object.entries(tree)
        .map(([key, value]) => `"${key}" => ${vscf(value)}`)
        .join(", ")} }`;

/** The nets of a world: each network once, without the bits beyond its length. */
function netsOf(
  rows: readonly (readonly [{ second: number; third: number; length: number }, string[]])[],
) {
  const nets = rows.map(([{ second, third, length }, list]): [string, string[]] => {
    const octets = [
      11,
      length < 16 ? 0 : second,
      length < 22 ? 0 : length < 24 ? third & ~3 : third,
      0,
    ];
    return [`${octets.join(".")}/${length}`, list];
  });
  return Object.fromEntries(nets);
}

const COORDINATES =
  "fra => [ 50.1, 8.7 ], iad => [ 38.9, -77 ], sin => [ 1.3, 103.9 ], gru => [ -23.4, -46.5 ]";
const CLIENTS = [...PLACES, 0, 0, 0].flatMap((_, i) => [
  `11.${i}.0.9`,
  `11.${i}.1.9`,
  `2a00:${i}::9`,
]);

function regionOf(map: FoldedMap, client: string): Region {
  const { family, octets } = parseAddress(client)!;
  const [high, low] = [keyHigh(octets), keyLow(octets)];
  const leaf =
    family === 4
      ? map.v4Leaves[map.v4Starts.findLastIndex((start) => start <= high)]!
      : map.v6Leaves[
          map.v6High.findLastIndex((h, i) => h < high || (h === high && map.v6Low[i]! <= low))
        ]!;
  return map.regions[leaf & 0xffff]!;
}

/** The datacenters that a client gets, from the pools `www-fra` and so on, or the nearest of `www`. */
function centersOf(policy: Policy, pops: readonly Pop[], region: Region): string {
  const { pools } = policy.match[matchLocation(region, policy.match)]!;
  if (pools[0] !== "www") return pools.map((pool) => pool.slice("www-".length)).join(", ");
  const km = ({ latitude, longitude }: Pop) =>
    distanceKm(region.latitude!, region.longitude!, latitude, longitude);
  return pops.toSorted((a, b) => km(a) - km(b))[0]!.id;
}

const lacking = ["gdnsd_geoip_test"].find((name) => findDaemon(name) === null);

test("a random map serves each client as gdnsd does", {
  skip: lacking !== undefined && `no ${lacking} here`,
}, (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-gdnsd-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  for (const name of ["geoip", "zones"]) mkdirSync(join(folder, name));
  const database = join(folder, "geoip/city.mmdb");
  const networks = PLACES.flatMap(([path, latitude, longitude], i) => {
    const data = maxmindPlace(path, latitude, longitude);
    return [`11.${i}.0.0/16`, `2a00:${i}::/32`].map((prefix) => ({ prefix, data }));
  });
  writeFileSync(database, writeMmdb({ databaseType: "GeoLite2-City", networks }));
  const geo = readMmdb(database).value!;
  writeFileSync(
    join(folder, "zones/a.example"),
    "@ SOA a b 1 2 3 4 5\n@ NS a\na 60 A 192.0.2.1\nw 60 DYNA geoip!www\n",
  );
  const dcmap = CENTERS.map((one, i) => `${one} => 192.0.2.${i + 1}`).join(", ");
  assertBounded(
    fc.property(worlds, ({ map, nets, auto }) => {
      const text = `plugins => { geoip => { maps => { m => {
  geoip2_db => city.mmdb, datacenters => [ ${CENTERS.join(", ")} ]
  ${auto ? `auto_dc_coords => { ${COORDINATES} }, auto_dc_limit => 0` : ""}
  map => ${vscf(map)}, nets => ${vscf(netsOf(nets))}
} }, resources => { www => { map => m, dcmap => { ${dcmap} } } } } }\n`;
      writeFileSync(join(folder, "config"), text);
      const lines = CLIENTS.map((client) => `m ${client}\n`).join("");
      const args = ["-c", folder];
      const asked = spawnSync(findDaemon("gdnsd_geoip_test")!, args, {
        input: lines,
        encoding: "utf8",
      });
      const theirs = [...asked.stdout.matchAll(/m => \S+ => (.*)/g)].map(([, list]) => list!);
      assert.equal(theirs.length, CLIENTS.length, asked.stderr);

      const { yaml, notes } = importConfig("gdnsd", join(folder, "config"), join(folder, "new"));
      assert.ok(yaml !== null, JSON.stringify(notes));
      writeFileSync(join(folder, "azimuth.yaml"), yaml);
      const loaded = loadConfig(join(folder, "azimuth.yaml"), { defaultCountryFile: "" });
      const { maps, pops, policies } = loaded.value!.state;
      const folded = foldMap({ map: maps[0]!, geo, asn: null, pops }).value!;
      for (const [i, client] of CLIENTS.entries()) {
        const mine = centersOf(policies[0]!, pops, regionOf(folded, client));
        const other = theirs[i]!;
        const isNear = !mine.includes(",") && other.startsWith(`${mine},`) && auto;
        assert.ok(mine === other || isNear, `${client}: ${mine}, not ${other}\n${text}${yaml}`);
      }
    }),
    { numRuns: 50 },
  );
});

const pieces = fc.oneof(
  fc.constantFrom(
    ...[
      "{",
      "}",
      "[",
      "]",
      "=>",
      "=",
      ",",
      '"',
      "\\",
      "$include{sets.cfg}",
      "#",
      ";",
      "\n",
      "%geoip!api",
    ],
    ...[
      "fra",
      "[ fra, sin ]",
      "192.0.2.9",
      "2001:db8::9",
      "x.example.net.",
      "web",
      "down",
      "!pair",
    ],
    ...[
      "plugin => weighted",
      "service_types => down",
      "%metafo!chain",
      "[ 192.0.2.1, 5 ]",
      "[]",
      "{}",
    ],
    ...["auto", "default => []", "AN => iad", "up_thresh => 1", "multi => true", "a", "0", "65536"],
  ),
  fc.string({ maxLength: 8 }),
);
const edits = fc.array(fc.record({ at: fc.nat(), put: pieces, keeps: fc.boolean() }), {
  minLength: 1,
  maxLength: 3,
});

/** Words give way to others, or get them as neighbours. */
function spoiled(
  text: string,
  list: readonly { readonly at: number; readonly put: string; readonly keeps: boolean }[],
): string {
  const words = text.split(/(?<=\s)(?=\S)/);
  for (const { at, put, keeps } of list) {
    const i = at % words.length;
    words[i] = keeps ? `${words[i]}${put} ` : `${put} `;
  }
  return words.join("");
}

test("a corrupted configuration is refused with its line, or is imported as a valid one", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-gdnsd-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  mkdirSync(join(folder, "zones/inc"), { recursive: true });
  writeFileSync(join(folder, "zones/example.org"), GDNSD_ZONE);
  writeFileSync(join(folder, "zones/inc/sets"), GDNSD_INCLUDED);
  const file = join(folder, "config");
  const config = `options => { listen => 127.0.0.1:5300, state_dir => state }
service_types => { ${gdnsdTypes(8080)} }
plugins => { ${GDNSD_SETS} ${GDNSD_CENTERS} }\n`;
  const look = (text: string): boolean => {
    const read: ReadText = (path) =>
      path === file
        ? { text }
        : path.endsWith("geoip/nets")
          ? { text: GDNSD_NETS }
          : path.includes("zones")
            ? { text: readFileSync(path, "utf8") }
            : { error: "no such file" };
    const { yaml, notes } = importGdnsd(file, read);
    for (const note of notes) assert.ok(note.text !== "" && note.line >= 0, text);
    if (yaml === null) return false;
    const octets = new TextEncoder().encode(yaml);
    const { value, faults } = loadConfigText("/x.yaml", octets, { defaultCountryFile: "/c" });
    assert.ok(value !== null, `${JSON.stringify(faults, null, 1)}\n${text}\n${yaml}`);
    return true;
  };
  assert.ok(look(config));
  let good = 0;
  const property = fc.property(edits, (list) => {
    if (look(spoiled(config, list))) good += 1;
  });
  assertBounded(property, { numRuns: 1000 });

  assert.ok(good > 10, `only ${good} were good`);
});
