// SPDX-License-Identifier: Apache-2.0
/** The bundled databases folded into maps: what a start and a new database file cost. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { defaultCountryFile } from "../../src/base/system/default-country.ts";
import { compileMap } from "../../src/reconciler/compile/map.ts";
import { loadConfig } from "../../src/state/config/load.ts";
import { type Bench, inFolder, median, type Report, round, type Skipped } from "../support/kit.ts";

const CONFIG = `
pops:
  fra: { latitude: 50.11, longitude: 8.68, country: DE }
  iad: { latitude: 38.95, longitude: -77.45, country: US }
maps:
  country: { country: default, granularity: country, default: EU }
  builtin: { database: builtin }
  builtin-networks: { database: builtin, networks: { own: { prefixes: [192.0.2.0/24], location: fra } } }
  continent: { country: default, granularity: continent, default: EU }
`;

export const compile: Bench = {
  name: "compile",
  doc: "the bundled databases folded into maps",
  run: ({ rounds }) => inFolder((folder) => measure(folder, rounds)),
};

async function measure(folder: string, rounds: number): Promise<Report | Skipped> {
  const file = join(folder, "azimuth.yaml");
  writeFileSync(file, CONFIG);
  const loaded = loadConfig(file, { defaultCountryFile: defaultCountryFile() });
  if (loaded.value === null) return { skipped: loaded.faults[0]?.detail ?? "no configuration" };
  const { maps, pops } = loaded.value.state;
  const times = new Map<string, number[]>(maps.map((map) => [map.id, []]));
  const facts = new Map<string, { networks: number; regions: number; octets: number }>();
  for (let i = 0; i < rounds; i += 1) {
    for (const map of maps) {
      const startedAt = performance.now();
      const { built, networkCount, regions } = compileMap({ map, pops });
      times.get(map.id)!.push(performance.now() - startedAt);
      if (built === null) return { skipped: "the default database is not installed" };
      const octets = built.octets.length;
      facts.set(map.id, { networks: networkCount, regions: regions.length, octets });
    }
  }
  const rows = maps.map(({ id }) => ({
    granularity: id,
    firstMs: round(times.get(id)![0]!),
    medianMs: round(median(times.get(id)!)),
    ...facts.get(id)!,
  }));
  return {
    figures: { rounds, rows },
    tables: [
      {
        title: "Bundled database to map segment",
        head: ["map", "first ms", "median ms", "networks", "regions", "octets"],
        rows: rows.map((row) => [
          row.granularity,
          row.firstMs,
          row.medianMs,
          row.networks,
          row.regions,
          row.octets,
        ]),
      },
    ],
  };
}
