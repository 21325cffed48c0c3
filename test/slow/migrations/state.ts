// SPDX-License-Identifier: Apache-2.0
import { hash } from "node:crypto";
import { globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { openStoreReader } from "../../../src/state/store/reader.ts";

/** The digest of each file, but the head of a store, whose rows may move between its files. */
export function readState(folder: string): Record<string, string> {
  const exclude = ["migration", "before-upgrade-*", "**/*.db-*"];
  const files = globSync("**", { cwd: folder, exclude }).filter((name) =>
    statSync(join(folder, name)).isFile(),
  );
  const describe = (name: string): string => {
    if (!name.endsWith(".db")) return hash("sha256", readFileSync(join(folder, name)));
    if (name.endsWith("secondary.db")) return describeSavedZones(join(folder, name));
    const reader = openStoreReader(folder, name);
    const head = JSON.stringify(reader.head());
    reader.close();
    return head;
  };
  return Object.fromEntries(files.sort().map((name) => [name, describe(name)]));
}

/** Leaves out the ids of versions, which are random. */
function describeSavedZones(file: string): string {
  const database = new DatabaseSync(file);
  const query =
    "SELECT name, serial, hex(octets) FROM zones JOIN pieces USING (name, id) ORDER BY name, at";
  const rows = database.prepare(query).all();
  database.close();
  return `${rows.length} ${hash("sha256", JSON.stringify(rows))}`;
}
