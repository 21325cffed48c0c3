// SPDX-License-Identifier: Apache-2.0
/** Finds and opens the C++ addon. src/runtime/dataplane/native.ts checks its exports, and words the refusals. */
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { FINGERPRINT } from "../layout/gen/enums.ts";

/**
 * Paths of a built addon, relative to the package root: in a checkout, then in a container image.
 */
export const ADDON_PATHS = ["native/build/azimuth.node", "native/prebuilt/azimuth.node"];

/**
 * The package with the prebuilt addon, which npm installs next to this one
 * (docs/internals/packaging.md). It exists only for glibc.
 */
export const PLATFORM_PACKAGE = `@azimuth-dns/native-${process.platform}-${process.arch}-gnu`;

type OpenedAddon =
  | { readonly kind: "open"; readonly exported: object }
  | { readonly kind: "unloadable"; readonly reason: string }
  | { readonly kind: "foreign" | "other-layout" };

/** Never throws. Of an addon with another memory layout, only the fingerprint is read. */
export function openAddon(file: string): OpenedAddon {
  try {
    const exported = createRequire(import.meta.url)(file);
    if (typeof exported.layoutFingerprint !== "function") return { kind: "foreign" };
    if (exported.layoutFingerprint() !== FINGERPRINT) return { kind: "other-layout" };
    return { kind: "open", exported };
  } catch (error) {
    // For example, it was built for another C library or processor, or the file is missing.
    return { kind: "unloadable", reason: (error as Error).message.split("\n")[0]! };
  }
}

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
