// SPDX-License-Identifier: Apache-2.0
/**
 * Checks whether the addon of a checkout was built from the current sources.
 *
 * After an update of the checkout, an old addon with the same memory layout would still load, and
 * answer like the old program. So a build stores a digest of its sources next to the addon.
 * Timestamps would not do, because a checkout gives every file a new one. Installed packages have
 * no sources, and an addon without a digest is accepted.
 */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { type LoadedNative, loadNative, refuseAddon } from "./native.ts";
import type { NativeAddon } from "./native-addon.ts";

/** A file next to the addon that records the inputs of the last build. */
export const STAMP_NAME = ".inputs.json";

/** Returns a digest of the addon's sources. Throws if `root` is not a checkout. */
export function hashNativeSources(root: string): string {
  const hash = createHash("sha256");
  const hashFile = (path: string): void => {
    const content = readFileSync(join(root, path));
    hash.update(`${path} ${content.length}\n`).update(content);
  };

  hashFile("CMakeLists.txt");
  for (const folder of ["native/gen", "native/src"]) {
    const entries = readdirSync(join(root, folder), { recursive: true, withFileTypes: true });
    const files = entries.filter((entry) => !entry.isDirectory());
    const paths = files.map(({ parentPath, name }) => relative(root, join(parentPath, name)));
    for (const path of paths.sort()) hashFile(path);
  }

  return hash.digest("hex");
}

/**
 * Like `loadNative`, but refuses an addon built from other sources, unless AZIMUTH_NATIVE names it.
 */
export function loadCurrentNative(): LoadedNative {
  const loaded = loadNative();
  const isChosen = (process.env["AZIMUTH_NATIVE"] ?? "") !== "";
  if (loaded.addon === null || isChosen || !isOutdated(loaded.file)) return loaded;
  return refuseAddon(`${loaded.file} was built from other sources: run npm run build:native`);
}

let cachedNative: LoadedNative | undefined;

/** Like `loadCurrentNative`, but searches only once per thread. For frequent callers. */
export function currentAddon(): NativeAddon | null {
  cachedNative ??= loadCurrentNative();
  return cachedNative.addon;
}

/** Whether the addon `file`, `<checkout>/native/build/azimuth.node`, was built from other sources. */
export function isOutdated(file: string): boolean {
  const build = dirname(file);
  try {
    const stamp: unknown = JSON.parse(readFileSync(join(build, STAMP_NAME), "utf8"));
    const { sources } = stamp as { readonly sources?: string };
    return sources !== undefined && sources !== hashNativeSources(join(build, "../.."));
  } catch {
    return false;
  }
}
