// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the built-in database, data/world.mmdb, from DB-IP's City Lite, and its folded form. Run it before a
 * release. Without arguments it only folds again, as is needed after a change of src/steering/geo.
 *
 *     node scripts/build-map.ts [dbip-city-lite.mmdb [file with IPv6, if that is apart]]
 */
import { writeFileSync } from "node:fs";
import { condense } from "../src/features/databases/condense.ts";
import { findPackagedDatabase } from "../src/reconciler/compile/builtin-map.ts";
import {
  FOLDED_GRANULARITY,
  foldedFile,
  packFolded,
} from "../src/reconciler/compile/folded-file.ts";
import { createStateCodeLookup } from "../src/reconciler/compile/state-codes.ts";
import { foldMap } from "../src/steering/geo/build.ts";
import { computeMeanCoordinates } from "../src/steering/geo/regions.ts";
import type { WalkedDatabase } from "../src/steering/geo/types.ts";
import { readMmdb } from "../src/steering/mmdb/mmdb.ts";

function readDatabase(file: string): WalkedDatabase {
  const { value, faults } = readMmdb(file);
  if (value === null) throw new Error(`${file}: ${faults[0]?.detail}`);
  return value;
}

const [v4, v6] = process.argv.slice(2).map(readDatabase);
if (v4 !== undefined) writeFileSync(findPackagedDatabase(), condense(v4, v6 ?? v4));

const geo = readDatabase(findPackagedDatabase());
const { value, faults } = foldMap({
  map: { id: "", granularity: FOLDED_GRANULARITY, networks: [], asns: [], defaultLocation: "" },
  geo,
  asn: null,
  pops: [],
  stateCodes: createStateCodeLookup(geo),
});
if (value === null || faults.length > 0) throw new Error(faults[0]?.detail);
writeFileSync(foldedFile(), packFolded(value, computeMeanCoordinates(geo)));
