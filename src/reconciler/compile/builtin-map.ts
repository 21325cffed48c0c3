// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the location database for a map with `database: builtin`. It is either the file shipped
 * with the program or a newer downloaded one.
 */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { BUILTIN_NAME } from "../../state/config/node/databases.ts";
import { readDatabaseBuildTime } from "../../steering/mmdb/build-time.ts";
import type { GeoMap } from "../../steering/resource/types.ts";

let packaged: string | undefined;

/**
 * Finds the database that is shipped with the program: beside the sources, or in the folder of the
 * compiled program.
 */
export function findPackagedDatabase(): string {
  for (let folder = import.meta.dirname; packaged === undefined; folder = dirname(folder)) {
    const file = join(folder, "data/world.mmdb");
    if (existsSync(file) || dirname(folder) === folder) packaged = file;
  }
  return packaged;
}

/** Where `node.databases.builtin` puts later versions. */
export const downloadedFile = ({ listFolder = "" }: Pick<GeoMap, "listFolder">): string =>
  join(listFolder, BUILTIN_NAME);

export function chooseBuiltinDatabase(map: Pick<GeoMap, "listFolder">): string {
  const shipped = findPackagedDatabase();
  const downloaded = downloadedFile(map);
  const isNewer = (readDatabaseBuildTime(downloaded) ?? 0) > (readDatabaseBuildTime(shipped) ?? 0);
  return isNewer ? downloaded : shipped;
}
