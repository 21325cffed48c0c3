// SPDX-License-Identifier: Apache-2.0
/** Finds the database of `database: builtin`. */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { BUILTIN_NAME } from "../../state/config/node/databases.ts";
import { buildTime } from "../../steering/mmdb/build-time.ts";
import type { GeoMap } from "../../steering/resource/types.ts";

let packaged: string | undefined;

/** It comes with the program: beside the sources, or in the folder of the compiled program. */
export function packagedFile(): string {
  for (let folder = import.meta.dirname; packaged === undefined; folder = dirname(folder)) {
    const file = join(folder, "data/world.mmdb");
    if (existsSync(file) || dirname(folder) === folder) packaged = file;
  }
  return packaged;
}

/** Where `node.databases.builtin` puts later versions. */
export const downloadedFile = ({ listFolder = "" }: Pick<GeoMap, "listFolder">): string =>
  join(listFolder, BUILTIN_NAME);

/** The later one of both. */
export function builtinFile(map: Pick<GeoMap, "listFolder">): string {
  const [own, downloaded] = [packagedFile(), downloadedFile(map)];
  return (buildTime(downloaded) ?? 0) > (buildTime(own) ?? 0) ? downloaded : own;
}
