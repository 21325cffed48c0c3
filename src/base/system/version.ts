// SPDX-License-Identifier: Apache-2.0
/** The version of this program, which is defined only in package.json. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/**
 * Reads the version of the installed files, which an upgrade may have replaced while this program
 * runs. It uses the nearest package.json above this file, which works for sources and for compiled
 * output.
 */
export function findVersion(): string {
  let folder = import.meta.dirname;
  for (;;) {
    const file = join(folder, "package.json");
    if (existsSync(file)) {
      return (JSON.parse(readFileSync(file, "utf8")) as { version: string }).version;
    }
    const parent = dirname(folder);
    if (parent === folder) return "0.0.0";
    folder = parent;
  }
}

export const version = findVersion();
