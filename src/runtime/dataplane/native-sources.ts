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
import { type LoadedNative, loadNative, type NativeAddon, refuse } from "./native.ts";

/** Beside the addon: what the last build was made of. */
export const STAMP_NAME = ".inputs.json";

/** Digest of what the addon is compiled from; throws where `root` is no checkout. */
export function sourcesDigest(root: string): string {
  const hash = createHash("sha256");
  const put = (path: string): void => {
    const content = readFileSync(join(root, path));
    hash.update(`${path} ${content.length}\n`).update(content);
  };
  put("CMakeLists.txt");
  for (const folder of ["native/gen", "native/src"]) {
    const entries = readdirSync(join(root, folder), { recursive: true, withFileTypes: true });
    const files = entries.filter((entry) => !entry.isDirectory());
    const paths = files.map(({ parentPath, name }) => relative(root, join(parentPath, name)));
    for (const path of paths.sort()) put(path);
  }
  return hash.digest("hex");
}

/** The addon for the server: as loadNative gives it, but none that was built from other sources. */
export function loadCurrentNative(): LoadedNative {
  const loaded = loadNative();
  const isChosen = (process.env["AZIMUTH_NATIVE"] ?? "") !== "";
  if (loaded.addon === null || isChosen || !isOutdated(loaded.file)) return loaded;
  return refuse(`${loaded.file} was built from other sources: run npm run build:native`);
}

let current: LoadedNative | undefined;

/** The same for frequent callers: it is looked for once in a thread. */
export function currentAddon(): NativeAddon | null {
  current ??= loadCurrentNative();
  return current.addon;
}

/** Whether the addon `file`, `<checkout>/native/build/azimuth.node`, was built from other sources. */
export function isOutdated(file: string): boolean {
  const build = dirname(file);
  try {
    const stamp: unknown = JSON.parse(readFileSync(join(build, STAMP_NAME), "utf8"));
    const { sources } = stamp as { readonly sources?: string };
    return sources !== undefined && sources !== sourcesDigest(join(build, "../.."));
  } catch {
    return false;
  }
}
