// SPDX-License-Identifier: Apache-2.0
/** Finds the file of the C++ addon. src/runtime/dataplane/native.ts loads and checks it. */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";

/**
 * Paths of a built addon, relative to the package root: in a checkout, then in a container image.
 */
export const ADDON_PATHS = ["native/build/azimuth.node", "native/prebuilt/azimuth.node"];

/**
 * The package with the prebuilt addon, which npm installs next to this one
 * (docs/internals/packaging.md). It exists only for glibc.
 */
export const PLATFORM_PACKAGE = `@azimuth-dns/native-${process.platform}-${process.arch}-gnu`;

/** Null if there is no addon, or it is turned off. `choice` is the value of AZIMUTH_NATIVE. */
export function locateAddon(choice = process.env["AZIMUTH_NATIVE"] ?? ""): string | null {
  if (choice === "off") return null;
  return choice === "" ? findAddon(import.meta.dirname) : resolve(choice);
}

/**
 * Returns the path of the addon for a module in the folder `from`, or null. It first searches the
 * parent folders up to the one with package.json, which works for sources and for compiled output.
 * So a locally built addon takes precedence over the installed platform package.
 */
export function findAddon(from: string): string | null {
  // Ends at the root of the package, or of the file system.
  for (let folder = from; ; folder = dirname(folder)) {
    const file = ADDON_PATHS.map((addonPath) => join(folder, addonPath)).find((path) =>
      existsSync(path),
    );
    if (file !== undefined) return file;
    if (existsSync(join(folder, "package.json")) || dirname(folder) === folder) break;
  }

  try {
    return createRequire(join(from, "native.js")).resolve(PLATFORM_PACKAGE);
  } catch {
    return null;
  }
}
