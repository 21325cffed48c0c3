// SPDX-License-Identifier: Apache-2.0
/**
 * Writes the built-in database, data/world.mmdb, from DB-IP's City Lite. Run it before a release.
 *
 *     node scripts/build-map.ts dbip-city-lite.mmdb [file with IPv6, if that is apart]
 */
import { writeFileSync } from "node:fs";
import { condense } from "../src/features/databases/condense.ts";
import { readMmdb } from "../src/mmdb/mmdb.ts";

const [v4, v6 = v4] = process.argv.slice(2).map((file) => {
  const { value, faults } = readMmdb(file);
  if (value === null) throw new Error(`${file}: ${faults[0]?.detail}`);
  return value;
});
if (v4 === undefined || v6 === undefined) throw new Error("name a database of cities");
writeFileSync(new URL("../data/world.mmdb", import.meta.url), condense(v4, v6));
